using Google.Protobuf;
using Hyperspace.Actors.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Tools.Invocation;

/// <summary>
/// Signs and sends the vouchers of one stream. Vouchers are sent in the background, so the stream does not pause for them. This type is not thread-safe. When
/// the stream ends, the caller must wait for <see cref="EndAsync"/>.
/// </summary>
/// <param name="services">The services that provide the channel and the network.</param>
/// <param name="channelKey">The channel to pay from.</param>
/// <param name="requestId">The stream's request id.</param>
/// <param name="provider">The provider to pay.</param>
/// <param name="maxCost">The stream's maximum cost.</param>
internal class StreamVouchers(InvocationServices services, ChannelKey channelKey, string requestId, PeerId provider, Amount maxCost) : IDisposable
{
    // Each voucher is an RPC call that completes after the provider has persisted the voucher.
    private const int MaxVouchersInFlight = 32;
    private static readonly TimeSpan SendTimeout = TimeSpan.FromSeconds(20);
    private readonly SemaphoreSlim _voucherSlots = new(MaxVouchersInFlight);
    private readonly CancellationTokenSource _limitReached = new();
    private readonly List<Task> _pendingSends = [];
    private bool _isOpening;

    /// <summary>A callback that approves the stream's new total before each further voucher is signed. Returns a refusal, or null to approve.</summary>
    public Func<Amount, Task<Refusal?>>? Approve { get; init; }

    /// <summary>The total amount that has been authorized for the stream so far, including the vouchers in flight.</summary>
    public Amount AuthorizedAmount { get; private set; } = Amount.Zero(maxCost.Currency);

    /// <summary>The provider's receipts.</summary>
    public StreamReceipts Receipts { get; } = new(provider, new(services.Catalog.Self.ToString()), requestId, maxCost, services.Peer.Time);

    /// <summary>The reason that a voucher failed, or null if none failed. No further voucher is sent after a failure.</summary>
    public Refusal? Failure { get; private set; }

    /// <summary>Canceled when a spending limit stops a voucher. <see cref="Failure"/> then holds the refusal.</summary>
    public CancellationToken LimitReached => _limitReached.Token;

    /// <summary>Signs the first voucher, which may carry the channel opening. Returns a <see cref="Refusal"/> if there is no voucher to send.</summary>
    public async Task<Reply<VoucherSigned>> BeginAsync(Amount first, PaymentTerms terms, IdentityBinding binding, SessionId? sessionId, string? memo = null)
    {
        var pay = new PayerChannelCommands.Pay(channelKey, requestId, first, terms, binding, sessionId, memo, IsStream: true) { CanCarryOpening = true };
        var signed = await services.AskChannelAsync<VoucherSigned>(pay).ConfigureAwait(false);
        if (signed.Refusal is { Code: ErrorCodes.PaymentPending })
        {
            // A voucher may have been signed, but it was never sent.
            await services
                .AskChannelAsync<PaymentStatus>(new PayerChannelCommands.ReportOutcome(channelKey, requestId, PaymentOutcome.Refused))
                .ConfigureAwait(false);
        }

        (AuthorizedAmount, _isOpening) = (first, signed.Value?.Opening is not null);
        return signed;
    }

    /// <summary>
    /// Records that the provider has started the stream. If the first voucher opened the channel, the provider has therefore accepted the opening.
    /// </summary>
    public void ConfirmStart()
    {
        if (_isOpening)
        {
            // The stream's outcome is reported only at its end, and other operations on the channel must not wait for that.
            _isOpening = false;
            services.TellChannel(new PayerChannelCommands.ConfirmOpening(channelKey, requestId));
        }
    }

    /// <summary>Starts to send a voucher that raises the authorized amount to <paramref name="total"/>. A lower total is ignored.</summary>
    public async ValueTask RaiseAsync(Amount total, CancellationToken cancellationToken)
    {
        if (total <= AuthorizedAmount || Failure is not null)
        {
            return;
        }

        await _voucherSlots.WaitAsync(cancellationToken).ConfigureAwait(false);
        var increment = total - AuthorizedAmount;
        AuthorizedAmount = total;
        _pendingSends.RemoveAll(sent => sent.IsCompletedSuccessfully);
        _pendingSends.Add(SendVoucherAsync(increment, total));
    }

    /// <summary>Waits for all in-flight vouchers.</summary>
    public Task EndAsync() => Task.WhenAll(_pendingSends);

    public void Dispose()
    {
        _voucherSlots.Dispose();
        _limitReached.Dispose();
    }

    private Task FailAsync(Refusal overLimit)
    {
        Failure = overLimit;
        return _limitReached.CancelAsync();
    }

    private async Task SendVoucherAsync(Amount increment, Amount total)
    {
        try
        {
            if (Approve is not null && await Approve(total).ConfigureAwait(false) is { } denied)
            {
                await FailAsync(denied).ConfigureAwait(false);
                return;
            }

            var signing = await services.AskChannelAsync<VoucherSigned>(new MeteringCommands.Raise(channelKey, requestId, increment)).ConfigureAwait(false);
            if (signing.Refusal is { Code: ErrorCodes.DailyLimitExceeded } overLimit)
            {
                await FailAsync(overLimit).ConfigureAwait(false);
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
}
