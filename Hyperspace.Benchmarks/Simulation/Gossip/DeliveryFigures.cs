namespace Hyperspace.Benchmarks.Simulation.Gossip;

/// <summary>Collects the delivery ratio, latencies and hop counts of messages at their expected receivers.</summary>
internal sealed class DeliveryFigures
{
    private readonly Dictionary<int, long> _latencies = [];
    private readonly Dictionary<int, long> _hops = [];

    /// <summary>The number of expected deliveries, counted once for each message and receiver.</summary>
    public long Expected { get; private set; }

    /// <summary>The number of expected deliveries that succeeded.</summary>
    public long Delivered { get; private set; }

    public double Ratio => Expected == 0 ? 1 : (double)Delivered / Expected;

    public double MeanHops => Delivered == 0 ? 0 : (double)_hops.Sum(h => h.Key * h.Value) / Delivered;

    public int MaxHops => _hops.Count == 0 ? 0 : _hops.Keys.Max();

    public void Add(MessageTrack track, int peer)
    {
        Expected++;
        if (track.GetLatency(peer) is not { } latency)
        {
            return;
        }

        Delivered++;
        _latencies[latency] = _latencies.GetValueOrDefault(latency) + 1;
        var hops = track.GetHops(peer);
        _hops[hops] = _hops.GetValueOrDefault(hops) + 1;
    }

    /// <summary>Returns the latency, in virtual milliseconds, that the given fraction of deliveries did not exceed.</summary>
    public int Percentile(double quantile)
    {
        var remaining = (long)Math.Ceiling(quantile * Delivered);
        foreach (var (latency, count) in _latencies.OrderBy(static l => l.Key))
        {
            remaining -= count;
            if (remaining <= 0)
            {
                return latency;
            }
        }

        return 0;
    }
}
