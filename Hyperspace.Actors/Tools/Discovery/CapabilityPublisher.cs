using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Definitions;
using Hyperspace.Actors.Tools.Registry;
using Hyperspace.Contracts.Tools;
using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Actors.Tools.Discovery;

/// <summary>
/// The signed record that advertises this peer's capabilities. The record is signed again when the tools or addresses change, and before it expires. The
/// record's sequence number is the signing time in milliseconds, so the number keeps increasing across restarts and failovers.
/// </summary>
internal sealed class OwnRecord(PeerServices peer, ToolCatalog catalog)
{
    private readonly Lock _gate = new();
    private SignedEnvelope? _sealed;
    private ulong _sequence;
    private ToolRegistryState? _of;
    private string _addresses = "";

    /// <summary>Returns this peer's capability record, signing a new one if necessary.</summary>
    public SignedEnvelope Current()
    {
        lock (_gate)
        {
            var tools = catalog.State;
            var addresses = peer.Switch.ListenAddresses;
            var listed = string.Join(' ', addresses);
            var now = (ulong)peer.Time.GetUtcNow().ToUnixTimeMilliseconds();
            var old = _sealed is null || now > _sealed.Time.WallMs + (ulong)(CapabilityRecords.Lifetime / 2).TotalMilliseconds;
            if (old || !ReferenceEquals(_of, tools) || listed != _addresses)
            {
                var time = peer.Clock.Next();
                _sequence = Math.Max(_sequence + 1, time.WallMs);
                (_of, _addresses) = (tools, listed);
                _sealed = CapabilityRecords.Seal(
                    peer.Identity,
                    CapabilityRecords.Build(peer.Identity, peer.Options, Dialable(addresses), Offered(), Described(), _sequence),
                    time
                );
            }

            return _sealed!;
        }
    }

    /// <summary>Returns the tools that other peers can call. The result is empty unless this peer runs with <c>--profile full</c>.</summary>
    public IEnumerable<ToolDefinition> Offered() => peer.Options.Profile != PeerProfile.Full ? [] : catalog.State.Tools.Values.Select(t => t.Definition);

    private IEnumerable<DescribedCapability> Described() => peer.Options.Profile != PeerProfile.Full ? [] : catalog.State.Described.Values;

    private static IEnumerable<Multiaddr> Dialable(IEnumerable<Multiaddr> addresses) =>
        addresses.Where(a => a.GetValue("ip4") != "0.0.0.0" && a.GetValue("ip6") != "::");
}
