using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Libp2p.Switch;

/// <summary>Closes the lowest-value connections when there are too many.</summary>
internal sealed class ConnectionManager(Libp2pSwitch host, SwitchOptions options)
{
    private const int InUseValue = 100;
    private const int DialedValue = 50;

    private bool _isRunning;

    private bool MayHaveTooMany => host.Table.All.Count > Math.Min(SwitchLimits.ClientLowWater, options.HighWater);

    /// <summary>Trims periodically for as long as there may be too many connections, unless another call already does.</summary>
    public async Task RunAsync()
    {
        while (!host.Stopped.IsCancellationRequested && MayHaveTooMany && !Interlocked.Exchange(ref _isRunning, true))
        {
            await Task.Delay(options.TrimInterval, options.TimeProvider, host.Stopped).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            Trim();
            Volatile.Write(ref _isRunning, false);
        }
    }

    private void Trim()
    {
        var connections = host.Table.All;
        var isClient = host.HasClientLimits;
        if (connections.Count <= (isClient ? SwitchLimits.ClientLowWater : options.HighWater))
        {
            return;
        }

        var selected = isClient
            // The services that dial IPFS nodes close those connections themselves, and would replace a trimmed one.
            ? ConnectionTrimmer.SelectForClient(
                Describe([.. connections.Where(c => c.Inbound || options.NeighborProtocol is null || host.IsNeighbor(c.RemotePeer))]),
                options.ConnectionGracePeriod
            )
            : ConnectionTrimmer.SelectConnectionsToClose(Describe(connections), options.HighWater, options.LowWater, options.ConnectionGracePeriod);
        foreach (var connection in selected)
        {
            host.Tasks.Run(() => connection.CloseAsync());
        }
    }

    private List<TrimCandidate<PeerConnection>> Describe(IReadOnlyCollection<PeerConnection> connections)
    {
        var dialed = connections
            .Where(c => !c.Inbound && host.GetDistance(c.RemotePeer) == AddressScope.Public)
            .OrderBy(c => c.StartedAt)
            .Take(SwitchLimits.ClientDialedNeighbors)
            .ToHashSet();
        return
        [
            .. from c in connections
            let tags = host.Tags.Get(c.RemotePeer)
            select new TrimCandidate<PeerConnection>(
                c,
                tags.Value + (c.Traffic.IsProviderInUse ? InUseValue : 0) + (dialed.Contains(c) ? DialedValue : 0),
                tags.Protected || c.Traffic.HasOpenRequests,
                c.Limited,
                c.StreamCount,
                options.TimeProvider.GetElapsedTime(c.StartedAt),
                options.TimeProvider.GetElapsedTime(c.LastUsedAt)
            ),
        ];
    }
}
