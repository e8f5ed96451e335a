using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using Akka.Actor;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Tasks;
using Hyperspace.Client;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Libp2p;
using Dto = Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Methods;

/// <summary>Implements the <c>recursive.*</c> API methods.</summary>
internal static class TaskMethods
{
    // The reply arrives only after an initial search for workers and the budget reservation.
    private static readonly TimeSpan BeginTimeout = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan Grace = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan PlanTimeout = TimeSpan.FromMinutes(5);
    private static readonly TimeSpan LongestWait = TimeSpan.FromDays(7);

    public static IEnumerable<ApiMethod> All(PeerActors actors, ActorSystem system) =>
        [
            ApiMethod.Of((Dto.RecursiveRun request, INotifications? client, CancellationToken ct) => RunAsync(request, client, actors, system, ct)),
            ApiMethod.Of(
                async (Dto.RecursivePlan request, CancellationToken ct) =>
                {
                    var planned = await actors.AskAsync<ActorKeys.Tasks, TaskPlanned>(new TaskCommands.Plan(request.Task.GetRawText()), PlanTimeout, ct);
                    return JsonSerializer.Deserialize<Dto.TaskPlan>(planned.Plan, ApiJson.Options)!;
                }
            ),
            ApiMethod.Of(
                async (Dto.RecursiveGet request, CancellationToken ct) =>
                    request.Wait
                        ? Of(await actors.AskAsync<ActorKeys.Tasks, TaskView>(new TaskCommands.Wait(new TaskId(request.TaskId)), LongestWait, ct))
                        : Of(await actors.AskAsync<ActorKeys.Tasks, TaskView>(new TaskCommands.Get(new TaskId(request.TaskId)), cancellationToken: ct))
            ),
            ApiMethod.Of(
                async (Dto.RecursiveList request, CancellationToken ct) =>
                    ApiResults.Each(
                        (
                            await actors.AskAsync<ActorKeys.Tasks, TaskList>(
                                new TaskCommands.List(SessionOf(request.SessionId), request.Before is { } id ? new TaskId(id) : null, request.Limit),
                                cancellationToken: ct
                            )
                        ).Tasks,
                        t => new Dto.ListedTask(t.Id.Value, StatusOf(t.Status), t.TaskType, t.SessionId?.Value, t.StartedAt, t.EndedAt)
                    )
            ),
            ApiMethod.Of(
                async (Dto.RecursiveCancel request, CancellationToken ct) =>
                    Of(await actors.AskAsync<ActorKeys.Tasks, TaskView>(new TaskCommands.Cancel(new TaskId(request.TaskId)), cancellationToken: ct))
            ),
            ApiMethod.Of(
                (Dto.RecursiveServe request, INotifications? client, CancellationToken ct) => TaskWorkers.ServeAsync(request, client, actors, system, ct)
            ),
            ApiMethod.Of(
                async (Dto.RecursiveProgress request, CancellationToken ct) =>
                    await NoteAsync(actors, new WorkerCommands.ReportProgress(request.TaskId, request.Progress), ct)
            ),
            ApiMethod.Of(
                async (Dto.RecursiveComplete request, CancellationToken ct) =>
                    await NoteAsync(actors, new WorkerCommands.Complete(request.TaskId, request.Output.GetRawText(), null), ct)
            ),
            ApiMethod.Of(
                async (Dto.RecursiveFail request, CancellationToken ct) =>
                    await NoteAsync(actors, new WorkerCommands.Complete(request.TaskId, null, request.Error), ct)
            ),
        ];

    /// <summary>Converts a task to its API record.</summary>
    public static Dto.TaskResult Of(TaskView task) =>
        new(
            task.Id.Value,
            StatusOf(task.Status),
            JsonOf(task.Output),
            task.Error,
            task.Budget.ToDecimal(),
            task.Spent.ToDecimal(),
            task.StartedAt,
            task.EndedAt,
            ApiResults.Each(task.Steps, step => new Dto.TaskStepResult(
                step.Id,
                StatusOf(step.Status),
                step.Work,
                step.Worker?.Value,
                step.Attempt,
                step.Cost.ToDecimal(),
                JsonOf(step.Output),
                step.Error,
                step.Progress,
                step.Subtask?.Value
            ))
        );

    private static async Task<Dto.TaskResult> RunAsync(
        Dto.RecursiveRun request,
        INotifications? client,
        PeerActors actors,
        ActorSystem system,
        CancellationToken cancellationToken
    )
    {
        var currency = request.SessionId is { } id ? (await actors.SessionAsync(id, cancellationToken)).Budget.Max.Currency : Currency.Usdc;
        var timeout = TimeSpan.FromMilliseconds(request.TimeoutMs);
        var asked = new TaskRequest(
            request.Task.GetRawText(),
            request.TaskType,
            request.Plan is null ? null : JsonSerializer.Serialize(request.Plan, ApiJson.Options),
            SessionOf(request.SessionId),
            request.Budget?.ToAmount(currency),
            timeout
        )
        {
            IsShared = request.Share,
            Traceparent = TraceContext.Current,
        };
        var taskId = request.IdempotencyKey is { } key ? new TaskId("task_" + HashOf(key)) : system.NewTaskId();
        var begun = await actors.AskAsync<ActorKeys.Tasks, TaskView>(new TaskCommands.Run(taskId, asked), BeginTimeout, cancellationToken);
        if (!request.Wait)
        {
            return Of(begun);
        }

        var tasks = await actors.GetAsync<ActorKeys.Tasks>(cancellationToken);
        var watcher = client is null ? null : system.ActorOf(ActorProps.Create(() => new TaskWatcher(tasks, taskId, client)));
        try
        {
            return Of(await actors.AskAsync<ActorKeys.Tasks, TaskView>(new TaskCommands.Wait(taskId), timeout + Grace, cancellationToken));
        }
        finally
        {
            if (watcher is not null)
            {
                system.Stop(watcher);
            }
        }
    }

    private static async Task<Dto.NotedTask> NoteAsync(PeerActors actors, object report, CancellationToken cancellationToken) =>
        new((await actors.AskAsync<ActorKeys.Workers, WorkAcknowledged>(report, cancellationToken: cancellationToken)).WorkId);

    private static SessionId? SessionOf(string? id) => id is null ? null : new SessionId(id);

    private static string HashOf(string key) => Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(key)).AsSpan(0, 16));

    private static string StatusOf(WorkStatus status) => status.ToString().ToLowerInvariant();

    private static JsonElement? JsonOf(string? json)
    {
        if (json is null)
        {
            return null;
        }

        using var document = StrictJson.Parse(json);
        return document.RootElement.Clone();
    }

    /// <summary>Sends progress notifications to a client that is waiting for a task.</summary>
    private sealed class TaskWatcher : HandlerActor
    {
        public TaskWatcher(IActorRef tasks, TaskId task, INotifications client)
        {
            Receive<TaskView>(view => client.TryNotify(new Dto.TaskProgress(Of(view))));
            tasks.Tell(new TaskCommands.Watch(task));
        }
    }
}
