using System.Collections.Concurrent;
using System.Diagnostics.Metrics;
using Akka.Actor;
using Hyperspace.Actors.Common;

namespace Hyperspace.Actors.Telemetry;

/// <summary>An observable counter that reports the sum of a value over all peers in this process. Tests run several peers in one process.</summary>
internal sealed class ObservedNumber
{
    private readonly ConcurrentDictionary<ActorSystem, Func<long>> _looks = new();

    /// <summary>Creates the counter on a meter.</summary>
    public ObservedNumber(Meter meter, string name, string unit, string description) =>
        meter.CreateObservableUpDownCounter(name, () => _looks.Values.Sum(look => look()), unit, description);

    /// <summary>Includes a peer's value in the sum until the peer's actor system terminates.</summary>
    public void Add(ActorSystem peer, Func<long> look)
    {
        _looks[peer] = look;
        peer.CloseAfterTermination(() => _looks.TryRemove(peer, out _));
    }
}
