using System.Collections.Concurrent;
using System.Diagnostics.Metrics;
using Akka.Actor;
using Hyperspace.Actors.Common;

namespace Hyperspace.Actors.Telemetry;

/// <summary>A number that is looked at when somebody measures: the sum over the peers of this process, of which tests have several.</summary>
internal sealed class ObservedNumber
{
    private readonly ConcurrentDictionary<ActorSystem, Func<long>> _looks = new();

    /// <summary>Adds it to a meter.</summary>
    public ObservedNumber(Meter meter, string name, string unit, string description) =>
        meter.CreateObservableUpDownCounter(name, () => _looks.Values.Sum(look => look()), unit, description);

    /// <summary>Looks at a peer, too, for as long as it runs.</summary>
    public void Add(ActorSystem peer, Func<long> look)
    {
        _looks[peer] = look;
        peer.CloseAtEnd(() => _looks.TryRemove(peer, out _));
    }
}
