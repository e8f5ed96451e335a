using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Contracts;

namespace Hyperspace.Actors.Tools.Discovery;

/// <summary>Passes the capability records and digests that arrive by gossip or from a circle to the <see cref="CapabilityStore"/>.</summary>
internal sealed class CapabilityIntake(PeerServices peer, PublicExchange exchange, CapabilityStore store, CapabilityFollower follower)
{
    /// <summary>Subscribes to the records. The exchange stops with the peer, so the subscriptions need no disposal.</summary>
    public void Start()
    {
        peer.Directory.Changed += store.OnDirectoryChanged;
        exchange.Subscribe([EnvelopeTypes.CapabilityDigest], (digests, _) =>
        {
            digests.ToList().ForEach(digest => follower.OnDigest(CapabilityDigests.Read(digest)!));
            return Task.CompletedTask;
        });
        exchange.Records.Subscribe([EnvelopeTypes.Capabilities, EnvelopeTypes.CapabilityDigest], (changes, _) =>
        {
            foreach (var envelope in changes.Added.Where(envelope => envelope.Author != peer.Identity.PeerId))
            {
                AddFromCircle(envelope);
            }

            // Removals come last, so that a tool does not disappear while its record is replaced.
            store.RemoveCircleRecords(changes.Removed.Except(changes.Added.Select(envelope => envelope.Id)).ToHashSet());
            return Task.CompletedTask;
        });
        store.Removed += follower.OnInvalidated;
    }

    private void AddFromCircle(SignedEnvelope envelope)
    {
        // A member counts as online from the record's arrival. The member's own clock only identifies a record that was stored long ago.
        var fresh = peer.Time.GetUtcNow() + DiscoveryLimits.DigestLifetime;
        var dated = CapabilityRecords.GetLiveUntil(envelope);
        var isCurrent = fresh - dated <= DiscoveryLimits.MaxMemberClockSkew || peer.Switch.ConnectedPeers.Contains(envelope.Author);
        var liveUntil = isCurrent ? fresh : dated;
        if (CapabilityRecords.Read(envelope, out string _) is { } record)
        {
            peer.Switch.AddAddresses(record.Peer, record.Addresses);
            store.AddCircleRecord(record with { LiveUntil = liveUntil }, envelope.Audience);
        }
        else if (CapabilityDigests.Read(envelope) is { } digest)
        {
            store.AddCircleDigest(digest with { LiveUntil = liveUntil }, envelope.Audience);
        }
    }
}
