using System.Runtime.CompilerServices;
using System.Threading.Channels;
using Akka.Hosting;
using Google.Protobuf;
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
internal sealed class ToolStreamHandler(InboundToolCalls calls, PaidStreams streams, IReadOnlyActorRegistry registry, TimeProvider time)
{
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

        var opened = streams.Open(
            new PayerId(call.Caller.ToString()),
            request.RequestId,
            request.Voucher,
            new Amount(Math.Min(request.LimitMicro, Amount.MaxMicroUnits), tool.Definition.Price.Currency),
            paid => calls.CreateReceiptBytes(call.Caller, request.RequestId, tool.Definition, paid)
        );
        if (opened.IsRefused)
        {
            yield return Refused(opened.Refusal);
            yield break;
        }

        using var stream = opened.Value;
        var admissionRefusal = free
            ? await calls.AdmitFreeCallAsync(call.Caller.ToString()).ConfigureAwait(false)
            : await stream.AdmitAsync(request.Opening, request.Voucher!, tool.Definition.GetCost(1)).ConfigureAwait(false);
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

    /// <summary>Serves <c>tool.stream.pay</c> for the streams of tools and models.</summary>
    public async IAsyncEnumerable<ReadOnlyMemory<byte>> PayAsync(RpcCall call)
    {
        var payment = InboundToolCalls.Parse(call.Payload, ToolStreamPayment.Parser, p => p.RequestId);
        yield return (await streams.PayAsync(new PayerId(call.Caller.ToString()), payment).ConfigureAwait(false)).ToByteArray();
    }

    private async IAsyncEnumerable<ToolStreamFrame> DeliverAsync(
        PeerId caller,
        ToolStreamRequest request,
        PaidStream stream,
        RegisteredTool tool,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        var started = time.GetTimestamp();
        var (total, cost, error, isCostKnown) = (0L, tool.Definition.GetCost(0), (string?)null, true);
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var queue = Channel.CreateBounded<string>(new BoundedChannelOptions(ToolLimits.MaxBufferedTokens) { SingleReader = true, SingleWriter = true });
        var pump = calls.PumpAsync(tool, request.Params, new CallKey(caller.ToString(), request.RequestId), queue.Writer, stop.Token);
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
                            VoucherNeeded = new VoucherNeeded { LimitMicro = needed.Required.MicroUnits, ServiceReceipt = stream.CreateReceipt() },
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
            var failed = await pump.ConfigureAwait(false);
            error ??= failed;
            calls.ReportServed(tool.Definition.Name, request.Params, new(caller.ToString()), cost, time.GetElapsedTime(started), error, new(0, 0, total));
        }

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
                DurationUs = (ulong)time.GetElapsedTime(started).TotalMicroseconds,
                ServiceReceipt = stream.CreateReceipt(),
            },
        };
    }

    private IAsyncEnumerable<MeteredEvent> MeterTokensAsync(
        PeerId caller,
        string requestId,
        PaidStream stream,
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

    private static ReadOnlyMemory<byte> Refused(Refusal refusal) =>
        Frame(
            new ToolStreamFrame
            {
                Refused = new ToolRefused { Code = refusal.Code, Message = refusal.Message },
            }
        );

    private static ReadOnlyMemory<byte> Frame(ToolStreamFrame frame) => frame.ToByteArray();
}
