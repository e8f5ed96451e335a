using Akka.Actor;
using Hyperspace.Actors.Recursive.Common;
using Hyperspace.Actors.Recursive.Execution;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Tools.Definitions;
using Hyperspace.Actors.Tools.Queueing;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Tools;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Recursive.Routing;

/// <summary>
/// Selects the worker for a step. The step waits in the <see cref="CallQueue"/> until one of the best workers has a slot.
/// </summary>
internal sealed class WorkerSelector(TaskServices services, TaskNetwork network, CallQueue queue, Random random)
{
    /// <summary>The prefix of the tool names under which worker agents are offered. Each name consists of this prefix followed by the task type.</summary>
    public const string NamePrefix = WorkerTags.TypePrefix;

    /// <summary>The tag that marks a tool as a worker.</summary>
    public const string AgentTag = WorkerTags.Agent;

    /// <summary>The id of this peer.</summary>
    public PeerId LocalPeerId => network.LocalPeerId;

    /// <summary>
    /// Returns the tool name that workers use to offer their services for a task type. The same name is used as a tag to discover those workers.
    /// </summary>
    public static string GetToolName(string taskType) => WorkerTags.TypePrefix + taskType;

    /// <summary>Waits for a step's turn at one of its workers. The turn's provider is a <see cref="WorkerCandidate"/>.</summary>
    /// <param name="task">The ID of the task.</param>
    /// <param name="query">The step and its requirements.</param>
    /// <param name="onWaiting">Receives a description of what the step waits for.</param>
    /// <param name="cancellationToken">Ends the wait or the turn.</param>
    public async Task<Reply<QueueTurn>> WaitAsync(TaskId task, WorkerQuery query, Action<StepWait> onWaiting, CancellationToken cancellationToken)
    {
        while (true)
        {
            var search = new WorkerSearch(services, network, random, queue, query, Identify(task, query.Request, query.Step).Job);
            var found = await search.RunAsync().ConfigureAwait(false);
            if (found.IsRefused)
            {
                return found.Refusal;
            }

            var hasWorkers = true;
            var work = CreateWork(task, query, search.Line, found.Value, search, (reason, error) =>
            {
                hasWorkers = reason != WaitReason.NoProvider;
                onWaiting(AddPrice(hasWorkers ? Describe(reason, error) : new(DescribeNoWorker(search), IsBlocked: true), search));
            });
            var entered = await queue.EnterAsync(work, cancellationToken).ConfigureAwait(false);
            if (entered.Value is not { Provider: WorkerCandidate { Tool: var worker } } turn)
            {
                if (entered.Refusal == CallQueue.Absent && query is { Excluded.Count: > 0, Step.Error: { } verdict })
                {
                    return verdict;
                }

                var hasTimedOut = entered.Refusal == CallQueue.Standstill || entered.Refusal == CallQueue.Absent;
                if (hasTimedOut && !hasWorkers)
                {
                    return await search.ExplainNoWorkerAsync().ConfigureAwait(false);
                }

                return entered;
            }

            // Prices and members can change during a wait.
            if (query.CanAfford(worker) && search.MayReceive(worker))
            {
                return turn;
            }

            turn.Dispose();
        }
    }

    /// <summary>Waits for a step's turn at the only tool that can run it.</summary>
    public async Task<Reply<QueueTurn>> WaitAsync(TaskId task, WorkerQuery query, ToolId tool, Action<StepWait> onWaiting, CancellationToken cancellationToken)
    {
        if (ToolDefinitionValidation.ParseId(tool) is not var (provider, name))
        {
            return new Refusal(ErrorCodes.ToolNotFound, "Invalid tool ID: expected {peerId}/{name}, as returned by a search.");
        }

        var target = new SlotTarget(provider.ToString(), name);
        var work = CreateWork(task, query, target, [new QueueCandidate(target)], search: null, (reason, error) => onWaiting(Describe(reason, error)));
        return await queue.EnterAsync(work, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Returns a turn immediately, for a call that continues a step. The steps behind it then know that their line is not at a standstill.</summary>
    public async Task<QueueTurn?> ResumeAsync(ToolId worker)
    {
        if (ToolDefinitionValidation.ParseId(worker) is not var (provider, name))
        {
            return null;
        }

        var work = new QueuedWork(worker, job: "", [new QueueCandidate(new SlotTarget(provider.ToString(), name))]) { IsRunning = true };
        return (await queue.EnterAsync(work, CancellationToken.None).ConfigureAwait(false)).Value;
    }

    /// <summary>Reports an event of a step to its worker's window.</summary>
    public void Report(TaskEvents.Begun task, StepState step, StepReport report, DiscoveredTool? offer = null) =>
        queue.OnStep(GetTarget(step.Worker!.Value), Identify(task.Id, task.Request, step), report, offer);

    /// <summary>Returns whether a step has taken far longer than its job's steps take at another worker, or its own worker has stopped.</summary>
    public async Task<bool> IsSlowAsync(TaskEvents.Begun task, StepState step, TimeSpan age)
    {
        var own = GetTarget(step.Worker!.Value);
        SlotTarget[] names = [own, own with { Name = GetToolName(step.Step.Work) }];
        var tracks = await queue.GetTrackRecordsAsync(names, Identify(task.Id, task.Request, step).Job).ConfigureAwait(false);
        var others = tracks.Where(other => other.Key != own && other.Value.BackupAge is not null).Select(other => other.Value).ToList();

        // Workers that have taken a whole job leave nobody to compare with.
        return others.Exists(other => age > other.BackupAge) || (tracks[own].HasStopped && others.TrueForAll(other => other.HasStopped));
    }

    /// <inheritdoc cref="CallQueue.OnSlow"/>
    public void ReportSlow(ToolId worker) => queue.OnSlow(GetTarget(worker));

    /// <inheritdoc cref="CallQueue.OnLost"/>
    public void ReportLost(ToolId worker) => queue.OnLost(GetTarget(worker));

    /// <summary>Notifies a local or remote worker that a work item is canceled.</summary>
    public async Task CancelAsync(ToolId worker, string workId)
    {
        if (PeerId.TryParse(worker.GetProvider(), out var peer) && peer != network.LocalPeerId)
        {
            await network.CancelAsync(peer, workId).ConfigureAwait(false);
        }
        else
        {
            services.Registry.Get<ActorKeys.Workers>().Tell(new WorkerCommands.Cancel(network.LocalPeerId.ToString(), workId), ActorRefs.NoSender);
        }
    }

    private static SlotTarget GetTarget(ToolId worker) => new(worker.GetProvider(), worker.GetName());

    private static HeldStep Identify(TaskId task, TaskRequest request, StepState step) =>
        new(task.Value, step.Step.Id, $"{GetJob(task, request)} {step.Step.Work}", request.Lineage.Path.Count);

    // A plan is a job, and so are the single tasks of one session.
    private static string GetJob(TaskId task, TaskRequest request) => request.Plan is null ? request.SessionId?.Value ?? request.TokenId ?? "" : task.Value;

    private QueuedWork CreateWork(
        TaskId task,
        WorkerQuery query,
        object line,
        IReadOnlyList<QueueCandidate> workers,
        WorkerSearch? search,
        Action<WaitReason, string?> onWaiting
    ) =>
        new(line, GetJob(task, query.Request), workers)
        {
            Depth = query.Request.Lineage.Path.Count,
            Order = query.ReadyAt,
            IsRepeat = query.Step.Attempt > 0,
            IsDurable = true,
            IsBackup = query.IsBackup,
            RunsOnce = query.Step.Step.Tries == 1,
            Step = search is null ? null : Identify(task, query.Request, query.Step),
            Item = query.InputHash is { } input ? (query.Request.Scope.Audience, query.Request.Scope.Tenant, query.Step.Step.Work, input) : null,
            IsWholeTask = !query.HasSiblings,
            IsLastAttempt = query.Step.Failures > 0 && query.Step.Failures == query.Step.Step.Tries - 1,
            FailedAgo = services.Time.GetUtcNow() - query.Step.FirstFailedAt,
            Owner = (query.Request.Scope.Audience, query.Request.Scope.Tenant),

            // A step that no audience would send to its only workers is a mistake, unless a trusted provider is restarting.
            // A second opinion on a rejected step is not worth a longer wait either.
            AbsenceTimeout = search is { NeedsFullId: true } || query.Excluded.Overlaps(query.Step.FailedWorkers) ? QueueLimits.RestartTimeout : null,
            EndsAtStandstill = !query.Request.HasDeadline,
            SearchAsync = search is null ? null : search.RunAsync,
            OnWaiting = onWaiting,
        };

    /// <summary>Returns the progress message of a step that waits for its workers.</summary>
    public static StepWait Describe(WaitReason reason, string? error) =>
        reason switch
        {
            WaitReason.Busy => new("waiting for a free worker"),
            WaitReason.Failing => new($"waiting for a worker that keeps failing: {error}", IsBlocked: true),
            _ => new("waiting for a worker that is offline", IsBlocked: true),
        };

    // Any stranger can ask a high price, so that alone is no reason to alarm the user.
    private static StepWait AddPrice(StepWait wait, WorkerSearch search) =>
        search.PricedOut switch
        {
            { IsOverBudget: true, Price: var price } => new(
                $"{wait.Text}; a worker at {price} gets no steps, because the budget cannot pay that price for every waiting step",
                IsBlocked: true
            ),
            { Price: var price } when !search.HasOnlyOverpriced => wait with { Text = $"{wait.Text}; a stranger at {price} asks too much" },
            _ => wait,
        };

    private static string DescribeNoWorker(WorkerSearch search) =>
        search switch
        {
            { AskingWorker: { } worker, HasOnlyOverpriced: false } => $"waiting for the worker that has the answers, {worker}",
            { NeedsFullId: true } => $"no trusted worker is known for {search.Subject}; strangers need a full ID",
            { HasOnlyStrangers: true } => $"no trusted worker is known for {search.Subject}; strangers need the audience 'public' or a full ID",
            { HasOnlyOverpriced: true } => "waiting for a worker at the usual price; a budget for the task allows a higher one",
            { PricedOut: not null } => "waiting for a cheaper worker",
            _ => $"no worker is known for {search.Subject}",
        };
}
