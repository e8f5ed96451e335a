using Akka.Actor;
using Akka.Cluster;
using Akka.DistributedData;
using Hyperspace.Actors.Cluster.Transport;
using Hyperspace.Actors.Engine;

namespace Hyperspace.Actors.Cluster.Sharding;

/// <summary>
/// Replicates an actor's state from the leader process to all cluster members, as read-only copies. Each copy is an Akka.DistributedData register. Only the
/// leader writes to it, and every write replaces the whole value.
/// </summary>
internal static class ReadCopies
{
    private static readonly TimeSpan WriteTimeout = TimeSpan.FromSeconds(1);

    /// <summary>
    /// Returns a delegate that the leader calls to publish new state to the cluster members. The delegate takes a function that creates the copy to send. If
    /// several updates occur in quick succession, only the latest is sent.
    /// </summary>
    /// <param name="system">The gateway's actor system.</param>
    /// <param name="name">The name of the replicated state.</param>
    /// <param name="minInterval">The minimum interval between two updates.</param>
    public static Action<Func<IInternalMessage>> CreatePublisher(ActorSystem system, string name, TimeSpan minInterval)
    {
        var writer = system.ActorOf(ActorProps.Create(() => new WriterActor(CreateKey(name), minInterval)), $"copy-of-{name}");
        return createCopy => writer.Tell(new Write(createCopy), ActorRefs.NoSender);
    }

    /// <summary>Subscribes a cluster member to state that the leader publishes. <paramref name="apply"/> is called for each update, one at a time.</summary>
    public static void Subscribe<TCopy>(ActorSystem system, string name, Action<TCopy> apply)
        where TCopy : IInternalMessage =>
        system.ActorOf(ActorProps.Create(() => new ReaderActor(CreateKey(name), copy => apply((TCopy)copy))), $"copy-of-{name}");

    // Akka's serializer always deserializes a register as a register of object.
    private static LWWRegisterKey<object> CreateKey(string name) => new(name);

    private sealed record Write(Func<IInternalMessage> CreateCopy);

    private sealed record IntervalElapsed;

    private sealed class WriterActor : HandlerActor, IWithTimers
    {
        private readonly LWWRegisterKey<object> _key;
        private Func<IInternalMessage>? _next;
        private bool _isBusy;

        public WriterActor(LWWRegisterKey<object> key, TimeSpan minInterval)
        {
            _key = key;
            Receive<Write>(write => PublishOrDefer(write.CreateCopy));

            // A member that did not acknowledge in time receives the update through gossip.
            Receive<IUpdateResponse>(_ => Timers.StartSingleTimer(nameof(IntervalElapsed), new IntervalElapsed(), minInterval));
            Receive<IntervalElapsed>(_ =>
            {
                _isBusy = false;
                PublishOrDefer(_next);
            });
        }

        public ITimerScheduler Timers { get; set; } = null!;

        private void PublishOrDefer(Func<IInternalMessage>? createCopy)
        {
            _next = createCopy;
            if (_isBusy || createCopy is null)
            {
                return;
            }

            (_isBusy, _next) = (true, null);
            var (self, copy) = (Akka.Cluster.Cluster.Get(Context.System).SelfUniqueAddress, createCopy());
            DistributedData
                .Get(Context.System)
                .Replicator.Tell(Dsl.Update(_key, new LWWRegister<object>(self, copy), new WriteAll(WriteTimeout), register => register.WithValue(self, copy)));
        }
    }

    private sealed class ReaderActor : HandlerActor
    {
        private readonly LWWRegisterKey<object> _key;

        public ReaderActor(LWWRegisterKey<object> key, Action<object> apply)
        {
            _key = key;
            Receive<Changed>(changed => apply(changed.Get(key).Value));
        }

        protected override void PreStart() => DistributedData.Get(Context.System).Replicator.Tell(Dsl.Subscribe(_key, Self));
    }
}
