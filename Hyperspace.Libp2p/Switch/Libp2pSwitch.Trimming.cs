using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Libp2p.Switch;

/// <content>Closes the lowest-value connections when there are too many.</content>
public sealed partial class Libp2pSwitch
{
    private const int InUseValue = 100;
    private const int DialedValue = 50;

    private readonly PeerTags _tags = new();
    private readonly ITimer _trimming;

    /// <summary>
    /// Whether this peer keeps only <see cref="SwitchLimits.ClientLowWater"/> to <see cref="SwitchLimits.ClientHighWater"/> connections, instead of the
    /// numbers in its options. The value can be changed at any time.
    /// </summary>
    public bool HasClientLimits { get; set; }

    /// <inheritdoc/>
    public void Tag(PeerId peer, string tag, int value) => _tags.Set(peer, tag, value);

    /// <inheritdoc/>
    public void Protect(PeerId peer, string tag, bool needed) => _tags.Protect(peer, tag, needed);

    /// <inheritdoc/>
    public bool IsTransient(PeerId peer) =>
        !IsProtected(peer)
        && GetConnections(peer)
            .All(c => !c.IsLoopback && !c.IsInCall && !c.IsProviderInUse && _options.TimeProvider.GetElapsedTime(c.StartedAt) < SwitchLimits.TransientFor);

    private void Trim()
    {
        var (connections, isClient) = (_connections.All, HasClientLimits);
        if (connections.Count <= (isClient ? SwitchLimits.ClientLowWater : _options.HighWater))
        {
            return;
        }

        var selected = isClient
            // The services that dial IPFS nodes close those connections themselves, and would replace a trimmed one.
            ? ConnectionTrimmer.SelectForClient(
                Describe([.. connections.Where(c => c.Inbound || _options.NeighborProtocol is null || IsNeighbor(c.RemotePeer))]),
                _options.ConnectionGracePeriod
            )
            : ConnectionTrimmer.SelectConnectionsToClose(Describe(connections), _options.HighWater, _options.LowWater, _options.ConnectionGracePeriod);
        foreach (var connection in selected)
        {
            _tasks.Run(() => connection.CloseAsync());
        }
    }

    private List<TrimCandidate<PeerConnection>> Describe(IReadOnlyCollection<PeerConnection> connections)
    {
        var dialed = connections
            .Where(c => !c.Inbound && GetDistance(c.RemotePeer) == AddressScope.Public)
            .OrderBy(c => c.StartedAt)
            .Take(SwitchLimits.ClientDialedNeighbors)
            .ToHashSet();
        return
        [
            .. from c in connections
            let tags = _tags.Get(c.RemotePeer)
            select new TrimCandidate<PeerConnection>(
                c,
                tags.Value + (c.IsProviderInUse ? InUseValue : 0) + (dialed.Contains(c) ? DialedValue : 0),
                tags.Protected || c.HasOpenRequests,
                c.Limited,
                c.StreamCount,
                _options.TimeProvider.GetElapsedTime(c.StartedAt),
                _options.TimeProvider.GetElapsedTime(c.LastUsedAt)
            ),
        ];
    }
}
