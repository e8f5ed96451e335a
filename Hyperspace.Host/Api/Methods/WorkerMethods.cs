using System.Text.Json;
using Akka.Actor;
using Akka.Event;
using Hyperspace.Actors.Learning.Delivery;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Files;
using Hyperspace.Actors.Tools.Schemas;
using Hyperspace.Actors.Tools.Shop;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Tools;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Dto = Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Methods;

/// <summary>Implements the API methods with which a program serves tasks and tool calls while its connection is open.</summary>
internal sealed class WorkerMethods(
    PeerActors actors,
    ActorSystem system,
    IPeerDirectory directory,
    TaskPlaybooks playbooks,
    FileStore files,
    SalesCheck sales,
    PeerOptions options
) : IApiMethods
{
    private const int DefaultConcurrency = 1;

    private static readonly TimeSpan RegistrationTimeout = TimeSpan.FromSeconds(30);

    private static string? TokenId => RequestScope.Caller.ProviderId;

    public IEnumerable<ApiMethod> All() =>
        [
            ApiMethod.Create<Dto.RecursiveServe, Dto.ServedTaskType>(ServeTasksAsync),
            ApiMethod.Create(
                async (Dto.RecursiveProgress request, CancellationToken ct) =>
                    new Dto.NotedTask(await ReportAsync(new WorkerCommands.ReportProgress(request.TaskId, request.Progress) { TokenId = TokenId }, ct))
            ),
            ApiMethod.Create((Dto.RecursiveComplete request, CancellationToken ct) => CompleteAsync(request, ct)),
            ApiMethod.Create(
                async (Dto.RecursiveFail request, CancellationToken ct) =>
                    new Dto.NotedTask(
                        await ReportAsync(
                            CreateResult(request.TaskId, output: null, request.Error, blocks: null, request.Exception) with
                            {
                                IsRejected = request.Rejected,
                            },
                            ct
                        )
                    )
            ),
            ApiMethod.Create<Dto.ToolServe, Dto.ToolOffer>(ServeToolAsync),
            ApiMethod.Create(
                async (Dto.ToolRespond request, CancellationToken ct) =>
                {
                    var result = CreateResult(request.CallId, FormatOutput(request.Output, request.Blocks), request.Error, request.Blocks, request.Exception);
                    return new Dto.AnsweredCall(await ReportAsync(result with { IsRejected = request.Rejected }, ct));
                }
            ),
            ApiMethod.Create((Dto.ToolDrain request, CancellationToken ct) => DrainAsync(request, ct)),
        ];

    private async Task<Dto.ServedTaskType> ServeTasksAsync(Dto.RecursiveServe request, INotificationSink? client, CancellationToken cancellationToken)
    {
        if (!actors.Scope.Allows(request.TaskType))
        {
            const string Message = "A token serves only its own task types. Create a token that names this one with --task-type.";
            throw JsonRpcException.FromRefusal(new Refusal(ErrorCodes.OperationDenied, Message));
        }

        var concurrency = request.AtOnce ?? DefaultConcurrency;
        var serve = new WorkerCommands.Serve(request.TaskType, request.Description, (request.Price ?? 0).ToAmount(request.Currency), concurrency)
        {
            IsPriceOmitted = request.Price is null,
        };
        var offer = await ServeAsync(serve, request.Audience, request.ShareLessons, client, cancellationToken);
        return new(request.TaskType, offer.ToolId, offer.Audience, offer.Access, serve.ConnectionId);
    }

    private Task<Dto.ToolOffer> ServeToolAsync(Dto.ToolServe request, INotificationSink? client, CancellationToken cancellationToken)
    {
        var queue = WorkerQueues.ForTool(request.Name);
        if (!WorkerQueues.HoldsCalls(queue))
        {
            throw JsonRpcException.BadParams($"The prefix '{WorkerTags.TypePrefix}' is reserved for workers. Choose another name, or call recursive.serve.");
        }

        var tool = new ToolDefinition(
            request.Name,
            request.Description,
            request.Capabilities ?? [],
            request.InputSchema.GetRawText(),
            (request.Price ?? 0).ToAmount(request.Currency)
        );
        var serve = new WorkerCommands.Serve(queue, tool.Description, tool.Price, request.AtOnce)
        {
            IsPriceOmitted = request.Price is null,
            Tool = tool,
            Resumes = request.Resumes,
            Running = request.Running ?? [],
        };
        return ServeAsync(serve, request.Audience, request.ShareLessons, client, cancellationToken);
    }

    /// <summary>Registers a client for a queue. A second registration on the same connection replaces the first.</summary>
    private async Task<Dto.ToolOffer> ServeAsync(
        WorkerCommands.Serve serve,
        string? audience,
        bool sharesLessons,
        INotificationSink? client,
        CancellationToken cancellationToken
    )
    {
        if (sharesLessons && RequestScope.Caller.IsCodingAgent)
        {
            const string Message = "Nothing is served: a model cannot set 'shareLessons'. Omit it, or ask the user to start the worker in their own terminal.";
            throw JsonRpcException.FromRefusal(new Refusal(ErrorCodes.OperationDenied, Message));
        }

        if (client is null)
        {
            throw JsonRpcException.BadParams(
                "Serving requires a streaming connection. Call this method on the WebSocket at /ws, or send 'Accept: application/x-ndjson'."
            );
        }

        var workers = await actors.GetAsync<ActorKeys.Workers>(cancellationToken);
        var command = serve with { Audience = Offers.ResolveAudience(directory, audience), TokenId = TokenId };
        var served = new TaskCompletionSource<WorkerRegistered>(TaskCreationOptions.RunContinuationsAsynchronously);
        var tenant = actors.Scope.Tenant;
        var holder = FileHolder.For(actors.Scope);
        var topic = Topics.Tasks(serve.TaskType);
        await client.Subscriptions.RemoveAsync(topic);
        await client.Subscriptions.AddAsync(topic, async () =>
        {
            var props = ActorProps.Create(() =>
                new WorkerRelay(workers, command, client, playbooks, tenant, sharesLessons, served, sent => files.GrantAsync(sent, holder))
            );
            var relay = new RelayHandle(system.StartTemporaryChild(Component.Api, props), client.Closed);
            try
            {
                await served.Task.WaitAsync(RegistrationTimeout, system.GetClock(), cancellationToken);
                return relay;
            }
            catch
            {
                relay.Dispose();
                throw;
            }
        });
        var worker = await served.Task;
        var access = directory.DescribeAccess(worker.Audience, await sales.CheckToolsAsync([worker.ToolId.Value]));
        return new(worker.ToolId.Value, directory.GetAudienceName(worker.Audience), access, serve.ConnectionId);
    }

    private async Task<Dto.NotedTask> CompleteAsync(Dto.RecursiveComplete request, CancellationToken cancellationToken)
    {
        var result = CreateResult(request.TaskId, FormatOutput(request.Output, request.Blocks), error: null, request.Blocks);
        var runs = ApiResults.MapAll(request.Runs ?? [], run => new MiddlewareRun(run.Id, run.TaskType, actors.Scope.Audience));
        return new(await ReportAsync(result with { Runs = runs }, cancellationToken));
    }

    private async Task<Dto.DrainedConnection> DrainAsync(Dto.ToolDrain request, CancellationToken cancellationToken)
    {
        var drain = new WorkerCommands.Drain(request.ConnectionId, TimeSpan.FromMilliseconds(request.TimeoutMs), TokenId);
        return new((await actors.AskAsync<ActorKeys.Workers, WorkerDrained>(drain, drain.Timeout + RegistrationTimeout, cancellationToken)).Unfinished);
    }

    // Blocks without an output are the whole result.
    private static string FormatOutput(JsonElement? output, IReadOnlyList<JsonElement>? blocks) =>
        output?.GetRawText() ?? (blocks is { Count: > 0 } ? "\"\"" : "null");

    private static WorkerCommands.Complete CreateResult(
        string id,
        string? output,
        string? error,
        IReadOnlyList<JsonElement>? blocks,
        Dto.HandlerFault? fault = null
    ) =>
        new(id, output, error)
        {
            Exception = fault is null ? null : $"{fault.Type}: {fault.Message}",
            Stack = fault?.Stack,
            Blocks = [.. (blocks ?? []).Select(block => block.GetRawText())],
            TokenId = TokenId,
        };

    private async Task<string> ReportAsync(object report, CancellationToken cancellationToken)
    {
        // A program discards an acknowledged result, for which the new leader may be waiting.
        DatabaseOutages.RequireLeadership(options.Database?.Status.Availability);
        return (await actors.AskAsync<ActorKeys.Workers, WorkAcknowledged>(report, cancellationToken: cancellationToken)).WorkId;
    }

    /// <summary>Relays the work of one queue to one connected program.</summary>
    private sealed class WorkerRelay : HandlerActor
    {
        private readonly IActorRef _workers;
        private readonly INotificationSink _client;

        public WorkerRelay(
            IActorRef workers,
            WorkerCommands.Serve serve,
            INotificationSink client,
            TaskPlaybooks playbooks,
            string? tenant,
            bool sharesLessons,
            TaskCompletionSource<WorkerRegistered> served,
            Func<IReadOnlyList<FileRef>, ValueTask<Refusal?>> grant
        )
        {
            _workers = workers;
            _client = client;
            var schema = serve.Tool is { } tool && JsonSchema.TryCompile(tool.InputSchema, out var compiled, out _) ? compiled : null;
            Receive<WorkerRegistered>(serving => served.TrySetResult(serving));
            Receive<Refusal>(refusal => served.TrySetException(JsonRpcException.FromRefusal(refusal)));

            // Later messages wait, so that a cancellation cannot overtake its task.
            Receive<TaskAssigned>(task =>
                RunTask(async () =>
                {
                    var callers = Audience.Public;
                    if (served.Task.IsCompletedSuccessfully)
                    {
                        var registered = await served.Task;
                        callers = registered.Audience;
                    }

                    var onBehalfOf = task.OnBehalfOf with { SharesLessons = sharesLessons };
                    var lessons = await playbooks.AssignAsync(task with { OnBehalfOf = onBehalfOf }, callers, tenant);
                    var (message, sent) = (task.Message, task.Message.Files);
                    var assigned = new Dto.AssignedTask(
                        task.WorkId,
                        task.TaskType,
                        message.Summary,
                        ApiResults.ToJsonElement(message.Data),
                        task.SessionId.Value,
                        task.Traceparent,
                        ApiResults.MapAll(task.Answers, ToAnswer),
                        lessons.Lessons,
                        ApiResults.ToReferences(sent),
                        message.Parts is [{ Metadata: null, Content: not "null" }] ? null : ApiResults.MapAll(message.Parts, ToPart),
                        ApiResults.ToJsonElement(message.Metadata),
                        message.ConversationId,
                        lessons.Caller is { } caller ? new(caller.ToString().ToLowerInvariant(), lessons.IsHeldOut, task.Lessons!.IsReviewable) : null,
                        onBehalfOf.ToString()
                    );
                    Deliver(task.WorkId, assigned, await grant([.. sent.Union(task.Answers.SelectMany(answer => answer.Files))]));
                })
            );
            Receive<CallAssigned>(call =>
                RunTask(async () =>
                {
                    // A caller without a peer sends its own spelling.
                    var matched = schema is null ? call.Params : new MemberNames(schema).Match(call.Params);
                    var parameters = ApiResults.ToJsonElement(matched.Value ?? call.Params)!.Value;
                    var onBehalfOf = call.OnBehalfOf with { SharesLessons = sharesLessons };
                    Deliver(
                        call.WorkId,
                        new Dto.AssignedCall(call.WorkId, serve.Tool!.Name, parameters, call.Caller, call.Traceparent, onBehalfOf.ToString()),
                        matched.Refusal ?? await grant(FileRef.FindAll(call.Params))
                    );
                })
            );
            Receive<TaskCanceled>(work => client.TryNotify(serve.Tool is null ? new Dto.CancelledTask(work.WorkId) : new Dto.CancelledCall(work.WorkId)));
            workers.Tell(serve);
        }

        private static Dto.AnsweredQuestion ToAnswer(WorkerAnswer answer) =>
            new(answer.Question, ApiResults.ToJsonElement(answer.Data), ApiResults.ToJsonElement(answer.Content)!.Value);

        protected override void PostStop()
        {
            if (_client.HasLeft)
            {
                _workers.Tell(new WorkerCommands.Leave(), Self);
            }
        }

        private static Dto.TaskPart ToPart(MessagePart part) => new(ApiResults.ToJsonElement(part.Content)!.Value, ApiResults.ToJsonElement(part.Metadata));

        // Work for a closed connection waits for the program to reconnect.
        private void Deliver(string workId, object notification, Refusal? failure)
        {
            if (failure is not null)
            {
                _workers.Tell(new WorkerCommands.Complete(workId, Output: null, failure.Message), ActorRefs.Nobody);
            }
            else if (!_client.TryNotify(notification) && !_client.Closed.IsCancellationRequested)
            {
                const string Error = "The request did not reach the provider's program, because it is too large or the program reads too slowly.";
                _workers.Tell(new WorkerCommands.Complete(workId, Output: null, Error), ActorRefs.Nobody);
            }
        }
    }
}
