using System.Security.Cryptography;
using Google.Protobuf;
using Hyperspace.Contracts.Circles;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rendezvous;

namespace Hyperspace.Actors.Network.Circles.Membership;

/// <summary>
/// Derives the rendezvous topics of a peer's circles. A member announces itself only under the current key, so a removed member cannot track its addresses.
/// A member also searches under a few earlier keys, to find members that were offline during a key rotation.
/// </summary>
internal static class CircleTopics
{
    /// <summary>Returns the rendezvous topics, starting with the topics of the current keys.</summary>
    public static IReadOnlyList<RendezvousTopic> Create(CirclesState state)
    {
        var topics = new List<RendezvousTopic>();
        if (state.Active.Any(circle => IsInviter(state, circle)))
        {
            topics.Add(new RendezvousTopic(GetInviterSecret(PeerId.Parse(state.Self)), IsAnnounced: true, new HashSet<PeerId>()));
        }

        foreach (var log in state.Active.Select(circle => circle.Log))
        {
            var others = log.Roster.Members.Select(member => member.PeerId).Where(id => id != state.Self).ToList();
            var wanted = others
                .Where(id => state.Relations.GetValueOrDefault(id, PeerRelation.Member) != PeerRelation.Blocked)
                .Select(PeerId.Parse)
                .ToHashSet();
            if (log.Roster.Key is { } key && others.Count > 0)
            {
                topics.Add(new RendezvousTopic(Derive(key), IsAnnounced: log.FindMember(state.Self) is { IsGuest: false }, wanted));
            }

            topics.AddRange(
                log.EarlierKeys.Take(CircleLimits.MaxEarlierKeys).Select(earlier => new RendezvousTopic(Derive(earlier), IsAnnounced: false, wanted))
            );
        }

        topics.AddRange(state.Active.SelectMany(circle => CreateTicketTopics(state, circle.Log)));
        return [.. topics.OrderByDescending(topic => topic.IsAnnounced)];
    }

    /// <summary>Returns the secret under which an admin or issuer announces itself while a ticket is open. One topic serves all its tickets.</summary>
    public static byte[] GetInviterSecret(PeerId inviter) => [.. "hyperspace-inviter:1"u8, .. inviter.Bytes.Span];

    /// <summary>Returns the secret under which a ticket's holder finds the members that the ticket does not name.</summary>
    public static byte[] GetTicketSecret(ByteString key) => [.. "hyperspace-ticket:1"u8, .. key.Span];

    private static bool IsInviter(CirclesState state, LocalCircle circle) =>
        circle.Log.Roster.GetOpenTickets(state.Now).Any(ticket => ticket.Author == state.Self || state.GetRole(circle) == CircleRole.Admin);

    private static IEnumerable<RendezvousTopic> CreateTicketTopics(CirclesState state, MembershipLog log) =>
        log
            .Roster.GetOpenTickets(state.Now)
            .Where(ticket => ticket.Author != state.Self && log.FindMember(state.Self) is { IsGuest: false })
            .OrderByDescending(ticket => (ticket.NeedsAdmin, ticket.Content.Ticket.ExpiresS))
            .Take(CircleLimits.MaxAnnouncedTickets)
            .Select(ticket => new RendezvousTopic(GetTicketSecret(ticket.Content.Ticket.Key), IsAnnounced: true, new HashSet<PeerId>()));

    private static byte[] Derive(byte[] circleKey) =>
        HKDF.DeriveKey(HashAlgorithmName.SHA256, circleKey, SHA256.HashSizeInBytes, info: "hyperspace-circle-rendezvous:1"u8.ToArray());
}
