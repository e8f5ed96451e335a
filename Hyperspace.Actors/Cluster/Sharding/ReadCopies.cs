using Akka.Actor;
using Akka.Cluster;
using Akka.DistributedData;
using Hyperspace.Actors.Cluster.Transport;
using Hyperspace.Actors.Engine;

namespace Hyperspace.Actors.Cluster.Sharding;

/// <summary>
/// Copies at all members of what an actor of the gateway has: each is a register of Akka.DistributedData that only the gateway writes, always as a whole.
/// </summary>
internal static class ReadCopies
{
    private static readonly TimeSpan WriteTimeout = TimeSpan.FromSeconds(1);

    /// <summary>
    /// At the gateway: what takes each new state, as a way to make its copy. Of states that follow each other fast only the last one is copied.
    /// </summary>
    /// <param name="system">The gateway's.</param>
    /// <param name="name">What is copied.</param>
    /// <param name="pause">The least time between two copies.</param>
    public static Action<Func<IInternalMessage>> Writer(ActorSystem system, string name, TimeSpan pause)
    {
        var writer = system.ActorOf(ActorProps.Of(() => new WriterActor(KeyOf(name), pause)), $"copy-of-{name}");
        return make => writer.Tell(new Write(make), ActorRefs.NoSender);
    }

    /// <summary>At a member: has <paramref name="apply"/> take each copy that arrives, one after the other.</summary>
    public static void Follow<TCopy>(ActorSystem system, string name, Action<TCopy> apply)
        where TCopy : IInternalMessage => system.ActorOf(ActorProps.Of(() => new ReaderActor(KeyOf(name), copy => apply((TCopy)copy))), $"copy-of-{name}");

    // The serializer of registers makes them for any object.
    private static LWWRegisterKey<object> KeyOf(string name) => new(name);

    private sealed record Write(Func<IInternalMessage> Make);

    private sealed record Free;

    private sealed class WriterActor : HandlerActor, IWithTimers
    {
        private readonly LWWRegisterKey<object> _key;
        private Func<IInternalMessage>? _next;
        private bool _isBusy;

        public WriterActor(LWWRegisterKey<object> key, TimeSpan pause)
        {
            _key = key;
            Receive<Write>(write => Next(write.Make));

            // Who has not answered in time gets it by gossip.
            Receive<IUpdateResponse>(_ => Timers.StartSingleTimer(nameof(Free), new Free(), pause));
            Receive<Free>(_ =>
            {
                _isBusy = false;
                Next(_next);
            });
        }

        public ITimerScheduler Timers { get; set; } = null!;

        private void Next(Func<IInternalMessage>? make)
        {
            _next = make;
            if (_isBusy || make is null)
            {
                return;
            }

            (_isBusy, _next) = (true, null);
            var (self, copy) = (Akka.Cluster.Cluster.Get(Context.System).SelfUniqueAddress, make());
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
