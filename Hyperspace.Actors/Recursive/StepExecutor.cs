using System.Collections.Immutable;
using Akka.Actor;
using Akka.Event;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Recursive.Common;
using Hyperspace.Actors.Recursive.Execution;
using Hyperspace.Actors.Recursive.Plans;
using Hyperspace.Actors.Recursive.Routing;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.State;
using Hyperspace.Actors.Tools;
using Hyperspace.Actors.Tools.Queueing;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Reputation;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Tools;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Recursive;

/// <summary>A step's worker and input, and its turn at that worker. A nested plan or an approval has no turn.</summary>
internal sealed record Assignment(StepRouted Route, QueueTurn? Turn = null);

/// <summary>
/// Executes the steps of a task. For each attempt at a step, the executor selects a worker and calls it. The call has an idempotency key that is unique to the
/// attempt, so repeating the call never runs the work twice.
/// </summary>
internal sealed class StepExecutor(TaskServices services, WorkerSelector workers, TaskNetwork network, StepMessages messages)
{
    /// <summary>
    /// The maximum duration of one tool call. If a step takes longer, the call is repeated with the same idempotency key to keep waiting for the result.
    /// </summary>
    public static readonly TimeSpan MaxCallDuration = TimeSpan.FromMinutes(10);

    private const int AgeToCheckIntervalRatio = 8;
    private static readonly TimeSpan GracePeriod = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan EndCallTimeout = TaskLimits.DeadlineGracePeriod - TimeSpan.FromSeconds(2);
    private static readonly TimeSpan EndCallRetryDelay = TimeSpan.FromSeconds(1);

    /// <summary>Selects the worker for a step, and waits until that worker has a slot.</summary>
    /// <param name="state">The state of the task.</param>
    /// <param name="route">The step, and the workers that have declined it.</param>
    /// <param name="onWaiting">Receives a description of what the step waits for.</param>
    /// <param name="cancellationToken">Ends the wait, or the step's turn.</param>
    public async Task<Reply<Assignment>> RouteAsync(TaskState state, TaskEffects.Route route, Action<StepWait> onWaiting, CancellationToken cancellationToken)
    {
        var step = route.Step;
        if (route.Delay > TimeSpan.Zero)
        {
            onWaiting(DescribeRetry(step));
            if (!await DelayAsync(route.Delay, cancellationToken).ConfigureAwait(false))
            {
                return CallQueue.Canceled;
            }
        }

        if (step.Step.Kind is StepKind.Plan or StepKind.Approval)
        {
            return Assign(state, step, turn: null);
        }

        if (AudienceRules.ValidateNamedWorker(state.Begun.Request, step.Step, services.Directory) is { } denied)
        {
            return denied;
        }

        if (!step.IsPinned)
        {
            var resumeDelay = messages.GetResumeDelay(state);
            if (!await DelayAsync(resumeDelay, cancellationToken).ConfigureAwait(false))
            {
                return CallQueue.Canceled;
            }
        }

        var query = new WorkerQuery(step, state.Begun.Request.ForStep(step.Step), GetCostLimit(state, step), route.Excluded)
        {
            ReadyAt = services.Time.GetTimestamp(),
            Only = messages.FindWorker(state, step),
            InputHash = HashInput(state, step.Step),
            HasSiblings = state.Plan is { Steps.Length: > 1 },
            OwnBudgetMicro = Math.Max(GetOwnBudget(state, step), GetAskingPrice(step)),
        };
        var pinned = step.Question is null ? new ToolId(step.Step.Work) : step.Worker!.Value;
        if (await HasPinnedWorkerFailedAsync(state, route, pinned, cancellationToken).ConfigureAwait(false))
        {
            var cause = (step.Error is { Code: ErrorCodes.ToolFailed } ? step.Error.Message : step.Error?.ToErrorText()) ?? "The tool is unreachable.";
            return new Refusal(ErrorCodes.ToolFailed, step.Question is null ? cause : $"The worker declined the answer. {cause}");
        }

        Reply<QueueTurn> turn;
        if (step.IsPinned)
        {
            turn = await workers.WaitAsync(state.Begun.Id, query, pinned, onWaiting, cancellationToken).ConfigureAwait(false);
        }
        else
        {
            turn = await SelectAsync(state, query, onWaiting, cancellationToken).ConfigureAwait(false);
        }

        if (await InterruptedHandlers.HoldAsync(services, state, turn.Value, onWaiting, cancellationToken).ConfigureAwait(false))
        {
            return await RouteAgainAsync().ConfigureAwait(false);
        }

        if (turn.Value?.Provider is WorkerCandidate selected && messages.TryClaim(state, step, selected.Tool.Id, cancellationToken) is { } firstTurn)
        {
            turn.Value.Dispose();
            onWaiting(new("waiting for the conversation's first answer"));
            await firstTurn.WaitAsync(cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            return await RouteAgainAsync().ConfigureAwait(false);
        }

        if (turn.IsRefused)
        {
            return turn.Refusal;
        }

        var named = await messages.FindNamedAsync(state, step, cancellationToken).ConfigureAwait(false);
        return Assign(state, step, turn.Value, named);

        Task<Reply<Assignment>> RouteAgainAsync() =>
            cancellationToken.IsCancellationRequested
                ? Task.FromResult<Reply<Assignment>>(CallQueue.Canceled)
                : RouteAsync(state, route with { Delay = default }, onWaiting, cancellationToken);
    }

    /// <summary>
    /// Selects a replacement for a lost worker. The replacement must first respond, which rules out a fault in this peer's own connection.
    /// </summary>
    public async Task<Reply<Assignment>> RouteReplacementAsync(TaskState state, TaskEffects.RouteReplacement search, CancellationToken cancellationToken)
    {
        // The price of a lost worker counts against the budget until that worker refunds it.
        var session = await services
            .AskSessionAsync<SessionView>(new SessionCommands.Get(state.SessionId, SessionCommands.NoSteps) { Scope = ProjectScope.Unrestricted })
            .ConfigureAwait(false);
        if (session.IsRefused)
        {
            return session.Refusal;
        }

        var limit = GetCostLimit(state, search.Step);
        var available = session.Value.Budget.Remaining;
        var query = new WorkerQuery(search.Step, state.Begun.Request.ForStep(search.Step.Step), available < limit ? available : limit, search.Excluded)
        {
            Only = messages.FindWorker(state, search.Step),
            LostPeer = GetRemotePeer(search.Step.Worker!.Value)?.ToString(),
            OwnBudgetMicro = GetOwnBudget(state, search.Step),
        };
        var turn = await WaitForReplacementAsync(state.Begun.Id, query, cancellationToken).ConfigureAwait(false);
        if (turn.IsRefused)
        {
            return turn.Refusal;
        }

        var peer = PeerId.Parse(turn.Value.Provider.Target.Peer);
        var needsHeartbeat = !turn.Value.IsGranted && peer != network.LocalPeerId;
        if (needsHeartbeat)
        {
            var isAlive = await network.Heartbeats.IsAliveAsync(peer, TimeSpan.Zero, CancellationToken.None).ConfigureAwait(false);
            if (!isAlive)
            {
                turn.Value.End(TurnOutcome.Absent);
                return new Refusal(ErrorCodes.PeerUnreachable, "No other worker responded.");
            }
        }

        var assigned = await AssignIfPayableAsync(state, search.Step, turn.Value).ConfigureAwait(false);
        if (assigned.Value?.Route.Worker is { } other && messages.TryClaim(state, search.Step, other, cancellationToken) is not null)
        {
            turn.Value.Dispose();
            return new Refusal(ErrorCodes.Conflict, "Another worker has the conversation.");
        }

        return assigned;
    }

    /// <summary>Waits until a stranger's step is slow, another worker is idle and the budget covers both. Returns null if the attempt ends first.</summary>
    /// <param name="state">The state of the task when the step started.</param>
    /// <param name="step">The running step.</param>
    /// <param name="cancellationToken">Canceled when the attempt ends.</param>
    public async Task<Assignment?> RouteBackupAsync(TaskState state, StepState step, CancellationToken cancellationToken)
    {
        var worker = step.Worker!.Value;
        var begun = state.Begun;
        var started = services.Time.GetTimestamp();
        if (!IsStranger(worker))
        {
            return null;
        }

        var delay = QueueLimits.MinLateAge;
        while (await DelayAsync(delay, cancellationToken).ConfigureAwait(false))
        {
            var age = services.Time.GetElapsedTime(started);
            delay = age / AgeToCheckIntervalRatio;
            var query = new WorkerQuery(step, begun.Request.ForStep(step.Step), GetCostLimit(state, step), step.FailedWorkers.Add(worker)) { IsBackup = true };
            var isSlow = await workers.IsSlowAsync(begun, step, age).ConfigureAwait(false);
            if (!isSlow)
            {
                continue;
            }

            var entered = await workers.WaitAsync(begun.Id, query, onWaiting: _ => { }, cancellationToken).ConfigureAwait(false);
            if (entered.Value is not { } turn)
            {
                continue;
            }

            var assigned = await AssignIfPayableAsync(state, step, turn, isBackup: true).ConfigureAwait(false);
            if (assigned.Value is { } backup)
            {
                return backup;
            }
        }

        return null;
    }

    /// <inheritdoc cref="TaskEffects.EndSlowerCall"/>
    public async Task EndSlowerCallAsync(TaskState state, TaskEffects.EndSlowerCall end, CancellationToken cancellationToken)
    {
        var (call, delay) = end;
        await Task.Delay(delay, services.Time, cancellationToken).ConfigureAwait(false);
        var ended = await EndCallAsync(state, call, call.Worker!.Value).ConfigureAwait(false);
        if (ended.Refusal is { } lost && StepRetryPolicy.ClassifyError(lost.Code) is null)
        {
            await AbandonAsync(state, new TaskEffects.Abandon(call.Step.Id, call.Attempt, call.Worker.Value), cancellationToken).ConfigureAwait(false);
        }
    }

    /// <inheritdoc cref="TaskEffects.ReportSlow"/>
    public void ReportSlow(ToolId worker) => workers.ReportSlow(worker);

    /// <summary>Returns true when a worker stops responding to heartbeats, or false if the step ends first or the worker is on this peer.</summary>
    public Task<bool> WaitUntilLostAsync(ToolId worker, TimeSpan age, CancellationToken cancellationToken) =>
        GetRemotePeer(worker) is { } peer ? network.Heartbeats.WaitUntilLostAsync(peer, age, cancellationToken) : Task.FromResult(false);

    /// <summary>Withdraws an attempt from its worker: requests a refund, ends the call, and notifies the worker. Safe to repeat.</summary>
    public async Task AbandonAsync(TaskState state, TaskEffects.Abandon abandon, CancellationToken cancellationToken)
    {
        // The refund is requested first, because the aborted call queries the payee, and a response without a refund is final.
        var session = state.SessionId;
        var key = GetIdempotencyKey(abandon.StepId, abandon.Attempt);
        await services.AskSessionAsync<PayerChannelView>(new SessionCommands.Abandon(session, key)).ConfigureAwait(false);
        services.Registry.Get<ActorKeys.Tools>().Tell(new ToolCommands.Abort(session, key), ActorRefs.NoSender);
        if (GetRemotePeer(abandon.Worker) is { } peer)
        {
            var workId = TaskValidation.GetSubtaskId(state.Begun.Id, abandon.StepId, abandon.Attempt).Value;
            await network.NotifyReplacedAsync(peer, workId, cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>Records an unanswered call in a worker's window, and in the reputation of its peer.</summary>
    public void ReportUnresponsive(TaskState state, ToolId worker)
    {
        workers.ReportLost(worker);
        if (GetRemotePeer(worker) is { } peer && services.Registry.TryGet<ActorKeys.Reputation>(out var reputation))
        {
            reputation.Tell(new ReputationCommands.CallCompleted(peer.ToString(), Ok: false, SessionId: state.SessionId), ActorRefs.NoSender);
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

        if (step is { Status: not WorkStatus.Working, Question: { } question })
        {
            await network.DismissAsync(worker, question.TaskId).ConfigureAwait(false);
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
            await AbandonAsync(state, new TaskEffects.Abandon(step.Step.Id, step.Attempt, worker), cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Notifies the remote workers of a canceled task's unfinished steps. A handler's subtasks can outlast its call, for example if it asked a question or its
    /// peer restarted.
    /// </summary>
    public void NotifyCanceled(TaskState state, ILoggingAdapter log)
    {
        foreach (var step in state.Steps.Where(step => step.Status != WorkStatus.Completed))
        {
            var workId = TaskValidation.GetSubtaskId(state.Begun.Id, step.Step.Id, step.Attempt).Value;
            var called = step.History.Select(entry => entry.Attempt.Worker).OfType<ToolId>().Distinct();
            foreach (var worker in called.Where(worker => IsAgent(worker) && GetRemotePeer(worker) is not null))
            {
                network.NotifyCanceledAsync(worker, state.Begun.Id, step.Step.Id, workId).LogFailure(log, "notify a worker of a cancellation");
            }
        }
    }

    /// <summary>Ends the call to a step's worker. Returns the result if the worker has finished. Otherwise the worker stops and refunds the price.</summary>
    public async Task<Reply<InvocationResult>> EndCallAsync(TaskState state, StepState step, ToolId worker)
    {
        var started = services.Time.GetTimestamp();
        var end = new ToolCommands.Invoke(worker, step.Input!, state.SessionId, EndCallTimeout)
        {
            IdempotencyKey = GetIdempotencyKey(step.Step.Id, step.Attempt),
            IsTaskStep = true,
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
                return await messages.ReceiveAsync(state, step, worker, reply).ConfigureAwait(false);
            }

            await Task.Delay(EndCallRetryDelay, services.Time).ConfigureAwait(false);
        }
    }

    /// <summary>Calls the worker that was selected for a step. If the same call was made earlier, retrieves its outcome instead of calling again.</summary>
    public async Task<(Reply<InvocationResult> Reply, LessonExposure? Exposure)> CallToolAsync(
        TaskState state,
        StepState step,
        ToolId worker,
        QueueTurn? turn,
        TimeSpan delay,
        CancellationToken attempt
    )
    {
        // A named worker, or that of an attempt from before a restart, has no claim yet. Its call proceeds in any case.
        _ = messages.TryClaim(state, step, worker, attempt);
        await Task.Delay(delay, services.Time, CancellationToken.None).ConfigureAwait(false);

        // Each canceled task frees a slot for the next, whose own cancellation may still be in flight.
        if (await IsAbandonedAsync(state).ConfigureAwait(false))
        {
            turn?.Dispose();
            return (TaskAccounts.Canceled, null);
        }

        var selected = (turn?.Provider as WorkerCandidate)?.Tool;
        if (selected is null && IsStranger(worker))
        {
            // No search has waited for the stored windows.
            await services.Outcomes.WaitAsync().ConfigureAwait(false);
        }

        workers.Report(state.Begun, step, StepReport.Sent, selected);
        var remaining = GetTimeToDeadline(state);
        var limit = GetCostLimit(state, step);
        var timeout = remaining < MaxCallDuration ? remaining : MaxCallDuration;
        if (turn is null)
        {
            turn = await workers.ResumeAsync(worker).ConfigureAwait(false);
        }

        using var held = turn;
        var carried = await messages.SelectLessonsAsync(state, step, worker, selected?.Definition).ConfigureAwait(false);
        var stepTimeout = step.Step.Timeout ?? (state.Begun.Request.HasDeadline ? remaining : TaskLimits.StandstillTimeout);
        var invoke = new ToolCommands.Invoke(worker, step.Input!, state.SessionId, timeout)
        {
            Lessons = carried?.Lessons,
            Caller = messages.GetCaller(state, step),
            IdempotencyKey = GetIdempotencyKey(step.Step.Id, step.Attempt),
            Traceparent = state.Begun.Request.Traceparent,
            IsTaskStep = true,
            RequiresCompleteResult = true,
            Waiting = CallWaiting.Never,
            MaxWait = stepTimeout < remaining ? stepTimeout : remaining,
            Scope = state.Begun.Request.ForStep(step.Step).Scope,

            // Cap the price at its value when the worker was selected. A worker whose price has risen is ranked against the other workers again.
            MaxPrice = new ToolPrice(step.PriceMicro is { } price && price < limit.MicroUnits ? new Amount(price, limit.Currency) : limit),
        };
        var reply = await services
            .AskAsync<ActorKeys.Tools, InvocationResult>(Observe(invoke, state.Begun.Id, step.Step.Id), timeout + GracePeriod)
            .ConfigureAwait(false);
        var excused = StepRetryPolicy.ExcuseRestart(reply, step, isLocal: GetRemotePeer(worker) is null);
        if (excused.Refusal != reply.Refusal)
        {
            var hasAgent = await HasAgentAsync(state, step, worker).ConfigureAwait(false);
            reply = hasAgent ? excused : reply;
        }

        var (outcome, error) = StepRetryPolicy.GetTurnOutcome(reply, step, IsStranger(worker));
        var report = StepRetryPolicy.GetReport(reply, outcome, isOver: attempt.IsCancellationRequested);

        // A question is paid and instant, so a stranger that only asks would otherwise take most of a job.
        held?.End(report == StepReport.Asked && selected is { IsTrusted: false } ? TurnOutcome.Rejected : outcome, error);
        if (report is { } known)
        {
            workers.Report(state.Begun, step, known);
        }
        else
        {
            attempt.Register(() => workers.Report(state.Begun, step, StepReport.Released));
        }

        var received = await messages.ReceiveAsync(state, step, worker, reply).ConfigureAwait(false);
        return (received, carried?.Exposure is { Lessons.Count: 0, Share: 0 } ? null : carried?.Exposure);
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
        var (earlier, unreadable) = await EarlierSubtasks.FindAsync(services, resumedFrom, step.Step.Id).ConfigureAwait(false);
        if (unreadable is not null)
        {
            return unreadable;
        }

        var subtaskId = TaskValidation.GetSubtaskId(state.Begun.Id, step.Step.Id, step.Attempt);
        var remaining = ToTimeout(state.GetRemainingTime(services.Time.GetUtcNow()));
        var timeout = step.Step.Timeout is { } limit && limit < remaining ? limit : remaining;
        Amount? budget = step.Step.Budget is null ? null : GetCostLimit(state, step);
        var request = new TaskRequest(step.Input!, TaskType: null, plan, state.SessionId, budget, timeout)
        {
            HasDeadline = state.Begun.Request.HasDeadline || step.Step.Timeout is not null,
            IsShared = state.Begun.Request.IsShared,
            Sharing = TaskSharing.Default with { Audience = state.Begun.Request.RunAudience },
            Owner = state.Begun.Request.Owner,
            Tenant = state.Begun.Request.Tenant,
            ConversationId = state.Begun.Request.ConversationId,
            Lineage = state.SubtaskLineage,
            Traceparent = state.Begun.Request.Traceparent,
            ResumedFrom = earlier?.Id,
            EarlierCost = earlier?.TotalSpent,
            IsForStrangersOnly =
                state.Begun.Request.IsForStrangersOnly
                || (IsPlanFromStranger(state, step) && AudienceRules.MayReachStranger(state.Begun.Request, state.Plan, step.Step, services.Directory)),
        };
        request = AudienceRules.Inherit(request, state.Begun.Request, step.Step, services.Directory);
        request = LessonRules.Inherit(request, state.Begun.Request, step.Step);
        if (request is { IsForStrangersOnly: true, Audience: not { IsPublic: true } })
        {
            return new Refusal(ErrorCodes.OperationDenied, $"No step of this plan was sent or paid. {AudienceRules.StrangersOnly}");
        }

        var run = new TaskCommands.Run(subtaskId, request) { EarlierSteps = earlier?.Steps ?? [] };
        var wait = new TaskMessages.WaitForQuestions(subtaskId, step.SubtaskQuestions?.Version ?? 0);
        var started = await services.AskAsync<ActorKeys.Tasks, TaskView>(run, GracePeriod).ConfigureAwait(false);
        if (started.IsRefused)
        {
            return started;
        }

        var ended = await services.AskAsync<ActorKeys.Tasks, TaskView>(wait, GetTimeToDeadline(state) + TaskLimits.DeadlineGracePeriod).ConfigureAwait(false);
        var unheld = await messages.HoldAsync(state, ended.Value?.Output).ConfigureAwait(false);
        return unheld ?? ended;
    }

    /// <inheritdoc cref="HandlerTasks.IsAbandoned"/>
    public async Task<bool> IsAbandonedAsync(TaskState state)
    {
        if (state.Handlers.IsEmpty)
        {
            return false;
        }

        var statuses = await Task.WhenAll(state.Handlers.Select(services.GetHandlerStatusAsync)).ConfigureAwait(false);
        return HandlerTasks.IsAbandoned(statuses);
    }

    /// <summary>Sends an answer to the subtask that asked.</summary>
    public Task<Reply<TaskView>> ForwardAsync(TaskCommands.Answer answer) => services.AskAsync<ActorKeys.Tasks, TaskView>(answer, GracePeriod);

    private async ValueTask<bool> HasPinnedWorkerFailedAsync(TaskState state, TaskEffects.Route route, ToolId pinned, CancellationToken cancellationToken)
    {
        var step = route.Step;
        if (!step.IsPinned)
        {
            return false;
        }

        if (route.Excluded.Contains(pinned))
        {
            return true;
        }

        var retriesNamedTool = step is { Question: null, Failures: > 0 };
        if (!retriesNamedTool)
        {
            return false;
        }

        // A named agent is retried like a selected one. Any other named tool may have side effects, and gets one attempt.
        return !await NamesAgentAsync(state, step, cancellationToken).ConfigureAwait(false);
    }

    private async ValueTask<bool> NamesAgentAsync(TaskState state, StepState step, CancellationToken cancellationToken)
    {
        var named = await messages.FindNamedAsync(state, step, cancellationToken).ConfigureAwait(false);
        return named is not null && named.Capabilities.Contains(WorkerTags.Agent);
    }

    private async ValueTask<bool> HasAgentAsync(TaskState state, StepState step, ToolId worker)
    {
        if (IsAgent(worker) || step.Step.Kind == StepKind.TaskType)
        {
            return true;
        }

        return await NamesAgentAsync(state, step, CancellationToken.None).ConfigureAwait(false);
    }

    // The lost worker keeps its step if it responds again before another worker has a slot.
    private async Task<Reply<QueueTurn>> WaitForReplacementAsync(TaskId task, WorkerQuery query, CancellationToken cancellationToken)
    {
        // The turn uses this source after the method has returned. The attempt's own source releases it.
        var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var waiting = workers.WaitAsync(task, query, onWaiting: _ => { }, stop.Token);
        while (!waiting.IsCompleted)
        {
            var heartbeat = network.Heartbeats.IsAliveAsync(GetRemotePeer(query.Step.Worker!.Value)!, TimeSpan.Zero, CancellationToken.None);
            var first = await Task.WhenAny(waiting, heartbeat).ConfigureAwait(false);
            if (first != heartbeat)
            {
                continue;
            }

            var isBack = await heartbeat.ConfigureAwait(false);
            if (isBack)
            {
                await stop.CancelAsync().ConfigureAwait(false);
                return CallQueue.Canceled;
            }
        }

        return await waiting.ConfigureAwait(false);
    }

    // An expensive worker that steps in for a full or stalled worker must not take the money that the rest of the job needs.
    private async Task<Reply<QueueTurn>> SelectAsync(TaskState state, WorkerQuery query, Action<StepWait> onWaiting, CancellationToken cancellationToken)
    {
        var step = query.Step;
        while (true)
        {
            var turn = await workers.WaitAsync(state.Begun.Id, query, onWaiting, cancellationToken).ConfigureAwait(false);
            if (turn.Value?.Provider is not WorkerCandidate { IsExpensive: true, Tool: var tool })
            {
                return turn;
            }

            if (await CanPayAsync(state, step, tool, yieldsToWaiting: true).ConfigureAwait(false))
            {
                return turn;
            }

            turn.Value.Dispose();
            query = query with { RefusedPrice = tool.Definition.Price, CanPayAsync = other => CanPayLineAsync(state, step, other) };
        }
    }

    // Other tasks may have used the budget on which this task draws.
    private async Task<bool> CanPayAsync(TaskState state, StepState step, DiscoveredTool tool, bool yieldsToWaiting)
    {
        if (!yieldsToWaiting)
        {
            return await AreCoveredAsync([(state.SessionId, tool.Definition.Price)], tool).ConfigureAwait(false);
        }

        var required = await GetClaimsAsync(state, step, tool).ConfigureAwait(false);
        if (required is null)
        {
            return false;
        }

        return await AreCoveredAsync(required, tool).ConfigureAwait(false);
    }

    // The line of a session's single tasks outlives its first task, whose account then has no budget.
    private async Task<bool> CanPayLineAsync(TaskState first, StepState step, DiscoveredTool tool)
    {
        var required = await GetClaimsAsync(first, step, tool).ConfigureAwait(false);
        if (required is null)
        {
            return false;
        }

        required.RemoveAll(claim => claim.Session == first.SessionId && first.Begun.Request.Plan is null);
        return await AreCoveredAsync(required, tool).ConfigureAwait(false);
    }

    private async Task<List<(SessionId Session, Amount Amount)>?> GetClaimsAsync(TaskState state, StepState step, DiscoveredTool tool)
    {
        var query = new BudgetClaims.Query(state.Begun, step, tool.Definition.Price);
        return (await services.AskUntilAnsweredAsync<ActorKeys.Tasks, BudgetClaims.Required>(query).ConfigureAwait(false)).Value?.Budgets;
    }

    // A session that has ended allows no new operation, but still pays for its tasks.
    private async Task<bool> AreCoveredAsync(List<(SessionId Session, Amount Amount)> claims, DiscoveredTool tool)
    {
        foreach (var (session, amount) in claims)
        {
            var verdict = await services.AskSessionAsync<GuardVerdict>(new SessionCommands.Check(session, tool.Id.Value, amount)).ConfigureAwait(false);
            if (!(verdict.Value?.Remaining.MicroUnits >= amount.MicroUnits))
            {
                return false;
            }
        }

        return true;
    }

    private async Task<Reply<Assignment>> AssignIfPayableAsync(TaskState state, StepState step, QueueTurn turn, bool isBackup = false)
    {
        if (turn.Provider is WorkerCandidate { Tool.Definition.Price: { IsZero: false } price } worker)
        {
            var exceedsStepBudget = isBackup && step.Step.Budget?.MicroUnits < step.PriceMicro + price.MicroUnits;
            var canPay = false;
            if (!exceedsStepBudget)
            {
                canPay = await CanPayAsync(state, step, worker.Tool, yieldsToWaiting: isBackup || worker.IsExpensive).ConfigureAwait(false);
            }

            if (!canPay)
            {
                turn.Dispose();
                return new Refusal(ErrorCodes.BudgetExceeded, "The session cannot pay another worker.");
            }
        }

        // The work ID is that of the step's next attempt.
        return Assign(state, isBackup ? step with { Attempt = StepBackups.Attempt - 1 } : step, turn);
    }

    // The input is resolved only now, so that waiting steps hold no copies of large outputs.
    private Reply<Assignment> Assign(TaskState state, StepState step, QueueTurn? turn, ToolDefinition? named = null)
    {
        if (step.Question is not null)
        {
            var workId = TaskValidation.GetSubtaskId(state.Begun.Id, step.Step.Id, step.Attempt + 1);
            Amount? price = step.PriceMicro is { } micro ? new Amount(micro, step.Cost.Currency) : null;
            return new Assignment(new StepRouted(step.Worker, WorkerInput.WithWorkId(step.Input!, workId.Value), price), turn);
        }

        var (input, refusal) = StepInput.Resolve(step.Step.Input, state.GetStepOutput);
        if (input is null)
        {
            turn?.Dispose();
            return refusal!;
        }

        if (turn is null)
        {
            return new Assignment(new(null, input));
        }

        var tool = (turn.Provider as WorkerCandidate)?.Tool;
        var worker = tool?.Id ?? new ToolId(step.Step.Work);
        var origin = CreateOrigin(state, step);

        // An answer is meant only for the worker that asked.
        var parameters =
            step.LastAnswer is { } answer && answer.Worker == worker && TaskResumption.CanSendAnswer(step)
                ? WorkerInput.WithWorkId(answer.Input, origin.Id!)
                : messages.CreateParameters(state, step, tool?.Definition ?? named, input, origin);
        return new Assignment(new StepRouted(worker, parameters, tool?.Definition.Price), turn);
    }

    private InvokeWithProgress Observe(ToolCommands.Invoke invoke, TaskId task, string stepId) => new(invoke, progress =>
        {
            var text = progress.Message ?? (progress.Total is null ? "" : FormattableString.Invariant($"{progress.Progress} of {progress.Total}"));
            services.Registry.Get<ActorKeys.Tasks>().Tell(new TaskMessages.Progressed(task, stepId, invoke.ToolId.GetProvider(), text), ActorRefs.NoSender);
        });

    // Most delays are canceled, and an exception would slow down each step.
    private async Task<bool> DelayAsync(TimeSpan delay, CancellationToken cancellationToken)
    {
        await Task.Delay(delay, services.Time, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return !cancellationToken.IsCancellationRequested;
    }

    // A program logs a blocked step's reason, and has not chosen to read a stranger's text.
    private StepWait DescribeRetry(StepState step) =>
        step is { Failures: > 1, Worker: { } worker } && !IsStranger(worker)
            ? WorkerSelector.Describe(WaitReason.Failing, step.Error?.ToErrorText())
            : new($"waiting to retry after {step.Error?.ToErrorText()}");

    // The input's sources are hashed, because resolving a large input takes far longer.
    private static int HashInput(TaskState state, PlanStep step)
    {
        string[] sources = step.Input.Contains("$from", StringComparison.Ordinal) ? [StepInput.TaskInputId, .. step.After] : [];
        return sources.Aggregate(step.Input.GetHashCode(StringComparison.Ordinal), (hash, id) => HashCode.Combine(hash, state.GetStepOutput(id)));
    }

    // A cheaper newcomer must not make the worker that has the answers look overpriced.
    private static ulong GetAskingPrice(StepState step) => TaskResumption.FindAskingWorker(step) is null ? 0 : TaskResumption.FindAskingPrice(step) ?? 0;

    private static ulong GetOwnBudget(TaskState state, StepState step) =>
        step.Step.Budget?.MicroUnits ?? (state.Begun.Request.DrawsOnSession ? 0 : state.Begun.Budget.MicroUnits / (ulong)state.Steps.Count);

    private static string GetIdempotencyKey(string stepId, int attempt) => $"{stepId}.{attempt}";

    private static bool IsAgent(ToolId worker) => worker.Value.Contains("/" + WorkerTags.TypePrefix, StringComparison.Ordinal);

    private bool IsStranger(ToolId worker) => GetRemotePeer(worker) is { } peer && !services.Directory.IsTrusted(peer.ToString());

    private PeerId? GetRemotePeer(ToolId worker) => PeerId.TryParse(worker.GetProvider(), out var peer) && peer != network.LocalPeerId ? peer : null;

    // A subtask's input can come from any worker of its parent, so it counts as a stranger's if any step may be public.
    private bool IsPlanFromStranger(TaskState state, StepState step) =>
        PlanReader
            .GetPlanReferences(StrictJson.ParseNode(step.Step.Work))
            .Any(source =>
                source == StepInput.TaskInputId
                    ? state.Begun.Request is { Lineage.Path.Count: > 0 } request
                        && request.StepAudiences.Select(named => named.Audience).Append(request.Audience ?? request.Owner).Any(audience => audience.IsPublic)
                    : state.GetStep(source).Workers?.Split(' ').Any(worker => IsStranger(new(worker))) != false
            );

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

    private WorkOrigin CreateOrigin(TaskState state, StepState step) =>
        new(
            workers.LocalPeerId.ToString(),
            TaskValidation.GetSubtaskId(state.Begun.Id, step.Step.Id, step.Attempt + 1).Value,
            state.Begun.Id.Value,
            step.Step.Id,
            state.SubtaskLineage
        );
}
