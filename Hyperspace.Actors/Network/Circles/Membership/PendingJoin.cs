using Google.Protobuf;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Network.Circles.Membership;

/// <summary>A request to join a circle. It admits only this peer and lacks the ticket's secret, so it can be stored.</summary>
/// <param name="Ticket">The ticket without its secret.</param>
/// <param name="Key">The ticket's public key.</param>
/// <param name="Proof">That key's signature of this peer's ID.</param>
/// <param name="ReplacesUnused">Whether the circle replaces an unused first circle, even if their names differ.</param>
internal sealed record PendingJoin(CircleTicket Ticket, ByteString Key, ByteString Proof, bool ReplacesUnused)
{
    /// <summary>The ID by which users refer to the ticket.</summary>
    public string TicketId => Tickets.GetId(Key);

    /// <summary>The reason why a member refused the request, or an empty string while it is retried.</summary>
    public string Error { get; init; } = "";

    /// <summary>Creates the request with which a peer redeems a ticket.</summary>
    public static PendingJoin Create(CircleTicket ticket, PeerId self, bool replacesUnused)
    {
        using var keys = Tickets.GetKeys(ticket.Secret);
        var proof = ByteString.CopyFrom(keys.Sign(self.Bytes.Span));
        return new(new CircleTicket(ticket) { Secret = ByteString.Empty }, ByteString.CopyFrom(keys.PublicKey.Raw.Span), proof, replacesUnused);
    }

    /// <summary>Returns whether the request is for a circle.</summary>
    public bool IsFor(string circleId) => circleId.StartsWith(Tickets.GetCircleId(Ticket), StringComparison.Ordinal);
}

/// <summary>Another peer's request to be admitted.</summary>
/// <param name="Ticket">The ticket's public key.</param>
/// <param name="Proof">That key's signature of the peer's ID.</param>
/// <param name="PeerId">The ticket's holder.</param>
/// <param name="Profile">The holder's untrusted profile.</param>
internal sealed record Applicant(ByteString Ticket, ByteString Proof, string PeerId, MemberProfile? Profile);
