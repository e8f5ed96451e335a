using System.Collections.Concurrent;
using System.Runtime.CompilerServices;
using Akka.Actor;
using Akka.Hosting;
using Google.Protobuf;
using Hyperspace.Actors.Access;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>The streams that this process is serving to other peers. This type is thread-safe.</summary>
internal sealed class PaidStreams(IReadOnlyActorRegistry registry, TimeProvider time)
{
    private static readonly ConditionalWeakTable<ActorSystem, PaidStreams> Instances = [];
    private readonly ConcurrentDictionary<(PayerId Payer, string RequestId), PaidStream> _running = new();

    public TimeProvider Time => time;

    private IPeerDirectory? Directory { get; init; }

    /// <summary>The lock that is held while checking that a channel's balance covers its streams.</summary>
    public Lock BackingGate { get; } = new();

    /// <summary>Returns the streams of an actor system.</summary>
    public static PaidStreams For(ActorSystem system) => Instances.GetValue(system, s =>
        {
            var services = Akka.DependencyInjection.DependencyResolver.For(s).Resolver;
            return new(ActorRegistry.For(s), services.GetService<TimeProvider>()) { Directory = services.GetService<IPeerDirectory>() };
        });

    /// <summary>Registers a stream until it is disposed. Returns a refusal if there are too many streams, or if the request ID is in use.</summary>
    /// <param name="payer">The payer.</param>
    /// <param name="requestId">The stream's request ID.</param>
    /// <param name="voucher">The first voucher, or null if the stream is free.</param>
    /// <param name="limit">The amount that the first voucher allows the stream to spend.</param>
    /// <param name="createReceipt">A function that signs the receipt for an amount.</param>
    public Reply<PaidStream> Open(PayerId payer, string requestId, Voucher? voucher, Amount limit, Func<Amount, ByteString> createReceipt)
    {
        var stream = new PaidStream(this, payer, requestId, ChannelIds.ToId(voucher is null ? default : voucher.ChannelId.Span), limit, createReceipt);
        var max = StrangerLimits.GetSlots(ChannelLimits.MaxStreams, Directory?.IsTrusted(payer.Value) == false);
        return _running.Count >= max ? new Refusal(ErrorCodes.RateLimited, $"This peer is already serving the maximum of {max} streams. Try again later.")
            : _running.TryAdd((payer, requestId), stream) ? stream
            : new Refusal(ErrorCodes.Conflict, "A stream with this request id is already running. Use a new request id.");
    }

    /// <summary>Accepts a further voucher, and raises the amount that its stream may spend.</summary>
    public async Task<VoucherPaymentReply> PayAsync(PayerId payer, ToolStreamPayment payment) =>
        payment.Voucher is not null
        && _running.TryGetValue((payer, payment.RequestId), out var stream)
        && ChannelIds.ToId(payment.Voucher.ChannelId.Span) == stream.ChannelId
            ? await stream.PayAsync(payment).ConfigureAwait(false)
            : new VoucherPaymentReply
            {
                RefusedCode = ErrorCodes.Conflict,
                RefusedMessage = "No running stream matches both this request id and this payment channel. The voucher was not accepted.",
            };

    /// <summary>
    /// Charges what a payer owes for one stream, or for all streams of a channel if <paramref name="requestId"/> is null. Call this before handling a
    /// status query or a close, because both make the cost final. A payer could otherwise use them to avoid the last charge.
    /// </summary>
    public Task EndAsync(PayerId payer, ChannelId channelId, string? requestId) =>
        Task.WhenAll(GetStreams(payer, channelId).Where(stream => requestId is null || stream.RequestId == requestId).Select(stream => stream.EndAsync()));

    /// <summary>Returns the running streams of a channel.</summary>
    public IEnumerable<PaidStream> GetStreams(PayerId payer, ChannelId channelId) =>
        _running.Where(entry => entry.Key.Payer == payer && entry.Value.ChannelId == channelId).Select(entry => entry.Value);

    public void Remove(PayerId payer, string requestId) => _running.TryRemove((payer, requestId), out _);

    /// <summary>
    /// Sends a command to an incoming channel and waits for the reply. The wait cannot be canceled, because the command may already be persisted.
    /// </summary>
    public async Task<Reply<T>> AskChannelAsync<T>(IPayeeChannelMessage message)
        where T : class
    {
        if (!registry.TryGet<ActorKeys.PayeeChannels>(out var channels))
        {
            return new Refusal(ErrorCodes.ChannelNotFound, "This peer does not accept payments.");
        }

        if (!ChannelIds.IsValidId(message.ChannelId.Value))
        {
            return new Refusal(ErrorCodes.ChannelNotFound, "Invalid channel id in the voucher: expected 32 bytes.");
        }

        try
        {
            return Reply<T>.FromMessage(await channels.AskAsync<object>(message, ChannelLimits.AskTimeout).ConfigureAwait(false));
        }
        catch (AskTimeoutException)
        {
            return new Refusal(ErrorCodes.Timeout, "The payment channel did not respond in time. Try again.");
        }
    }
}
