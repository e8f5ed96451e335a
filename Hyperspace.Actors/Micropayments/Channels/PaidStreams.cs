using System.Runtime.CompilerServices;
using Akka.Actor;
using Akka.Hosting;
using Google.Protobuf;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>The streams that this process is serving, and the sellers' access to incoming channels. This type is thread-safe.</summary>
internal sealed class PaidStreams(IReadOnlyActorRegistry registry, TimeProvider time)
{
    private static readonly ConditionalWeakTable<ActorSystem, PaidStreams> Instances = [];
    private static readonly Refusal TimedOut = new(ErrorCodes.Timeout, "The payment channel did not respond in time. Retry the same request.");
    private readonly Dictionary<(PayerId Payer, string RequestId), (PaidStream Stream, IDisposable Slot)> _running = [];
    private readonly FairQueue _slots = FairQueue.WithHeadroom(ChannelLimits.MaxStreams);

    /// <summary>The refusal for a request that conflicts with another request of its MPP session.</summary>
    public static Refusal Busy { get; } =
        new(ErrorCodes.RateLimited, "The payment channel is in use by another request. Nothing was charged. Wait for its end, or use another channel.");

    public TimeProvider Time => time;

    public IReadOnlyActorRegistry Registry => registry;

    public UnsentResults Unsent { get; } = new();

    /// <summary>The lock for the amounts of all streams.</summary>
    public Lock Gate { get; } = new();

    /// <summary>Returns the streams of an actor system.</summary>
    public static PaidStreams For(ActorSystem system) => Instances.GetValue(system, s => new(ActorRegistry.For(s), s.GetClock()));

    /// <summary>Returns the reason that a channel rejected a command, or null if it did not.</summary>
    public static Refusal? ToRefusal<T>(Reply<T> reply)
        where T : class => reply.Value is VoucherRefused refused ? new(refused.Code, refused.Message) : reply.Refusal;

    /// <summary>Creates the confirmation of a peer's voucher.</summary>
    public static PaymentAccepted ToWire(VoucherAccepted accepted, Voucher voucher, string requestId, ByteString receipt) =>
        new()
        {
            ChannelId = voucher.ChannelId,
            RequestId = requestId,
            AcceptedMicro = accepted.Accepted.MicroUnits,
            SpentMicro = accepted.Spent.MicroUnits,
            ServiceReceipt = receipt,
        };

    /// <summary>Registers a stream until it is disposed. Returns a refusal, or null if the stream can start.</summary>
    public Refusal? Add(PaidStream stream, bool isStranger)
    {
        lock (Gate)
        {
            if (_running.ContainsKey((stream.Payer, stream.RequestId)))
            {
                return new Refusal(ErrorCodes.Conflict, "A stream with this request id is already running. Use a new request id.");
            }

            // A session's streams have no limits of their own, so a stream that is charged after delivery needs the whole balance.
            if (stream.IsSession && GetStreams(stream.Payer, stream.ChannelId).Exists(other => other.IsInArrears || stream.IsInArrears))
            {
                return Busy;
            }

            if (_slots.TryEnter(stream.Payer.Value, isStranger) is not { } slot)
            {
                return new Refusal(ErrorCodes.RateLimited, $"Your share of this peer's {ChannelLimits.MaxStreams} streams is in use. Try again later.");
            }

            _running.Add((stream.Payer, stream.RequestId), (stream, slot));
            return null;
        }
    }

    public void Remove(PaidStream stream)
    {
        lock (Gate)
        {
            if (_running.TryGetValue((stream.Payer, stream.RequestId), out var entry) && entry.Stream == stream)
            {
                _running.Remove((stream.Payer, stream.RequestId));
                entry.Slot.Dispose();
            }
        }
    }

    /// <summary>Returns the running streams of a channel.</summary>
    public List<PaidStream> GetStreams(PayerId payer, ChannelId channelId)
    {
        lock (Gate)
        {
            return [.. _running.Values.Select(entry => entry.Stream).Where(stream => stream.ChannelId == channelId && stream.Payer == payer)];
        }
    }

    /// <summary>Accepts a further voucher, and raises the amount that its stream may spend.</summary>
    public async Task<VoucherPaymentReply> PayAsync(PayerId payer, ToolStreamPayment payment)
    {
        if (payment.Voucher is { } voucher)
        {
            var running = GetStreams(payer, ChannelIds.ToId(voucher.ChannelId.Span));
            if (running.Find(candidate => candidate.RequestId == payment.RequestId) is { } stream)
            {
                return await stream.PayAsync(payment).ConfigureAwait(false);
            }
        }

        return new VoucherPaymentReply { RefusedCode = ErrorCodes.Conflict, RefusedMessage = "No running stream has this request id and payment channel." };
    }

    /// <summary>
    /// Charges what a payer owes for one stream, or for all streams of a channel if <paramref name="requestId"/> is null. Call this before handling a
    /// status query or a close, because both make the cost final. A payer could otherwise use them to avoid the last charge.
    /// </summary>
    public Task EndAsync(PayerId payer, ChannelId channelId, string? requestId) =>
        Task.WhenAll(GetStreams(payer, channelId).Where(stream => requestId is null || stream.RequestId == requestId).Select(stream => stream.EndAsync()));

    /// <summary>Opens the channel that a first voucher carries, if any. After a rejection, the voucher fails with CHANNEL_NOT_FOUND.</summary>
    public Task OpenChannelAsync(OpenChannel? opening, Voucher voucher, PayerId payer) =>
        ChannelRpc.ToFirstOpen(opening, voucher.ChannelId, payer) is { } open ? AskChannelAsync<PayeeChannelView>(open) : Task.CompletedTask;

    /// <summary>Sends a command to an incoming channel and waits for the reply. A timeout is returned as a refusal.</summary>
    public Task<Reply<T>> AskChannelAsync<T>(IPayeeChannelMessage message, TimeSpan? timeout = null)
        where T : class =>
        ChannelIds.IsValidId(message.ChannelId.Value) && registry.TryGet<ActorKeys.PayeeChannels>(out var channels)
            ? channels.AskEntityAsync<T>(message, timeout ?? ChannelLimits.AskTimeout, static (_, _) => TimedOut)
            : Task.FromResult<Reply<T>>(new Refusal(ErrorCodes.ChannelNotFound, "This peer has no channel with the voucher's id. Open a channel first."));

    /// <summary>Asks the channel list to admit a channel. Returns a refusal, or null.</summary>
    public async Task<Refusal?> AdmitAsync(object command)
    {
        var channels = registry.Get<ActorKeys.Channels>();
        var reply = await channels.AskEntityAsync<ChannelListed>(command, ChannelLimits.AskTimeout, static (_, _) => TimedOut).ConfigureAwait(false);
        return reply.Refusal;
    }
}
