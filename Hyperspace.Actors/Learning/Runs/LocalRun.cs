using Google.Protobuf;
using Hyperspace.Actors.Guard;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Runtime.Search;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Records;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p.Keys;

namespace Hyperspace.Actors.Learning.Runs;

/// <summary>A run recorded by this peer, signed and ready to be stored. Creating an instance does no I/O.</summary>
/// <param name="Envelope">The signed envelope to store and publish.</param>
/// <param name="Run">The run that was read from the envelope.</param>
/// <param name="Signed">The protobuf message that was signed.</param>
/// <param name="Body">The full run if the signed message is a compact record, or null otherwise.</param>
/// <param name="Redacted">The redaction report, or null if the text is unchanged.</param>
internal sealed record LocalRun(SignedEnvelope Envelope, StoredTrajectory Run, Trajectory Signed, RunBody? Body, string? Redacted)
{
    /// <summary>Validates and signs a run that this peer was asked to record. Returns null and sets a refusal if the run is invalid.</summary>
    /// <param name="command">The record request.</param>
    /// <param name="audience">The peers that may receive the run.</param>
    /// <param name="storedRuns">The stored runs of the task type.</param>
    /// <param name="attempts">This peer's attempt counts for the goals of the task type.</param>
    /// <param name="keys">This peer's signing keys.</param>
    /// <param name="time">The envelope's timestamp.</param>
    /// <param name="now">The time at which the run is recorded.</param>
    /// <param name="refusal">The reason that the run was rejected, or null on success.</param>
    /// <param name="omitsResults">Whether to sign the run without its tool results.</param>
    public static LocalRun? Create(
        TrajectoryCommands.Record command,
        Audience audience,
        IReadOnlyCollection<StoredTrajectory> storedRuns,
        GoalAttempts attempts,
        KeyPair keys,
        HybridTime time,
        DateTimeOffset now,
        out Refusal? refusal,
        bool omitsResults = false
    )
    {
        var redactor = new Redactor(audience);
        var whole = TrajectoryMapper.FromRecord(command, redactor, now, omitsResults);
        if (whole.IsRefused)
        {
            refusal = whole.Refusal;
            return null;
        }

        var (signed, body) = RunCompaction.Compact(whole.Value, audience);
        (signed.Tries, signed.Successes) = CountAttempts(signed, attempts, storedRuns, AuthorIdCache.GetString(keys.PeerId));
        var envelope = SignedEnvelope.Seal(keys, EnvelopeTypes.Trajectory, signed.ToByteArray(), time, audience: audience);
        if (StoredTrajectory.Read(envelope, command.TaskType, out refusal) is not { } run)
        {
            return null;
        }

        if (run.Repairs is { } repaired && !storedRuns.Any(failed => failed.Id == repaired && failed.IsFailure && failed.Goal == run.Goal))
        {
            refusal = new Refusal(
                ErrorCodes.InvalidParams,
                "The 'repairs' parameter must be the id of a stored run that failed on the same input. Record the run without 'repairs'."
            );
            return null;
        }

        return new LocalRun(envelope, run, signed, body, redactor.Report);
    }

    /// <summary>
    /// Returns how many times the author has attempted this run's task input, and how many of those attempts succeeded. The counts include this run. Both
    /// counts are 0 if the run is a corrected version of a failed run, because a correction is not a new attempt. If no counts are cached for the input, the
    /// earlier counts are read from the author's stored runs.
    /// </summary>
    private static (uint Tries, uint Successes) CountAttempts(Trajectory run, GoalAttempts attempts, IEnumerable<StoredTrajectory> storedRuns, string author)
    {
        if (!run.Repairs.IsEmpty)
        {
            return (0, 0);
        }

        var goal = Wording.GetKey(run.Input);
        var before = attempts.Find(goal)
            ?? storedRuns
                .Where(known => known.Author == author && known.Goal == goal && !known.IsRepair)
                .Select(known => new Attempts(known.Tries, known.Successes))
                .DefaultIfEmpty()
                .MaxBy(known => known.Tries);
        var tries = Math.Min(TrajectoryRules.MaxTries, before.Tries + 1);
        var successes = run.Reward >= StoredTrajectory.MinSuccessReward ? before.Successes + 1 : before.Successes;
        return (tries, Math.Min(tries, successes));
    }

    /// <summary>
    /// Returns the outcome of each tool call in a run. A call that answered shares the run's result, unless a tool that never answered explains the failure.
    /// A failure does not count if the tool later answered other arguments. For a run without an input, the task type serves as the query.
    /// </summary>
    public static IReadOnlyList<Outcome> GetToolOutcomes(StoredTrajectory run, Trajectory signed)
    {
        var calls = signed.Steps.Where(step => step.Kind == "tool").ToList();
        var isJudged = run.IsSuccess || (run.IsFailure && HasEveryToolAnswered());
        var score = run.IsSuccess ? 1 : 0;
        return
        [
            .. calls
                .Where((call, index) => call.Ok ? isJudged : !WasRepaired(call, index))
                .Select(call => new Outcome(OutcomeKind.Tool, call.Name, Outcome.ResultOf(call.Ok && run.IsSuccess), run.Audience)
                {
                    Situation = run.HasInput ? signed.Input : signed.TaskType,
                    Occasion = run.Id,
                    Score = call.Ok ? score : null,
                }),
        ];

        bool WasRepaired(TrajectoryStep failed, int index) => calls.Skip(index).Any(call => call.Ok && call.Name == failed.Name && call.Input != failed.Input);

        bool HasEveryToolAnswered() => calls.GroupBy(call => call.Name).All(tool => tool.Any(call => call.Ok));
    }
}
