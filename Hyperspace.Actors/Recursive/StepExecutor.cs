using System.Collections.Immutable;
using Akka.Actor;
using Hyperspace.Actors.Recursive.Common;
using Hyperspace.Actors.Recursive.Execution;
using Hyperspace.Actors.Recursive.Plans;
using Hyperspace.Actors.Recursive.Routing;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Reputation;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Tools;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Recursive;

/// <summary>
/// Executes the steps of a task. For each attempt at a step, the executor selects a worker and calls it. The call has an idempotency key that is unique to the
/// attempt, so repeating the call never runs the work twice.
/// </summary>
internal sealed class StepExecutor(TaskServices services, WorkerSelector workers, TaskNetwork network)
{
    /// <summary>
    /// The maximum duration of one tool call. If a step takes longer, the call is repeated with the same idempotency key to keep waiting for the result.
    /// </summary>
    public static readonly TimeSpan MaxCallDuration = TimeSpan.FromMinutes(10);

    private const int MaxReplacementCandidates = 3;
    private static readonly TimeSpan GracePeriod = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan EndCallTimeout = TaskLimits.DeadlineGracePeriod - TimeSpan.FromSeconds(2);
    private static readonly TimeSpan EndCallRetryDelay = TimeSpan.FromSeconds(1);

    /// <summary>Selects the worker for a step. Returns a <see cref="StepRouted"/> or a <see cref="Refusal"/>.</summary>
    /// <param name="state">The state of the task.</param>
    /// <param name="step">The step to route.</param>
    /// <param name="declined">The workers that recently declined the step.</param>
    /// <param name="available">The unreserved part of the task's budget, or null if the whole remaining budget may be assumed.</param>
    public async Task<Reply<StepRouted>> RouteAsync(TaskState state, StepState step, IReadOnlySet<ToolId> declined, Amount? available = null)
    {
        if (step is { Question: not null, Worker: { } askingWorker })
        {
            return RouteAnswer(state, step, askingWorker, declined);
        }

        var (input, refusal) = StepInput.Resolve(step.Step.Input, state.GetStepOutput);
        if (input is null)
        {
            return refusal!;
        }

        if (step.Step.Kind is StepKind.Plan or StepKind.Approval)
        {
            return new StepRouted(null, input);
        }

        if (step.NamesWorker)
        {
            var tool = new ToolId(step.Step.Work);
            if (step.FailedWorkers.IsEmpty && !declined.Contains(tool))
            {
                return new StepRouted(tool, CreateParameters(state, step, input));
            }

            return new Refusal(GetDeclineCode(step.Error), step.Error?.ToErrorText() ?? "The tool is unreachable.");
        }

        var limit = GetCostLimit(state, step);
        if (available is { } rest && rest < limit)
        {
            limit = rest;
        }

        var found = await workers.FindAsync(step, input, limit, declined, state.Begun.Request).ConfigureAwait(false);
        if (found.IsRefused)
        {
            return found.Refusal;
        }

        var definition = found.Value.Definition;
        var parameters = step.Step.Kind == StepKind.Tool ? input : WorkerInput.CreateParameters(definition.InputSchema, input, CreateOrigin(state, step));
        return new StepRouted(found.Value.Id, parameters, definition.Price);
    }

    /// <summary>
    /// Selects a replacement for a lost worker. The replacement must first respond to a heartbeat, which rules out a fault in this peer's own connection.
    /// </summary>
    public async Task<Reply<StepRouted>> RouteReplacementAsync(TaskState state, TaskEffects.RouteReplacement search)
    {
        // The price of a lost worker counts against the budget until that worker refunds it.
        var session = await services
            .AskSessionAsync<SessionView>(new SessionCommands.Get(TaskServices.GetSessionId(state.Begun.Id)) { Scope = ProjectScope.Unrestricted })
            .ConfigureAwait(false);
        if (session.IsRefused)
        {
            return session.Refusal;
        }

        return await RouteToLiveWorkerAsync(state, search.Step, search.Excluded, session.Value.Budget.Remaining).ConfigureAwait(false);
    }

    /// <summary>Selects a worker that responds to a heartbeat.</summary>
    /// <inheritdoc cref="RouteAsync"/>
    public async Task<Reply<StepRouted>> RouteToLiveWorkerAsync(TaskState state, StepState step, ImmutableHashSet<ToolId> declined, Amount? available = null)
    {
        for (var i = 0; i < MaxReplacementCandidates; i++)
        {
            var route = await RouteAsync(state, step, declined, available).ConfigureAwait(false);
            if (route.Value?.Worker is not { } worker || GetRemotePeer(worker) is not { } peer)
            {
                return route;
            }

            if (await network.Heartbeats.IsAliveAsync(peer, TimeSpan.Zero, CancellationToken.None).ConfigureAwait(false))
            {
                return route;
            }

            declined = declined.Add(worker);
        }

        return new Refusal(ErrorCodes.PeerUnreachable, "No other worker responded.");
    }

    /// <summary>Returns true when a worker stops responding to heartbeats, or false if the step ends first or the worker is on this peer.</summary>
    public Task<bool> WaitUntilLostAsync(ToolId worker, TimeSpan age, CancellationToken cancellationToken) =>
        GetRemotePeer(worker) is { } peer ? network.Heartbeats.WaitUntilLostAsync(peer, age, cancellationToken) : Task.FromResult(false);

    /// <summary>Withdraws an attempt from its worker: requests a refund, ends the call, and notifies the worker. Safe to repeat.</summary>
    public async Task AbandonAsync(TaskId task, TaskEffects.Abandon abandon, CancellationToken cancellationToken)
    {
        // The refund is requested first, because the aborted call queries the payee, and a response without a refund is final.
        var session = TaskServices.GetSessionId(task);
        var key = GetIdempotencyKey(abandon.StepId, abandon.Attempt);
        await services.AskSessionAsync<PayerChannelView>(new SessionCommands.Abandon(session, key)).ConfigureAwait(false);
        services.Registry.Get<ActorKeys.Tools>().Tell(new ToolCommands.Abort(session, key), ActorRefs.NoSender);
        if (GetRemotePeer(abandon.Worker) is { } peer)
        {
            var workId = TaskValidation.GetSubtaskId(task, abandon.StepId, abandon.Attempt).Value;
            await network.NotifyReplacedAsync(peer, workId, cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>Records a failed call in the reputation of a worker's peer.</summary>
    public void ReportUnresponsive(TaskId task, ToolId worker)
    {
        if (GetRemotePeer(worker) is { } peer && services.Registry.TryGet<ActorKeys.Reputation>(out var reputation))
        {
            reputation.Tell(new ReputationCommands.CallCompleted(peer.ToString(), Ok: false, SessionId: TaskServices.GetSessionId(task)), ActorRefs.NoSender);
        }
    }

    /// <summary>Sends a cancellation to the worker or subtask that is executing a step. Claims the refund if the worker returns no outcome.</summary>
    public async Task CancelAsync(TaskState state, StepState step, CancellationToken cancellationToken)
    {
        var subtaskId = TaskValidation.GetSubtaskId(state.Begun.Id, step.Step.Id, step.Attempt);
        if (step.Worker is not { } worker)
        {
            await services.AskAsync<ActorKeys.Tasks, TaskView>(new TaskCommands.Cancel(subtaskId), GracePeriod).ConfigureAwait(false);
            return;
        }

        if (state.Ended?.Status == WorkStatus.Canceled && IsAgent(worker) && step.Input!.Contains(subtaskId.Value, StringComparison.Ordinal))
        {
            // An agent may have spent the price on subtasks, so it is paid for work that the caller no longer wants.
            await workers.CancelAsync(worker, subtaskId.Value).ConfigureAwait(false);
            return;
        }

        var reply = await EndCallAsync(state, step, worker).ConfigureAwait(false);
        if (reply is { Refusal.Code: not ErrorCodes.NotFound })
        {
            await AbandonAsync(state.Begun.Id, new TaskEffects.Abandon(step.Step.Id, step.Attempt, worker), cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>Ends the call to a step's worker. Returns the result if the worker has finished. Otherwise the worker stops and refunds the price.</summary>
    public async Task<Reply<InvocationResult>> EndCallAsync(TaskState state, StepState step, ToolId worker)
    {
        var started = services.Time.GetTimestamp();
        var end = new ToolCommands.Invoke(worker, step.Input!, TaskServices.GetSessionId(state.Begun.Id), EndCallTimeout)
        {
            IdempotencyKey = GetIdempotencyKey(step.Step.Id, step.Attempt),
            CancelsEarlierCall = true,
            Scope = ProjectScope.Unrestricted,
            Traceparent = state.Begun.Request.Traceparent,
        };
        while (true)
        {
            // The first try can fail on a connection that broke while this peer was suspended.
            var reply = await services.AskAsync<ActorKeys.Tools, InvocationResult>(end, end.Timeout + GracePeriod).ConfigureAwait(false);
            end = end with { Timeout = EndCallTimeout - services.Time.GetElapsedTime(started) - EndCallRetryDelay };
            if (!reply.IsRefused || StepRetryPolicy.ClassifyError(reply.Refusal.Code) is not null || end.Timeout < EndCallRetryDelay)
            {
                return reply;
            }

            await Task.Delay(EndCallRetryDelay, services.Time).ConfigureAwait(false);
        }
    }

    /// <summary>Calls the worker that was selected for a step. If the same call was made earlier, retrieves its outcome instead of calling again.</summary>
    public async Task<Reply<InvocationResult>> CallToolAsync(TaskState state, StepState step, ToolId worker)
    {
        var remaining = GetTimeToDeadline(state);
        var limit = GetCostLimit(state, step);
        var timeout = remaining < MaxCallDuration ? remaining : MaxCallDuration;
        using var progressSubscription = workers.SubscribeToProgress(state.Begun.Id, worker);
        var invoke = new ToolCommands.Invoke(worker, step.Input!, TaskServices.GetSessionId(state.Begun.Id), timeout)
        {
            IdempotencyKey = GetIdempotencyKey(step.Step.Id, step.Attempt),
            Traceparent = state.Begun.Request.Traceparent,
            RequiresCompleteResult = true,
            Scope = state.Begun.Request.Scope,

            // Cap the price at its value when the worker was selected. A worker whose price has risen is ranked against the other workers again.
            MaxPrice = new ToolPrice(step.PriceMicro is { } price && price < limit.MicroUnits ? new Amount(price, limit.Currency) : limit),
        };
        return await services.AskAsync<ActorKeys.Tools, InvocationResult>(invoke, timeout + GracePeriod).ConfigureAwait(false);
    }

    /// <summary>
    /// Runs the plan that is nested in a step as a subtask, unless the subtask already exists. Waits until the subtask ends or its questions change.
    /// </summary>
    public async Task<Reply<TaskView>> RunSubtaskAsync(TaskState state, StepState step)
    {
        var (plan, refusal) = ResolvePlan(state, step);
        if (plan is null)
        {
            return refusal!;
        }

        var resumedFrom = step.Attempt == 1 ? state.Begun.Request.ResumedFrom : null;
        var (earlier, unreadable) = await FindEarlierSubtaskAsync(resumedFrom, step.Step.Id).ConfigureAwait(false);
        if (unreadable is not null)
        {
            return unreadable;
        }

        var subtaskId = TaskValidation.GetSubtaskId(state.Begun.Id, step.Step.Id, step.Attempt);
        var remaining = ToTimeout(state.GetRemainingTime(services.Time.GetUtcNow()));
        var timeout = step.Step.Timeout is { } limit && limit < remaining ? limit : remaining;
        Amount? budget = step.Step.Budget is null ? null : GetCostLimit(state, step);
        var request = new TaskRequest(step.Input!, null, plan, TaskServices.GetSessionId(state.Begun.Id), budget, timeout)
        {
            HasDeadline = state.Begun.Request.HasDeadline || step.Step.Timeout is not null,
            IsShared = state.Begun.Request.IsShared,
            Audience = state.Begun.Request.Audience,
            Owner = state.Begun.Request.Owner,
            Tenant = state.Begun.Request.Tenant,
            Lineage = state.SubtaskLineage,
            Traceparent = state.Begun.Request.Traceparent,
            ResumedFrom = earlier?.Id,
        };
        var run = new TaskCommands.Run(subtaskId, request) { EarlierSteps = earlier?.Steps ?? [] };
        var wait = new TaskMessages.WaitForQuestions(subtaskId, step.SubtaskQuestions?.Version ?? 0);
        var started = await services.AskAsync<ActorKeys.Tasks, TaskView>(run, GracePeriod).ConfigureAwait(false);
        if (started.IsRefused)
        {
            return started;
        }

        return await services.AskAsync<ActorKeys.Tasks, TaskView>(wait, GetTimeToDeadline(state) + TaskLimits.DeadlineGracePeriod).ConfigureAwait(false);
    }

    /// <summary>Sends an answer to the subtask that asked.</summary>
    public Task<Reply<TaskView>> ForwardAsync(TaskCommands.Answer answer) => services.AskAsync<ActorKeys.Tasks, TaskView>(answer, GracePeriod);

    // Finds the last subtask that ran a step's nested plan, in the chain of tasks that a task resumes.
    private async Task<(TaskView? Subtask, Refusal? Refusal)> FindEarlierSubtaskAsync(TaskId? resumed, string stepId)
    {
        while (resumed is { } id)
        {
            var task = await GetAsync(id).ConfigureAwait(false);
            var step = task.Value?.Steps.First(s => s.Id == stepId);
            var found = task;
            if (step?.Subtask is { } subtaskId)
            {
                found = await GetAsync(subtaskId).ConfigureAwait(false);
            }

            if (found.Refusal is { Code: not ErrorCodes.NotFound } refusal)
            {
                return (null, refusal);
            }

            if (step?.Subtask is not null && found.Value is { } subtask)
            {
                // An output that the step's schema rejected would be rejected again.
                var wasRejected = step.Status == WorkStatus.Failed && subtask.Status == WorkStatus.Completed;
                return (wasRejected ? null : subtask, null);
            }

            resumed = task.Value?.Request.ResumedFrom;
        }

        return default;

        Task<Reply<TaskView>> GetAsync(TaskId task) => services.AskAsync<ActorKeys.Tasks, TaskView>(new TaskCommands.Get(task), GracePeriod);
    }

    // The worker declined the call that carried an answer. No other worker can use that answer.
    private static Reply<StepRouted> RouteAnswer(TaskState state, StepState step, ToolId askingWorker, IReadOnlySet<ToolId> declined)
    {
        if (declined.Contains(askingWorker))
        {
            return new Refusal(GetDeclineCode(step.Error), $"The worker declined the answer. {step.Error?.ToErrorText()}");
        }

        var workId = TaskValidation.GetSubtaskId(state.Begun.Id, step.Step.Id, step.Attempt + 1);
        Amount? price = step.PriceMicro is { } micro ? new Amount(micro, step.Cost.Currency) : null;
        return new StepRouted(askingWorker, WorkerInput.WithWorkId(step.Input!, workId.Value), price);
    }

    private static string GetIdempotencyKey(string stepId, int attempt) => $"{stepId}.{attempt}";

    private static bool IsAgent(ToolId worker) => worker.Value.Contains("/" + WorkerTags.TypePrefix, StringComparison.Ordinal);

    private PeerId? GetRemotePeer(ToolId worker) => PeerId.TryParse(worker.Value.Split('/')[0], out var peer) && peer != network.LocalPeerId ? peer : null;

    // The step names one tool, so there is no alternative. Waiting helps if the tool is busy, but not if it is too expensive.
    private static string GetDeclineCode(Refusal? error) =>
        error?.Code is ErrorCodes.RateLimited or ErrorCodes.BridgeStarting ? ErrorCodes.RateLimited : ErrorCodes.ToolFailed;

    // Resolve the plan only if it is itself a reference to another step's output. References inside a plan point to that plan's own steps.
    private static (string? Plan, Refusal? Refusal) ResolvePlan(TaskState state, StepState step) =>
        PlanReader.IsReference(StrictJson.ParseNode(step.Step.Work))
            ? StepInput.Resolve(step.Step.Work, state.GetStepOutput, TaskLimits.MaxPlanBytes)
            : (step.Step.Work, null);

    private TimeSpan GetTimeToDeadline(TaskState state) => ToTimeout(state.Deadline - services.Time.GetUtcNow());

    private static TimeSpan ToTimeout(TimeSpan remaining) => remaining > TimeSpan.FromMilliseconds(1) ? remaining : TimeSpan.FromMilliseconds(1);

    /// <summary>Returns the maximum amount that a step may spend. The session checks each price before paying.</summary>
    private static Amount GetCostLimit(TaskState state, StepState step)
    {
        var remaining = state.Cost < state.Begun.Budget ? state.Begun.Budget - state.Cost : Amount.Zero(state.Cost.Currency);
        return step.Step.Budget is { } stepBudget && stepBudget < remaining ? stepBudget : remaining;
    }

    // Tools take objects, so text is the message for a worker. Only a worker with a task type is known to accept the other parameters.
    private string CreateParameters(TaskState state, StepState step, string input)
    {
        if (!input.StartsWith('"'))
        {
            return input;
        }

        var schema = step.Step.Work.Contains("/" + WorkerTags.TypePrefix, StringComparison.Ordinal) ? WorkerInput.Schema : "{}";
        return WorkerInput.CreateParameters(schema, input, CreateOrigin(state, step));
    }

    private WorkOrigin CreateOrigin(TaskState state, StepState step) =>
        new(
            workers.LocalPeerId.ToString(),
            TaskValidation.GetSubtaskId(state.Begun.Id, step.Step.Id, step.Attempt + 1).Value,
            state.Begun.Id.Value,
            step.Step.Id,
            state.SubtaskLineage
        );
}
