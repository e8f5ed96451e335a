using System.Collections.Immutable;
using Google.Protobuf;
using Hyperspace.Actors.Learning.Journal;
using Hyperspace.Actors.Learning.Trajectories;
using Hyperspace.Contracts;
using Hyperspace.Contracts.State;

namespace Hyperspace.Actors.Learning.Contexts;

/// <summary>
/// The immutable state of one task type's contexts. A context is the set of playbook lessons and example runs that an agent is given before it attempts a task.
/// The state holds the contexts that are still waiting for the attempt's outcome. It also holds this peer's success counts for each example, and the saved
/// versions of the set of examples. An outcome is counted only once per context.
/// </summary>
internal sealed record ContextState
{
    /// <summary>
    /// The maximum number of contexts that can be waiting for a run's outcome. A context is the set of lessons and examples given to an agent for one run. The
    /// oldest contexts are dropped first. The same limit applies to the remembered ids of finished contexts. Those ids are kept to distinguish a reused id from
    /// an unknown one.
    /// </summary>
    public const int MaxContexts = 1_024;

    /// <summary>The task type.</summary>
    public required string TaskType { get; init; }

    /// <summary>The number of contexts issued so far.</summary>
    public long IssuedCount { get; init; }

    /// <summary>The versions of the set of example runs.</summary>
    public ExemplarRollbackPolicy Versions { get; init; } = ExemplarRollbackPolicy.Empty;

    /// <summary>This peer's counts of how often each example run was shown and led to success, keyed by the run's id.</summary>
    public ImmutableSortedDictionary<string, ExemplarTally> Counters { get; init; } =
        ImmutableSortedDictionary.Create<string, ExemplarTally>(StringComparer.Ordinal);

    // Both lists are ordered oldest first. Ids are unique.
    private ImmutableList<ContextHanded> OpenContexts { get; init; } = [];

    private ImmutableList<string> ClosedContextIds { get; init; } = [];

    private ImmutableList<UnreflectedRun> UnreflectedRuns { get; init; } = [];

    /// <summary>Creates the initial state, before any agent has received lessons.</summary>
    public static ContextState Empty(string taskType) => new() { TaskType = taskType };

    /// <summary>
    /// Checks a context id, which identifies the lessons and examples that an agent was given. Returns a refusal if the id is unknown or a run has already used
    /// it, and null otherwise.
    /// </summary>
    public Refusal? ValidateContextId(string contextId) =>
        OpenContexts.Exists(context => context.ContextId == contextId) ? null
        : ClosedContextIds.Contains(contextId)
            ? new Refusal(
                ErrorCodes.InvalidParams,
                "This contextId was already used for another run. " + "Call learning.context to get a new context, or record the run without contextId."
            )
        : new Refusal(
            ErrorCodes.InvalidParams,
            $"The contextId is not valid for task type {TaskType}: no context with this id is waiting for a run. "
                + $"Pass the contextId that learning.context returned for this task type, or record the run without contextId."
        );

    /// <summary>
    /// Returns the contexts that a finished run used, oldest first. A context is a set of lessons and examples that was given to an agent. If the run has a
    /// context id, only that context is returned. Otherwise, the result contains the contexts that the run's session received before the run was recorded.
    /// Later contexts are excluded because a run can be delivered twice. By the second delivery, the session may have received contexts for its next run.
    /// </summary>
    private ImmutableList<ContextHanded> FindContextsEndedBy(string? contextId, SessionId session, ulong recordedMs) =>
        contextId is not null ? OpenContexts.FindAll(context => context.ContextId == contextId)
        : session.Value.Length > 0 ? OpenContexts.FindAll(context => context.SessionId == session.Value && context.HandedMs <= recordedMs)
        : [];

    /// <summary>
    /// Returns the ids of the playbook lessons that were given to the agent for a finished run. Returns null if the run is unknown or has already been analyzed
    /// for lessons.
    /// </summary>
    public IReadOnlyList<string>? FindIssuedBullets(string trajectoryId) => UnreflectedRuns.Find(run => run.TrajectoryId == ToBytes(trajectoryId))?.BulletIds;

    /// <summary>
    /// Creates the event that attributes a run's outcome to the lessons and examples that the agent was given. Returns null if no lessons or examples are
    /// waiting for this run's outcome.
    /// </summary>
    public RunEnded? CreateRunEndedEvent(StoredTrajectory run, RunOrigin origin)
    {
        var contexts = FindContextsEndedBy(origin.ContextId, origin.SessionId ?? new SessionId(""), run.Parse().RecordedMs);
        return contexts.Count == 0
            ? null
            : new RunEnded
            {
                TrajectoryId = ToBytes(run.Id),
                ContextIds = { contexts.Select(context => context.ContextId) },
                Outcome =
                    run.IsRepair ? Outcome.Repair
                    : run.IsSuccess ? Outcome.Success
                    : run.IsFailure ? Outcome.Failure
                    : Outcome.Neither,
            };
    }

    /// <summary>Returns true if a new version of the set of example runs is due to be saved once the given number of local examples has been added.</summary>
    public bool ReachesCheckpoint(long added) => Versions.LocalExemplarCount + added >= Versions.NextCheckpoint;

    /// <summary>
    /// Creates the event that increases the number of local example runs by <paramref name="added"/>. At certain totals, a new version of the example set is
    /// saved. In that case, the event also lists the current examples, best first, as returned by <paramref name="growing"/>.
    /// </summary>
    public ExemplarsCounted CreateCountEvent(long added, Func<IEnumerable<string>> growing)
    {
        var counted = new ExemplarsCounted { Own = Versions.LocalExemplarCount + added };
        if (ReachesCheckpoint(added))
        {
            counted.Growing.AddRange(growing().Take(ExemplarRollbackPolicy.MaxExemplars * 2).Select(ToBytes));
        }

        return counted;
    }

    /// <summary>Returns the state after a context was issued.</summary>
    public ContextState Apply(ContextHanded e)
    {
        var open = OpenContexts.Add(e);
        return this with { IssuedCount = IssuedCount + 1, OpenContexts = open.Count > MaxContexts ? open.RemoveAt(0) : open };
    }

    /// <summary>Returns the state after a local run was recorded.</summary>
    public ContextState Apply(RunEnded e)
    {
        var ids = e.ContextIds.ToHashSet(StringComparer.Ordinal);
        var ended = OpenContexts.FindAll(context => ids.Contains(context.ContextId));
        var closed = ClosedContextIds.AddRange(ended.Select(context => context.ContextId));
        var state = this with
        {
            OpenContexts = ended.IsEmpty ? OpenContexts : OpenContexts.RemoveAll(context => ids.Contains(context.ContextId)),
            ClosedContextIds = closed.Count > MaxContexts ? closed.RemoveRange(0, closed.Count - MaxContexts) : closed,
            UnreflectedRuns = UnreflectedAfter(e, ended),
        };
        if (e.Outcome == Outcome.Repair)
        {
            return state;
        }

        var success = e.Outcome == Outcome.Success;
        var counters = Counters;
        foreach (var shown in ended.SelectMany(context => context.Exemplars).GroupBy(ToId, StringComparer.Ordinal))
        {
            counters = counters.SetItem(shown.Key, counters.GetValueOrDefault(shown.Key).Add((ulong)shown.Count(), success));
        }

        if (counters.Count > ExemplarCreditRecord.MaxLocal)
        {
            counters = counters.RemoveRange(
                counters
                    .OrderBy(counter => counter.Value.Retrieved)
                    .ThenBy(counter => counter.Key, StringComparer.Ordinal)
                    .Take(counters.Count - ExemplarCreditRecord.MaxLocal)
                    .Select(counter => counter.Key)
            );
        }

        var versions = ended.Aggregate(Versions, (known, context) => known.WithOutcome(context.Version, context.Stable, success));
        return state with { Counters = counters, Versions = versions };
    }

    /// <summary>
    /// Applies an event that reports an increase in the number of local example runs. If the event also lists examples, they are saved as a new version of the
    /// set of examples. If the list is empty, saving is postponed until the next increase.
    /// </summary>
    public ContextState Apply(ExemplarsCounted e)
    {
        var versions = Versions.WithLocalCount(e.Own);
        return this with { Versions = e.Growing.Count > 0 ? versions.Checkpoint(e.Growing.Select(ToId)) : versions };
    }

    private ImmutableList<UnreflectedRun> UnreflectedAfter(RunEnded e, IReadOnlyList<ContextHanded> ended)
    {
        var run = new UnreflectedRun { TrajectoryId = e.TrajectoryId };
        if (e.Outcome != Outcome.Repair)
        {
            run.BulletIds.AddRange(ended.SelectMany(context => context.BulletIds).Distinct(StringComparer.Ordinal));
        }

        var runs = (e.Reflected.Count == 0 ? UnreflectedRuns : UnreflectedRuns.RemoveAll(known => e.Reflected.Contains(known.TrajectoryId))).Add(run);
        return runs.Count > MaxContexts ? runs.RemoveAt(0) : runs;
    }

    /// <summary>Creates a snapshot of the complete state. Equal states serialize to identical bytes.</summary>
    public ContextSnapshot ToSnapshot() =>
        new()
        {
            Open = { OpenContexts },
            Closed = { ClosedContextIds },
            Handed = IssuedCount,
            Counters =
            {
                Counters.Select(counter => new ExemplarCounter
                {
                    TrajectoryId = ToBytes(counter.Key),
                    Retrieved = counter.Value.Retrieved,
                    Succeeded = counter.Value.Succeeded,
                }),
            },
            OwnExemplars = Versions.LocalExemplarCount,
            Version = Versions.Version,
            Stable = { Versions.Stable.Select(ToBytes) },
            Aside = { Versions.Excluded.Select(ToBytes) },
            StableRuns = Versions.StableTally.Runs,
            StableSuccesses = Versions.StableTally.Successes,
            GrowingRuns = Versions.GrowingTally.Runs,
            GrowingSuccesses = Versions.GrowingTally.Successes,
            Unreflected = { UnreflectedRuns },
        };

    /// <summary>Restores the state from a snapshot created by <see cref="ToSnapshot"/>.</summary>
    public static ContextState FromSnapshot(ContextSnapshot snapshot, string taskType)
    {
        var empty = Empty(taskType);
        return empty with
        {
            OpenContexts = [.. snapshot.Open],
            ClosedContextIds = [.. snapshot.Closed],
            UnreflectedRuns = [.. snapshot.Unreflected],
            IssuedCount = snapshot.Handed,
            Counters = empty.Counters.AddRange(
                snapshot.Counters.Select(counter => KeyValuePair.Create(ToId(counter.TrajectoryId), new ExemplarTally(counter.Retrieved, counter.Succeeded)))
            ),
            Versions = new ExemplarRollbackPolicy
            {
                LocalExemplarCount = snapshot.OwnExemplars,
                Version = snapshot.Version,
                Stable = ExemplarRollbackPolicy.Empty.Stable.Union(snapshot.Stable.Select(ToId)),
                Excluded = [.. snapshot.Aside.Select(ToId)],
                StableTally = new SegmentTally(snapshot.StableRuns, snapshot.StableSuccesses),
                GrowingTally = new SegmentTally(snapshot.GrowingRuns, snapshot.GrowingSuccesses),
            },
        };
    }

    /// <summary>Converts a trajectory id to the binary form used in the journal.</summary>
    public static ByteString ToBytes(string trajectoryId) => ByteString.CopyFrom(Convert.FromHexString(trajectoryId));

    private static string ToId(ByteString bytes) => Convert.ToHexStringLower(bytes.Span);
}
