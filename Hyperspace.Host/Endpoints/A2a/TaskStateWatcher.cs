using System.Runtime.CompilerServices;
using System.Threading.Channels;
using Akka.Actor;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Host.Api.JsonRpc;

namespace Hyperspace.Host.Endpoints.A2a;

/// <summary>Streams state changes of this peer's tasks.</summary>
/// <param name="actors">The peer's actors.</param>
/// <param name="system">The actor system that hosts the relay actors.</param>
/// <param name="files">The clients' files.</param>
internal sealed class TaskStateWatcher(PeerActors actors, ActorSystem system, BridgeFiles files)
{
    private const int MaxBufferedUpdates = 16;

    /// <summary>
    /// Yields a task's current state and then each change until the task ends. A slow reader can miss intermediate states but always receives the final state.
    /// </summary>
    /// <exception cref="A2aException">The task does not exist.</exception>
    public async IAsyncEnumerable<TaskView> WatchAsync(TaskId id, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var watch = actors.Outside.Watch();
        var tasks = await actors.GetAsync<ActorKeys.Tasks>(cancellationToken);
        var views = Channel.CreateBounded<TaskView>(new BoundedChannelOptions(MaxBufferedUpdates) { FullMode = BoundedChannelFullMode.DropOldest });
        var relay = system.StartTemporaryChild(Component.Api, ActorProps.Create(() => new Relay(tasks, id, views.Writer)));
        try
        {
            await foreach (var view in views.Reader.ReadAllAsync(cancellationToken))
            {
                if (await JournalSync.RunAsync(system).WaitAsync(cancellationToken) is { } failure)
                {
                    throw A2aException.FromRefusal(failure);
                }

                await watch(view);
                yield return await files.LoadContextAsync(await actors.AddPreviewAsync(view));
            }
        }
        finally
        {
            system.Stop(relay);
        }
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
            Receive<Refusal>(refusal => views.TryComplete(A2aException.FromRefusal(refusal)));
            // If the task's actor stops, for example after a failed write, a new actor resumes the task. Subscribe again.
            Receive<ReceiveTimeout>(_ => tasks.Tell(new TaskCommands.Watch(id)));
            Context.SetReceiveTimeout(TimeSpan.FromMinutes(1));
            tasks.Tell(new TaskCommands.Watch(id));
        }
    }
}
