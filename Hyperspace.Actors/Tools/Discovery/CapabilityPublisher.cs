using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Registry;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Tools;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Actors.Tools.Discovery;

/// <summary>
/// The signed records that advertise this peer's capabilities: one public record, and one for each circle that has capabilities. A record is signed again when
/// the tools or addresses change, and before it expires. Its sequence number is the signing time in milliseconds, so the number keeps increasing across
/// restarts and failovers.
/// </summary>
internal sealed class OwnRecord(PeerServices peer, ToolCatalog catalog)
{
    private readonly Lock _gate = new();
    private readonly Dictionary<Audience, (CapabilityRecord Content, DateTimeOffset SignedAt)> _circleRecords = [];
    private SignedEnvelope? _sealed;
    private ulong _sequence;
    private ToolRegistryState? _of;
    private string _addresses = "";

    /// <summary>
    /// Whether the public record goes into gossip and the DHT. In circles mode it does not, because a member in public mode would forward it to strangers. The
    /// circle records then list the public capabilities too.
    /// </summary>
    public bool IsBroadcast => peer.Options.Network != NetworkMode.Circles;

    /// <summary>Returns this peer's public capability record, signing a new one if necessary.</summary>
    public SignedEnvelope Current()
    {
        lock (_gate)
        {
            var tools = catalog.State;
            var listed = string.Join(' ', Addresses);
            var now = (ulong)peer.Time.GetUtcNow().ToUnixTimeMilliseconds();
            var old = _sealed is null || now > _sealed.Time.WallMs + (ulong)(CapabilityRecords.Lifetime / 2).TotalMilliseconds;
            if (old || !ReferenceEquals(_of, tools) || listed != _addresses)
            {
                (_of, _addresses) = (tools, listed);
                _sealed = Seal(Build(Audience.Public), circle: null);
            }

            return _sealed!;
        }
    }

    /// <summary>Signs the circle records that changed or will expire soon. When a circle's last capability is removed, an empty record withdraws it.</summary>
    public IReadOnlyList<SignedEnvelope> TakeCircleUpdates()
    {
        lock (_gate)
        {
            var (now, updates) = (peer.Time.GetUtcNow(), new List<SignedEnvelope>());
            var circles = peer.Directory.Circles.Select(circle => circle.Audience).ToList();
            _circleRecords.Keys.Except(circles).ToList().ForEach(left => _circleRecords.Remove(left));
            foreach (var circle in circles)
            {
                var content = Build(circle);
                if (content.Tools.Count + content.Others.Count == 0)
                {
                    updates.AddRange(_circleRecords.Remove(circle) ? [Seal(content, circle)] : []);
                }
                else if (
                    !_circleRecords.TryGetValue(circle, out var last)
                    || !last.Content.Equals(content)
                    || now - last.SignedAt > CapabilityRecords.Lifetime / 2
                )
                {
                    _circleRecords[circle] = (content, now);
                    updates.Add(Seal(content.Clone(), circle));
                }
            }

            return updates;
        }
    }

    /// <summary>Returns the tools in the record for an audience. The result is empty unless this peer runs with <c>--profile full</c>.</summary>
    public IEnumerable<ToolDefinition> Offered(Audience audience) => State.Tools.Values.Select(t => t.Definition).Where(t => IsListed(t.Audience, audience));

    private ToolRegistryState State => peer.Options.Profile == PeerProfile.Full ? catalog.State : ToolRegistryState.Empty;

    private bool IsListed(Audience capability, Audience record) => capability == record || (capability.IsPublic && !IsBroadcast);

    private CapabilityRecord Build(Audience audience) =>
        CapabilityRecords.Build(
            peer.Identity,
            peer.Options,
            Addresses,
            Offered(audience),
            State.Described.Values.Where(described => IsListed(described.Audience, audience)),
            sequence: 0
        );

    private SignedEnvelope Seal(CapabilityRecord record, Audience? circle)
    {
        var time = peer.Clock.Next();
        record.Sequence = _sequence = Math.Max(_sequence + 1, time.WallMs);
        return CapabilityRecords.Seal(peer.Identity, record, time, circle);
    }

    private IEnumerable<Multiaddr> Addresses => peer.Switch.ListenAddresses.VisibleFrom(peer.Switch.NetworkScope);
}
