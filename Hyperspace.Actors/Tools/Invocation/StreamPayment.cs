using Google.Protobuf;
using Hyperspace.Actors.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tools;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Tools.Invocation;

/// <summary>
/// Pays in advance for the tokens of one streaming call. Vouchers are sent while earlier tokens are still arriving, so the stream does not pause for each
/// payment. Only a limited number of tokens is prepaid at a time, and the total paid never exceeds the stream's maximum cost. This type is not thread-safe.
/// When the stream ends, the caller must wait for the vouchers that are still being sent.
/// </summary>
/// <param name="services">The services that provide the channel and the network.</param>
/// <param name="channelKey">The channel to pay from.</param>
/// <param name="requestId">The stream's request id.</param>
/// <param name="provider">The provider to pay.</param>
/// <param name="tool">The tool, which defines the token price.</param>
/// <param name="terms">The stream's maximum cost, tokens ahead and tokens per voucher.</param>
internal sealed class StreamPayment(
    InvocationServices services,
    ChannelKey channelKey,
    string requestId,
    PeerId provider,
    ToolDefinition tool,
    ToolCommands.Stream terms
) : IDisposable
{
    // Each voucher is an RPC call that completes after the provider has persisted the voucher.
    private const int MaxVouchersInFlight = 32;
    private static readonly TimeSpan SendTimeout = TimeSpan.FromSeconds(20);
    private readonly SemaphoreSlim _voucherSlots = new(MaxVouchersInFlight);
    private readonly CancellationTokenSource _limitReached = new();
    private readonly List<Task> _pendingSends = [];
    private long _paidTokens;
    private bool _isOpening;

    /// <summary>The total amount that has been authorized for the stream so far, across all signed vouchers.</summary>
    public Amount AuthorizedAmount { get; private set; } = Amount.Zero(tool.Price.Currency);

    /// <summary>The provider's receipts.</summary>
    public StreamReceipts Receipts { get; } = new(provider, new(services.Catalog.Self.ToString()), requestId, terms.MaxCost, services.Peer.Time);

    /// <summary>The number of vouchers signed, including the first.</summary>
    public long VoucherCount { get; private set; }

    /// <summary>The reason that a voucher failed, or null if none failed. The stream cannot continue after a failure.</summary>
    public Refusal? Failure { get; private set; }

    /// <summary>Canceled when the daily spending limit stops a voucher. <see cref="Failure"/> then holds the refusal.</summary>
    public CancellationToken LimitReached => _limitReached.Token;

    /// <summary>Signs the first voucher, which may carry the channel opening. Returns a <see cref="Refusal"/> if no voucher was signed.</summary>
    public async Task<Reply<VoucherSigned>> BeginAsync(PaymentTerms payment, IdentityBinding binding)
    {
        _paidTokens = GetAffordableTokens(terms.TokensAhead);
        var first = tool.GetCost(_paidTokens);
        if (first.IsZero)
        {
            return new Refusal(
                ErrorCodes.BudgetExceeded,
                $"A single token of output costs more than the stream's maxCost of {terms.MaxCost}. Increase maxCost."
            );
        }

        var signed = await services
            .AskChannelAsync<VoucherSigned>(
                new PayerChannelCommands.Pay(channelKey, requestId, first, payment, binding, terms.SessionId, IsStream: true) { CanCarryOpening = true }
            )
            .ConfigureAwait(false);
        (AuthorizedAmount, VoucherCount, _isOpening) = (first, 1, signed.Value?.Opening is not null);
        return signed;
    }

    /// <summary>Signs and sends vouchers that prepay the next tokens of the stream.</summary>
    public async Task PayAheadAsync(long received, CancellationToken cancellationToken)
    {
        if (_isOpening)
        {
            // The stream's outcome is reported only at its end, and other operations on the channel must not wait for that.
            _isOpening = false;
            services.TellChannel(new PayerChannelCommands.ConfirmOpening(channelKey, requestId));
        }

        var target = GetAffordableTokens(received + terms.TokensAhead);
        while (Failure is null && (target - _paidTokens >= terms.TokensPerVoucher || (target > _paidTokens && target < received + terms.TokensAhead)))
        {
            var next = Math.Min(target, _paidTokens + terms.TokensPerVoucher);
            var cost = tool.GetCost(next);
            _paidTokens = next;
            if (cost == AuthorizedAmount)
            {
                continue;
            }

            var increment = cost - AuthorizedAmount;
            AuthorizedAmount = cost;
            await _voucherSlots.WaitAsync(cancellationToken).ConfigureAwait(false);
            VoucherCount++;
            _pendingSends.RemoveAll(sent => sent.IsCompletedSuccessfully);
            _pendingSends.Add(SendVoucherAsync(increment));
        }
    }

    /// <summary>Waits for all in-flight vouchers.</summary>
    public Task EndAsync() => Task.WhenAll(_pendingSends);

    public void Dispose()
    {
        _voucherSlots.Dispose();
        _limitReached.Dispose();
    }

    private async Task SendVoucherAsync(Amount increment)
    {
        try
        {
            var signing = await services.AskChannelAsync<VoucherSigned>(new MeteringCommands.Raise(channelKey, requestId, increment)).ConfigureAwait(false);
            if (signing.Refusal is { Code: ErrorCodes.DailyLimitExceeded } overLimit)
            {
                Failure = overLimit;
                await _limitReached.CancelAsync().ConfigureAwait(false);
                return;
            }

            if (signing.Value is not { } signed)
            {
                Failure ??= new Refusal(
                    ErrorCodes.PaymentInsufficient,
                    $"The payment channel could not sign another voucher for this stream. {signing.Refusal?.Message}"
                );
                return;
            }

            var payment = new ToolStreamPayment
            {
                RequestId = requestId,
                Voucher = signed.Voucher,
                LimitMicro = signed.Price.MicroUnits,
            };
            var responseBytes = await services
                .Peer.Rpc.CallUnaryAsync(provider, RpcMethods.ToolStreamPay, payment.ToByteArray(), SendTimeout)
                .ConfigureAwait(false);
            var reply = VoucherPaymentReply.Parser.ParseFrom(responseBytes.Span);
            Receipts.Add(reply.Accepted?.ServiceReceipt ?? ByteString.Empty);
            if (reply.Accepted is null && reply.RefusedCode != ErrorCodes.Conflict)
            {
                // Conflicts are ignored: the stream ended while the voucher was in flight, and its frames report the outcome.
                Failure ??= new Refusal(
                    ErrorCodes.ChannelRefused,
                    $"The provider rejected a voucher for this stream: {Truncation.ToLength(reply.RefusedMessage, 500)}"
                );
            }
        }
        catch (Exception e) when (e is RpcException or InvalidProtocolBufferException)
        {
            Failure ??= new Refusal(ErrorCodes.PeerUnreachable, $"Could not send a voucher to the provider: {e.Message}");
        }
        finally
        {
            _voucherSlots.Release();
        }
    }

    /// <summary>
    /// Returns how many tokens the stream's maximum cost can cover, up to <paramref name="tokens"/>. The result is never less than the number of tokens already
    /// paid for.
    /// </summary>
    private long GetAffordableTokens(long tokens)
    {
        var (low, high) = (_paidTokens, Math.Max(_paidTokens, tokens));
        while (low < high)
        {
            var middle = low + ((high - low + 1) / 2);
            (low, high) = tool.GetCost(middle) <= terms.MaxCost ? (middle, high) : (low, middle - 1);
        }

        return low;
    }
}
