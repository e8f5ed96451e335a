using System.Runtime.CompilerServices;
using System.Threading.Channels;
using Akka.Actor;
using Hyperspace.Actors.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Hyperspace.Host.Api.Methods;

namespace Hyperspace.Host.Endpoints.A2a;

/// <summary>Watches tasks of this peer.</summary>
/// <param name="actors">The peer.</param>
/// <param name="system">Where they are watched from.</param>
internal sealed class TaskWatch(PeerActors actors, ActorSystem system)
{
    private const int NewsAhead = 16;

    /// <summary>The task now, and again after each change, until it has ended. Who reads slowly misses states in between, and not the last one.</summary>
    /// <exception cref="A2aException">There is no such task.</exception>
    public async IAsyncEnumerable<TaskView> WatchAsync(TaskId id, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var tasks = await actors.GetAsync<ActorKeys.Tasks>(cancellationToken);
        var views = Channel.CreateBounded<TaskView>(new BoundedChannelOptions(NewsAhead) { FullMode = BoundedChannelFullMode.DropOldest });
        var relay = system.ActorOf(ActorProps.Of(() => new Relay(tasks, id, views.Writer)));
        try
        {
            await foreach (var view in views.Reader.ReadAllAsync(cancellationToken))
            {
                yield return await WithWordsAsync(view, cancellationToken);
            }
        }
        finally
        {
            system.Stop(relay);
        }
    }

    /// <summary>
    /// The task with what its worker said beside the data that it gave, as the step's last progress: a task's output is one or the other, and A2A has both.
    /// The text
    /// stands in the trace of the task's session, cut when it is long.
    /// </summary>
    public async Task<TaskView> WithWordsAsync(TaskView task, CancellationToken cancellationToken)
    {
        if (task is not { Status: WorkStatus.Completed, Steps: [{ Worker: not null } step], Output: ['{' or '[', ..] })
        {
            return task;
        }

        SessionView session;
        try
        {
            session = await actors.SessionAsync($"ses_{task.Id}", cancellationToken);
        }
        catch (JsonRpcException)
        {
            // The words are beside the data; what the task gave is told without them.
            return task;
        }

        return session.Trace.LastOrDefault(t => t.Ok)?.Output is { } said && said.AsSpan().TrimStart() is not ['{' or '[', ..]
            ? task with
            {
                Steps = [step with { Progress = said }],
            }
            : task;
    }

    private sealed class Relay : HandlerActor
    {
        public Relay(IActorRef tasks, TaskId id, ChannelWriter<TaskView> views)
        {
            Receive<TaskView>(view =>
            {
                views.TryWrite(view);
                if (view.EndedAt is not null)
                {
                    views.TryComplete();
                }
            });
            Receive<Refusal>(refusal => views.TryComplete(A2aException.Of(refusal)));
            // A task whose actor stopped, as after a failed write, goes on in another one.
            Receive<ReceiveTimeout>(_ => tasks.Tell(new TaskCommands.Watch(id)));
            Context.SetReceiveTimeout(TimeSpan.FromMinutes(1));
            tasks.Tell(new TaskCommands.Watch(id));
        }
    }
}
