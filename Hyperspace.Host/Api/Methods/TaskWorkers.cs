using Akka.Actor;
using Hyperspace.Actors.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Dto = Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Methods;

/// <summary><c>recursive.serve</c>: brings tasks to an agent for as long as its connection is open.</summary>
internal static class TaskWorkers
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(30);

    /// <summary>Serves a task type on behalf of a client; again for the same type, on the terms that are given then.</summary>
    public static async Task<Dto.ServedTaskType> ServeAsync(
        Dto.RecursiveServe request,
        INotifications? client,
        PeerActors actors,
        ActorSystem system,
        CancellationToken cancellationToken
    )
    {
        if (client is null)
        {
            throw JsonRpcException.BadParams("Tasks need a connection to come over: call this on the WebSocket at /ws, or accept application/x-ndjson.");
        }

        var workers = await actors.GetAsync<ActorKeys.Workers>(cancellationToken);
        var serve = new WorkerCommands.Serve(request.TaskType, request.Description, (request.Price ?? 0).ToAmount(request.Currency), request.AtOnce)
        {
            IsPriceOmitted = request.Price is null,
        };
        var served = new TaskCompletionSource<Serving>(TaskCreationOptions.RunContinuationsAsynchronously);
        var topic = Topics.Tasks(request.TaskType);
        await client.Subscriptions.RemoveAsync(topic);
        await client.Subscriptions.AddAsync(topic, async () =>
        {
            var relay = new Relay(system.ActorOf(ActorProps.Of(() => new WorkerRelay(workers, serve, client, served))), client.Closed);
            try
            {
                await served.Task.WaitAsync(Timeout, cancellationToken);
                return relay;
            }
            catch
            {
                relay.Dispose();
                throw;
            }
        });
        return new Dto.ServedTaskType(request.TaskType, (await served.Task).ToolId.Value);
    }

    /// <summary>An agent that serves until it is disposed or its client goes away.</summary>
    private sealed class Relay(IActorRef actor, CancellationToken closed) : IDisposable
    {
        private readonly CancellationTokenRegistration _registration = closed.UnsafeRegister(_ => actor.Tell(PoisonPill.Instance), null);

        public void Dispose()
        {
            _registration.Dispose();
            actor.Tell(PoisonPill.Instance);
        }
    }

    /// <summary>One agent that serves one type.</summary>
    private sealed class WorkerRelay : HandlerActor
    {
        public WorkerRelay(IActorRef workers, WorkerCommands.Serve serve, INotifications client, TaskCompletionSource<Serving> served)
        {
            Receive<Serving>(serving => served.TrySetResult(serving));
            Receive<Refusal>(refusal => served.TrySetException(JsonRpcException.Refused(refusal)));
            Receive<TaskAssigned>(task =>
            {
                var assigned = new Dto.AssignedTask(
                    task.WorkId,
                    task.TaskType,
                    task.Message,
                    ApiResults.Stored(task.Data),
                    task.SessionId.Value,
                    task.Traceparent
                );
                if (!client.TryNotify(assigned))
                {
                    // It reads too slowly: when this actor stops, its tasks go to others.
                    Context.Stop(Self);
                }
            });
            Receive<TaskCanceled>(task => client.TryNotify(new Dto.CancelledTask(task.WorkId)));
            workers.Tell(serve);
        }
    }
}
