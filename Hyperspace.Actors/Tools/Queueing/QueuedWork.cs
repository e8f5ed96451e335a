using Hyperspace.Actors.Runtime.Common;

namespace Hyperspace.Actors.Tools.Queueing;

/// <summary>A tool, worker or model of one peer.</summary>
internal readonly record struct SlotTarget(string Peer, string Name, bool IsModel = false);

/// <summary>Specifies when a provider receives work.</summary>
internal enum Preference
{
    /// <summary>Whenever it has a slot.</summary>
    Preferred,

    /// <summary>Only while all preferred providers are busy or absent.</summary>
    Overflow,

    /// <summary>Only while the providers above are absent or keep failing.</summary>
    Standby,

    /// <summary>Only while no healthy provider above is present. The queue gives this rank to a provider whose breaker is open.</summary>
    Failing,

    /// <summary>Only while all other providers are absent, or have not recovered in time.</summary>
    LastResort,
}

/// <summary>A provider that can run some work.</summary>
internal record QueueCandidate(SlotTarget Target, Preference Preference = Preference.Preferred)
{
    /// <summary>The part of a line's work, from 0 to 1, that the provider gets whatever its preference, so that it can prove itself.</summary>
    public double TrialShare { get; init; }

    /// <summary>The record by which a stranger was selected, or null if no <see cref="WorkerWindow"/> limits the provider.</summary>
    public TrackRecord? Track { get; init; }

    /// <summary>Whether an unrated stranger's price keeps a rival from the first round, so that no rival's answer gives the buyer time to rate it.</summary>
    public bool AwaitsRating { get; init; }

    /// <summary>Whether the provider is a selected worker that has not failed the work yet.</summary>
    public bool IsUntried { get; init; }
}

/// <summary>The recent behavior of a provider.</summary>
/// <param name="IsFailing">Whether its breaker is open.</param>
/// <param name="Yields">Whether it is failing, and not yet due for a probe.</param>
internal readonly record struct ProviderHealth(bool IsFailing, bool Yields);

/// <summary>The error of a provider, and the <see cref="QueuedWork.Owner"/> of the work that received it.</summary>
internal sealed record ProviderError(string Text, object? Owner)
{
    public string ShowTo(QueuedWork work) => Equals(work.Owner, Owner) ? Text : "The request of another project or tenant failed.";
}

/// <summary>The reason that work is waiting.</summary>
internal enum WaitReason
{
    NoProvider,
    Absent,
    Busy,
    Failing,
}

/// <summary>A call, step or model request that needs a slot.</summary>
/// <param name="line">A key that is equal for all work that the same providers may run.</param>
/// <param name="job">The session or task to which the work belongs. The jobs of a line take turns.</param>
/// <param name="candidates">The known providers, best first.</param>
internal sealed class QueuedWork(object line, string job, IReadOnlyList<QueueCandidate> candidates)
{
    public object Line => line;
    public string Job => job;
    public IReadOnlyList<QueueCandidate> Candidates => candidates;

    /// <summary>The project and tenant of the work. An error can quote its input, so only work with the same owner is shown it.</summary>
    public object? Owner { get; init; }

    /// <summary>The number of tasks that await this work through subtasks. Deeper work goes first.</summary>
    public int Depth { get; init; }

    /// <summary>The work's position in its job, because searches finish in any order. Work with equal positions starts in the order of arrival.</summary>
    public long Order { get; init; }

    /// <summary>Whether the work already had a turn that it could not use. It then goes before its job's other work.</summary>
    public bool IsRepeat { get; init; }

    /// <summary>The time since the start of the work's first failed run, or null if it has not failed.</summary>
    public TimeSpan? FailedAgo { get; init; }

    /// <summary>Whether a failure would be final. Such work is no probe while a healthy provider is present.</summary>
    public bool RunsOnce { get; init; }

    /// <summary>The step for which a worker is being selected, or null.</summary>
    public HeldStep? Step { get; init; }

    /// <summary>A key that is equal for steps with the same owner, task type and input, or null if the work is no step.</summary>
    public object? Item { get; init; }

    /// <summary>Whether the work is the only step of its task. See <see cref="QueueLimits.BadItemTimeout"/>.</summary>
    public bool IsWholeTask { get; init; }

    /// <summary>Whether the work is a step's last attempt, which waits while its provider does nothing but fail.</summary>
    public bool IsLastAttempt { get; init; }

    /// <summary>Whether the work repeats a slow step. It gets only a healthy provider's slot that no other work can use.</summary>
    public bool IsBackup { get; init; }

    /// <summary>Whether the work is persisted, so that it keeps waiting while this peer stops.</summary>
    public bool IsDurable { get; init; }

    /// <summary>Whether the only candidate is already running the work, so that the queue merely counts it.</summary>
    public bool IsRunning { get; init; }

    /// <summary>The time after which the work fails if all its providers are absent, or null. Zero also skips a paused provider.</summary>
    public TimeSpan? AbsenceTimeout { get; init; }

    /// <summary>Whether the work fails after <see cref="QueueLimits.StandstillTimeout"/>, because it has no deadline.</summary>
    public bool EndsAtStandstill { get; init; }

    /// <summary>Finds the current providers of the work's line, or is null if they are fixed. A refusal ends all work in the line.</summary>
    public Func<Task<Reply<IReadOnlyList<QueueCandidate>>>>? SearchAsync { get; init; }

    /// <summary>Called when the work starts to wait, and when the reason changes. It receives a failing provider's error, and must not block.</summary>
    public Action<WaitReason, string?>? OnWaiting { get; init; }
}
