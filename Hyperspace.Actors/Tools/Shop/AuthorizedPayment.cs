using Google.Protobuf;
using Hyperspace.Actors.Micropayments.Charge;
using Hyperspace.Actors.Micropayments.Metering;
using Hyperspace.Actors.Micropayments.Mpp;
using Hyperspace.Actors.Micropayments.X402;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Tools.Sales;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Tools.Shop;

/// <summary>A signed token authorization: MPP <c>evm/charge</c>, or x402 <c>exact</c> or <c>upto</c>. It is collected only if the request is served.</summary>
/// <param name="shop">The HTTP payment methods.</param>
/// <param name="charge">The verified authorization.</param>
/// <param name="product">The name under which the ledger lists the earnings.</param>
/// <param name="fingerprint">The hash of the request, to which the payment is bound.</param>
/// <param name="key">The client's idempotency key, or null.</param>
internal sealed class AuthorizedPayment(HttpShop shop, VerifiedCharge charge, string product, string fingerprint, string? key)
    : Payment(new($"eip155:{charge.Authorization.ChainId}:{charge.Authorization.From}"), charge.Authorization.PaymentId, charge.Authorization.Value)
{
    private const int MaxPersistAttempts = 60;
    private static readonly TimeSpan PersistRetryDelay = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan AskTimeout = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan SettlementMargin = TimeSpan.FromMinutes(1);
    private static readonly Refusal Unknown = new(
        ErrorCodes.PaymentPending,
        "The payment's outcome is not known yet. Retry with the same credential. Do not sign a new one."
    );
    private static readonly Refusal ChainDown = new(
        ErrorCodes.PeerUnreachable,
        "Could not check the payment because the chain is unreachable. Nothing was charged. Try again."
    );
    private static readonly Refusal Unserved = new(
        ErrorCodes.AlreadyServed,
        "An earlier attempt of this request failed or was interrupted, and may have run. Nothing was charged, and its payment will never be collected. "
            + "To run the request again, send it with a new payment and a new idempotency key."
    );
    private static readonly PaymentProblem Uncollectible = PaymentProblem.Required(
        "The seller cannot collect this payment through its wallet or facilitator now, so the call was not run. Nothing was charged. "
            + "The problem is on the seller's side. Choose another option from this response, or retry later."
    );

    private readonly ChargeAuthorization _authorization = charge.Authorization;
    private readonly PayerKey _payer = charge.Authorization.PayerKey;
    private ulong _validBefore = charge.Authorization.ValidBefore;
    private PaymentProblem? _invalid;
    private CollectionRoute? _route;
    private bool _wasInterrupted;

    public override string Account => _payer.Value;

    private double SecondsLeft => (long)_validBefore - shop.Time.GetUtcNow().ToUnixTimeSeconds() - SettlementMargin.TotalSeconds;

    /// <summary>Whether an earlier request with this payment failed or was interrupted, and was refunded.</summary>
    public bool WasRefunded { get; private set; }

    /// <summary>Converts the refusal of a sale to a payment problem. Returns null if a new payment would not fix the error.</summary>
    public PaymentProblem? ToProblem(Refusal refusal) =>
        refusal.Code switch
        {
            ErrorCodes.PaymentRequired => _invalid,
            ErrorCodes.PaymentInsufficient => PaymentProblem.Insufficient(refusal.Message),
            ErrorCodes.Conflict when key is not null => null,
            ErrorCodes.PayerOwes or ErrorCodes.InvalidAmount or ErrorCodes.Conflict => PaymentProblem.NotVerified(refusal.Message),
            _ => null,
        };

    /// <summary>Creates the receipt header for an amount. MPP cannot confirm that nothing was charged, so its clients then receive the x402 header.</summary>
    public (string Name, string Value) CreateReceipt(ulong micro)
    {
        if (charge.Protocol == PaymentProtocol.Mpp && micro > 0)
        {
            return (MppReceipt.Header, new MppReceipt(EvmCharge.Method, RequestId[(RequestId.LastIndexOf(':') + 1)..], shop.Time.GetUtcNow()).ToHeader());
        }

        var settled = new X402Settled(_authorization.ChainId, Convert.FromHexString(_authorization.From.AsSpan(2)), micro)
        {
            ErrorReason = micro == 0 ? X402Settled.ToolFailed : null,
        };
        return charge.Protocol == PaymentProtocol.X402Version1
            ? (X402Version1.Response, settled.ToHeader(isVersion1: true))
            : (X402Headers.Response, settled.ToHeader());
    }

    public override TimeSpan GetTimeLeft(TimeSpan max) => TimeSpan.FromSeconds(Math.Clamp(SecondsLeft, 1, max.TotalSeconds));

    public override async ValueTask<Refusal?> ValidateAsync()
    {
        try
        {
            _invalid = charge.ExpiryProblem ?? await FindRouteAsync().ConfigureAwait(false);
            if (_invalid is null && _authorization.Settler is not null)
            {
                var charges = await AskAsync<ChargeView>(new ChargeCommands.Get(_payer)).ConfigureAwait(false);
                if (charges.IsRefused)
                {
                    return charges.Refusal;
                }

                _invalid = await shop.Permits.CheckAsync(_authorization, charges.Value.Unsettled.MicroUnits).ConfigureAwait(false);
            }

            _invalid ??= await VerifyAtFacilitatorAsync().ConfigureAwait(false);
            return _invalid is null ? null : new Refusal(ErrorCodes.PaymentRequired, _invalid.Detail);
        }
        catch (IOException)
        {
            return ChainDown;
        }
    }

    private async Task<PaymentProblem?> FindRouteAsync()
    {
        _route = await shop.Routes.FindAsync(_authorization.ChainId, RouteQuery.For(_authorization, charge.MinMicro)).ConfigureAwait(false);
        return _route.Exists ? null : Uncollectible;
    }

    private async Task<PaymentProblem?> VerifyAtFacilitatorAsync()
    {
        if (!_route!.NeedsFacilitator)
        {
            return null;
        }

        // An empty wallet costs an attacker nothing, so its payments must not use up the facilitator's rate limit.
        var balance = await GetBalanceAsync(Authorized).ConfigureAwait(false) ?? throw new IOException("The payer's balance could not be read.");
        return balance < Authorized || await shop.Routes.For(_authorization.ChainId).VerifyAsync(_authorization).ConfigureAwait(false) ? null : Uncollectible;
    }

    private Task<Amount?> GetBalanceAsync(Amount needed) => shop.GetBalanceAsync(_authorization.ChainId, _authorization.From, needed);

    public override async ValueTask<bool> WasAcceptedAsync()
    {
        var usage = await AskAsync<ChargeUsage>(new ChargeCommands.GetUsage(_payer, RequestId)).ConfigureAwait(false);
        return usage.Value is { IsUsed: true };
    }

    public override async ValueTask<Refusal?> AcceptAsync(bool isRetry)
    {
        if (await GetBalanceAsync(Authorized).ConfigureAwait(false) is not { } balance)
        {
            return ChainDown;
        }

        // An x402 payment is fully visible on chain, but the challenge in an MPP credential is not.
        var accept = new ChargeCommands.Accept(_payer, _authorization, fingerprint, key, balance)
        {
            IsSecret = charge.Protocol == PaymentProtocol.Mpp,
            Tool = product,
        };
        var reply = await AskAsync<ChargeAccepted>(accept).ConfigureAwait(false);

        // Earlier payments and debts also need funds, which the payer may have added since the balance was cached.
        if (
            reply.Refusal is { Code: ErrorCodes.PaymentInsufficient or ErrorCodes.PayerOwes }
            && await GetBalanceAsync(balance with { MicroUnits = Amount.MaxMicroUnits }).ConfigureAwait(false) is { } current
            && current > balance
        )
        {
            reply = await AskAsync<ChargeAccepted>(accept with { Funds = current }).ConfigureAwait(false);
        }

        if (reply.Value is { } accepted)
        {
            RequestId = accepted.PaymentId;
            IsRetry = accepted.IsDuplicate;
            WasRefunded = accepted.WasRefunded;

            // The original authorization pays for a re-signed retry, so the run must end while the original can still be settled.
            _validBefore = accepted.OriginalValidBefore ?? _validBefore;
            var isTooLate = accepted is { OriginalValidBefore: not null, WasServed: false } && SecondsLeft <= 0;
            _wasInterrupted = accepted.WasInterrupted || isTooLate;
            IsUsed = accepted.WasServed || accepted.WasRefunded || _wasInterrupted;
        }

        return reply.Refusal;
    }

    public override async ValueTask<Reply<ToolOutcome>> ReplayAsync(ToolOutcome? stored)
    {
        if (stored is null && await RefundUnservedAsync().ConfigureAwait(false) is { } refusal)
        {
            return refusal;
        }

        return await base.ReplayAsync(stored).ConfigureAwait(false);
    }

    /// <summary>
    /// Ensures that a used payment is refunded if its request was not served. Returns the refusal for the retry, or null if the request was served. The request
    /// must not be running in this process.
    /// </summary>
    public async Task<Refusal?> RefundUnservedAsync()
    {
        if (!_wasInterrupted)
        {
            return WasRefunded ? Unserved : null;
        }

        // The refund is journaled before it is reported, so that a late result cannot be charged.
        var reply = await AskAsync<ChargeEnded>(new ChargeCommands.Failed(_payer, RequestId, "The request was interrupted.")).ConfigureAwait(false);
        WasRefunded = reply.Value is { IsRefunded: true };
        return WasRefunded ? Unserved : Unknown;
    }

    public override async ValueTask<Refusal?> SettleAsync(Amount total, PaidOutcome? result = null)
    {
        ChargeFaults.Hit(ChargeFaults.Ran);
        Charged = total;
        var persisted = total.IsZero ? WaiveAsync("No output was delivered.") : ChargeServedAsync(total, result);

        // Until the write completes, only a cached result prevents a second run.
        await (result is null ? persisted : Task.CompletedTask).ConfigureAwait(false);
        return null;
    }

    public override async ValueTask<ToolOutcome> RefundAsync(FailedCall call)
    {
        var reply = await AskAsync<ChargeEnded>(new ChargeCommands.Failed(_payer, RequestId, call.Outcome.Error)).ConfigureAwait(false);
        if (reply.IsRefused)
        {
            WaiveAsync(call.Outcome.Error).LogFailure(shop.Log, "waive the charge for a failed call");
        }

        return reply.Value is { IsRefunded: false } ? call.Outcome : new ToolOutcome(call.Outcome) { Refund = ByteString.CopyFromUtf8(RequestId) };
    }

    private async Task ChargeServedAsync(Amount total, PaidOutcome? result)
    {
        await PersistAsync(new ChargeCommands.Served(_payer, RequestId) { Outcome = result, UsedMicro = total.MicroUnits }).ConfigureAwait(false);
        if (_route is { IsAtRisk: true })
        {
            await AskAsync<ChargeView>(new ChargeCommands.Settle(_payer)).ConfigureAwait(false);
        }
    }

    private Task WaiveAsync(string reason) => PersistAsync(new ChargeCommands.Failed(_payer, RequestId, reason));

    // A request whose outcome is never persisted counts as not served.
    private async Task PersistAsync(IChargeMessage command)
    {
        for (var attempt = 0; attempt < MaxPersistAttempts && (await AskAsync<IChargeReply>(command).ConfigureAwait(false)).IsRefused; attempt++)
        {
            await Task.Delay(PersistRetryDelay, shop.Time).ConfigureAwait(false);
        }
    }

    private Task<Reply<T>> AskAsync<T>(IChargeMessage command)
        where T : class => shop.Seller.Channels.Registry.Get<ActorKeys.Charges>().AskEntityAsync<T>(command, AskTimeout, static (_, _) => Unknown);
}
