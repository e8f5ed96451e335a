using System.Runtime.CompilerServices;
using Google.Protobuf;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Circles.Membership;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.ContentRouting;
using Hyperspace.Libp2p.Keys;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Network.Circles.Sync;

/// <summary>Both sides of <c>circle.join</c>, which redeems a ticket with any member of a circle.</summary>
internal sealed class JoinRpc(
    CurrentCircles circles,
    MembershipRpc membership,
    CirclePuller puller,
    RecordExchange exchange,
    SyncTimes syncs,
    IRpc rpc,
    ISwitch network,
    IRendezvous rendezvous,
    PeerIdentity identity,
    TimeProvider time
)
{
    private const int MaxContacts = 16;
    private const int EntriesPerReply = MembershipRpc.MaxBatchBytes / CircleLimits.MaxEntryBytes;
    private const int MaxReplies = 256;
    private const int MaxErrorLength = 256;
    private static readonly TimeSpan NextContactDelay = TimeSpan.FromSeconds(2);

    /// <summary>Registers the RPC handler.</summary>
    public void Serve() => rpc.Handle(RpcMethods.CircleJoin, ServeAsync);

    /// <summary>Returns the ticket that a circle's latest entry issued, with members' addresses and the entries that offline members lack.</summary>
    /// <param name="circle">The circle.</param>
    /// <param name="secret">The ticket's secret.</param>
    /// <param name="informed">The IDs of the members that have received the entry.</param>
    public TicketIssued CreateTicket(LocalCircle circle, ByteString secret, IEnumerable<string> informed)
    {
        var log = circle.Log;
        var offline = log.Roster.Members.Select(member => member.PeerId).Except([circles.State.Self, .. informed]);
        var known = offline.ToLookup(id => circle.CountKnownTo(id, syncs.FindEntry(circle.Id, id)));
        var backlogs = known
            .OrderBy(members => members.Key)
            .Select(members => (Members: members, Packed: TicketBacklog.Pack(log, members.Key, known)))
            .ToList();
        var contacts = GetContacts(circle, CircleRole.Reader).Prepend(ToContact(network.LocalPeer, network.ListenAddresses));
        var ticket = new CircleTicket
        {
            Contacts = { LimitToTicketSize(contacts) },
            Circle = MembershipLog.ToBytes(circle.Id[..(2 * Tickets.CircleIdBytes)]),
            CircleSuffix = MembershipLog.ToBytes(circle.Id[(2 * Tickets.CircleIdBytes)..]),
            Secret = secret,
            Backlog = backlogs.Select(backlog => backlog.Packed).FirstOrDefault(packed => packed is not null),
        };
        var terms = log.Entries[^1].Content.Ticket;
        var names = circles.GetNames(circle);
        var outdated = backlogs.TakeWhile(backlog => backlog.Packed is null).SelectMany(backlog => backlog.Members);
        return new(Tickets.Format(ticket), Tickets.ToTime(terms.ExpiresS), Tickets.GetId(terms.Key), [.. outdated.Select(id => names.GetName(id)!)]);
    }

    /// <summary>Redeems a ticket, and waits until the circle's records are searchable. If no member can honor it now, the join becomes pending.</summary>
    public async Task<Reply<CircleView>> JoinAsync(CircleCommands.Join command)
    {
        if (
            Tickets.Parse(command.Ticket) is not { Secret.Length: Tickets.SecretBytes, Circle.Length: Tickets.CircleIdBytes } ticket
            || ParseContacts(ticket.Contacts) is not [var inviter, ..]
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

        var join = PendingJoin.Create(ticket, network.LocalPeer, command.ReplacesUnused);
        var admitted = await FindMemberAsync(join).ConfigureAwait(false);
        if (!admitted.IsRefused)
        {
            return ReportUnusedTicket(await AdoptAsync(admitted.Value).ConfigureAwait(false), join);
        }

        return IsTemporary(admitted.Refusal) ? await DeferAsync(join, admitted.Refusal).ConfigureAwait(false) : admitted.Refusal;
    }

    /// <summary>Tries once to complete a pending join. A member's refusal ends the attempts, and is stored for the user.</summary>
    public async Task RetryAsync(PendingJoin join)
    {
        var admitted = await FindMemberAsync(join).ConfigureAwait(false);
        if (!circles.State.Joins.Contains(join))
        {
            return;
        }

        var refusal = admitted.IsRefused ? admitted.Refusal : (await AdoptAsync(admitted.Value).ConfigureAwait(false)).Refusal;
        if (refusal?.Code is ErrorCodes.OperationDenied or ErrorCodes.TooLarge)
        {
            await membership.AskAsync<CircleMessages.Done>(new CircleMessages.Defer(join with { Error = refusal.Message })).ConfigureAwait(false);
        }
    }

    /// <summary>Fetches a circle's log from a member, which returns it to the holder of the current recovery key.</summary>
    public async Task<Reply<CircleMessages.Adopt>> FetchLogAsync(string address, string recoveryKey)
    {
        if (!Multiaddr.TryParse(address, out var member) || member.PeerId is not { } peer)
        {
            return new Refusal(
                ErrorCodes.InvalidParams,
                "Invalid address: expected a multiaddr that ends in /p2p/PEER_ID, from a member's 'hyperspace status'."
            );
        }

        var join = PendingJoin.Create(new CircleTicket { Secret = ByteString.CopyFromUtf8(recoveryKey.Trim()) }, network.LocalPeer, replacesUnused: false);
        var (result, _) = await RedeemAsync(join, new PeerAddresses(peer, [member.WithoutPeer()])).ConfigureAwait(false);
        return result.Refusal?.Code == ErrorCodes.NotFound
            ? new Refusal(ErrorCodes.OperationDenied, "The key is not the recovery key of that member's circle, or it was replaced. Use the latest key.")
            : result;
    }

    private static IEnumerable<CircleContact> LimitToTicketSize(IEnumerable<CircleContact> contacts)
    {
        var bytes = 0;
        foreach (var contact in contacts)
        {
            bytes += contact.CalculateSize();
            if (bytes > CircleLimits.MaxTicketContactBytes)
            {
                yield break;
            }

            yield return contact;
        }
    }

    private static bool IsTemporary(Refusal? refusal) => refusal?.Code is ErrorCodes.PeerUnreachable or ErrorCodes.NotFound;

    private Reply<CircleView> ReportUnusedTicket(Reply<CircleView> joined, PendingJoin join)
    {
        var state = circles.State;
        if (joined.Value is not { } view)
        {
            return joined;
        }

        var wasMember = state.Find(view.Id)?.Log.FindMember(state.Self) is { IsGuest: false } self && self.Admission.Ticket != join.Key;
        var unused = new CircleProblem(IsBroken: false, "This peer was already a member, so the ticket was not used.", "To use it, leave the circle first.");
        return wasMember ? view with { Problems = [.. view.Problems, unused] } : joined;
    }

    private async Task<Reply<CircleView>> DeferAsync(PendingJoin join, Refusal cause)
    {
        // A rebuilt container presents its ticket again.
        var state = circles.State;
        if (state.Active.FirstOrDefault(circle => join.IsFor(circle.Id) && circle.Log.FindMember(state.Self)?.Admission.Ticket == join.Key) is { } joined)
        {
            return await membership.AskAsync<CircleView>(new CircleCommands.Get(joined.Name)).ConfigureAwait(false);
        }

        var deferred = await membership.AskAsync<CircleMessages.Done>(new CircleMessages.Defer(join)).ConfigureAwait(false);
        var hint = ParseContacts(join.Ticket.Contacts).Exists(contact => contact.Addresses.Any(AddressRanking.IsGlobal))
            ? ""
            : " The ticket contains only local addresses. If the members are on another network, ask for a new ticket.";
        return deferred.Refusal
            ?? new Refusal(
                ErrorCodes.PeerUnreachable,
                $"The join is pending, and completes if a member is online before the ticket expires. {cause.Message}{hint}"
            );
    }

    private async Task<Reply<CircleView>> AdoptAsync(CircleMessages.Adopt adopt)
    {
        var joined = await membership.AskAsync<CircleView>(adopt).ConfigureAwait(false);
        return joined.IsRefused ? joined : await FetchRecordsAsync(joined.Value, PeerId.Parse(adopt.Sender)).ConfigureAwait(false);
    }

    private async Task<Reply<CircleMessages.Adopt>> FindMemberAsync(PendingJoin join)
    {
        var named = await TryContactsAsync(join, ParseContacts(join.Ticket.Contacts)).ConfigureAwait(false);
        if (!IsTemporary(named.Refusal))
        {
            return named;
        }

        // A DHT server can name any peer, so neither its addresses nor that peer's refusal are trusted.
        var announced = await rendezvous.ListAsync(CircleTopics.GetTicketSecret(join.Key)).ConfigureAwait(false);
        var found = await TryContactsAsync(join, [.. announced.Take(MaxContacts).Select(member => new PeerAddresses(member.Peer, []))]).ConfigureAwait(false);
        return found.IsRefused ? named : found;
    }

    // The next contact is tried when the previous one has failed or is slow. Two admissions of the same peer do not conflict.
    private async Task<Reply<CircleMessages.Adopt>> TryContactsAsync(PendingJoin join, List<PeerAddresses> contacts)
    {
        var attempts = new List<Task<Attempt>>();
        var next = 0;
        var failures = new List<Refusal>();
        while (next < contacts.Count || attempts.Count > 0)
        {
            if (next < contacts.Count)
            {
                attempts.Add(RedeemAsync(join, contacts[next]));
                next++;
            }

            Task[] waits = next < contacts.Count ? [.. attempts, Task.Delay(NextContactDelay, time)] : [.. attempts];
            var completed = await Task.WhenAny(waits).ConfigureAwait(false);
            if (completed is not Task<Attempt> attempt)
            {
                continue;
            }

            attempts.Remove(attempt);
            var (result, admins) = await attempt.ConfigureAwait(false);
            if (!IsTemporary(result.Refusal))
            {
                return result;
            }

            failures.Add(result.Refusal!);
            contacts = [.. contacts.UnionBy(admins, contact => contact.Peer).Take(MaxContacts)];
        }

        // A member's refusal explains more than a failure to connect.
        return failures.Find(failure => failure.Code != ErrorCodes.PeerUnreachable) ?? failures.FirstOrDefault() ?? CirclesState.UnknownTicket;
    }

    private async Task<Attempt> RedeemAsync(PendingJoin join, PeerAddresses contact)
    {
        if (contact.Peer == network.LocalPeer)
        {
            return new(CirclesState.UnknownTicket, []);
        }

        try
        {
            network.AddAddresses(contact.Peer, contact.Addresses, AddressScope.Loopback);
            await rendezvous.ConnectAsync(contact, CircleTopics.GetInviterSecret(contact.Peer)).ConfigureAwait(false);

            // The member must learn that this peer left or was removed before it can admit it again.
            if (!join.Ticket.Circle.IsEmpty && circles.State.Circles.Find(circle => join.IsFor(circle.Id)) is { } known)
            {
                await membership.ExchangeLogsAsync(known.Id, contact.Peer).ConfigureAwait(false);
            }

            return await RequestAsync(join, contact.Peer).ConfigureAwait(false);
        }
        catch (RpcException e)
        {
            return new(new Refusal(ErrorCodes.PeerUnreachable, $"Failed to reach {contact.Peer}: {e.Message}"), []);
        }
    }

    private async Task<Attempt> RequestAsync(PendingJoin join, PeerId member)
    {
        var request = new CircleJoinRequest
        {
            Ticket = join.Key,
            Proof = join.Proof,
            Profile = membership.Profile,
            Backlog = join.Ticket.Backlog,
        };
        var entries = new List<SignedEnvelope>();
        CircleJoinReply reply;
        do
        {
            reply = await membership.CallAsync(member, RpcMethods.CircleJoin, request, CircleJoinReply.Parser).ConfigureAwait(false);
            entries.AddRange(MembershipRpc.Verify(reply.Entries));
            request.Skip += EntriesPerReply;
        } while (reply.HasMore && request.Skip < MaxReplies * EntriesPerReply);

        if (reply.ErrorCode.Length > 0)
        {
            // Any other error, such as a full disk, is that member's own.
            var code = reply.ErrorCode is ErrorCodes.TooLarge or ErrorCodes.OperationDenied ? reply.ErrorCode : ErrorCodes.NotFound;
            return new(new Refusal(code, Truncation.ToLength(reply.ErrorMessage, MaxErrorLength)), ParseContacts(reply.Admins));
        }

        if (entries is not [var first, ..] || !join.IsFor(first.Id))
        {
            return new(CirclesState.UnknownTicket, []);
        }

        var pass = MembershipRpc.Verify([reply.Pass]).FirstOrDefault();
        var checkpoint = (int)Math.Min(reply.Checkpoint, entries.Count);
        return new(new CircleMessages.Adopt(member.ToString(), entries, checkpoint, pass, join.ReplacesUnused), []);
    }

    private async Task<Reply<CircleView>> FetchRecordsAsync(CircleView circle, PeerId member)
    {
        var error = await puller.PullAsync(circle.Id, member, mayPostpone: false, CancellationToken.None).ConfigureAwait(false);
        await exchange.WaitForViewsAsync().ConfigureAwait(false);
        var view = await membership.AskAsync<CircleView>(new CircleCommands.Get(circle.Name)).ConfigureAwait(false);
        if (view.IsRefused || error is null)
        {
            return view;
        }

        var message = $"Some records of '{circle.Name}' may not have arrived yet. {error}".Trim();
        var incomplete = new CircleProblem(IsBroken: false, message, "Keep this peer running.");
        return view.Value with { Problems = [.. view.Value.Problems, incomplete] };
    }

    private async IAsyncEnumerable<ReadOnlyMemory<byte>> ServeAsync(RpcCall call, [EnumeratorCancellation] CancellationToken _)
    {
        var request = CircleJoinRequest.Parser.ParsePayload(call.Payload.Span);

        // The proof names the caller, so a member that sees it cannot use the ticket.
        var key = request.Ticket.Length == Tickets.KeyBytes ? PublicKey.FromRaw(request.Ticket.Span) : null;
        if (key?.Verify(call.Caller.Bytes.Span, request.Proof.Span) != true)
        {
            yield return Refuse(CirclesState.UnknownTicket).ToByteArray();
        }
        else if (circles.State.Active.FirstOrDefault(circle => circle.Log.Roster.Recovery == key.PeerId.ToString()) is { } recovered)
        {
            yield return CreatePage(recovered, request.Skip, pass: null).ToByteArray();
        }
        else
        {
            await LearnTicketAsync(request, call.Caller.ToString()).ConfigureAwait(false);
            yield return (await AdmitAsync(request, call.Caller.ToString()).ConfigureAwait(false)).ToByteArray();
        }
    }

    private async Task LearnTicketAsync(CircleJoinRequest request, string caller)
    {
        var state = circles.State;
        if (request.Backlog is null || state.FindByTicket(request.Ticket) is not null)
        {
            return;
        }

        foreach (var circle in state.Active)
        {
            await membership.MergeAsync(circle.Id, caller, TicketBacklog.Unpack(circle.Log, request.Backlog, identity.Keys)).ConfigureAwait(false);
        }
    }

    private async Task<CircleJoinReply> AdmitAsync(CircleJoinRequest request, string caller)
    {
        // Guessed tickets never reach the actor's mailbox.
        var admit = new CircleMessages.Admit(new Applicant(request.Ticket, request.Proof, caller, request.Profile));
        var admitted = circles.State.FindByTicket(request.Ticket) is null
            ? CirclesState.UnknownTicket
            : await membership.AskAsync<CircleMessages.Admitted>(admit).ConfigureAwait(false);
        var state = circles.State;
        var refused = Refuse(admitted.Refusal ?? CirclesState.UnknownTicket);
        if (state.FindByTicket(request.Ticket) is not { Log.Roster: var roster } circle)
        {
            return refused;
        }

        if (admitted.Value is { Pass: var pass } && circle.FindMember(caller, pass, state.Now) is not null)
        {
            circles.AddGuest(circle, caller, pass);
            return CreatePage(circle, request.Skip, pass);
        }

        if (roster.ValidateTicket(roster.Tickets[request.Ticket], state.Now, caller) is null)
        {
            refused.Admins.AddRange(GetContacts(circle, CircleRole.Admin).Take(MaxContacts));
        }

        return refused;
    }

    private static CircleJoinReply Refuse(Refusal refusal) => new() { ErrorCode = refusal.Code, ErrorMessage = refusal.Message };

    private CircleJoinReply CreatePage(LocalCircle circle, uint skip, SignedEnvelope? pass) =>
        new()
        {
            Entries = { circle.Log.Entries.Skip((int)skip).Take(EntriesPerReply).Select(entry => MembershipRpc.ToBytes(entry.Envelope)) },
            HasMore = circle.Log.Count - skip > EntriesPerReply,
            Checkpoint = (uint)circle.GetCheckpoint(time.GetUtcNow()),
            Pass = MembershipRpc.ToBytes(pass),
        };

    private IEnumerable<CircleContact> GetContacts(LocalCircle circle, CircleRole minRole) =>
        from member in circle.Log.Roster.Members
        let peer = PeerId.Parse(member.PeerId)
        where member.Role >= minRole && peer != network.LocalPeer
        orderby network.ConnectedPeers.Contains(peer) descending, member.Role descending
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
