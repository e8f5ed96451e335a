using System.Runtime.CompilerServices;
using System.Threading.Channels;
using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Actors.State;
using Hyperspace.Contracts;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Actors.Recursive;

/// <summary>
/// The only way for an endpoint to reach this peer's tasks. A reply or a view is returned once the state that it shows is on disk. This type is
/// thread-safe.
/// </summary>
public sealed class PeerTasks(IReadOnlyActorRegistry registry, ActorSystem system)
{
    /// <summary>The time for which a request that starts or reads a task waits for a slow component.</summary>
    public static readonly TimeSpan MaxWait = TimeSpan.FromMinutes(10);

    private const int MaxBufferedViews = 16;

    // If the task's actor stops, for example after a failed write, a new actor resumes the task without its watchers.
    private static readonly TimeSpan ResubscribeAfter = TimeSpan.FromMinutes(1);

    /// <summary>The refusal for a request that a component did not answer in time.</summary>
    public static Refusal NoResponse { get; } =
        new(ErrorCodes.Timeout, "A component of the peer did not respond to the request in time. Try again, or check the peer's log.");

    /// <summary>Sends one of the <see cref="TaskCommands"/>, or a <see cref="Judgement"/>. Returns a refusal on a timeout, or if the disk fails.</summary>
    public async Task<Reply<object>> AskAsync(object message, TimeSpan timeout, CancellationToken cancellationToken)
    {
        var reply = await AskUnsyncedAsync(message, timeout, cancellationToken).ConfigureAwait(false);
        if (reply.IsRefused)
        {
            return reply;
        }

        var unsynced = await JournalSync.RunAsync(system).WaitAsync(cancellationToken).ConfigureAwait(false);
        return unsynced is null ? reply : unsynced;
    }

    /// <summary>Like <see cref="AskAsync"/>, for a reply that no client receives. A power failure can undo the state that it shows.</summary>
    public async Task<Reply<object>> AskUnsyncedAsync(object message, TimeSpan timeout, CancellationToken cancellationToken)
    {
        var tasks = await registry.GetAsync<ActorKeys.Tasks>(cancellationToken).ConfigureAwait(false);
        for (var waited = timeout; ; waited += timeout)
        {
            var reply = await tasks.AskEntityAsync<object>(message, timeout, static (_, _) => NoResponse, cancellationToken).ConfigureAwait(false);

            // A task keeps running on a slow peer, so a timeout would report a failure for work that is then paid.
            var mayRepeat = message is TaskCommands.Run or TaskCommands.Get && waited < MaxWait;
            if (reply.Refusal != NoResponse || !mayRepeat)
            {
                return reply;
            }
        }
    }

    /// <summary>
    /// Yields a task's current state, and then each change until the task ends. A slow reader can miss intermediate states, but receives the final one. A
    /// refusal ends the sequence.
    /// </summary>
    public async IAsyncEnumerable<Reply<TaskView>> WatchAsync(TaskId id, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var views = Channel.CreateBounded<Reply<TaskView>>(new BoundedChannelOptions(MaxBufferedViews) { FullMode = BoundedChannelFullMode.DropOldest });
        using var watch = await StartRelayAsync(id, view => views.Writer.TryWrite(view), ResubscribeAfter, cancellationToken).ConfigureAwait(false);
        await foreach (var view in views.Reader.ReadAllAsync(cancellationToken).ConfigureAwait(false))
        {
            if (await JournalSync.RunAsync(system).WaitAsync(cancellationToken).ConfigureAwait(false) is { } unsynced)
            {
                yield return unsynced;
                yield break;
            }

            yield return view;
            if (view.Value is not { EndedAt: null })
            {
                yield break;
            }
        }
    }

    /// <summary>Reports a task's state and its changes as progress, which a power failure can undo. Dispose the result to stop.</summary>
    public Task<IDisposable> WatchUnsyncedAsync(TaskId id, Action<Reply<TaskView>> report, CancellationToken cancellationToken) =>
        StartRelayAsync(id, report, resubscribeAfter: null, cancellationToken);

    /// <summary>Returns a session with the text of its newest tasks.</summary>
    public async Task<SessionView> AddTextAsync(SessionView session, CancellationToken cancellationToken)
    {
        var tasks = await registry.GetAsync<ActorKeys.Tasks>(cancellationToken).ConfigureAwait(false);
        return await TaskText.ResolveAsync(session, tasks, cancellationToken).ConfigureAwait(false);
    }

    private async Task<IDisposable> StartRelayAsync(TaskId id, Action<Reply<TaskView>> report, TimeSpan? resubscribeAfter, CancellationToken cancellationToken)
    {
        var tasks = await registry.GetAsync<ActorKeys.Tasks>(cancellationToken).ConfigureAwait(false);
        return new Watch(system, system.StartTemporaryChild(Component.Api, ActorProps.Create(() => new Relay(tasks, id, report, resubscribeAfter))));
    }

    private sealed class Watch(ActorSystem system, IActorRef relay) : IDisposable
    {
        public void Dispose() => system.Stop(relay);
    }

    private sealed class Relay : HandlerActor
    {
        public Relay(IActorRef tasks, TaskId id, Action<Reply<TaskView>> report, TimeSpan? resubscribeAfter)
        {
            Receive<TaskView>(view => report(view));
            Receive<Refusal>(refusal => report(refusal));
            Receive<ReceiveTimeout>(_ => tasks.Tell(new TaskCommands.Watch(id)));
            Context.SetReceiveTimeout(resubscribeAfter);
            tasks.Tell(new TaskCommands.Watch(id));
        }
    }
}
