using System.Collections.Immutable;
using Google.Protobuf;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Learning.Journal;
using Hyperspace.Actors.Learning.Reflectors;
using Hyperspace.Actors.Learning.Trajectories;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Playbooks;

/// <summary>The immutable inputs from which a task type's playbook is built: the stored runs, and the lessons and ratings that peers have reported.</summary>
internal sealed class PlaybookCuratorState
{
    /// <summary>
    /// The maximum number of run ids that are remembered so that no local run is analyzed twice. After a crash, some runs are delivered for analysis again, but
    /// far fewer than this limit.
    /// </summary>
    public const int MaxReflectedRunIds = 1_024;

    private readonly IReflector _reflector;
    private readonly ImmutableList<ByteString> _reflectedRunIds;
    private (Derivation All, Derivation Exempt)? _derived;

    private PlaybookCuratorState(
        string taskType,
        IReflector reflector,
        IReadOnlyList<StoredTrajectory> runs,
        (Derivation All, Derivation Exempt)? derived,
        PlaybookState playbook,
        ImmutableList<ByteString> reflected
    )
    {
        _reflectedRunIds = reflected;
        TaskType = taskType;
        _reflector = reflector;
        _derived = derived;
        Runs = runs;
        Playbook = playbook;
    }

    /// <summary>The task type.</summary>
    public string TaskType { get; }

    /// <summary>The stored runs, best first.</summary>
    public IReadOnlyList<StoredTrajectory> Runs { get; }

    /// <summary>The ratings that peers have reported for each playbook lesson, and their decisions to remove lessons.</summary>
    public PlaybookState Playbook { get; }

    /// <summary>The signed envelopes that contain the stored lesson ratings and pruning decisions.</summary>
    public IReadOnlyList<SignedEnvelope> Envelopes => field ??= [.. Playbook.Envelopes];

    /// <summary>Creates an empty state.</summary>
    public static PlaybookCuratorState Empty(string taskType, string self, IReflector reflector, PlaybookLimits? limits = null) =>
        new(taskType, reflector, [], null, PlaybookState.Empty(self, limits ?? PlaybookLimits.Default), []);

    /// <summary>Returns the state with the stored runs replaced.</summary>
    public PlaybookCuratorState WithRuns(IReadOnlyList<StoredTrajectory> bestFirst) =>
        new(TaskType, _reflector, bestFirst, _derived, Playbook, _reflectedRunIds);

    /// <summary>Merges a verified envelope. Returns the same instance if nothing changes, and also sets a refusal if the envelope is invalid.</summary>
    public PlaybookCuratorState Add(SignedEnvelope envelope, out Refusal? refusal)
    {
        var playbook = Playbook.Merge(envelope, TaskType, out refusal);
        return ReferenceEquals(playbook, Playbook) ? this : new PlaybookCuratorState(TaskType, _reflector, Runs, _derived, playbook, _reflectedRunIds);
    }

    /// <summary>Returns true if this peer has recently analyzed the given local run for lessons.</summary>
    public bool HasReflected(ByteString trajectoryId) => _reflectedRunIds.Contains(trajectoryId);

    /// <summary>Records that this peer has analyzed the given local runs for lessons. Empty ids are ignored.</summary>
    public PlaybookCuratorState WithReflected(params IReadOnlyList<ByteString> trajectoryIds)
    {
        var reflected = _reflectedRunIds.AddRange(trajectoryIds.Where(id => !id.IsEmpty));
        return new(
            TaskType,
            _reflector,
            Runs,
            _derived,
            Playbook,
            reflected.Count > MaxReflectedRunIds ? reflected.RemoveRange(0, reflected.Count - MaxReflectedRunIds) : reflected
        );
    }

    /// <summary>
    /// Builds the playbook, using the given trust weight for each author. Runs by untrusted authors are used only if there are no runs by trusted authors. This
    /// prevents an attacker from fabricating runs to make a bad tool or parameter look successful.
    /// </summary>
    /// <param name="weights">The author weights.</param>
    /// <param name="records">The counters and tombstones to use, or null to use all that this state holds.</param>
    /// <param name="review">The review rules for trusted records. Pass null for strangers' records, which cannot replace other lessons.</param>
    /// <param name="previous">An earlier playbook with the same weights and review rules, whose unchanged lessons are reused. May be null.</param>
    public Playbook BuildPlaybook(AuthorWeights weights, PlaybookRecords? records = null, ReviewRules? review = null, Playbook? previous = null)
    {
        var trusted = weights.PreferTrusted(Runs, run => run.Author);
        var all = Derive(trusted, _derived?.All);

        // A run that needs review must not suspend a lesson that the other runs already support.
        List<StoredTrajectory> exemptRuns = [.. trusted.Where(run => review?.FindCircle(run) is null)];
        var exempt = exemptRuns.Count == trusted.Count ? all : Derive(exemptRuns, _derived?.Exempt);
        _derived = (all, exempt);
        return Playbooks.Playbook.Build(TaskType, all.Bullets, records ?? Playbook.Select(), weights, review, exempt.Bullets, previous);

        // A generated lesson quotes its runs, so it must not combine the runs of several scopes.
        Derivation Derive(IReadOnlyList<StoredTrajectory> runs, Derivation? cached) =>
            cached is not null && cached.Runs.SequenceEqual(runs)
                ? cached
                : new Derivation(runs, [.. runs.GroupBy(run => run.Audience.Owner).SelectMany(owned => _reflector.Reflect([.. owned]))]);
    }

    /// <summary>Converts the analysis of a run (a reflection) into playbook changes. See <see cref="PlaybookState.Reflect"/>.</summary>
    public IReadOnlyList<PlaybookDelta> Reflect(Reflection reflection, string? trajectoryId, Playbook current, Audience? audience = null) =>
        Playbook.Reflect(TaskType, reflection, trajectoryId, current, audience);

    /// <summary>Creates a snapshot of all data that came from analyzing runs. The data is sorted, so equal states serialize to identical bytes.</summary>
    public TaskTypeSnapshot ToSnapshot()
    {
        var snapshot = new TaskTypeSnapshot();
        snapshot.Reflected.AddRange(_reflectedRunIds);
        snapshot.Envelopes.AddRange(LearningJournal.ToSnapshot(Envelopes, isShared: false));
        snapshot.SharedEnvelopes.AddRange(LearningJournal.ToSnapshot(Envelopes, isShared: true));
        return snapshot;
    }

    private sealed record Derivation(IReadOnlyList<StoredTrajectory> Runs, IReadOnlyList<DerivedBullet> Bullets);
}
