using Akka.Actor;
using Google.Protobuf;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Tools.Discovery;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Reputation;
using Hyperspace.Contracts.Tools;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Tools.Invocation;

/// <summary>
/// A streaming call to another peer's tool, paid per token. The maximum cost is reserved in the session's budget. When the stream ends, the session is charged
/// the cost that the provider reports. The charge is at least the cost of the received tokens, and at most the amount that the vouchers authorized.
/// </summary>
internal sealed class RemoteToolStream(
    InvocationServices services,
    ToolCommands.Stream command,
    string requestId,
    PeerId provider,
    string name,
    IActorRef replyTo
) : ToolStreamCall(services, command, requestId, replyTo)
{
    private static readonly Refusal ReaderGone = new(ErrorCodes.Timeout, "The client stopped reading the stream.");

    private bool _hasRefreshedTerms;
    private long _tokenCount;
    private ToolTokens? _lastTokens;
    private ulong? _chargedMicro;

    protected override void OnResponse(object value) => Services.Log.RecordOutbound(Command.ToolId, value, Elapsed);

    protected override async Task ExecuteAsync(Action<Reply<InvocationResult>> respond, CancellationToken deadline, CancellationToken stopping)
    {
        if (Services.ValidateDisclosure(provider, Command.Params, Command.Scope) is { } denied)
        {
            respond(await TraceAndRefuseAsync(denied).ConfigureAwait(false));
            return;
        }

        var record = await Services.GetCapabilityRecordAsync(provider, name, Command.Scope, deadline).ConfigureAwait(false);
        if (record?.Find(name) is not { } tool)
        {
            respond(
                await TraceAndRefuseAsync(
                        new Refusal(ErrorCodes.ToolNotFound, $"Tool '{name}' was not found, or its provider is unreachable. Discover the tool again.")
                    )
                    .ConfigureAwait(false)
            );
            return;
        }

        var refusal =
            !tool.Streams ? new Refusal(ErrorCodes.InvalidParams, $"'{name}' is not a streaming tool. Call it with tool.invoke.")
            : Services.Catalog.Schemas.Validate(tool.InputSchema, Command.Params) is { } invalid ? invalid
            : tool.Price.Currency != Terms.MaxCost.Currency
                ? new Refusal(ErrorCodes.InvalidAmount, $"The tool is priced in {tool.Price.Currency}. Specify maxCost in that currency.")
            : null;
        if (refusal is not null)
        {
            respond(await TraceAndRefuseAsync(refusal).ConfigureAwait(false));
            return;
        }

        if (tool.Price.IsZero)
        {
            respond(await StreamFreeAsync(tool, deadline).ConfigureAwait(false));
        }
        else if (record is { Payment: { } terms, Binding: { } binding })
        {
            await StreamPaidAsync(tool, terms, binding, respond, deadline, stopping).ConfigureAwait(false);
        }
        else
        {
            respond(
                await TraceAndRefuseAsync(
                        new Refusal(ErrorCodes.PaymentRequired, "The provider's tool announcement has no payment terms. Discover the tool again.")
                    )
                    .ConfigureAwait(false)
            );
        }
    }

    private async Task<Reply<InvocationResult>> StreamFreeAsync(ToolDefinition tool, CancellationToken deadline)
    {
        var free = Amount.Zero(tool.Price.Currency);
        if (await ReserveAsync(free, channelKey: null).ConfigureAwait(false) is { } refused)
        {
            return refused;
        }

        var error = await ReadAsync(
                new ToolStreamRequest
                {
                    RequestId = RequestId,
                    Tool = name,
                    Params = Command.Params,
                },
                tool,
                payment: null,
                deadline
            )
            .ConfigureAwait(false);
        ReportOutcome(error, free, receipt: null);
        return _tokenCount == 0 && error is not null
            ? await ReleaseAsync(error).ConfigureAwait(false)
            : await CommitStreamAsync(FormatError(error), free).ConfigureAwait(false);
    }

    private async Task StreamPaidAsync(
        ToolDefinition tool,
        PaymentTerms terms,
        IdentityBinding binding,
        Action<Reply<InvocationResult>> respond,
        CancellationToken deadline,
        CancellationToken stopping
    )
    {
        var price = ToolPrice.From(tool);
        if (Services.ValidatePrice(provider, name, price, Command.MaxPrice) is { } refusal)
        {
            respond(await TraceAndRefuseAsync(refusal).ConfigureAwait(false));
            return;
        }

        var key = new ChannelKey(provider.ToString(), tool.Price.Currency);
        if (await ReserveAsync(Terms.MaxCost, key.ToString()).ConfigureAwait(false) is { } refused)
        {
            respond(refused);
            return;
        }

        using var payment = new StreamPayment(Services, key, RequestId, provider, tool, Terms);
        var firstVoucherReply = await payment.BeginAsync(terms, binding).ConfigureAwait(false);
        if (firstVoucherReply.Value is not { } signed)
        {
            respond(await ReleaseAsync(firstVoucherReply.Refusal!).ConfigureAwait(false));
            return;
        }

        var request = new ToolStreamRequest
        {
            RequestId = RequestId,
            Tool = name,
            Params = Command.Params,
            Voucher = signed.Voucher,
            Opening = signed.Opening,
            LimitMicro = payment.AuthorizedAmount.MicroUnits,
            Agreed = ToolDescriptors.ToWire(price),
        };

        // Without further vouchers, the provider would wait until it times out.
        using var reading = CancellationTokenSource.CreateLinkedTokenSource(deadline, payment.LimitReached);
        var error = await ReadAsync(request, tool, payment, reading.Token).ConfigureAwait(false);
        await payment.EndAsync().ConfigureAwait(false);
        error = error is not null && payment.LimitReached.IsCancellationRequested ? payment.Failure : error;

        // The charge includes tokens that were paid for but lost in transit. If the stream was interrupted, the provider's journal determines the cost.
        var status = await Services
            .AskChannelAsync<PaymentStatus>(
                _chargedMicro is { } charged
                    ? new MeteringCommands.EndStream(
                        key,
                        RequestId,
                        new Amount(Math.Min(Math.Max(charged, tool.GetCost(_tokenCount).MicroUnits), payment.AuthorizedAmount.MicroUnits), tool.Price.Currency)
                    )
                    : new PayerChannelCommands.ReportOutcome(key, RequestId, PaymentOutcome.Unknown)
            )
            .ConfigureAwait(false);
        if (status.Value is { Outcome: not PaymentOutcome.Unknown } known)
        {
            var isOpeningRejected = signed.Opening is not null && error is { Code: ErrorCodes.ChannelNotFound };
            if (error is not null && known.Cost.IsZero && (isOpeningRejected || (error.Code == ErrorCodes.PriceChanged && !_hasRefreshedTerms)))
            {
                // Retry once for each cause. The provider's record is fetched again, and the channel actor queries the payee before it signs again.
                _hasRefreshedTerms |= !isOpeningRejected;
                _chargedMicro = null;
                await ReleaseAsync(error).ConfigureAwait(false);
                RenewRequestId();
                await ExecuteAsync(respond, deadline, stopping).ConfigureAwait(false);
                return;
            }

            if (!known.Cost.IsZero)
            {
                Services.RecordPaidPrice(provider, name, price);
            }

            ReportOutcome(error, known.Cost, payment.Receipts.Highest);
            respond(await CommitStreamAsync(FormatError(error), known.Cost, CreateReceipt(signed.Voucher, known.Cost)).ConfigureAwait(false));
            return;
        }

        respond(
            new Refusal(
                ErrorCodes.PaymentPending,
                $"The stream was interrupted after {_tokenCount} tokens, and the amount charged is unknown. "
                    + $"The maximum cost of {Terms.MaxCost} stays reserved until the provider can be reached. {error?.Message}"
            )
        );
        var (cost, receipt) = ((await PollPaymentOutcomeAsync(key, stopping).ConfigureAwait(false)).Cost, payment.Receipts.Highest);
        ReportOutcome(error, cost, receipt);
        await CommitStreamAsync(FormatError(error), cost).ConfigureAwait(false);
    }

    /// <summary>Reads the stream to its end. Returns the error that ended the stream, or null on success.</summary>
    private async Task<Refusal?> ReadAsync(ToolStreamRequest request, ToolDefinition tool, StreamPayment? payment, CancellationToken deadline)
    {
        try
        {
            await foreach (
                var bytes in Services.Peer.Rpc.CallAsync(provider, RpcMethods.ToolStream, request.ToByteArray(), RemainingTime, deadline).ConfigureAwait(false)
            )
            {
                var frame = ToolStreamFrame.Parser.ParseFrom(bytes.Span);
                switch (frame.FrameCase)
                {
                    case ToolStreamFrame.FrameOneofCase.Tokens:
                        if (await HandleTokensAsync(frame.Tokens, tool, payment, deadline).ConfigureAwait(false) is { } broken)
                        {
                            return broken;
                        }

                        break;
                    case ToolStreamFrame.FrameOneofCase.VoucherNeeded
                        when payment is not null && frame.VoucherNeeded.LimitMicro > payment.AuthorizedAmount.MicroUnits:
                        payment.Receipts.Add(frame.VoucherNeeded.ServiceReceipt);
                        return new Refusal(
                            ErrorCodes.BudgetExceeded,
                            $"The stream reached its maxCost of {Terms.MaxCost}. Increase maxCost for the next stream."
                        );
                    case ToolStreamFrame.FrameOneofCase.Ended:
                        _chargedMicro = frame.Ended.CostMicro;
                        payment?.Receipts.Add(frame.Ended.ServiceReceipt);
                        return frame.Ended.Ok ? null : ParseToolError(Truncate(frame.Ended.Error));
                    case ToolStreamFrame.FrameOneofCase.Refused:
                        _chargedMicro = 0;
                        Services.Store.Remove(provider);
                        return new Refusal(
                            frame.Refused.Code.Length is > 0 and <= 64 ? frame.Refused.Code : ErrorCodes.ToolFailed,
                            Truncate(frame.Refused.Message)
                        );
                    case ToolStreamFrame.FrameOneofCase.PaymentRequired:
                        Services.Store.Remove(provider);
                        return new Refusal(
                            ErrorCodes.PaymentRequired,
                            "The provider requires a payment that it did not announce for this tool. Discover the tool again."
                        );
                    default:
                        // Either the requested vouchers are already in flight, or the frame is from a later protocol version.
                        break;
                }
            }

            return new Refusal(ErrorCodes.PeerUnreachable, "The provider closed the stream without a final status.");
        }
        catch (RpcException e) when (e.Status == RpcStatus.PermissionDenied && _tokenCount == 0)
        {
            _chargedMicro = 0;
            return new Refusal(ErrorCodes.OperationDenied, $"The provider denied the call: {e.Message}");
        }
        catch (RpcException e)
        {
            _chargedMicro = e.IsUnsent ? 0 : _chargedMicro;
            return deadline.IsCancellationRequested
                ? TimedOut("The stream")
                : new Refusal(ErrorCodes.PeerUnreachable, $"The stream was interrupted: {e.Message}");
        }
        catch (InvalidProtocolBufferException e)
        {
            return new Refusal(ErrorCodes.PeerUnreachable, $"The provider sent a malformed response: {e.Message}");
        }
        catch (OperationCanceledException) when (deadline.IsCancellationRequested)
        {
            return TimedOut("The stream");
        }
    }

    private async Task<Refusal?> HandleTokensAsync(ToolTokens tokens, ToolDefinition tool, StreamPayment? payment, CancellationToken deadline)
    {
        (_tokenCount, _lastTokens) = (_tokenCount + tokens.Texts.Count, tokens);
        if (payment is not null)
        {
            await payment.PayAheadAsync(_tokenCount, deadline).ConfigureAwait(false);
            if (payment.Failure is { } failure)
            {
                return failure;
            }
        }

        return await DeliverAsync(tokens.Texts, _tokenCount, tool.GetCost(_tokenCount), deadline).ConfigureAwait(false) ? null : ReaderGone;
    }

    /// <summary>
    /// Reports the stream's success or failure to the reputation actor. Nothing is reported if the outcome says nothing about the provider's reliability. If
    /// the provider was paid but sent no tokens, the stream counts as a failure.
    /// </summary>
    private void ReportOutcome(Refusal? error, Amount cost, byte[]? receipt)
    {
        var broken =
            error is not null && !ReferenceEquals(error, ReaderGone) && error.Code is ErrorCodes.Timeout or ErrorCodes.PeerUnreachable or ErrorCodes.ToolFailed;
        if (broken || _tokenCount > 0 || !cost.IsZero || error is null)
        {
            var paid = cost.IsZero ? null : new PaidCall(cost, StartedAt, receipt, IsStream: true);
            Services.ReportToReputation(
                new ReputationCommands.CallCompleted(provider.ToString(), !broken && (_tokenCount > 0 || cost.IsZero), paid, Command.SessionId)
            );
        }
    }

    /// <summary>
    /// Creates a payment receipt from the channel totals that the provider sent with the last batch of tokens. Returns null if nothing was paid or the totals
    /// are invalid.
    /// </summary>
    private PaymentReceipt? CreateReceipt(Voucher first, Amount cost) =>
        cost.IsZero || _lastTokens is not { AcceptedMicro: <= Amount.MaxMicroUnits } last || last.SpentMicro > last.AcceptedMicro
            ? null
            : new PaymentReceipt(
                ChannelIds.ToId(first.ChannelId.Span),
                RequestId,
                new Amount(last.AcceptedMicro, cost.Currency),
                new Amount(last.SpentMicro, cost.Currency)
            );

    /// <summary>Converts a tool's error string, which starts with an error code, to a refusal.</summary>
    private static Refusal ParseToolError(string error) =>
        ErrorText.Parse(error) is { Code: ErrorCodes.ToolFailed or ErrorCodes.StrangerQuotaExceeded } failure
            ? failure
            : new Refusal(ErrorCodes.ToolFailed, error);

    private static string? FormatError(Refusal? error) => error?.ToErrorText();

    private static string Truncate(string text) => Truncation.ToLength(text, 2000);
}
