using Hyperspace.Actors.Network.Circles.Sync;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Network.Circles;

/// <summary>Updates the circles' problems on request. A fork or a copy of this peer's identity would otherwise show only after the hourly sync.</summary>
public sealed class MemberProbe
{
    private const int MembersPerCircle = 4;
    private readonly CircleServices _services;

    internal MemberProbe(CircleServices services) => _services = services;

    /// <summary>Exchanges membership logs with a few connected members of each circle. An unreachable member is skipped.</summary>
    public Task RunAsync()
    {
        var connected = _services.Network.ConnectedPeers.Union(_services.Network.LimitedPeers).ToList();
        return Task.WhenAll(
            from circle in _services.Circles.State.Active
            from member in connected.Where(peer => circle.Log.FindMember(peer.ToString()) is { IsGuest: false }).Take(MembersPerCircle)
            select ExchangeAsync(circle.Id, member)
        );
    }

    private async Task ExchangeAsync(string circleId, PeerId member)
    {
        try
        {
            await _services.Membership.ExchangeLogsAsync(circleId, member).ConfigureAwait(false);
        }
        catch (RpcException)
        {
            // The regular sync retries, and the member's last sync shows a lasting failure.
        }
    }
}
