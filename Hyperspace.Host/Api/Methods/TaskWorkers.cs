using Akka.Actor;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Dto = Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Methods;

/// <summary>Implements the <c>recursive.serve</c> API method, which delivers tasks to an agent while its connection is open.</summary>
internal static class TaskWorkers
{
    private const int DefaultConcurrency = 1;

    // Applies to a worker that serves both strangers and circles.
    private const int DefaultSharedConcurrency = 2;
    private static readonly TimeSpan RegistrationTimeout = TimeSpan.FromSeconds(30);

    /// <summary>Registers a client as a worker for a task type. Calling this method again for the same type replaces the earlier settings.</summary>
    public static async Task<Dto.ServedTaskType> ServeAsync(
        Dto.RecursiveServe request,
        INotificationSink? client,
        PeerActors actors,
        ActorSystem system,
        IPeerDirectory directory,
        WorkerLessons lessons,
        CancellationToken cancellationToken
    )
    {
        if (client is null)
        {
            throw JsonRpcException.BadParams(
                "Serving tasks requires a streaming connection. Call this method on the WebSocket at /ws, or send 'Accept: application/x-ndjson'."
            );
        }

        var workers = await actors.GetAsync<ActorKeys.Workers>(cancellationToken);
        var serve = CreateCommand(request, directory);
        var served = new TaskCompletionSource<WorkerRegistered>(TaskCreationOptions.RunContinuationsAsynchronously);
        var topic = Topics.Tasks(request.TaskType);
        await client.Subscriptions.RemoveAsync(topic);
        await client.Subscriptions.AddAsync(topic, async () =>
        {
            var relay = new RelayHandle(
                system.StartTemporaryChild(Component.Api, ActorProps.Create(() => new WorkerRelay(workers, serve, client, lessons, served))),
                client.Closed
            );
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
        return new Dto.ServedTaskType(
            request.TaskType,
            worker.ToolId.Value,
            directory.GetAudienceName(worker.Audience),
            directory.DescribeAccess(worker.Audience)
        );
    }

    private static WorkerCommands.Serve CreateCommand(Dto.RecursiveServe request, IPeerDirectory directory)
    {
        var isShared = request.Audience == PeerDirectoryExtensions.PublicName && directory.Circles.Count > 0;
        return new WorkerCommands.Serve(
            request.TaskType,
            request.Description,
            (request.Price ?? 0).ToAmount(request.Currency),
            request.AtOnce ?? (isShared ? DefaultSharedConcurrency : DefaultConcurrency)
        )
        {
            IsPriceOmitted = request.Price is null,
            Audience = Offers.ResolveAudience(directory, request.Audience),
        };
    }

    /// <summary>Relays tasks of one type to one connected agent.</summary>
    private sealed class WorkerRelay : HandlerActor
    {
        public WorkerRelay(
            IActorRef workers,
            WorkerCommands.Serve serve,
            INotificationSink client,
            WorkerLessons lessons,
            TaskCompletionSource<WorkerRegistered> served
        )
        {
            Receive<WorkerRegistered>(serving => served.TrySetResult(serving));
            Receive<Refusal>(refusal => served.TrySetException(JsonRpcException.FromRefusal(refusal)));

            // Later messages wait, so that a cancellation cannot overtake its task.
            Receive<TaskAssigned>(task =>
                RunTask(async () =>
                {
                    var callers = served.Task.IsCompletedSuccessfully ? (await served.Task).Audience : Audience.Public;
                    var assigned = new Dto.AssignedTask(
                        task.WorkId,
                        task.TaskType,
                        task.Message,
                        ApiResults.ToJsonElement(task.Data),
                        task.SessionId.Value,
                        task.Traceparent,
                        task.ReplyTo,
                        await lessons.FindAsync(task, callers)
                    );
                    if (!client.TryNotify(assigned))
                    {
                        // The client reads too slowly. Stopping this actor reassigns its tasks to other workers.
                        Context.Stop(Self);
                    }
                })
            );
            Receive<TaskCanceled>(task => client.TryNotify(new Dto.CancelledTask(task.WorkId)));
            workers.Tell(serve);
        }
    }
}
