using System.Runtime.CompilerServices;
using System.Security.Cryptography;
using Akka.Actor;
using Akka.Hosting;
using Google.Protobuf;
using Hyperspace.Actors.Network.Circles.Membership;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Network.Circles.Sync;

/// <summary>Both sides of <c>circle.log</c>, which reconciles two membership logs.</summary>
internal sealed class MembershipRpc(
    CurrentCircles circles,
    IRpc rpc,
    ISwitch network,
    CircleHealth health,
    CircleRecords records,
    SyncTimes syncs,
    ActorRegistry registry,
    PeerOptions options,
    TimeProvider time
)
{
    // Leaves room for the other fields in an RPC message. The next exchange carries any further entries.
    internal const int MaxBatchBytes = 4_000_000;
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(10);
    private readonly ulong _instance = BitConverter.ToUInt64(RandomNumberGenerator.GetBytes(sizeof(ulong)));

    /// <summary>Raised when a member asks this peer to fetch records from it, with the circle's ID and the member.</summary>
    public event Action<string, PeerId>? PullRequested;

    /// <summary>This peer's current display name and addresses.</summary>
    public MemberProfile Profile =>
        MemberProfiles.Create(options.DisplayName, AddressRanking.Diversify(network.ListenAddresses.VisibleFrom(network.NetworkScope)), options.AgentVersion);

    /// <summary>Registers the RPC handler.</summary>
    public void Serve() => rpc.Handle(RpcMethods.CircleLog, ServeAsync);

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
        var id = peer.ToString();
        IEnumerable<ByteString>? summary = null;

        // The second call reads the log again, because the peer may have been removed during the first.
        while (circles.State.Find(circleId) is { } circle)
        {
            var missing = summary is null ? null : GetEntriesFor(circle, id, circles.GetPass(circle, id), summary, rejected: []);
            var request = new CircleLogRequest
            {
                CircleId = MembershipLog.ToBytes(circleId),
                Summary = { circle.Log.Summarize() },
                Entries = { missing ?? [] },
                PullBack = pullBack,
                Pass = ToBytes(circle.Pass),
                Instance = _instance,
                Lists = { circle.HasLeft ? records.GetOwnLists(circleId).Select(ToBytes) : [] },
            };
            var reply = await CallAsync(peer, RpcMethods.CircleLog, request, CircleLogReply.Parser).ConfigureAwait(false);
            var rejected = await MergeAsync(circleId, id, reply.Entries).ConfigureAwait(false);
            if (!reply.IsComplete && summary is null)
            {
                summary = reply.Summary;
                continue;
            }

            if (reply.IsComplete)
            {
                syncs.MarkEntry(circleId, id, circle.Log.Entries[^1].Id);
            }

            if (reply.IsMember && circle.HasLeft)
            {
                await PersistAsync(new CircleMessages.Forget(circleId)).ConfigureAwait(false);
            }
            else if (reply.IsMember && HasSeat(circle, id) && HasSeat(circle, circles.State.Self))
            {
                ReportHealth(circleId, id, reply, hasRejected: rejected.Count > 0);
            }

            return;
        }
    }

    private void ReportHealth(string circleId, string peerId, CircleLogReply reply, bool hasRejected)
    {
        health.ReportFork(circleId, peerId, hasRejected || !reply.IsComplete);
        health.ObserveInstance(peerId, reply.Instance);
        if (reply.IsDuplicate)
        {
            health.ReportDuplicate(circles.State.Self);
        }
    }

    private async IAsyncEnumerable<ReadOnlyMemory<byte>> ServeAsync(RpcCall call, [EnumeratorCancellation] CancellationToken _)
    {
        var request = CircleLogRequest.Parser.ParsePayload(call.Payload.Span);
        var circleId = Convert.ToHexStringLower(request.CircleId.Span);
        var caller = call.Caller.ToString();
        var reply = new CircleLogReply();
        var rejected = await MergeAsync(circleId, caller, request.Entries).ConfigureAwait(false);

        // The reply to a stranger is empty, whether or not this peer knows the circle.
        var state = circles.State;
        var pass = Verify([request.Pass]).FirstOrDefault();
        if (state.Find(circleId) is { } circle && GetEntriesFor(circle, caller, pass, request.Summary, rejected) is { } entries)
        {
            circles.AddGuest(circle, caller, pass);
            reply.Entries.AddRange(entries);
            reply.IsComplete = request.Summary.All(id => circle.Log.Find(id) is not null);
            reply.Summary.AddRange(reply.IsComplete ? [] : circle.Log.Summarize());
            reply.IsDuplicate = HasSeat(circle, caller) && health.ObserveInstance(caller, request.Instance);
            reply.IsMember = HasSeat(circle, state.Self);
            reply.Instance = _instance;

            // If this fails, so does the call, and the peer that leaves retries until a member has stored its lists.
            if (circle.Log.Roster.FindEnd(caller) is { IsDeparture: true })
            {
                records.Ingest(circleId, request.Lists);
            }

            if (request.PullBack && reply.IsComplete && state.IsActive(circle) && circles.IsMember(circle, caller))
            {
                PullRequested?.Invoke(circleId, call.Caller);
            }
        }

        yield return reply.ToByteArray();
    }

    private static bool HasSeat(LocalCircle circle, string peerId) => circle.Log.FindMember(peerId) is { IsGuest: false };

    // Returns null for a stranger or an expired guest.
    private List<ByteString>? GetEntriesFor(
        LocalCircle circle,
        string peerId,
        SignedEnvelope? pass,
        IEnumerable<ByteString> summary,
        List<SignedEnvelope> rejected
    )
    {
        if (circle.GetEntriesFor(peerId, pass, summary, rejected, time.GetUtcNow()) is not { } entries)
        {
            return null;
        }

        var batch = new List<ByteString>();
        var bytes = 0;
        foreach (var entry in entries)
        {
            bytes += entry.Bytes.Length;
            if (bytes > MaxBatchBytes)
            {
                break;
            }

            batch.Add(ToBytes(entry));
        }

        return batch;
    }

    /// <summary>Adds another peer's entries to a circle's log, and returns the entries that were rejected.</summary>
    public async Task<List<SignedEnvelope>> MergeAsync(string circleId, string sender, IReadOnlyList<ByteString> received)
    {
        if (received.Count == 0 || circles.State.Find(circleId) is not { HasLeft: false, Log: var log } circle)
        {
            return [];
        }

        var unknown = received.Except(log.Entries.Select(entry => ToBytes(entry.Envelope)));
        var entries = Verify(HasSeat(circle, sender) ? unknown : unknown.Take(CircleLimits.MaxEntriesFromNonMember)).ToList();

        // Evaluate the entries here first, so that a removed peer cannot keep the actor busy.
        var merged = log.MergeFrom(sender, entries, circle.GetCheckpoint(time.GetUtcNow()));
        if (merged != log)
        {
            await PersistAsync(new CircleMessages.Merge(circleId, sender, entries)).ConfigureAwait(false);
        }

        return entries.FindAll(entry => merged.Find(MembershipLog.ToBytes(entry.Id)) is null);
    }

    /// <summary>Calls another peer and parses its reply.</summary>
    public async Task<TReply> CallAsync<TReply>(PeerId peer, string method, IMessage request, MessageParser<TReply> parser)
        where TReply : IMessage<TReply> =>
        parser.ParsePayload((await rpc.CallUnaryAsync(peer, method, request.ToByteArray(), Timeout).ConfigureAwait(false)).Span);

    private async Task PersistAsync(object message)
    {
        var reply = await AskAsync<CircleMessages.Done>(message).ConfigureAwait(false);
        if (reply.Refusal is { } refusal)
        {
            throw new RpcException(RpcStatus.Unavailable, refusal.Message);
        }
    }

    /// <summary>Sends a message to the circles actor.</summary>
    public async Task<Reply<T>> AskAsync<T>(object message)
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

    /// <summary>Returns the entries whose signatures are valid. Dates are not checked, because members with different clocks must agree.</summary>
    public static IEnumerable<SignedEnvelope> Verify(IEnumerable<ByteString> entries) =>
        entries
            .Where(bytes => bytes.Length <= CircleLimits.MaxEntryBytes)
            .Select(bytes => SignedEnvelope.OpenAnyAudience(bytes.Memory, null, out _))
            .OfType<SignedEnvelope>();

    /// <summary>Returns the wire form of an entry or a pass, which is empty for null.</summary>
    public static ByteString ToBytes(SignedEnvelope? entry) => UnsafeByteOperations.UnsafeWrap(entry?.Bytes ?? default);
}
