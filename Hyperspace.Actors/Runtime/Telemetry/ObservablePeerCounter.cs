using System.Collections.Concurrent;
using System.Diagnostics.Metrics;
using Akka.Actor;
using Hyperspace.Actors.Runtime.Common;

namespace Hyperspace.Actors.Runtime.Telemetry;

/// <summary>
/// An observable counter that reports the sum of a value over all peers in this process. The sum is needed because tests run several peers in one process.
/// </summary>
internal sealed class ObservablePeerCounter
{
    private readonly ConcurrentDictionary<ActorSystem, Func<long>> _callbacks = new();

    /// <summary>Creates the counter on a meter.</summary>
    public ObservablePeerCounter(Meter meter, string name, string unit, string description) =>
        meter.CreateObservableUpDownCounter(name, () => _callbacks.Values.Sum(observe => observe()), unit, description);

    /// <summary>Includes a peer's value in the sum until the peer's actor system terminates.</summary>
    public void Add(ActorSystem peer, Func<long> observe)
    {
        _callbacks[peer] = observe;
        peer.CloseAfterTermination(() => _callbacks.TryRemove(peer, out _));
    }
}

/// <summary>An observable counter that reports one measurement per tag value, summed over all peers in this process.</summary>
internal sealed class TaggedPeerCounter
{
    private readonly ConcurrentDictionary<ActorSystem, Func<IEnumerable<(string Tag, long Value)>>> _callbacks = new();

    /// <summary>Creates the counter on a meter.</summary>
    public TaggedPeerCounter(Meter meter, string name, string unit, string tag, string description) =>
        meter.CreateObservableUpDownCounter(
            name,
            () =>
                from measured in _callbacks.Values.SelectMany(observe => observe())
                group measured.Value by measured.Tag into values
                select new Measurement<long>(values.Sum(), new KeyValuePair<string, object?>(tag, values.Key)),
            unit,
            description
        );

    /// <summary>Includes a peer's values in the sums until the peer's actor system terminates.</summary>
    public void Add(ActorSystem peer, Func<IEnumerable<(string Tag, long Value)>> observe)
    {
        _callbacks[peer] = observe;
        peer.CloseAfterTermination(() => _callbacks.TryRemove(peer, out _));
    }
}
