using Google.Protobuf;
using Hyperspace.Actors.Network.Circles.Membership;
using Hyperspace.Actors.Network.Circles.Sync;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Tests.Network;

/// <summary>Lets a peer act as a later version of the software would.</summary>
internal static class LaterVersion
{
    /// <summary>Adds an entry of an unknown kind to the membership log of the peer's only circle. Returns false if it could not be persisted.</summary>
    public static async Task<bool> AppendUnknownEntryAsync(this TestPeer peer, bool isCritical = false)
    {
        // Field 100, with the value 1.
        var log = peer.Get<CurrentCircles>().State.Circles.Single().Log;
        byte[] payload = [.. log.WithParents(new CircleEntry { IsCritical = isCritical }).ToByteArray(), 0xa0, 0x06, 0x01];
        var entry = SignedEnvelope.Seal(
            peer.Get<PeerIdentity>().Keys,
            EnvelopeTypes.CircleEntry,
            payload,
            peer.Get<HybridClock>().Next(),
            null,
            Audience.Private
        );
        return !(
            await peer.Network.RunAsync(peer.Get<MembershipRpc>().AskAsync<CircleMessages.Done>(new CircleMessages.Merge(log.Id, peer.Id, [entry])))
        ).IsRefused;
    }
}
