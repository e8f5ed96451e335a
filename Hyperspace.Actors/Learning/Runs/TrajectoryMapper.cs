using Google.Protobuf;
using Hyperspace.Actors.Guard;
using Hyperspace.Actors.Learning.Privacy;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Runs;

/// <summary>Converts runs between the API records and the signed protobuf messages.</summary>
internal static class TrajectoryMapper
{
    /// <summary>
    /// The maximum total size of the runs in one reply, in bytes. The limit exists because a reply may have to fit into a message between the peer's processes.
    /// </summary>
    private const int MaxReplyBytes = 4 * 1024 * 1024;

    /// <summary>
    /// Converts a run to the message that is stored or signed. The run is validated both before and after its secrets are redacted. Returns a refusal
    /// if the run is invalid or too large.
    /// </summary>
    public static Reply<Trajectory> FromRecord(TrajectoryCommands.Record record, Redactor redactor, DateTimeOffset now, Withheld withheld = Withheld.Nothing)
    {
        if (Validate(record) is { } malformed)
        {
            return malformed;
        }

        // Validate sizes before the redaction patterns scan the text, and again afterward, because a placeholder can be longer than the secret.
        var run = ToMessage(record, now);
        if (TrajectoryRules.Validate(run) is { } invalid)
        {
            return invalid;
        }

        ResultRemoval.Apply(run, withheld, redactor);
        var maxLength = Truncation.GetFairLength(run.Steps.Where(step => step.Ok).Select(step => step.Output.Length), RunLogLimits.MaxResultsLength);
        var results = run.Steps.Where(step => record.Adapter is not null && step.Ok && step.Output.Length > maxLength).ToList();
        var starts = results.ConvertAll(step => $"{redactor.RedactStart("result", step.Output, maxLength)}\n[truncated]");
        results.ForEach(step => step.Output = "");
        TrajectoryRedaction.Apply(run, redactor);
        foreach (var (step, start) in results.Zip(starts))
        {
            step.Output = start;
        }

        var refusal = TrajectoryRules.Validate(run) ?? TrajectoryRules.ValidateSize(run.CalculateSize());
        return refusal is null ? run : refusal;
    }

    private static Refusal? Validate(TrajectoryCommands.Record record)
    {
        if (record.Steps is null || (record.Steps.Count == 0 && record.Adapter is null) || record.Steps.Any(IsMalformed))
        {
            return new Refusal(ErrorCodes.InvalidParams, "Invalid steps: expected at least one step, each with a kind, a name and a non-negative duration.");
        }

        if (record.Steps.Count > TrajectoryRules.MaxSteps)
        {
            return new Refusal(
                ErrorCodes.TooLarge,
                $"The run has {record.Steps.Count} steps; the maximum is {TrajectoryRules.MaxSteps}. Record only the relevant steps."
            );
        }

        if (TrajectoryRules.ValidateSessionId(record.SessionId) is { } tooLong)
        {
            return tooLong;
        }

        if (record.Repairs is { } repairs && !TrajectoryRules.IsTrajectoryId(repairs))
        {
            return new Refusal(ErrorCodes.InvalidParams, "Invalid 'repairs': expected the ID of the failed run.");
        }

        return null;
    }

    private static bool IsMalformed(TrajectoryStepView? step) => step is null || step.Kind is null || step.Name is null || step.Duration < TimeSpan.Zero;

    private static Trajectory ToMessage(TrajectoryCommands.Record record, DateTimeOffset now) =>
        new()
        {
            TaskType = record.TaskType,
            Input = record.Input ?? "",
            Output = record.Output ?? "",
            Reward = record.Adapter is null ? record.Reward : Verdict.NeutralReward,
            IsReviewed = record.IsReviewed,
            LacksArguments = false,
            RecordedMs = (ulong)now.ToUnixTimeMilliseconds(),
            Repairs = record.Repairs is null ? ByteString.Empty : ByteString.CopyFrom(Convert.FromHexString(record.Repairs)),
            Steps = { record.Steps.Select(ToMessage) },
        };

    private static TrajectoryStep ToMessage(TrajectoryStepView step) =>
        new()
        {
            Kind = step.Kind,
            Name = step.Name,
            Thought = step.Thought ?? "",
            Input = step.Input ?? "",
            Output = step.Output ?? "",
            CostMicro = step.Cost.MicroUnits,
            Currency = step.Cost.Currency.Code,
            DurationUs = (ulong)step.Duration.TotalMicroseconds,
            Ok = step.Ok,
            Error = step.Error ?? "",
        };

    /// <summary>Converts a stored run to the view that is returned to callers.</summary>
    public static TrajectoryView ToView(StoredTrajectory stored) => ToView(stored.Id, stored.Author, stored.Audience, stored.Parse());

    /// <summary>Converts runs to views in order, stopping when the total envelope size would exceed <see cref="MaxReplyBytes"/>.</summary>
    public static IEnumerable<TrajectoryView> ToViews(IEnumerable<StoredTrajectory> runs)
    {
        var bytes = 0;
        foreach (var run in runs)
        {
            bytes += run.Size;
            if (bytes > MaxReplyBytes)
            {
                break;
            }

            yield return ToView(run);
        }
    }

    /// <summary>Converts a run to the view that is returned to callers.</summary>
    public static TrajectoryView ToView(string id, string author, Audience audience, Trajectory run) =>
        new(
            id,
            author,
            run.TaskType,
            NullIfEmpty(run.Input),
            [.. run.Steps.Select(ToView)],
            NullIfEmpty(run.Output),
            run.Reward,
            DateTimeOffset.FromUnixTimeMilliseconds((long)run.RecordedMs)
        )
        {
            Repairs = run.Repairs.IsEmpty ? null : Convert.ToHexStringLower(run.Repairs.Span),
            Tries = (int)run.Tries,
            Successes = (int)run.Successes,
            BodyBytes = (long)run.BodyBytes,
            Audience = audience,
            IsOutline = run.IsOutline,
        };

    private static TrajectoryStepView ToView(TrajectoryStep step) =>
        new(
            step.Kind,
            step.Name,
            NullIfEmpty(step.Thought),
            NullIfEmpty(step.Input),
            NullIfEmpty(step.Output),
            new Amount(step.CostMicro, step.Currency.Length == 0 ? Currency.Usdc : Currency.Parse(step.Currency)),
            TimeSpan.FromMicroseconds(step.DurationUs),
            step.Ok,
            NullIfEmpty(step.Error)
        );

    private static string? NullIfEmpty(string text) => text.Length == 0 ? null : text;
}
