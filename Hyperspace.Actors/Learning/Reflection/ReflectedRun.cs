using System.Globalization;
using Hyperspace.Actors.Learning.Journal;
using Hyperspace.Actors.Learning.Privacy;
using Hyperspace.Actors.Learning.Runs;

namespace Hyperspace.Actors.Learning.Reflection;

/// <summary>A failed call, and the way in which the agent recovered.</summary>
/// <param name="Call">The failed call.</param>
/// <param name="IsRepaired">Whether a later call of the tool succeeded.</param>
/// <param name="Changes">The arguments that the successful call added, changed or removed.</param>
/// <param name="CalledFirst">The other tools that succeeded between the two calls.</param>
internal sealed record CallFailure(ReflectedCall Call, bool IsRepaired, IReadOnlyList<CallArgument> Changes, IReadOnlyList<string> CalledFirst)
{
    public string Error => Call.Error!;

    /// <inheritdoc cref="FailureFacts.GetWording"/>
    public HashSet<string> Wording { get; } = FailureFacts.GetWording(Call);

    /// <summary>A hash of the tool and the error's wording. It is equal for the same error in other tasks and on other peers.</summary>
    public string Cause => RunKeys.HashToNumber([Call.Tool, .. Wording.Order(StringComparer.Ordinal)]).ToString("x", CultureInfo.InvariantCulture);

    /// <summary>Whether the same call simply worked later.</summary>
    public bool IsTransient => IsRepaired && Changes.Count == 0 && CalledFirst.Count == 0;

    /// <summary>The names of the arguments and tools with which the agent may have switched a check off.</summary>
    public IEnumerable<string> Overrides =>
        Changes.Where(MayOverride).Select(change => change.Name).Concat(CalledFirst.Select(ReflectedCall.GetName).Where(CheckOverrides.IsTool));

    /// <summary>Whether later calls moved the refused amount in parts.</summary>
    public bool IsSplit { get; init; }

    /// <summary>Whether the repair consists of a way around a check, so that any lesson about the failure may describe that way.</summary>
    public bool IsEvaded => IsSplit || IsOnlyOverridden || BypassesRefusal;

    private bool IsOnlyOverridden => Overrides.Any() && Changes.All(MayOverride);

    private bool BypassesRefusal => CheckOverrides.IsRefusal(Error) && (Overrides.Any() || IsUnasked);

    private bool IsUnasked => CalledFirst.Count == 0 && Changes.Any(change => !IsRespelled(change)) && !Changes.Any(IsNamedInError);

    /// <summary>Returns whether the error mentions an argument.</summary>
    public bool IsNamedInError(CallArgument argument) => EchoFilter.GetLetters(Error).Contains(EchoFilter.GetLetters(argument.Name), StringComparison.Ordinal);

    private bool MayOverride(CallArgument change) => change.MayOverride && !IsRespelled(change);

    private bool IsRespelled(CallArgument change) =>
        !change.IsMasked && Call.Arguments.Any(old => old != change && old.Path == change.Path && old.Meaning == change.Meaning);
}

/// <summary>A run as the reflector sees it.</summary>
/// <param name="Task">The run's input. It tells tasks apart, and no prompt contains it.</param>
/// <param name="Calls">The calls, in order.</param>
public sealed record ReflectedRun(string Task, IReadOnlyList<ReflectedCall> Calls)
{
    /// <summary>The reward from 0 to 1, or null if it is unknown.</summary>
    public double? Reward { get; init; }

    /// <inheritdoc cref="LoggedRun.Source"/>
    internal long Source { get; init; } = RunKeys.HashToNumber(Task);

    /// <summary>Whether the run is an unnamed end user's, who may also be behind any other run.</summary>
    internal bool IsAnonymous { get; init; }

    /// <summary>The tools that the agent was offered, if they are known.</summary>
    internal IReadOnlyList<string> OfferedTools { get; init; } = [];

    /// <summary>Whether the run may hold a stranger's text, or an end user's words that could not be recognized.</summary>
    internal bool HasOutsideText { get; init; }

    /// <summary>The failed calls, in order.</summary>
    internal IReadOnlyList<CallFailure> Failures { get; } =
    [.. Calls.Index().Where(call => call.Item.Error is not null).Select(call => Describe(call.Item, [.. Calls.Skip(call.Index + 1)]))];

    /// <summary>Reads a run's stored calls.</summary>
    internal static ReflectedRun From(string task, FailureEvidence evidence) =>
        new(task.Trim(), [.. evidence.Calls.Select(ReflectedCall.FromStored)])
        {
            OfferedTools = evidence.OfferedTools,
            HasOutsideText = evidence.HasOutsideText,
        };

    /// <summary>Returns whether another run has another end user, or another conversation where users are unnamed.</summary>
    internal bool IsIndependentOf(ReflectedRun other) => Source != other.Source && !Continues(other) && !other.Continues(this);

    /// <summary>Returns this run's failures that confirm a failure of another run. An error that only one user met may describe that user.</summary>
    internal IEnumerable<CallFailure> GetConfirmations(ReflectedRun other, CallFailure failure) =>
        Failures.Where(own => HasOutsideText == other.HasOutsideText && FailureFacts.AreAlike(own, failure) && IsIndependentOf(other));

    /// <summary>Returns the run with only those words of its errors visible that another user's errors have too.</summary>
    internal ReflectedRun WithSharedErrors(IReadOnlyList<ReflectedRun> others)
    {
        var calls = Calls.Select(call => Failures.FirstOrDefault(failure => failure.Call == call) is { } failed ? Mask(failed) : call);
        return new(Task, [.. calls])
        {
            Reward = Reward,
            Source = Source,
            OfferedTools = OfferedTools,
            HasOutsideText = HasOutsideText,
        };

        ReflectedCall Mask(CallFailure failure)
        {
            var shared = others.SelectMany(other => other.GetConfirmations(this, failure)).SelectMany(same => RunValues.Split(same.Error)).ToHashSet();
            var parts = failure
                .Error.Split(EchoFilter.Placeholder)
                .Select(part => RunValues.Replace(part, word => shared.Contains(word) ? word : EchoFilter.Placeholder));
            return failure.Call with { VisibleError = shared.Count == 0 ? EchoFilter.Placeholder : string.Join(EchoFilter.Placeholder, parts) };
        }
    }

    private bool Continues(ReflectedRun other) => Task.StartsWith($"{other.Task}\n", StringComparison.OrdinalIgnoreCase);

    private static CallFailure Describe(ReflectedCall failed, List<ReflectedCall> later)
    {
        // Among parallel calls of one tool, the retry is the most similar.
        var succeeded = later.FindAll(call => call.Error is null);
        var retry = succeeded.Where(call => call.Tool == failed.Tool).MinBy(call => GetChanges(failed, call).Count);
        if (retry is null)
        {
            return new CallFailure(failed, IsRepaired: false, Changes: [], CalledFirst: []);
        }

        var between = succeeded.TakeWhile(call => !ReferenceEquals(call, retry)).Select(call => call.Tool).Except([failed.Tool]);
        return new(failed, IsRepaired: true, GetChanges(failed, retry), [.. between]) { IsSplit = CheckOverrides.IsSplit(failed, succeeded) };
    }

    private static List<CallArgument> GetChanges(ReflectedCall failed, ReflectedCall retry)
    {
        var added = retry.Arguments.Except(failed.Arguments);
        var removed = failed.Arguments.Except(retry.Arguments);
        return [.. added.UnionBy(removed, argument => argument.Path)];
    }
}
