using System.Collections.Concurrent;
using System.Diagnostics;
using System.Runtime.CompilerServices;
using System.Threading.Channels;
using Akka.Actor;
using Akka.Hosting;
using Google.Protobuf;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Micropayments.Metering;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Definitions;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tools;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Tools.Invocation;

/// <summary>
/// Serves the <c>tool.stream</c> RPC method for this peer's streaming tools. Tokens are sent only after they are paid for, and the tool is paused until the
/// next voucher arrives. Each request id is served once, so an earlier payment cannot be reused for a second run.
/// </summary>
internal sealed class ToolStreamHandler(InboundToolCalls calls, IReadOnlyActorRegistry registry, TimeProvider time)
{
    /// <summary>
    /// The minimum time between two signed receipts for a stream. The provider sends receipts when it acknowledges vouchers. Signing a receipt for every token
    /// would reduce throughput by a third.
    /// </summary>
    public static readonly TimeSpan ReceiptInterval = TimeSpan.FromSeconds(1);

    private readonly ConcurrentDictionary<(PeerId Caller, string RequestId), RunningStream> _running = new();

    /// <summary>The state of a running stream: its payment channel, the amount that the payer allows it to spend, and the amount spent so far.</summary>
    private sealed class RunningStream(ToolDefinition tool, ChannelId channelId, StreamAllowance allowance)
    {
        private readonly Lock _gate = new();
        private long _spentMicro;
        private long? _lastReceiptAt;

        public ToolDefinition Tool => tool;

        public ChannelId ChannelId => channelId;

        public StreamAllowance Allowance => allowance;

        /// <summary>
        /// The amount spent on the stream so far, counting only persisted charges. The stream updates this value, and threads that handle incoming vouchers
        /// read it concurrently.
        /// </summary>
        public Amount Spent
        {
            get => new((ulong)Interlocked.Read(ref _spentMicro), tool.Price.Currency);
            set => Interlocked.Exchange(ref _spentMicro, (long)value.MicroUnits);
        }

        /// <summary>
        /// Returns whether the reply to a voucher should include a receipt. If so, restarts the timer for the next receipt. The first receipt is due as soon as
        /// the stream has incurred any cost.
        /// </summary>
        public bool TryIssueReceipt(TimeProvider time)
        {
            lock (_gate)
            {
                var due = !Spent.IsZero && (_lastReceiptAt is not { } last || time.GetElapsedTime(last) >= ReceiptInterval);
                _lastReceiptAt = due ? time.GetTimestamp() : _lastReceiptAt;
                return due;
            }
        }
    }

    /// <summary>Serves <c>tool.stream</c>.</summary>
    public async IAsyncEnumerable<ReadOnlyMemory<byte>> StreamAsync(RpcCall call, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var request = InboundToolCalls.Parse(call.Payload, ToolStreamRequest.Parser, r => r.RequestId);
        using var callScope = await calls.TryBeginAsync(cancellationToken).ConfigureAwait(false);
        if (callScope is null)
        {
            yield return Refused(InboundToolCalls.ShuttingDown);
            yield break;
        }

        var (tool, refusal) = calls.Find(request.Tool, request.Params, streams: true, call.Caller);
        if (tool is null)
        {
            yield return Refused(refusal!);
            yield break;
        }

        var free = tool.Definition.Price.IsZero;
        if (!free && request.Voucher is null)
        {
            yield return Frame(new ToolStreamFrame { PaymentRequired = calls.CreateChallenge(tool.Definition) });
            yield break;
        }

        if (InboundToolCalls.ValidateAgreedPrice(tool.Definition, request.Agreed) is { } priceRefusal)
        {
            yield return Refused(priceRefusal);
            yield break;
        }

        if (await calls.PrepareAsync(tool, caller: null, cancellationToken).ConfigureAwait(false) is { } unready)
        {
            yield return Refused(unready);
            yield break;
        }

        if (_running.Count >= ToolLimits.MaxStreams)
        {
            yield return Refused(
                new Refusal(ErrorCodes.RateLimited, $"This peer is already serving the maximum of {ToolLimits.MaxStreams} streams. Try again later.")
            );
            yield break;
        }

        var stream = new RunningStream(
            tool.Definition,
            ChannelIds.ToId(request.Voucher is { } first ? first.ChannelId.Span : default),
            new StreamAllowance(ToClampedAmount(request.LimitMicro, tool.Definition.Price.Currency))
        );
        if (!_running.TryAdd((call.Caller, request.RequestId), stream))
        {
            yield return Refused(new Refusal(ErrorCodes.Conflict, "A stream with this request id is already running. Use a new request id."));
            yield break;
        }

        try
        {
            var admissionRefusal = free
                ? await calls.AdmitFreeCallAsync(call.Caller.ToString()).ConfigureAwait(false)
                : await AdmitAsync(new(call.Caller.ToString()), stream.ChannelId, request, tool.Definition.GetCost(1)).ConfigureAwait(false);
            if (admissionRefusal is not null)
            {
                yield return Refused(admissionRefusal);
                yield break;
            }

            await foreach (var frame in DeliverAsync(call.Caller, request, stream, tool, cancellationToken).ConfigureAwait(false))
            {
                yield return Frame(frame);
            }
        }
        finally
        {
            _running.TryRemove((call.Caller, request.RequestId), out _);
        }
    }

    /// <summary>Serves <c>tool.stream.pay</c>. Accepts the voucher, then raises the amount that the stream may spend.</summary>
    public async IAsyncEnumerable<ReadOnlyMemory<byte>> PayAsync(RpcCall call, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var payment = InboundToolCalls.Parse(call.Payload, ToolStreamPayment.Parser, p => p.RequestId);
        if (
            payment.Voucher is null
            || !_running.TryGetValue((call.Caller, payment.RequestId), out var stream)
            || ChannelIds.ToId(payment.Voucher.ChannelId.Span) != stream.ChannelId
        )
        {
            yield return new VoucherPaymentReply
            {
                RefusedCode = ErrorCodes.Conflict,
                RefusedMessage = "No running stream matches both this request id and this payment channel. The voucher was not accepted.",
            }.ToByteArray();
            yield break;
        }

        switch (await AcceptVoucherAsync(stream.ChannelId, new(call.Caller.ToString()), payment.Voucher).ConfigureAwait(false))
        {
            case { Value: VoucherAccepted accepted }:
                stream.Allowance.Raise(ToClampedAmount(payment.LimitMicro, accepted.Accepted.Currency));
                yield return new VoucherPaymentReply
                {
                    Accepted = new PaymentAccepted
                    {
                        ChannelId = payment.Voucher.ChannelId,
                        RequestId = payment.RequestId,
                        AcceptedMicro = accepted.Accepted.MicroUnits,
                        SpentMicro = accepted.Spent.MicroUnits,
                        ServiceReceipt = stream.TryIssueReceipt(time) ? CreateReceipt(call.Caller, payment.RequestId, stream) : ByteString.Empty,
                    },
                }.ToByteArray();
                break;
            case { Value: VoucherRefused refused }:
                yield return new VoucherPaymentReply
                {
                    RefusedCode = refused.Code,
                    RefusedMessage = refused.Message,
                    RequiredMicro = refused.Required?.MicroUnits ?? 0,
                }.ToByteArray();
                break;
            case { Refusal: { } refusal }:
                yield return new VoucherPaymentReply { RefusedCode = refusal.Code, RefusedMessage = refusal.Message }.ToByteArray();
                break;
        }
    }

    private async IAsyncEnumerable<ToolStreamFrame> DeliverAsync(
        PeerId caller,
        ToolStreamRequest request,
        RunningStream stream,
        RegisteredTool tool,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        var started = Stopwatch.GetTimestamp();
        var (total, cost, error, isCostKnown) = (0L, tool.Definition.GetCost(0), (string?)null, true);
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var queue = Channel.CreateBounded<string>(new BoundedChannelOptions(ToolLimits.MaxBufferedTokens) { SingleReader = true, SingleWriter = true });
        var pump = calls.PumpAsync(tool, request.Params, new CallKey(caller.ToString(), request.RequestId), queue.Writer, stop.Token);
        string? failed = null;
        try
        {
            await foreach (
                var evt in MeterTokensAsync(caller, request.RequestId, stream, tool.Definition, queue.Reader, cancellationToken).ConfigureAwait(false)
            )
            {
                switch (evt)
                {
                    case MeteredEvent.Paid paid:
                        (total, cost, stream.Spent) = (paid.Tokens, paid.Cost, paid.Cost);
                        yield return new ToolStreamFrame
                        {
                            Tokens = new ToolTokens
                            {
                                Texts = { paid.Texts },
                                Total = (ulong)total,
                                CostMicro = cost.MicroUnits,
                                AcceptedMicro = paid.Accepted.MicroUnits,
                                SpentMicro = paid.Spent.MicroUnits,
                            },
                        };
                        break;
                    case MeteredEvent.VoucherNeeded needed:
                        yield return new ToolStreamFrame { VoucherNeeded = new VoucherNeeded { RequiredMicro = needed.Required.MicroUnits } };
                        break;
                    case MeteredEvent.AllowanceNeeded needed:
                        yield return new ToolStreamFrame
                        {
                            VoucherNeeded = new VoucherNeeded
                            {
                                LimitMicro = needed.Required.MicroUnits,
                                ServiceReceipt = CreateReceipt(caller, request.RequestId, stream),
                            },
                        };
                        break;
                    case MeteredEvent.Stopped stopped:
                        (error, isCostKnown) = (stopped.Refusal.ToErrorText(), stopped.IsCostKnown);
                        break;
                    default:
                        throw new InvalidOperationException("Unexpected event type in a metered stream.");
                }
            }
        }
        finally
        {
            await stop.CancelAsync().ConfigureAwait(false);
            failed = await pump.ConfigureAwait(false);
        }

        error ??= failed;
        calls.ReportServed(tool, new(caller.ToString()), cost, Stopwatch.GetElapsedTime(started), error);
        if (!isCostKnown)
        {
            // The payer would record any cost sent here. Fail instead, so that it queries the channel, which is authoritative.
            throw new RpcException(RpcStatus.Unavailable, error!);
        }

        yield return new ToolStreamFrame
        {
            Ended = new ToolStreamEnded
            {
                Ok = error is null,
                Error = error ?? "",
                Total = (ulong)total,
                CostMicro = cost.MicroUnits,
                DurationUs = (ulong)Stopwatch.GetElapsedTime(started).TotalMicroseconds,
                ServiceReceipt = CreateReceipt(caller, request.RequestId, stream),
            },
        };
    }

    private IAsyncEnumerable<MeteredEvent> MeterTokensAsync(
        PeerId caller,
        string requestId,
        RunningStream stream,
        ToolDefinition tool,
        ChannelReader<string> tokens,
        CancellationToken cancellationToken
    ) =>
        tool.Price.IsZero
            ? StreamFreeTokensAsync(tokens, tool, cancellationToken)
            : new TokenMeter(
                registry.Get<ActorKeys.PayeeChannels>(),
                stream.ChannelId,
                new(caller.ToString()),
                requestId,
                tool.GetCost,
                ToolLimits.VoucherTimeout,
                stream.Allowance,
                time,
                tool.Name
            ).RunAsync(tokens, cancellationToken);

    private static async IAsyncEnumerable<MeteredEvent> StreamFreeTokensAsync(
        ChannelReader<string> tokens,
        ToolDefinition tool,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        var (count, zero) = (0L, tool.GetCost(0));
        await foreach (var token in tokens.ReadAllAsync(cancellationToken).ConfigureAwait(false))
        {
            yield return new MeteredEvent.Paid([token], ++count, zero, zero, zero);
        }
    }

    /// <summary>
    /// Accepts the first voucher and verifies that the request id has not been charged before. Returns a refusal, or null if the stream can start.
    /// </summary>
    private async Task<Refusal?> AdmitAsync(PayerId payer, ChannelId channelId, ToolStreamRequest request, Amount firstCharge)
    {
        if (ChannelRpc.ToFirstOpen(request.Opening, request.Voucher.ChannelId, payer) is { } open)
        {
            // If the opening is rejected, the voucher fails with CHANNEL_NOT_FOUND, and the payer learns the reason from channel.terms.
            await AskChannelAsync<PayeeChannelView>(open).ConfigureAwait(false);
        }

        var reply = await AcceptVoucherAsync(channelId, payer, request.Voucher, firstCharge.MicroUnits).ConfigureAwait(false);
        if (reply.Value is not VoucherAccepted)
        {
            return reply.Value is VoucherRefused refused ? new Refusal(refused.Code, refused.Message) : reply.Refusal;
        }

        return await AskChannelAsync<PayeeChannelView>(new PayeeChannelCommands.Get(channelId, request.RequestId)).ConfigureAwait(false) switch
        {
            { Value.RequestPaid: true } => new Refusal(ErrorCodes.AlreadyServed, "A stream with this request id was already served. Use a new request id."),
            var other => other.Refusal,
        };
    }

    private Task<Reply<IVoucherReply>> AcceptVoucherAsync(ChannelId channelId, PayerId payer, Voucher voucher, ulong firstChargeMicro = 0) =>
        AskChannelAsync<IVoucherReply>(new PayeeChannelCommands.AddToBalance(channelId, payer, voucher) { FirstChargeMicro = firstChargeMicro });

    // Ignores the call's cancellation: the voucher may already be persisted, so its outcome must be awaited.
    private async Task<Reply<T>> AskChannelAsync<T>(IPayeeChannelMessage message)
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
            return Reply<T>.FromMessage(await channels.Ask<object>(message, ChannelLimits.AskTimeout).ConfigureAwait(false));
        }
        catch (AskTimeoutException)
        {
            return new Refusal(ErrorCodes.Timeout, "The payment channel did not respond in time. Try again.");
        }
    }

    // Receipts are also issued mid-stream, so that a provider cannot withhold them after the stream goes wrong.
    private ByteString CreateReceipt(PeerId payer, string requestId, RunningStream stream) =>
        calls.CreateReceiptBytes(payer, requestId, stream.Tool, stream.Spent);

    private static Amount ToClampedAmount(ulong micro, Currency currency) => new(Math.Min(micro, Amount.MaxMicroUnits), currency);

    private static ReadOnlyMemory<byte> Refused(Refusal refusal) =>
        Frame(
            new ToolStreamFrame
            {
                Refused = new ToolRefused { Code = refusal.Code, Message = refusal.Message },
            }
        );

    private static ReadOnlyMemory<byte> Frame(ToolStreamFrame frame) => frame.ToByteArray();
}
