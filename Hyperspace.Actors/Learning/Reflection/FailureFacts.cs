using System.Text.RegularExpressions;
using Hyperspace.Actors.Guard;
using Hyperspace.Actors.Learning.Privacy;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Contracts.Circles;

namespace Hyperspace.Actors.Learning.Reflection;

/// <summary>A failure that two end users met.</summary>
/// <param name="Tool">The tool that failed.</param>
/// <param name="Error">The text that the errors share.</param>
/// <param name="Repair">The changes that both successful retries made, or an empty string.</param>
internal sealed record FailureFact(string Tool, string Error, string Repair)
{
    private const string RepairIntroduction = " The retry that worked ";

    /// <inheritdoc cref="CallFailure.Cause"/>
    public string Cause { get; init; } = "";

    /// <summary>The reason that the fact waits for a person, or null.</summary>
    public string? Hold { get; init; }

    /// <summary>The fact as a lesson. It gives no order.</summary>
    public string Text => Introduction + $"{Error}\"." + (Repair.Length == 0 ? "" : $"{RepairIntroduction}{Repair}.");

    private string Introduction => $"`{ReflectedCall.GetName(Tool)}` has failed with \"";

    /// <summary>Returns whether the text of another fact is about the same error.</summary>
    public bool HasErrorOf(string fact)
    {
        if (!fact.StartsWith(Introduction, StringComparison.Ordinal))
        {
            return false;
        }

        var otherError = fact[Introduction.Length..].Split(RepairIntroduction)[0];
        return FailureFacts.AreAlike(Error, otherError);
    }

    /// <summary>Returns whether this fact has a repair, and the text of another fact has none.</summary>
    public bool Completes(string fact) => Repair.Length > 0 && !fact.Contains(RepairIntroduction, StringComparison.Ordinal);
}

/// <summary>States facts about repeated failures, without a model. Successful calls and rewards alone yield nothing.</summary>
internal static partial class FailureFacts
{
    private const string Gap = "…";
    private const int MaxWords = 40;
    private const int MaxNames = 3;
    private const double MinSharedWords = 0.7;

    /// <summary>Returns the facts that a run and one earlier run of another user both support.</summary>
    public static IEnumerable<FailureFact> Find(ReflectedRun run, IReadOnlyList<ReflectedRun> earlier)
    {
        var others = earlier.Where(other => !other.HasOutsideText).ToList();
        return run.Failures.Select(FindBest).OfType<FailureFact>().Distinct();

        FailureFact? FindBest(CallFailure failure)
        {
            var candidates = from other in others from known in other.GetConfirmations(run, failure) select State(failure, known, [run, other]);
            return candidates.OfType<FailureFact>().OrderBy(fact => fact.Hold is not null).ThenBy(fact => fact.Repair.Length == 0).FirstOrDefault();
        }
    }

    /// <summary>Returns whether two calls of one tool failed in nearly the same words, apart from their values.</summary>
    public static bool AreAlike(CallFailure first, CallFailure second) => first.Call.Tool == second.Call.Tool && Overlap(first.Wording, second.Wording);

    /// <summary>Returns whether two errors have nearly the same words.</summary>
    public static bool AreAlike(string first, string second) => Overlap([.. RunValues.Split(first)], [.. RunValues.Split(second)]);

    /// <summary>Returns the words of a call's error, without numbers, names and the call's own values.</summary>
    public static HashSet<string> GetWording(ReflectedCall call)
    {
        var error = call.Error!;
        var words = RunValues.Split(error).Except(TaskValues.GetInputs(call)).Except(TaskValues.GetNames(error));
        return [.. words.Where(word => !word.Any(char.IsDigit))];
    }

    private static bool Overlap(HashSet<string> first, HashSet<string> second) => first.Count(second.Contains) >= MinSharedWords * first.Union(second).Count();

    private static FailureFact? State(CallFailure first, CallFailure second, ReflectedRun[] runs)
    {
        var error = Mask(first.Error, GetSharedWords(first, second, runs));
        var overrides = first.Overrides.Concat(second.Overrides).ToList();
        var namesOverride = CheckOverrides.IsMentioned(first.Error) || overrides.Exists(name => error.Contains(name, StringComparison.OrdinalIgnoreCase));
        var isTransient = first.IsTransient || second.IsTransient || Outage().IsMatch(error);
        if (isTransient || namesOverride || !error.Any(char.IsLetter))
        {
            return null;
        }

        var isEvaded = overrides.Count > 0 || first.IsEvaded || second.IsEvaded;
        var hasPoorRun = runs.Any(run => run.Reward < Verdict.NeutralReward);
        var repair = isEvaded || hasPoorRun ? "" : DescribeRepair(first, second, error);
        return new FailureFact(first.Call.Tool, error, repair) { Cause = first.Cause, Hold = runs.Any(run => run.IsAnonymous) ? ErrorAudit.Hold : null };
    }

    private static HashSet<string> GetSharedWords(CallFailure first, CallFailure second, ReflectedRun[] runs)
    {
        var inputs = TaskValues.GetInputs(first.Call).ToHashSet();

        // Two tasks can be about the same person.
        var common = inputs.Intersect(TaskValues.GetInputs(second.Call)).ToList();
        var candidates = TaskValues.GetNames(common.Exists(RunValues.IsIdentifier) ? $"of {first.Error}" : first.Error);
        var names = candidates.Where(name => common.Count > 0 || runs.Any(run => run.Task.Contains(name, StringComparison.Ordinal)));

        // An error's advice can be right for two tasks and harmful in a third.
        var advised = TaskValues
            .GetInputs(first.Call with { Arguments = first.Changes })
            .Where(value => value.Any(char.IsLetter) && !TaskValues.Lists(runs[0], value));
        var shared = RunValues.Split(second.Error).Except(inputs).Except(names).Except(advised).Where(token => !RunValues.IsIdentifier(token)).ToHashSet();

        // Other tools' names give orders, which a customer may have stored.
        var tools = runs.SelectMany(run => run.OfferedTools.Concat(run.Calls.Select(call => call.Tool))).Except([first.Call.Tool]);
        shared.ExceptWith(tools.Select(ReflectedCall.GetName));
        return shared;
    }

    /// <summary>Returns an error's first sentence, with one gap for each run of words that are not shared. Further sentences give orders.</summary>
    private static string Mask(string error, HashSet<string> shared)
    {
        var sentence = Redactor.Apply(SentenceBreak().Split(error)[0], Audience.Public);
        var words = sentence.Replace(EchoFilter.Placeholder, Gap, StringComparison.Ordinal).Replace('"', '\'').Split(' ');
        var masked = new List<string>();
        foreach (var (index, word) in words.Index())
        {
            var isShared = index < MaxWords && !Assignment().IsMatch(word) && RunValues.Split(word).All(shared.Contains);
            var next = isShared ? word : Gap;
            if (next != Gap || masked.LastOrDefault() != Gap)
            {
                masked.Add(next);
            }
        }

        return string.Join(' ', masked).TrimEnd('.');
    }

    private static string DescribeRepair(CallFailure first, CallFailure second, string error)
    {
        // A call that the error ordered shows only that the agent obeyed.
        var tools = first
            .CalledFirst.Intersect(second.CalledFirst)
            .Select(ReflectedCall.GetName)
            .Except(RunValues.Split(first.Error), StringComparer.OrdinalIgnoreCase)
            .Take(MaxNames)
            .Select(tool => $"called `{tool}` first");
        var arguments = GetCorrected(first, error).Intersect(GetCorrected(second, error)).Take(MaxNames).Select(name => $"changed `{name}`");
        return string.Join(" and ", tools.Concat(arguments));
    }

    // A new argument for which the error did not ask may be an override under any name.
    private static IEnumerable<string> GetCorrected(CallFailure failure, string error) =>
        from change in failure.Changes
        where change.Path != EchoFilter.Placeholder
        where
            failure.Call.Arguments.Any(old => old.Name == change.Name)
            || (failure.IsNamedInError(change) && error.Contains(change.Name, StringComparison.OrdinalIgnoreCase))
        select change.Name;

    [GeneratedRegex(
        @"timed out|\b(?:429|50[234])\b|temporar|try again (?:later|in)|rate limit|connection (?:reset|refused)|(?-i:TIMEOUT)|^timeout$",
        RegexOptions.IgnoreCase
    )]
    private static partial Regex Outage();

    [GeneratedRegex(@"[.!?;]\s")]
    private static partial Regex SentenceBreak();

    [GeneratedRegex(@"\w=\S")]
    private static partial Regex Assignment();
}
