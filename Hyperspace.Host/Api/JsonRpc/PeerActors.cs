using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Circles;
using Hyperspace.Actors.Recursive;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Files;
using Hyperspace.Actors.Runtime.Search;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Memory;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Host.Api.JsonRpc.Contract;

namespace Hyperspace.Host.Api.JsonRpc;

/// <summary>
/// Sends requests to the peer's actors on behalf of the local API. If an actor replies with a <see cref="Refusal"/>, the API call fails with the matching
/// JSON-RPC error. Every request is limited to the caller's scope here.
/// </summary>
internal sealed class PeerActors(
    IReadOnlyActorRegistry registry,
    IPeerDirectory directory,
    OutsideText outside,
    RepositoryLists repositories,
    FileStore files,
    PeerTasks tasks
)
{
    private static readonly TimeSpan DefaultTimeout = TimeSpan.FromSeconds(20);

    /// <summary>The time for which a search waits for its result, which may need the embedding model to load.</summary>
    public static readonly TimeSpan SearchTimeout = VectorStore.MaxExplicitWait + DefaultTimeout;

    /// <summary>The scope of the current request.</summary>
    public ProjectScope Scope => directory.GetRequestScope();

    /// <summary>The tracker of the outside text that callers have read.</summary>
    public OutsideText Outside => outside;

    /// <summary>Returns the scope in which the current request writes text for a named audience, or for the default audience if the name is null.</summary>
    public ProjectScope GetWritingScope(string? audience)
    {
        repositories.Remember(Scope.Checkout);
        return outside.ForWriting(RequestScope.Caller, Scope, audience);
    }

    /// <summary>Sends a message to the actor that is registered under a key, and returns its typed reply. The default scope is the request's.</summary>
    public async Task<TReply> AskAsync<TKey, TReply>(
        object message,
        TimeSpan? timeout = null,
        CancellationToken cancellationToken = default,
        ProjectScope? scope = null
    )
    {
        message = Restrict(message, scope);
        await AdmitFilesAsync(message);
        var actor = await registry.GetAsync<TKey>(cancellationToken);
        var reply = await actor.AskEntityAsync<object>(message, timeout ?? DefaultTimeout, static (_, _) => PeerTasks.NoResponse, cancellationToken);
        return Read<TReply>(message, reply.ToMessage());
    }

    /// <summary>Sends a message to the tasks, and returns its typed reply once the state that it shows is on disk.</summary>
    public Task<TReply> AskTasksAsync<TReply>(object message, TimeSpan? timeout = null, CancellationToken cancellationToken = default) =>
        AskTasksAsync<TReply>(tasks.AskAsync, message, timeout, cancellationToken);

    /// <summary>Sends a message to the tasks, for a view that the client does not receive.</summary>
    public Task<TaskView> AskTasksUnsyncedAsync(object message, TimeSpan? timeout = null, CancellationToken cancellationToken = default) =>
        AskTasksAsync<TaskView>(tasks.AskUnsyncedAsync, message, timeout, cancellationToken);

    /// <summary>Applies a score from 0 to 1 to some work. A session can have thousands of tasks, so this waits as long as for a task.</summary>
    public Task<JudgementApplied> JudgeAsync(JudgedWork work, double score, CancellationToken cancellationToken) =>
        AskTasksAsync<JudgementApplied>(new Judgement(work, score), PeerTasks.MaxWait, cancellationToken);

    /// <summary>Returns the actor that is registered under a key.</summary>
    public Task<IActorRef> GetAsync<TKey>(CancellationToken cancellationToken) => registry.GetAsync<TKey>(cancellationToken);

    private async Task<TReply> AskTasksAsync<TReply>(
        Func<object, TimeSpan, CancellationToken, Task<Reply<object>>> ask,
        object message,
        TimeSpan? timeout,
        CancellationToken cancellationToken
    )
    {
        await AuthorizeTaskCommandAsync(message, cancellationToken);
        message = Restrict(message, scope: null);
        await AdmitFilesAsync(message);
        var reply = (await ask(message, timeout ?? DefaultTimeout, cancellationToken)).ToMessage();

        // A2A and the Agent Protocol return tasks without an API method.
        if (reply is TaskView task)
        {
            await outside.Watch()(reply);
            reply = await AddPreviewAsync(task);
        }

        return Read<TReply>(message, reply);
    }

    /// <summary>Checks that the caller may send the files that a message names.</summary>
    private async ValueTask AdmitFilesAsync(object message)
    {
        if (message is TaskCommands.Run run)
        {
            ThrowIfRefused(await files.AdmitAsync(run, Scope));
        }
        else if (message is WorkerCommands.Complete result && FileRef.FindAll(result.Output) is { Count: > 0 } sent)
        {
            ThrowIfRefused(files.Validate(sent, Scope) is { } denied ? denied with { Code = ErrorCodes.InvalidParams } : null);
        }
    }

    private TReply Read<TReply>(object message, object reply) =>
        reply switch
        {
            TaskView view when !Scope.Owns(view.Request.Tenant) => throw JsonRpcException.FromRefusal(
                new Refusal(ErrorCodes.NotFound, "The task was not found. A token can use only the tasks of its own tenant.")
            ),
            TaskView view when !Scope.Includes(view.Request.Owner) => throw JsonRpcException.FromRefusal(ProjectScope.Outside(ErrorCodes.NotFound, "The task")),
            TReply expected => expected,
            Refusal refusal => throw JsonRpcException.FromRefusal(refusal),
            _ => throw new InvalidOperationException($"The reply to {message.GetType().Name} was {reply.GetType().Name} instead of {typeof(TReply).Name}."),
        };

    private static JsonRpcException Denied(string message) => JsonRpcException.FromRefusal(new Refusal(ErrorCodes.OperationDenied, message));

    private static void ThrowIfRefused(Refusal? refusal)
    {
        if (refusal is not null)
        {
            throw JsonRpcException.FromRefusal(refusal);
        }
    }

    /// <summary>Returns a task whose blocks show the files and links of its output.</summary>
    public async ValueTask<TaskView> AddPreviewAsync(TaskView task) =>
        await FileBlocks.PreviewAsync(files, task.Output) is { Count: > 0 } blocks
            ? task with
            {
                Blocks = [.. blocks.Select(block => ContentBlocks.ToJson(block).ToJsonString())],
            }
            : task;

    private async Task AuthorizeTaskCommandAsync(object message, CancellationToken cancellationToken)
    {
        if (message is ITaskMessage task and not (TaskCommands.Run or TaskCommands.Get))
        {
            // The reply shows whether the task is in the scope, before the command changes it.
            var current = await AskTasksUnsyncedAsync(new TaskCommands.Get(task.TaskId), cancellationToken: cancellationToken);
            if (message is TaskCommands.Answer or TaskCommands.Cancel)
            {
                RequireOwnTask(current.Request);
            }

            if (message is TaskCommands.Answer answer)
            {
                ThrowIfRefused(await files.AdmitAsync(current.Id, current.Request, Scope, [answer.Input]));
            }
        }
        else if (message is TaskCommands.Run { Request.ResumedFrom: not null } resume)
        {
            RequireOwnTask(resume.Request);
        }
    }

    // Without this check, a token could stop another caller's task, or make it spend.
    private void RequireOwnTask(TaskRequest task)
    {
        if (Scope.TokenId is { } token && token != task.TokenId)
        {
            throw Denied("A token can answer, cancel and resume only the tasks that it started. Nothing was changed. Ask the user to do it.");
        }
    }

    // A token may delegate any task type, but its run must not become another tenant's example.
    private TaskRequest AssignOwner(TaskRequest task) =>
        task with
        {
            Owner = Scope.Audience,
            Tenant = Scope.Tenant,
            TokenId = Scope.TokenId,
            IsShared = task.IsShared && (task.TaskType is null || Scope.Allows(task.TaskType)),
        };

    private object Restrict(object message, ProjectScope? scope) =>
        message switch
        {
            PayerChannelCommands.Send { SessionId: null } when Scope.TokenId is not null => throw Denied("A token pays only from a session. Pass sessionId."),
            TaskCommands.Run when RequestScope.Caller.Tools is not null => throw Denied(
                "The token is limited to its tools, and a task selects others. Call tool.invoke."
            ),
            ScopedCommand write and (ILessonCommand or MemoryCommands.Store) => write with { Scope = scope ?? GetWritingScope(audience: null) },
            ScopedCommand command => command with { Scope = scope ?? Scope },
            TaskCommands.Run { Request.ResumedFrom: null } run => run with { Request = AssignOwner(run.Request) },
            _ => message,
        };
}
