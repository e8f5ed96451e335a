using System.Collections.Immutable;
using Akka.Actor;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Recursive.Common;
using Hyperspace.Actors.Tools.Queueing;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Actors.Recursive.Workers;

/// <summary>An agent that serves one task type.</summary>
internal sealed record Worker(IActorRef Agent, string TaskType, int MaxConcurrency, string? TokenId = null, string? ConnectionId = null)
{
    /// <summary>The agent's failures. The breaker opens before one step can lose all its attempts here. Change only a copy.</summary>
    public CircuitBreaker Breaker { get; init; } = new(TaskLimits.MaxTries - 1);

    /// <summary>
    /// The time from which a paused agent offers one slot, so that it returns even if the other agents stay busy. Earlier probes use their slots, because
    /// a retry could take this one.
    /// </summary>
    public TimeSpan ProbeSlotAt => Breaker.ProbeAt + (QueueLimits.StandstillTimeout / 2);
}

/// <summary>A work item that an agent is running or that is waiting for an agent.</summary>
/// <param name="Id">The id given to the agent. No other party receives this id.</param>
/// <param name="Request">The caller's request.</param>
/// <param name="Agent">The assigned agent, or null if no agent is assigned.</param>
/// <param name="Waiters">The actors that receive the result.</param>
/// <param name="Session">The session in which the work runs, or null until the work has started.</param>
internal sealed record Work(string Id, WorkerCommands.Assign Request, IActorRef? Agent, ImmutableList<IActorRef> Waiters, WorkSession? Session = null)
{
    /// <summary>The provider token of the agent that received the work last, or null.</summary>
    public string? TokenId { get; init; }

    /// <inheritdoc cref="WorkSessions.IsRetry"/>
    public bool IsRetry { get; init; }

    /// <summary>The time at which an agent last received the work.</summary>
    public TimeSpan StartedAt { get; init; }

    /// <summary>Whether a stranger has answered one of the handler's subtasks.</summary>
    public bool RelaysStranger { get; init; }

    /// <summary>Returns the ID of the last run that has the caller's playbook, or null. The ID allows feedback, so no other caller receives one.</summary>
    public string? FindRun(IReadOnlyList<MiddlewareRun> runs, IPeerDirectory directory)
    {
        if (Request.Lessons is not { Audience: { IsPublic: false } audience } || !directory.IsInAudience(Request.Peer, audience))
        {
            return null;
        }

        return runs.LastOrDefault(run => run.TaskType == Request.TaskType && run.Audience.Owner == audience.Owner)?.RunId;
    }

    /// <summary>Adds the waiters of a repeated request, which receives the progress from now on.</summary>
    public Work Join(WorkerCommands.Assign repeated, IEnumerable<IActorRef> waiters) =>
        this with
        {
            Request = Request with { OnProgress = repeated.OnProgress ?? Request.OnProgress },
            Waiters = Waiters.AddRange(waiters),
        };
}

/// <summary>The immutable state of the local agents and their work items. Times are durations since any fixed start.</summary>
internal sealed record WorkersState
{
    private const int MaxCanceled = 256;
    private const int MaxCompleted = 256;

    /// <summary>The agents that are currently serving.</summary>
    public ImmutableList<Worker> Workers { get; init; } = [];

    /// <summary>The task types whose tools are being registered, with one entry for each registration in flight.</summary>
    public ImmutableList<string> Registering { get; init; } = [];

    /// <summary>Returns whether a task type's tool can be withdrawn, because no agent serves the type or is registering it.</summary>
    public bool IsOrphaned(string taskType) => !Registering.Contains(taskType) && !Workers.Exists(w => w.TaskType == taskType);

    /// <summary>All unfinished work items, by id.</summary>
    public ImmutableDictionary<string, Work> WorkItems { get; init; } = ImmutableDictionary<string, Work>.Empty;

    /// <summary>Finds a work item that a provider token received, or any work item if the token is null.</summary>
    public Work? Find(string id, string? tokenId) => WorkItems.GetValueOrDefault(id) is { } work && (tokenId ?? work.TokenId) == work.TokenId ? work : null;

    /// <summary>Returns the session IDs of the work items that a provider token received.</summary>
    public string[] ListSessions(string tokenId) =>
        [.. WorkItems.Values.Where(work => work.TokenId == tokenId).Select(work => work.Session?.SessionId.Value).OfType<string>()];

    /// <summary>Marks the work of a session. The concurrent steps of a local task share one, so all of them are marked.</summary>
    public WorkersState Apply(WorkerCommands.StrangerAnswered answered) =>
        WorkItems
            .Values.Where(work => work.Session?.SessionId == answered.Session)
            .Aggregate(this, (state, work) => state.WithWork(work with { RelaysStranger = true }));

    /// <summary>Finds a work item by the calling peer and the work id that the caller chose. Returns null if there is no match.</summary>
    public Work? FindByCaller(string peer, string workId) =>
        WorkItems.Values.FirstOrDefault(work => work.Request.Peer == peer && work.Request.WorkId == workId);

    /// <summary>
    /// The most recent cancellations, newest first. They are kept because messages can arrive out of order, so a cancellation may precede its call.
    /// </summary>
    public ImmutableList<WorkerCommands.Cancel> Canceled { get; init; } = [];

    /// <summary>The ids of the work items of whose cancellation agents were notified most recently, newest first.</summary>
    public ImmutableList<string> Notified { get; init; } = [];

    /// <summary>Records that an agent was notified of a cancellation.</summary>
    public WorkersState WithNotified(string id) => this with { Notified = Prepend(Notified, id, MaxCanceled) };

    /// <summary>Records that a caller canceled a work item.</summary>
    public WorkersState Cancel(WorkerCommands.Cancel cancel) => this with { Canceled = Prepend(Canceled, cancel, MaxCanceled) };

    /// <summary>
    /// Returns whether a cancellation was already received for the given task assignment. Messages can arrive out of order, so the cancellation may come before
    /// the assignment.
    /// </summary>
    public bool WasCanceled(WorkerCommands.Assign assign) => Canceled.Exists(cancel => cancel.Peer == assign.Peer && cancel.WorkId == assign.WorkId);

    /// <summary>The running subtasks that handlers have started, by the handlers' sessions.</summary>
    public ImmutableDictionary<SessionId, ImmutableHashSet<TaskId>> Subtasks { get; init; } = ImmutableDictionary<SessionId, ImmutableHashSet<TaskId>>.Empty;

    /// <summary>
    /// The work items whose handlers await a subtask, and therefore hold no slot. The local steps of a task share its session, so each subtask frees at most
    /// one of them.
    /// </summary>
    public IEnumerable<Work> Awaiting =>
        from work in Subtasks.IsEmpty ? [] : WorkItems.Values
        where work is { Agent: not null, Session: not null }
        group work by work.Session!.SessionId into session
        from work in session.Take(Subtasks.GetValueOrDefault(session.Key, []).Count)
        select work;

    /// <summary>Records the start or end of a task. A task outside the sessions of work items is ignored.</summary>
    public WorkersState Apply(WorkerCommands.Awaited task)
    {
        var known = Subtasks.GetValueOrDefault(task.Session, []);
        var isSubtask =
            task.IsRunning && WorkItems.Values.Any(work => work.Session?.SessionId == task.Session && (task.TokenId ?? work.TokenId) == work.TokenId);
        var running = isSubtask ? known.Add(task.Task) : known.Remove(task.Task);
        return this with { Subtasks = running.IsEmpty ? Subtasks.Remove(task.Session) : Subtasks.SetItem(task.Session, running) };
    }

    /// <summary>
    /// Returns the number of work items that a task type can have, which is 0 without an agent. Items that await a subtask, or whose agent is finishing its
    /// work before it stops, take no slot from the serving agents.
    /// </summary>
    public int GetCapacity(string taskType, TimeSpan now)
    {
        var serving = Workers.FindAll(worker => worker.TaskType == taskType);
        var assigned = WorkItems.Values.Count(work => work.Agent is not null && work.Request.TaskType == taskType);
        return serving.IsEmpty ? 0 : Math.Clamp(assigned + serving.Sum(worker => GetFreeSlots(worker, now)), 1, TaskLimits.MaxConcurrentWork);
    }

    /// <summary>
    /// Returns the agent for a work item, or null if none is free. New work probes a paused agent if that is due, and otherwise goes to the least busy agent.
    /// A retry goes to an agent whose latest work succeeded, or else to the one that failed least recently.
    /// </summary>
    public Worker? FindFreeWorker(string taskType, TimeSpan now, bool isRetry = false)
    {
        var serving = Workers.FindAll(w => w.TaskType == taskType);
        var free = serving.Where(w => GetFreeSlots(w, now) > 0);
        return isRetry
            ? free.MinBy(w => (IsPaused(w), !w.Breaker.IsSucceeding, w.Breaker.ProbeAt, GetLoad(w)))
            : serving.Find(w => IsPaused(w) && w.Breaker.ProbeAt <= now && GetLoad(w) < w.MaxConcurrency) ?? free.MinBy(w => (GetLoad(w), w.Breaker.ProbeAt));
    }

    /// <summary>Returns the next time at which a paused agent offers a slot, or null.</summary>
    public TimeSpan? FindNextProbeSlot(TimeSpan now) => Workers.Where(w => IsPaused(w) && w.ProbeSlotAt > now).Min(w => (TimeSpan?)w.ProbeSlotAt);

    /// <summary>Assigns a work item to an agent.</summary>
    public WorkersState Start(Work work, Worker worker, TimeSpan now)
    {
        var started = work with { Agent = worker.Agent, TokenId = worker.TokenId, StartedAt = now };
        return WithWork(started).UpdateBreaker(started, breaker => breaker.OnStarted(now));
    }

    /// <summary>Registers an agent for a task type, replacing its previous registration for that type.</summary>
    public WorkersState AddWorker(Worker worker) =>
        this with
        {
            Workers = Workers.RemoveAll(w => w.Agent.Equals(worker.Agent) && w.TaskType == worker.TaskType).Add(worker),
        };

    /// <summary>Removes a disconnected agent. A lost connection does not cancel work, so the agent's work items wait for another agent.</summary>
    public WorkersState RemoveAgent(IActorRef agent) =>
        this with
        {
            Workers = Workers.RemoveAll(w => w.Agent.Equals(agent)),
            WorkItems = WorkItems.SetItems(
                WorkItems.Where(w => agent.Equals(w.Value.Agent)).Select(w => KeyValuePair.Create(w.Key, w.Value with { Agent = null }))
            ),
        };

    /// <summary>Adds or updates a work item.</summary>
    public WorkersState WithWork(Work work) => this with { WorkItems = WorkItems.SetItem(work.Id, work) };

    /// <summary>The ids of the work items that agents completed most recently, newest first.</summary>
    public ImmutableList<string> Completed { get; init; } = [];

    /// <summary>Records that an agent completed a work item. A rejected input counts neither for nor against the agent.</summary>
    public WorkersState Complete(Work work, TaskDone done, TimeSpan now)
    {
        var next = this with { Completed = Prepend(Completed, work.Id, MaxCompleted) };
        return done switch
        {
            { IsRejected: true } => next,
            { Error: null } => next.UpdateBreaker(work, breaker => breaker.OnSucceeded(work.StartedAt, now)),
            _ => next.UpdateBreaker(work, breaker => breaker.OnFailed(work.StartedAt, now)),
        };
    }

    /// <summary>
    /// Returns the id for an attempt at a work item. A recently completed id gets a suffix, because an agent that is still completing that id would ignore
    /// an immediate retry.
    /// </summary>
    public string GetAttemptId(string id) => Completed.Contains(id) ? GetAttemptId(id + "r") : id;

    /// <summary>Removes a completed or canceled work item.</summary>
    public WorkersState WithoutWork(string id) => this with { WorkItems = WorkItems.Remove(id) };

    /// <summary>Returns the oldest waiting work item that can start now, together with its worker, or null if no work can start.</summary>
    public (Work Work, Worker Worker)? FindNextAssignment(TimeSpan now)
    {
        var unassigned = WorkItems.Values.Where(work => work.Agent is null).OrderBy(work => work.Id, StringComparer.Ordinal);
        foreach (var work in unassigned)
        {
            if (FindFreeWorker(work.Request.TaskType, now, work.IsRetry) is { } worker)
            {
                return (work, worker);
            }
        }

        return null;
    }

    // If all agents fail, the cause may be the inputs, and the callers' own breakers pace the work.
    private bool IsPaused(Worker worker) => worker.Breaker.IsOpen && Workers.Exists(other => other.TaskType == worker.TaskType && !other.Breaker.IsOpen);

    private int GetFreeSlots(Worker worker, TimeSpan now)
    {
        var free = worker.MaxConcurrency - GetLoad(worker);
        var probes = worker.ProbeSlotAt <= now ? 1 : 0;
        return IsPaused(worker) ? Math.Min(free, probes) : free;
    }

    private WorkersState UpdateBreaker(Work work, Action<CircuitBreaker> change)
    {
        if (Workers.Find(w => w.Agent.Equals(work.Agent) && w.TaskType == work.Request.TaskType) is not { } worker)
        {
            return this;
        }

        var breaker = worker.Breaker.Copy();
        change(breaker);
        return this with { Workers = Workers.Replace(worker, worker with { Breaker = breaker }) };
    }

    private int GetLoad(Worker worker)
    {
        return WorkItems.Values.Count(IsOwn) - Awaiting.Count(IsOwn);

        bool IsOwn(Work work) => worker.Agent.Equals(work.Agent) && work.Request.TaskType == worker.TaskType;
    }

    private static ImmutableList<T> Prepend<T>(ImmutableList<T> items, T newest, int capacity)
    {
        var retained = items.Count < capacity ? items : items.RemoveAt(items.Count - 1);
        return retained.Insert(0, newest);
    }
}
