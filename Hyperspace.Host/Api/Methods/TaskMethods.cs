using System.Text.Json;
using Akka.Actor;
using Hyperspace.Actors.Learning.Agents;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Recursive;
using Hyperspace.Actors.Recursive.Common;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Client;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Hyperspace.Host.Common;
using Hyperspace.Libp2p;
using Dto = Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Methods;

/// <summary>Implements the <c>recursive.*</c> API methods.</summary>
internal sealed class TaskMethods(
    PeerActors actors,
    PeerTasks peerTasks,
    TaskResumer resumer,
    ActorSystem system,
    IPeerDirectory directory,
    AgentService agents,
    SkillMethods skills,
    PeerOptions options
) : IApiMethods
{
    private const int MaxConcurrentReads = 32;

    // The reply arrives only after an initial search for workers and the budget reservation.
    private static readonly TimeSpan BeginTimeout = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan TimeoutMargin = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan PlanTimeout = TimeSpan.FromMinutes(5);
    private static readonly TimeSpan MaxWaitDuration = TimeSpan.FromDays(7);

    public IEnumerable<ApiMethod> All() =>
        [
            ApiMethod.Create(
                (Dto.RecursiveRun request, INotificationSink? client, CancellationToken cancellationToken) => RunAsync(request, client, cancellationToken)
            ),
            ApiMethod.Create((Dto.RecursivePlan request, CancellationToken cancellationToken) => PlanAsync(request, cancellationToken)),
            ApiMethod.Create(
                (Dto.RecursiveGet request, INotificationSink? client, CancellationToken cancellationToken) => GetAsync(request, client, cancellationToken)
            ),
            ApiMethod.Create(
                (Dto.RecursiveAnswer request, INotificationSink? client, CancellationToken cancellationToken) => AnswerAsync(request, client, cancellationToken)
            ),
            ApiMethod.Create(
                (Dto.RecursiveResume request, INotificationSink? client, CancellationToken cancellationToken) => ResumeAsync(request, client, cancellationToken)
            ),
            ApiMethod.Create((Dto.RecursiveList request, CancellationToken cancellationToken) => ListAsync(request, cancellationToken)),
            ApiMethod.Create((Dto.RecursiveRate request, CancellationToken cancellationToken) => RateAsync(request, cancellationToken)),
            ApiMethod.Create((Dto.RecursiveCancel request, CancellationToken cancellationToken) => CancelAsync(request, cancellationToken)),
        ];

    /// <summary>Derives a task ID from an idempotency key, which is unique only within its tenant.</summary>
    public static string DeriveTaskId(string key, ProjectScope scope) => TaskIds.Derive(scope.TenantKey + key);

    private Dto.TaskResult ToApi(TaskView task) =>
        new(
            TaskId: task.Id.Value,
            Status: FormatStatus(task.Status),
            Output: ParseJson(task.Output),
            Error: task.Error,
            Budget: task.TotalBudget.ToDecimal(),
            Spent: task.TotalSpent.ToDecimal(),
            StartedAt: task.StartedAt,
            EndedAt: task.EndedAt,
            Steps: ApiResults.MapAll(task.Steps, step => ToStepResult(step, task)),
            SharedWith: task.IsRecorded ? directory.GetAudienceName(task.Request.Sharing.Audience ?? task.Request.Owner) : null,
            SharedResults: task.IsRecorded && task.Request.Sharing.IncludesResults,
            Questions: ListQuestions(task),
            Text: task.Text,
            Blocks: ParseBlocks(task.Blocks),
            ResumedFrom: task.Request.ResumedFrom?.Value,
            Failures: ApiResults.MapAll(task.Failures, failure => new Dto.FailedStep(failure.StepId, failure.Error)),
            Files: ApiResults.ToReferences(FileRef.FindAll(task.Output)),
            Redacted: task.Redacted
        );

    private static Dto.TaskStepResult ToStepResult(TaskStepView step, TaskView task) =>
        new(
            Id: step.Id,
            Status: FormatStatus(step.Status),
            Work: step.Work,
            Worker: step.Worker?.Value,
            Attempts: step.Attempt,
            Cost: step.Cost.ToDecimal(),
            Output: ParseJson(step.Output),
            Error: step.Error,
            Progress: step.Progress,
            TaskId: step.Subtask?.Value,
            Blocks: step.Blocks.All(task.Blocks.Contains) ? [] : ParseBlocks(step.Blocks),
            History: ApiResults.MapAll(step.Attempts, ToAttempt)
        )
        {
            Workers = step.Workers,
        };

    private static TaskMessage ToMessage(Dto.RecursiveRun request)
    {
        var message = TaskMessage.FromValue(ApiJson.From(request.Task).GetRawText());
        var files = (request.Files ?? []).Select(file => new MessagePart(file.GetRawText())).ToList();
        if (files.Exists(part => part.File is null && part.Link is null))
        {
            throw JsonRpcException.BadParams("Invalid 'files': expected uploaded files or links. A string is not read as a path.");
        }

        return message with
        {
            Parts = [.. message.Parts, .. files],
            Metadata = request.Metadata is null ? message.Metadata : ApiJson.From(request.Metadata).GetRawText(),
        };
    }

    private static Dto.TaskPlan? GetPlan(Dto.RecursiveRun request) =>
        request switch
        {
            { Worker: null } => request.Plan,
            { Plan: null } => new([new("task", Tool: request.Worker)]),
            _ => throw JsonRpcException.BadParams("Pass either 'worker' or 'plan'. A step of a plan names its worker in 'tool'."),
        };

    // A step may state exactly the audiences that its caller could give the whole task.
    private List<NamedAudience> ResolveStepAudiences(Dto.TaskPlan? plan)
    {
        var names = (plan?.Steps ?? []).SelectMany(step => ListAudienceNames(ApiJson.From(step.Plan)).Append(step.Audience));
        return [.. names.OfType<string>().Distinct().Select(name => new NamedAudience(name, directory.ResolveAudience(name)))];
    }

    // The task reports a malformed nested plan.
    private static IEnumerable<string?> ListAudienceNames(JsonElement? plan) =>
        plan?.FindMember("steps") is { ValueKind: JsonValueKind.Array } steps
            ? steps.EnumerateArray().SelectMany(step => ListAudienceNames(step.FindMember("plan")).Append(step.FindString("audience")))
            : [];

    private static bool SharesLessons(JsonElement? plan) =>
        plan?.FindMember("steps") is { ValueKind: JsonValueKind.Array } steps
        && steps.EnumerateArray().Any(step => step.FindMember("shareLessons")?.ValueKind == JsonValueKind.True || SharesLessons(step.FindMember("plan")));

    private static Dto.TaskAttempt ToAttempt(StepAttempt attempt) =>
        new(attempt.Worker?.Value, attempt.StartedAt, attempt.EndedAt, attempt.Cost.ToDecimal(), attempt.Error);

    private static List<Dto.OpenQuestion> ListQuestions(TaskView task) =>
        [.. task.Questions.Select(q => new Dto.OpenQuestion(q.StepId, q.Text, ParseJson(q.Data), q.IsApproval, q.Round))];

    // A run is shared with its workers' audience, unless that is public: allowing public workers must not publish the run's text. The default sharing audience
    // applies instead. If that is private, the audience is left null, because an explicitly private run would not publish its outline either.
    private TaskSharing GetSharing(Dto.RecursiveRun request, Audience? workers, List<NamedAudience> steps)
    {
        var audience = workers switch
        {
            { IsPublic: false } => workers,
            _ when directory.GetSharingAudience(actors.Scope, options.Share) is { IsPrivate: false } shared => shared,
            _ => null,
        };

        // A run holds the inputs of its steps, so it must not reach a peer that one of them excludes.
        if (actors.Scope.IsConfined || steps.Exists(step => !step.Audience.IsPublic && step.Audience != audience))
        {
            return new TaskSharing(actors.Scope.Private, IncludesResults: true, request.Reward);
        }

        var includesResults = audience is not null && (audience.IsPrivate || directory.FindCircle(audience) is { SharesResults: true });
        return new TaskSharing(audience, includesResults, request.Reward);
    }

    private async Task<IReadOnlyList<Dto.ListedTask>> ListAsync(Dto.RecursiveList request, CancellationToken cancellationToken)
    {
        TaskId? before = request.Before is { } id ? new TaskId(id) : null;
        WorkStatus? status = request.Status is null ? null : Enum.GetValues<WorkStatus>().First(known => FormatStatus(known) == request.Status);
        var list = new TaskCommands.List(ToSessionId(request.SessionId), before, request.Limit, status) { OmitsReplaced = !request.IncludeReplaced };
        var listed = await actors.AskTasksAsync<TaskList>(list, cancellationToken: cancellationToken);
        var tasks = listed.Tasks.Select(t => new Dto.ListedTask(t.Id.Value, FormatStatus(t.Status), t.TaskType, t.SessionId?.Value, t.StartedAt, t.EndedAt));
        if (status != WorkStatus.Failed || !request.WithErrors)
        {
            return [.. tasks];
        }

        // The list holds no text, so that deleting a task erases its error. Reading a task also records the origin of that text.
        List<Dto.ListedTask> failed = [];
        foreach (var chunk in tasks.Chunk(MaxConcurrentReads))
        {
            failed.AddRange(await Task.WhenAll(chunk.Select(AddErrorAsync)));
        }

        return failed;

        async Task<Dto.ListedTask> AddErrorAsync(Dto.ListedTask task) =>
            task with
            {
                Error = (await TaskStepCounter.FindAsync(actors, new(task.TaskId), cancellationToken))?.Error,
            };
    }

    private async Task<Dto.TaskResult> RateAsync(Dto.RecursiveRate request, CancellationToken cancellationToken)
    {
        // The read is first, because it refuses a task outside the caller's scope.
        var task = await actors.AskTasksAsync<TaskView>(new TaskCommands.Get(new(request.TaskId)), cancellationToken: cancellationToken);
        var isReviewer = RunMethods.IsReviewer(request.By);
        if (RequestScope.Caller.Kind == CallerKind.McpClient)
        {
            // The report of an MCP client records a run of its own.
            await actors.JudgeAsync(new JudgedWork.OfTask(task.Id, request.StepId) { IsFromReport = true }, request.Reward, cancellationToken);
            return ToApi(task);
        }

        var feedback = new RunFeedback(task.Id.Value, request.Reward, isReviewer)
        {
            StepId = request.StepId,
            Correction = RunMethods.ToCorrection(request.Correction),
            Rater = request.Rater,
        };
        var saved = ApiResults.Require(await agents.RateAsync(feedback, actors.Scope));

        // The reply waits until the rating is on disk.
        if (await JournalSync.RunAsync(system).WaitAsync(cancellationToken) is { } unsynced)
        {
            throw JsonRpcException.FromRefusal(unsynced);
        }

        return ToApi(task) with
        {
            Hint = saved.Notice,
        };
    }

    private async Task<Dto.TaskResult> CancelAsync(Dto.RecursiveCancel request, CancellationToken cancellationToken)
    {
        var command = new TaskCommands.Cancel(new TaskId(request.TaskId));
        var task = await actors.AskTasksAsync<TaskView>(command, cancellationToken: cancellationToken);
        return ToApi(task);
    }

    private async Task<Dto.TaskPlan> PlanAsync(Dto.RecursivePlan request, CancellationToken cancellationToken)
    {
        var workers = request.Audience is null ? actors.Scope.Audience : directory.ResolveAudience(request.Audience);
        var plan = new TaskCommands.Plan(ApiJson.From(request.Task).GetRawText(), workers)
        {
            IncludesTrustedPeers = request.Audience is null && !actors.Scope.IsPrivateProject,
            SkillIds = [.. await skills.ListSearchableAsync()],
        };
        var planned = await actors.AskTasksAsync<TaskPlanned>(plan, PlanTimeout, cancellationToken);
        return JsonSerializer.Deserialize<Dto.TaskPlan>(planned.Plan, ApiJson.Options)!;
    }

    private async Task<Dto.TaskResult> RunAsync(Dto.RecursiveRun request, INotificationSink? client, CancellationToken cancellationToken)
    {
        if (RequestScope.Caller.IsCodingAgent && (request.ShareLessons || SharesLessons(ApiJson.From(request.Plan))))
        {
            const string Message = "No task was started: a model cannot set 'shareLessons'. Omit it, or ask the user to run the task in their own terminal.";
            throw JsonRpcException.FromRefusal(new(ErrorCodes.OperationDenied, Message));
        }

        if (request is { HandlerSessionId: { } handler, SessionId: null, Budget: null })
        {
            request = request with { SessionId = handler };
        }

        SessionView? session = null;
        if (request.SessionId is { } id)
        {
            var get = new SessionCommands.Get(new(id), SessionCommands.NoSteps);
            session = await actors.AskAsync<ActorKeys.Sessions, SessionView>(get, PeerTasks.MaxWait, cancellationToken);
            if (request.ExpectedTasks is { } total && !session.Id.IsAccount())
            {
                var sessions = await actors.GetAsync<ActorKeys.Sessions>(cancellationToken);
                sessions.Tell(new SessionCommands.ExpectTasks(session.Id, total), ActorRefs.NoSender);
            }
        }

        var audience = request.Audience is null ? null : directory.ResolveAudience(request.Audience);
        var stepAudiences = ResolveStepAudiences(request.Plan);
        var timeout = request.TimeoutMs is { } ms ? TimeSpan.FromMilliseconds(ms) : TaskRequest.MaxTimeout;
        var taskRequest = new TaskRequest(
            ToMessage(request).ToValue(),
            request.TaskType,
            GetPlan(request) is { } plan ? JsonSerializer.Serialize(plan, ApiJson.Options) : null,
            ToSessionId(request.SessionId),
            request.Budget?.ToLimit(session?.Budget.Max.Currency.Code),
            timeout
        )
        {
            HasDeadline = request.TimeoutMs is not null,
            DrawsOnSession = request is { Reserve: false, SessionId: not null },
            IsShared = request.Share,
            ShareLessons = request.ShareLessons,
            OnBehalfOf = actors.Scope.OnBehalfOf?.ToString(),
            HandlerSessionId = ToSessionId(request.HandlerSessionId),
            ConversationId = request.ConversationId is { Length: > 0 } conversation ? conversation : null,
            Audience = audience,
            StepAudiences = stepAudiences,
            RepeatKey = RequestScope.Caller.RepeatKey,
            Sharing = GetSharing(request, audience, stepAudiences),
            Traceparent = TraceContext.Current,
        };
        var taskId = request.IdempotencyKey is { } key ? new TaskId(DeriveTaskId(key, actors.Scope)) : system.NewTaskId(taskRequest.SessionId);
        var run = new TaskCommands.Run(taskId, taskRequest);
        var receivesOnlyResult = request.Wait && client is null;
        TaskView task;
        if (receivesOnlyResult)
        {
            task = await actors.AskTasksUnsyncedAsync(run, BeginTimeout, cancellationToken);
        }
        else
        {
            task = await actors.AskTasksAsync<TaskView>(run, BeginTimeout, cancellationToken);
        }

        if (request.IdempotencyKey is not null)
        {
            task = await resumer.RepeatAsync(task, taskRequest, session, cancellationToken);
        }

        if (request.Wait)
        {
            task = await WaitInHandlerAsync(request, task, client, cancellationToken);
        }

        return ToApi(await resumer.UpdateEarlierCostAsync(task, cancellationToken));
    }

    // A task in the handler's own session frees the slot by itself.
    private async Task<TaskView> WaitInHandlerAsync(Dto.RecursiveRun request, TaskView task, INotificationSink? client, CancellationToken cancellationToken)
    {
        if (request.HandlerSessionId is not { } handler || handler == request.SessionId)
        {
            return await WaitAsync(task, client, cancellationToken);
        }

        var workers = await actors.GetAsync<ActorKeys.Workers>(cancellationToken);
        var awaited = new WorkerCommands.Awaited(new(handler), task.Id, IsRunning: true, actors.Scope.TokenId);
        workers.Tell(awaited, ActorRefs.NoSender);
        try
        {
            return await WaitAsync(task, client, cancellationToken);
        }
        finally
        {
            workers.Tell(awaited with { IsRunning = false }, ActorRefs.NoSender);
        }
    }

    private async Task<Dto.TaskResult> GetAsync(Dto.RecursiveGet request, INotificationSink? client, CancellationToken cancellationToken)
    {
        var task = await actors.AskTasksAsync<TaskView>(new TaskCommands.Get(new TaskId(request.TaskId)), cancellationToken: cancellationToken);
        if (request.Wait)
        {
            task = await WaitAsync(task, client, cancellationToken);
        }

        task = await RunningTaskCost.UpdateAsync(actors, task, cancellationToken);
        task = await resumer.UpdateEarlierCostAsync(task, cancellationToken);
        var resumption = request.WithResumption ? await resumer.DescribeAsync(task, cancellationToken) : null;
        Dto.StepCounts? progress = null;
        if (request.ProgressOnly)
        {
            // The steps are counted before they are left out of the reply.
            progress = await TaskStepCounter.CountAsync(actors, task, cancellationToken);
            task = task with { Steps = [], Failures = [], Output = null, Text = null, Blocks = [] };
        }

        var result = ToApi(task);
        return result with { Progress = progress, Input = request.WithInput ? ParseJson(task.Request.Input) : null, Resumption = resumption };
    }

    private async Task<Dto.TaskResult> AnswerAsync(Dto.RecursiveAnswer request, INotificationSink? client, CancellationToken cancellationToken)
    {
        var answer = new TaskCommands.Answer(new TaskId(request.TaskId), request.StepId, ApiJson.From(request.Input).GetRawText())
        {
            CanApprove = actors.Scope.TokenId is null,
            Round = request.Round,
        };
        var task = await actors.AskTasksAsync<TaskView>(answer, BeginTimeout, cancellationToken);
        if (request.Wait)
        {
            task = await WaitAsync(task, client, cancellationToken);
        }

        return ToApi(task);
    }

    private async Task<Dto.TaskResult> ResumeAsync(Dto.RecursiveResume request, INotificationSink? client, CancellationToken cancellationToken)
    {
        var task = await resumer.ResumeAsync(request, cancellationToken);
        if (request.Wait)
        {
            task = await WaitAsync(task, client, cancellationToken);
        }

        return ToApi(await resumer.UpdateEarlierCostAsync(task, cancellationToken));
    }

    private async Task<TaskView> WaitAsync(TaskView task, INotificationSink? client, CancellationToken cancellationToken)
    {
        IDisposable? progress = null;
        if (client is not null)
        {
            progress = await peerTasks.WatchUnsyncedAsync(task.Id, Report, cancellationToken);
        }

        using (progress)
        {
            // The task enforces its deadline. A timer of similar length would expire first if this process is suspended, and hide the paid result.
            return await actors.AskTasksAsync<TaskView>(new TaskCommands.Wait(task.Id), MaxWaitDuration + TimeoutMargin, cancellationToken);
        }

        void Report(Reply<TaskView> reply)
        {
            if (reply.Value is { } view)
            {
                client.TryNotify(new Dto.TaskProgress(ToApi(view)));
            }
        }
    }

    private static SessionId? ToSessionId(string? id) => id is null ? null : new SessionId(id);

    private static string FormatStatus(WorkStatus status) => status == WorkStatus.InputRequired ? "input-required" : status.ToString().ToLowerInvariant();

    private static List<JsonElement> ParseBlocks(IReadOnlyList<string> blocks) => [.. blocks.Select(block => ParseJson(block)!.Value)];

    private static JsonElement? ParseJson(string? json)
    {
        if (json is null)
        {
            return null;
        }

        using var document = StrictJson.Parse(json);
        return document.RootElement.Clone();
    }
}
