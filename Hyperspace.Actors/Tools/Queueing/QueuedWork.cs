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

    /// <summary>Only while all other providers are absent. If it is the first candidate, it also gets one trial whenever all are idle.</summary>
    Standby,
}

/// <summary>A provider that can run some work.</summary>
internal record QueueCandidate(SlotTarget Target, Preference Preference = Preference.Preferred);

/// <summary>The reason that work is waiting.</summary>
internal enum WaitReason
{
    NoProvider,
    Absent,
    Busy,
}

/// <summary>The outcome of a turn.</summary>
internal enum TurnOutcome
{
    /// <summary>The work was canceled, lost or rejected, which says nothing about the provider's load.</summary>
    Unused,

    /// <summary>The provider ran the work.</summary>
    Served,

    /// <summary>The provider returned an error, or gives this peer no more credit.</summary>
    Failed,

    /// <summary>The provider had no slot.</summary>
    Busy,

    /// <summary>The provider was stopped or unreachable.</summary>
    Absent,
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

    /// <summary>The number of tasks that await this work through subtasks. Deeper work goes first.</summary>
    public int Depth { get; init; }

    /// <summary>The work's position in its job, because searches finish in any order. Work with equal positions starts in the order of arrival.</summary>
    public long Order { get; init; }

    /// <summary>Whether the work already had a turn that it could not use. It then goes before its job's other work.</summary>
    public bool IsRepeat { get; init; }

    /// <summary>Whether the only candidate is already running the work, so that the queue merely counts it.</summary>
    public bool IsRunning { get; init; }

    /// <summary>The time after which the work fails if all its providers are absent, or null to wait for another provider.</summary>
    public TimeSpan? AbsenceTimeout { get; init; }

    /// <summary>Whether the work fails after <see cref="QueueLimits.StandstillTimeout"/>, because it has no deadline.</summary>
    public bool EndsAtStandstill { get; init; }

    /// <summary>Finds the current providers of the work's line, or is null if they are fixed. A refusal ends all work in the line.</summary>
    public Func<Task<Reply<IReadOnlyList<QueueCandidate>>>>? SearchAsync { get; init; }

    /// <summary>Called when the work starts to wait, and when the reason changes. It must not block.</summary>
    public Action<WaitReason>? OnWaiting { get; init; }
}
