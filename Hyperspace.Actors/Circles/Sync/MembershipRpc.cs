using System.Runtime.CompilerServices;
using Akka.Actor;
using Akka.Hosting;
using Google.Protobuf;
using Hyperspace.Actors.Access;
using Hyperspace.Actors.Circles.Membership;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.ContentRouting;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Circles.Sync;

/// <summary>Both sides of <c>circle.join</c>, which redeems a ticket, and of <c>circle.log</c>, which reconciles two membership logs.</summary>
internal sealed class MembershipRpc(
    CurrentCircles circles,
    IRpc rpc,
    ISwitch network,
    IRendezvous rendezvous,
    ActorRegistry registry,
    PeerOptions options,
    TimeProvider time
)
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(10);

    /// <summary>Raised when a member asks this peer to fetch records from it, with the circle's ID and the member.</summary>
    public event Action<string, PeerId>? PullRequested;

    /// <summary>This peer's current display name and addresses.</summary>
    public MemberProfile Profile =>
        MemberProfiles.Create(options.DisplayName, AddressRanking.Diversify(network.ListenAddresses.VisibleFrom(network.NetworkScope)));

    /// <summary>Registers the RPC handlers.</summary>
    public void Serve()
    {
        rpc.Handle(RpcMethods.CircleJoin, ServeJoinAsync);
        rpc.Handle(RpcMethods.CircleLog, ServeLogAsync);
    }

    /// <summary>Redeems a ticket with its inviter and adopts the circle's log.</summary>
    public async Task<Reply<CircleView>> JoinAsync(string text)
    {
        if (Tickets.Parse(text) is not { Secret.Length: Tickets.SecretBytes } ticket || ParsePeer(ticket.Inviter) is not { } inviter)
        {
            return new Refusal(ErrorCodes.InvalidParams, "The ticket is damaged or incomplete. Copy the whole ticket, which starts with 'hscircle1'.");
        }

        if ((ulong)time.GetUtcNow().ToUnixTimeSeconds() >= ticket.ExpiresS)
        {
            return new Refusal(ErrorCodes.OperationDenied, "The ticket has expired. Ask an admin of the circle for a new ticket.");
        }

        if (inviter == network.LocalPeer)
        {
            return new Refusal(ErrorCodes.Conflict, "This peer issued the ticket and is already a member. Use the ticket on the peer that you want to add.");
        }

        if (circles.State.CheckCapacity() is { } full)
        {
            return full;
        }

        CircleJoinReply reply;
        try
        {
            var addresses = new PeerAddresses(inviter, [.. MemberProfiles.ParseAddresses(ticket.Addresses)]);
            network.AddAddresses(inviter, addresses.Addresses, AddressScope.Loopback);
            await rendezvous.ConnectAsync(addresses, CircleTopics.GetInviterSecret(inviter)).ConfigureAwait(false);

            // The inviter must learn that this peer left before it can admit it again.
            foreach (var left in circles.State.Circles.Where(circle => circle.HasLeft && circle.Log.FindMember(inviter.ToString()) is not null))
            {
                await ExchangeLogsAsync(left.Id, inviter).ConfigureAwait(false);
            }

            var request = new CircleJoinRequest { Secret = ticket.Secret, Profile = Profile };
            reply = await CallAsync(inviter, RpcMethods.CircleJoin, request, CircleJoinReply.Parser).ConfigureAwait(false);
        }
        catch (RpcException e)
        {
            var remedy = MemberProfiles.ParseAddresses(ticket.Addresses).Any(AddressRanking.IsGlobal)
                ? "Check that its peer is running and reachable, then retry with the same ticket."
                : "The ticket contains only local addresses. If the inviter is on another network, it was offline or its network mode was 'off': "
                    + "ask for a new ticket. Otherwise, check that its peer is running, then retry with the same ticket.";
            return new Refusal(ErrorCodes.PeerUnreachable, $"Failed to reach the inviter {inviter}: {e.Message} {remedy}");
        }

        return reply.ErrorCode.Length > 0
            ? new Refusal(
                reply.ErrorCode == ErrorCodes.TooLarge ? ErrorCodes.TooLarge : ErrorCodes.OperationDenied,
                Truncation.ToLength(reply.ErrorMessage, 256)
            )
            : await AskAsync<CircleView>(new CircleMessages.Adopt(inviter.ToString(), Verify(reply.Entries, null))).ConfigureAwait(false);
    }

    /// <summary>
    /// Reconciles a circle's log with a peer, in one round trip if the logs are equal and in two otherwise. A former member receives only the entries up to its
    /// removal.
    /// </summary>
    /// <param name="circleId">The circle's ID.</param>
    /// <param name="peer">A current or former member.</param>
    /// <param name="pullBack">Whether to ask the peer to fetch records from this peer.</param>
    /// <exception cref="RpcException">The peer is unreachable or its reply is malformed.</exception>
    public async Task ExchangeLogsAsync(string circleId, PeerId peer, bool pullBack = false)
    {
        if (circles.State.Find(circleId) is not { } circle)
        {
            return;
        }

        var request = new CircleLogRequest { CircleId = ByteString.CopyFrom(Convert.FromHexString(circleId)), PullBack = pullBack };
        if (!circle.HasLeft && circle.Log.FindMember(peer.ToString()) is not null)
        {
            request.Digest = ByteString.CopyFrom(circle.Log.Digest);
            if ((await CallAsync(peer, RpcMethods.CircleLog, request, CircleLogReply.Parser).ConfigureAwait(false)).IsSame)
            {
                return;
            }
        }

        // Read the log again: the peer may have been removed during the first call.
        request.Entries.AddRange(circles.State.Find(circleId)?.Log.GetEntriesFor(peer.ToString()).Select(ToBytes) ?? []);
        var reply = await CallAsync(peer, RpcMethods.CircleLog, request, CircleLogReply.Parser).ConfigureAwait(false);
        if (circle.HasLeft ? reply.IsMerged : reply.Entries.Count > 0)
        {
            await PersistAsync(
                    circle.HasLeft
                        ? new CircleMessages.Forget(circleId)
                        : new CircleMessages.Merge(circleId, peer.ToString(), Verify(reply.Entries, circle.Log))
                )
                .ConfigureAwait(false);
        }
    }

    private async IAsyncEnumerable<ReadOnlyMemory<byte>> ServeJoinAsync(RpcCall call, [EnumeratorCancellation] CancellationToken _)
    {
        var request = CircleRecords.Parse(CircleJoinRequest.Parser, call.Payload.Span);
        var (ticketId, caller) = (Tickets.GetId(request.Secret.Span), call.Caller.ToString());

        // Guessed tickets never reach the actor's mailbox.
        var refusal = circles.State.FindByTicket(ticketId) is null
            ? CirclesState.UnknownTicket
            : (await AskAsync<CircleMessages.Done>(new CircleMessages.Admit(ticketId, caller, request.Profile)).ConfigureAwait(false)).Refusal;
        var reply = new CircleJoinReply { ErrorCode = refusal?.Code ?? "", ErrorMessage = refusal?.Message ?? "" };
        if (refusal is null && circles.State.FindByTicket(ticketId) is { } circle)
        {
            reply.Entries.AddRange(circle.Log.GetEntriesFor(caller).Select(ToBytes));
        }

        yield return reply.ToByteArray();
    }

    private async IAsyncEnumerable<ReadOnlyMemory<byte>> ServeLogAsync(RpcCall call, [EnumeratorCancellation] CancellationToken _)
    {
        var request = CircleRecords.Parse(CircleLogRequest.Parser, call.Payload.Span);
        var (circleId, caller) = (Convert.ToHexStringLower(request.CircleId.Span), call.Caller.ToString());
        var reply = new CircleLogReply();

        // Evaluate the entries here first, so that a removed peer cannot keep the actor busy.
        if (circles.State.Find(circleId)?.Log is { } known && Verify(request.Entries, known) is var entries && known.MergeFrom(caller, entries) != known)
        {
            await PersistAsync(new CircleMessages.Merge(circleId, caller, entries)).ConfigureAwait(false);
        }

        // The reply to a stranger is empty, whether or not this peer knows the circle.
        if (circles.State.Find(circleId) is { } circle && circle.Log.HasAdmitted(caller))
        {
            var (isMember, isActive) = (circle.Log.FindMember(caller) is not null, circles.State.IsActive(circle));
            reply.IsSame = isMember && request.Digest.Span.SequenceEqual(circle.Log.Digest);
            reply.IsMerged = isActive && request.Entries.Count > 0;
            if (request.Entries.Count > 0)
            {
                reply.Entries.AddRange(circle.Log.GetEntriesFor(caller).Select(ToBytes).Except(request.Entries));
            }

            if (isMember && isActive && request.PullBack && (reply.IsSame || reply.IsMerged))
            {
                PullRequested?.Invoke(circleId, call.Caller);
            }
        }

        yield return reply.ToByteArray();
    }

    private async Task<TReply> CallAsync<TReply>(PeerId peer, string method, IMessage request, MessageParser<TReply> parser)
        where TReply : IMessage<TReply> =>
        CircleRecords.Parse(parser, (await rpc.CallUnaryAsync(peer, method, request.ToByteArray(), Timeout).ConfigureAwait(false)).Span);

    private async Task PersistAsync(object message)
    {
        if ((await AskAsync<CircleMessages.Done>(message).ConfigureAwait(false)).Refusal is { } refusal)
        {
            throw new RpcException(RpcStatus.Unavailable, refusal.Message);
        }
    }

    private async Task<Reply<T>> AskAsync<T>(object message)
        where T : class
    {
        try
        {
            return Reply<T>.FromMessage(await registry.Get<ActorKeys.Circles>().AskAsync<object>(message, Timeout).ConfigureAwait(false));
        }
        catch (AskTimeoutException)
        {
            return new Refusal(ErrorCodes.Timeout, "The membership change was not persisted in time. Retry.");
        }
    }

    // Entries are not checked against the local clock, because members with different clocks must accept the same entries.
    private static List<SignedEnvelope> Verify(IEnumerable<ByteString> entries, MembershipLog? known) =>
        [
            .. entries
                .Take(CircleLimits.MaxLogEntries)
                .Where(bytes => bytes.Length <= CircleLimits.MaxEntryBytes)
                .Except(known?.Entries.Select(ToBytes) ?? [])
                .Select(bytes => SignedEnvelope.OpenAnyAudience(bytes.Memory, null, out _))
                .OfType<SignedEnvelope>(),
        ];

    private static ByteString ToBytes(SignedEnvelope entry) => UnsafeByteOperations.UnsafeWrap(entry.Bytes);

    private static PeerId? ParsePeer(ByteString bytes)
    {
        try
        {
            return PeerId.FromBytes(bytes.Span);
        }
        catch (FormatException)
        {
            return null;
        }
    }
}
