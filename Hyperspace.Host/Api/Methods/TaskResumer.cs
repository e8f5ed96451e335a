using Hyperspace.Actors.Recursive;
using Hyperspace.Actors.Recursive.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Hyperspace.Libp2p;
using Dto = Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Methods;

/// <summary>Reads the attempts of a task, and starts the next one as <see cref="ResumeRules"/> decides.</summary>
internal sealed class TaskResumer(PeerActors actors)
{
    private const int MaxConcurrentStarts = 32;

    private static readonly TimeSpan StartTimeout = TimeSpan.FromSeconds(60);

    /// <summary>Resumes a task's last attempt, or returns the attempt that already resumes the task.</summary>
    public async Task<TaskView> ResumeAsync(Dto.RecursiveResume request, CancellationToken cancellationToken)
    {
        var named = await actors.AskTasksAsync<TaskView>(new TaskCommands.Get(new(request.TaskId)), cancellationToken: cancellationToken);
        var last = (await ListAttemptsAsync(named, cancellationToken))[^1];
        if (last.Id != named.Id && (request.Once || !ResumeRules.IsUnfinished(last)))
        {
            return last;
        }

        var payer = request.SessionId ?? last.Request.SessionId?.Value;
        var session = payer is null ? null : await actors.GetSessionAsync(payer, cancellationToken);
        var budget = request.Budget?.ToLimit(last.Budget.Currency.Code);
        if (request.SessionBudget is { } total)
        {
            var closed = session ?? throw JsonRpcException.BadParams($"Task {last.Id} has no session, so nothing was resumed. Omit 'sessionBudget'.");
            ThrowIfRefused(ResumeRules.Validate(last, session: null) ?? ResumeRules.ValidateSession(closed));
            session = await ReopenAsync(closed, total, cancellationToken);
        }

        ThrowIfRefused(ResumeRules.Validate(last, session));
        var run = ResumeRules.Resume(last, session, budget);
        var changed = ResumeRules.WithTimeout(run.Request, request.TimeoutMs) with
        {
            HandlerSessionId = SessionId.FromNullable(request.HandlerSessionId),

            // A reservation could take the whole budget from the session's other tasks.
            DrawsOnSession = run.Request.DrawsOnSession || request.SessionBudget is not null,

            // A budget that a token chose stays within its limit. The owner lifts the limit only by naming a budget.
            TokenId = RequestScope.Caller.IsOwner && request.Budget is not null ? null : run.Request.TokenId,
        };
        return await StartAsync(run with { Request = changed }, cancellationToken);
    }

    /// <summary>Returns the last attempt of a task whose idempotency key was repeated, or a new one if the request has more money for it.</summary>
    public async Task<TaskView> RepeatAsync(TaskView first, TaskRequest repeat, SessionView? session, CancellationToken cancellationToken)
    {
        var attempts = await ListAttemptsAsync(first, cancellationToken);
        var run = IsCallers(attempts[^1]) ? ResumeRules.ResumeRepeated(attempts, repeat, session) : null;
        return run is null ? attempts[^1] : await StartAsync(run, cancellationToken);
    }

    /// <summary>Reopens a session, and resumes the caller's failed and canceled tasks in it, oldest first. Returns once they are stored.</summary>
    public async Task ResumeSessionAsync(Dto.StateResume request, CancellationToken cancellationToken)
    {
        var session = await actors.GetSessionAsync(request.SessionId, cancellationToken);
        var taskBudget = request.TaskBudget?.ToLimit(session.Budget.Max.Currency.Code);
        ThrowIfRefused(request.Tasks ? ResumeRules.ValidateSession(session) : null);
        session = await ReopenAsync(session, request.Budget, cancellationToken);
        if (!request.Tasks)
        {
            return;
        }

        List<TaskEntry> unfinished = [];
        foreach (var status in new[] { WorkStatus.Failed, WorkStatus.Canceled })
        {
            var list = new TaskCommands.List(session.Id, Limit: int.MaxValue, Status: status) { OmitsReplaced = true };
            unfinished.AddRange((await actors.AskTasksAsync<TaskList>(list, PeerTasks.MaxWait, cancellationToken)).Tasks);
        }

        // The API's times have whole milliseconds.
        unfinished.RemoveAll(task => task.StartedAt.ToUnixTimeMilliseconds() > request.StartedUntil?.ToUnixTimeMilliseconds());
        var options = new ParallelOptions { MaxDegreeOfParallelism = MaxConcurrentStarts, CancellationToken = cancellationToken };
        await Parallel.ForEachAsync(unfinished.OrderBy(task => task.StartedAt), options, ResumeOneAsync);

        // A task that cannot be resumed stays in the session's counts.
        async ValueTask ResumeOneAsync(TaskEntry listed, CancellationToken stop)
        {
            var task = await TaskStepCounter.FindAsync(actors, listed.Id, stop);
            if (task is not null && IsCallers(task) && ResumeRules.Validate(task, session) is null)
            {
                await StartAsync(ResumeRules.ResumeInBatch(task, taskBudget, request.TaskTimeoutMs), stop);
            }
        }
    }

    /// <summary>Returns a task's session and next attempt, and any reason that it cannot be resumed.</summary>
    public async Task<Dto.Resumption> DescribeAsync(TaskView task, CancellationToken cancellationToken)
    {
        var next = await FindNextAttemptAsync(task, cancellationToken);
        var obstacle = ResumeRules.Validate(task, session: null)?.Message;
        int? timeoutMs = task.Request.HasDeadline ? (int)task.Request.Timeout.TotalMilliseconds : null;
        return new(task.Request.SessionId?.Value, next?.Id.Value, obstacle, ResumeRules.ExplainStepLimit(task), timeoutMs);
    }

    /// <summary>Returns a task with the current cost of its earlier attempts, which a refund or a late payment can have changed since it began.</summary>
    public async ValueTask<TaskView> UpdateEarlierCostAsync(TaskView task, CancellationToken cancellationToken)
    {
        var earlier = task.Request.ResumedFrom is { } id ? await TaskStepCounter.FindAsync(actors, id, cancellationToken) : null;

        // The ID of a deleted task can belong to an unrelated, later task.
        if (earlier is null || earlier.StartedAt > task.StartedAt)
        {
            return task;
        }

        earlier = await UpdateEarlierCostAsync(earlier, cancellationToken);
        return task with { Request = task.Request with { EarlierCost = earlier.TotalSpent } };
    }

    private static void ThrowIfRefused(Refusal? refusal)
    {
        if (refusal is not null)
        {
            throw JsonRpcException.FromRefusal(refusal);
        }
    }

    private Task<SessionView> ReopenAsync(SessionView session, Dto.BudgetTerms? total, CancellationToken cancellationToken)
    {
        var resume = new SessionCommands.Resume(session.Id, total?.ToLimit(session.Budget.Max.Currency.Code));
        return actors.AskAsync<ActorKeys.Sessions, SessionView>(resume, cancellationToken: cancellationToken);
    }

    private async Task<TaskView?> FindNextAttemptAsync(TaskView task, CancellationToken cancellationToken) =>
        ResumeRules.IsUnfinished(task) ? await TaskStepCounter.FindAsync(actors, TaskIds.GetSuccessor(task.Id), cancellationToken) : null;

    private bool IsCallers(TaskView task) => actors.Scope.TokenId is not { } token || token == task.Request.TokenId;

    private Task<TaskView> StartAsync(TaskCommands.Run run, CancellationToken cancellationToken) =>
        actors.AskTasksAsync<TaskView>(run with { Request = run.Request with { Traceparent = TraceContext.Current } }, StartTimeout, cancellationToken);

    private async Task<List<TaskView>> ListAttemptsAsync(TaskView first, CancellationToken cancellationToken)
    {
        List<TaskView> attempts = [first];
        while (await FindNextAttemptAsync(attempts[^1], cancellationToken) is { } next)
        {
            attempts.Add(next);
        }

        return attempts;
    }
}
