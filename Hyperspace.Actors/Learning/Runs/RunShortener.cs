using System.Text;
using System.Text.RegularExpressions;
using Google.Protobuf;
using Hyperspace.Actors.Guard;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning.Runs;

/// <summary>Fits a run into the limits of a stored run, so that its size never fails the agent that records it.</summary>
public static partial class RunShortener
{
    private const int MaxFieldBytes = TrajectoryRules.MaxTextBytes;
    private const int MaxRunBytes = TrajectoryRules.MaxEnvelopeBytes - 1024;
    private const int MaxPromptBytes = 256 * 1024;
    private const int MinFieldBytes = 100;
    private const int StepOverheadBytes = 80;
    private const int MarkerBytes = 40;
    private const int MaxDivisor = 8;

    /// <summary>Sends the run within the limits. Returns the reply, and a warning if anything was removed.</summary>
    public static async Task<(Reply<TReply> Reply, string? Warning)> SendAsync<TReply>(
        TrajectoryCommands.Record run,
        Func<TrajectoryCommands.Record, Task<Reply<TReply>>> send
    )
        where TReply : class
    {
        // Redaction can enlarge the run, because a placeholder can be longer than the text that it replaces.
        for (var divisor = 1; ; divisor *= 2)
        {
            var (shortened, warning) = Shorten(run, MaxFieldBytes / divisor, MaxRunBytes / divisor);
            var reply = await send(shortened).ConfigureAwait(false);
            if (reply.Refusal?.Code != ErrorCodes.TooLarge || divisor == MaxDivisor)
            {
                return (reply, warning);
            }
        }
    }

    /// <summary>Returns whether a stored text lacks its end.</summary>
    internal static bool IsTruncated(string text) => Marker().IsMatch(text);

    private static (TrajectoryCommands.Record Run, string? Warning) Shorten(TrajectoryCommands.Record run, int fieldBytes, int runBytes)
    {
        var shortened = run with { Input = Truncate(run.Input, fieldBytes), Output = Truncate(run.Output, fieldBytes) };
        if (run.Adapter is { } agent && (GetBytes(agent.SystemPrompt) > MaxPromptBytes || agent.Turns.Any(turn => GetBytes(turn) > MaxFieldBytes)))
        {
            var turns = agent.Turns.Select(turn => Truncate(turn, MaxFieldBytes)!);
            shortened = shortened with { Adapter = agent with { SystemPrompt = Truncate(agent.SystemPrompt, MaxPromptBytes), Turns = [.. turns] } };
        }

        var steps = SelectSteps(run.Steps);
        var stepBytes = runBytes - GetBytes(shortened.Input) - GetBytes(shortened.Output);
        while (fieldBytes > MinFieldBytes && steps.Sum(step => GetBytes(step, fieldBytes)) > stepBytes)
        {
            fieldBytes = fieldBytes * 3 / 4;
        }

        steps = steps.ConvertAll(step => Truncate(step, fieldBytes));

        // Only the start of a conversation's results is stored anyway.
        var storedLength = Truncation.GetFairLength(run.Steps.Select(step => step.Output?.Length ?? 0), RunLogLimits.MaxResultsLength);
        var ignoresResults = run.Adapter is not null && fieldBytes >= storedLength;
        TrajectoryStepView GetStored(TrajectoryStepView step) => ignoresResults ? step with { Output = null } : step;
        if (shortened == run && steps.Select(GetStored).SequenceEqual(run.Steps.Select(GetStored)))
        {
            return (run with { Steps = steps }, null);
        }

        return (
            shortened with
            {
                Steps = steps,
                HasDroppedSteps = steps.Count < run.Steps.Count,
                Listing = string.IsNullOrEmpty(run.SessionId) ? null : StepFingerprints.List(run.Steps).ToByteArray(),
            },
            $"The run was shortened to fit {TrajectoryRules.MaxSteps} steps, {MaxFieldBytes / 1024} KiB per text and {MaxRunBytes / 1024} KiB in total."
        );
    }

    // Lessons come from a failure and the two calls after it. The run's start and end come next.
    // Take directly after ThenBy selects with a quicksort whose worst case is this key, so the list is sorted fully first.
    private static List<TrajectoryStepView> SelectSteps(IReadOnlyList<TrajectoryStepView> steps) =>
        [
            .. Enumerable
                .Range(0, steps.Count)
                .OrderBy(i => steps[i].Ok && steps[Math.Max(0, i - 1)].Ok && steps[Math.Max(0, i - 2)].Ok)
                .ThenBy(i => Math.Min(i, steps.Count - 1 - i))
                .ToList()
                .Take(TrajectoryRules.MaxSteps)
                .Order()
                .Select(i => steps[i]),
        ];

    private static int GetBytes(string? text) => Encoding.UTF8.GetByteCount(text ?? "");

    private static int GetBytes(TrajectoryStepView step, int fieldBytes) =>
        StepOverheadBytes + GetBytes(step.Name) + new[] { step.Thought, step.Input, step.Output, step.Error }.Sum(text => Math.Min(GetBytes(text), fieldBytes));

    private static TrajectoryStepView Truncate(TrajectoryStepView step, int maxBytes) =>
        step with
        {
            Thought = Truncate(step.Thought, maxBytes),
            Input = Truncate(step.Input, maxBytes),
            Output = Truncate(step.Output, maxBytes),
            Error = Truncate(step.Error, maxBytes),
        };

    private static string? Truncate(string? text, int maxBytes)
    {
        if (text is null || GetBytes(text) <= maxBytes)
        {
            return text;
        }

        var prefix = Redactor.DropLastWord(Truncation.GetUtf8Prefix(text, maxBytes - MarkerBytes));
        return string.Concat(prefix, $"\n[truncated: {text.Length - prefix.Length} more characters]");
    }

    [GeneratedRegex(@"\n\[truncated: \d+ more characters\]\z")]
    private static partial Regex Marker();
}
