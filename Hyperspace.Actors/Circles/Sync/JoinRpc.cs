using System.Runtime.CompilerServices;
using Google.Protobuf;
using Hyperspace.Actors.Access;
using Hyperspace.Actors.Circles.Membership;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Records;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.ContentRouting;
using Hyperspace.Libp2p.Keys;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Circles.Sync;

/// <summary>Both sides of <c>circle.join</c>, which redeems a ticket with any admin of a circle.</summary>
internal sealed class JoinRpc(
    CurrentCircles circles,
    MembershipRpc membership,
    CircleRecords records,
    RecordExchange exchange,
    IRpc rpc,
    ISwitch network,
    IRendezvous rendezvous,
    TimeProvider time
)
{
    private const int MaxContacts = 8;
    private const int EntriesPerReply = MembershipRpc.MaxBatchBytes / CircleLimits.MaxEntryBytes;
    private const int MaxReplies = 256;
    private static readonly TimeSpan NextContactDelay = TimeSpan.FromSeconds(2);

    /// <summary>Registers the RPC handler.</summary>
    public void Serve() => rpc.Handle(RpcMethods.CircleJoin, ServeAsync);

    /// <summary>Returns the text of a ticket, with the addresses of this peer and of a few other members.</summary>
    public string FormatTicket(LocalCircle circle, ByteString secret) =>
        Tickets.Format(
            new CircleTicket
            {
                Contacts =
                {
                    ToContact(network.LocalPeer, network.ListenAddresses),
                    GetContacts(circle, CircleRole.Member).Take(CircleLimits.MaxTicketContacts - 1),
                },
                Circle = MembershipLog.ToBytes(circle.Id[..(2 * Tickets.CircleIdBytes)]),
                Secret = secret,
            }
        );

    /// <summary>Redeems a ticket, adopts the circle's log, and waits until the circle's records are searchable.</summary>
    public async Task<Reply<CircleView>> JoinAsync(string text)
    {
        if (
            Tickets.Parse(text) is not { Secret.Length: Tickets.SecretBytes, Circle.Length: Tickets.CircleIdBytes } ticket
            || ParseContacts(ticket.Contacts) is not [var inviter, ..] contacts
        )
        {
            return new Refusal(ErrorCodes.InvalidParams, Tickets.Damaged);
        }

        if (inviter.Peer == network.LocalPeer)
        {
            return new Refusal(ErrorCodes.Conflict, "This peer issued the ticket and is already a member. Use the ticket on the peer that you want to add.");
        }

        if (circles.State.CheckCapacity() is { } full)
        {
            return full;
        }

        var admitted = await FindAdminAsync(ticket, contacts).ConfigureAwait(false);
        if (admitted.IsRefused)
        {
            return admitted.Refusal;
        }

        var joined = await membership.AskAsync<CircleView>(admitted.Value).ConfigureAwait(false);
        return joined.IsRefused ? joined : await FetchRecordsAsync(joined.Value, PeerId.Parse(admitted.Value.Admin)).ConfigureAwait(false);
    }

    // The next contact is tried when the previous one has failed or is slow. Two admissions of the same peer do not conflict.
    private async Task<Reply<CircleMessages.Adopt>> FindAdminAsync(CircleTicket ticket, List<PeerAddresses> contacts)
    {
        var attempts = new List<Task<Attempt>>();
        var next = 0;
        Refusal? failure = null;
        while (next < contacts.Count || attempts.Count > 0)
        {
            if (next < contacts.Count)
            {
                attempts.Add(RedeemAsync(ticket, contacts[next++]));
            }

            Task[] waits = next < contacts.Count ? [.. attempts, Task.Delay(NextContactDelay, time)] : [.. attempts];
            if (await Task.WhenAny(waits).ConfigureAwait(false) is Task<Attempt> done && attempts.Remove(done))
            {
                var (result, admins) = await done.ConfigureAwait(false);
                if (result.Refusal?.Code is not (ErrorCodes.PeerUnreachable or ErrorCodes.NotFound))
                {
                    return result;
                }

                failure = failure?.Code == ErrorCodes.PeerUnreachable ? failure : result.Refusal;
                contacts = [.. contacts.UnionBy(admins, contact => contact.Peer).Take(MaxContacts)];
            }
        }

        return failure!;
    }

    private async Task<Attempt> RedeemAsync(CircleTicket ticket, PeerAddresses contact)
    {
        bool IsWanted(string circleId) => circleId.StartsWith(Convert.ToHexStringLower(ticket.Circle.Span), StringComparison.Ordinal);
        if (contact.Peer == network.LocalPeer)
        {
            return new(CirclesState.UnknownTicket, []);
        }

        try
        {
            network.AddAddresses(contact.Peer, contact.Addresses, AddressScope.Loopback);
            await rendezvous.ConnectAsync(contact, CircleTopics.GetInviterSecret(contact.Peer)).ConfigureAwait(false);

            // The admin must learn that this peer left or was removed before it can admit it again.
            if (circles.State.Circles.Find(circle => IsWanted(circle.Id)) is { } known)
            {
                await membership.ExchangeLogsAsync(known.Id, contact.Peer).ConfigureAwait(false);
            }

            using var keys = Tickets.GetKeys(ticket.Secret);
            var request = new CircleJoinRequest
            {
                Ticket = ByteString.CopyFrom(keys.PublicKey.Raw.Span),
                Proof = ByteString.CopyFrom(keys.Sign(network.LocalPeer.Bytes.Span)),
                Profile = membership.Profile,
            };
            var entries = new List<SignedEnvelope>();
            var reply = new CircleJoinReply { HasMore = true };
            for (; reply.HasMore && request.Skip < MaxReplies * EntriesPerReply; request.Skip += EntriesPerReply)
            {
                reply = await membership.CallAsync(contact.Peer, RpcMethods.CircleJoin, request, CircleJoinReply.Parser).ConfigureAwait(false);
                entries.AddRange(MembershipRpc.Verify(reply.Entries));
            }

            var pass = MembershipRpc.Verify([reply.Pass]).FirstOrDefault();
            var code = reply.ErrorCode is ErrorCodes.TooLarge or ErrorCodes.NotFound ? reply.ErrorCode : ErrorCodes.OperationDenied;
            if (reply.ErrorCode.Length > 0)
            {
                return new(new Refusal(code, Truncation.ToLength(reply.ErrorMessage, 256)), ParseContacts(reply.Admins));
            }

            if (entries is [var first, ..] && IsWanted(first.Id))
            {
                return new(new CircleMessages.Adopt(contact.Peer.ToString(), entries, (int)Math.Min(reply.Checkpoint, entries.Count), pass), []);
            }

            return new Attempt(CirclesState.UnknownTicket, []);
        }
        catch (RpcException e)
        {
            var remedy = contact.Addresses.Any(AddressRanking.IsGlobal)
                ? "Check that an admin's peer is running and reachable, then retry with the same ticket."
                : "The ticket contains only local addresses. If the inviter is on another network, it was offline or its network mode was 'off': "
                    + "ask for a new ticket. Otherwise, check that an admin's peer is running, then retry with the same ticket.";
            return new(new Refusal(ErrorCodes.PeerUnreachable, $"Failed to reach an admin through {contact.Peer}: {e.Message} {remedy}"), []);
        }
    }

    private async Task<Reply<CircleView>> FetchRecordsAsync(CircleView circle, PeerId admin)
    {
        var error = await records.PullAsync(circle.Id, admin, CancellationToken.None).ConfigureAwait(false);
        await exchange.WaitForViewsAsync().ConfigureAwait(false);
        var view = await membership.AskAsync<CircleView>(new CircleCommands.Get(circle.Name)).ConfigureAwait(false);
        var incomplete = new CircleProblem(false, $"Some records of '{circle.Name}' may not have arrived yet. {error}".Trim(), "Keep this peer running.");
        return view.IsRefused || error is null ? view : view.Value with { Problems = [.. view.Value.Problems, incomplete] };
    }

    private async IAsyncEnumerable<ReadOnlyMemory<byte>> ServeAsync(RpcCall call, [EnumeratorCancellation] CancellationToken _)
    {
        var request = CircleJoinRequest.Parser.ParsePayload(call.Payload.Span);
        var caller = call.Caller.ToString();

        // Guessed tickets never reach the actor's mailbox. The proof names the caller, so a member that sees it cannot use the ticket.
        var isProven =
            circles.State.FindByTicket(request.Ticket) is not null && PublicKey.FromRaw(request.Ticket.Span).Verify(call.Caller.Bytes.Span, request.Proof.Span);
        var admitted = isProven
            ? await membership.AskAsync<CircleMessages.Admitted>(new CircleMessages.Admit(request.Ticket, caller, request.Profile)).ConfigureAwait(false)
            : CirclesState.UnknownTicket;
        var state = circles.State;
        var reply = new CircleJoinReply { ErrorCode = admitted.Refusal?.Code ?? "", ErrorMessage = admitted.Refusal?.Message ?? "" };
        if (isProven && state.FindByTicket(request.Ticket) is { Log.Roster: var roster } circle)
        {
            if (admitted.Value is { Pass: var pass } && circle.FindMember(caller, pass, state.Now) is not null)
            {
                circles.AddGuest(circle, caller, pass);
                reply.HasMore = circle.Log.Count - request.Skip > EntriesPerReply;
                reply.Entries.AddRange(circle.Log.Entries.Skip((int)request.Skip).Take(EntriesPerReply).Select(entry => MembershipRpc.ToBytes(entry.Envelope)));
                reply.Checkpoint = (uint)circle.GetCheckpoint(state.Now);
                reply.Pass = MembershipRpc.ToBytes(pass);
            }
            else if (roster.ValidateTicket(roster.Tickets[request.Ticket], state.Now) is null)
            {
                reply.Admins.AddRange(GetContacts(circle, CircleRole.Admin).Take(MaxContacts));
            }
        }

        yield return reply.ToByteArray();
    }

    private IEnumerable<CircleContact> GetContacts(LocalCircle circle, CircleRole minRole) =>
        from member in circle.Log.Roster.Members
        let peer = PeerId.Parse(member.PeerId)
        where member.Role >= minRole && peer != network.LocalPeer
        orderby member.Role descending, network.ConnectedPeers.Contains(peer) descending
        select ToContact(peer, MemberProfiles.ParseAddresses(circles.GetProfile(circle, member).Addresses));

    private static CircleContact ToContact(PeerId peer, IEnumerable<Multiaddr> addresses) =>
        new() { Peer = ByteString.CopyFrom(peer.Bytes.Span), Addresses = { Tickets.SelectAddresses(addresses) } };

    private static List<PeerAddresses> ParseContacts(IEnumerable<CircleContact> contacts)
    {
        try
        {
            return
            [
                .. contacts.Take(MaxContacts).Select(c => new PeerAddresses(PeerId.FromBytes(c.Peer.Span), [.. MemberProfiles.ParseAddresses(c.Addresses)])),
            ];
        }
        catch (FormatException)
        {
            return [];
        }
    }

    private sealed record Attempt(Reply<CircleMessages.Adopt> Result, List<PeerAddresses> Admins);
}
