using Akka.Event;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;

namespace Hyperspace.Actors.Micropayments.Charge;

/// <summary>Keeps one chain's <see cref="RouteState"/> current. Nothing is requested while the peer sells nothing. This type is thread-safe.</summary>
internal sealed class ChainRoutes(RouteState initial, IChainProbe probe, ILoggingAdapter log, TimeProvider time)
{
    private static readonly TimeSpan RefreshInterval = TimeSpan.FromSeconds(15);
    private static readonly TimeSpan RecheckInterval = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan MaxAge = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan VerifyTimeout = TimeSpan.FromSeconds(20);

    private readonly Lock _gate = new();
    private volatile RouteState _state = initial;
    private Refresh? _refresh;
    private Task _verifying = Task.CompletedTask;

    public RouteState State => _state;

    /// <summary>Refreshes an old state in the background. The task waits for that only if the state is too old to use.</summary>
    /// <param name="isUrgent">Whether the caller would otherwise refuse a sale or warn the owner, and therefore needs a newer state.</param>
    public Task RefreshAsync(bool isUrgent)
    {
        lock (_gate)
        {
            var age = _refresh is null ? TimeSpan.MaxValue : time.GetElapsedTime(_refresh.StartedAt);
            if (_refresh is null || (_refresh.Reading.IsCompleted && age >= (isUrgent ? RecheckInterval : RefreshInterval)))
            {
                // A slow node or facilitator must not delay the schemes that work without it.
                var reading = Task.WhenAll(Task.Run(ReadChainAsync), Task.Run(ReadFacilitatorAsync));
                _refresh = new(reading, Task.WhenAny(reading, Task.Delay(ChannelLimits.OfferTimeout, time)), time.GetTimestamp(), age >= MaxAge);
            }

            return isUrgent || _refresh.IsRequired ? _refresh.Waiting : Task.CompletedTask;
        }
    }

    /// <summary>
    /// Asks the facilitator whether it would settle a payment, unless it has recently accepted a comparable one. Returns false if it would not.
    /// </summary>
    /// <exception cref="IOException">The chain cannot be queried.</exception>
    public async Task<bool> VerifyAsync(ChargeAuthorization authorization)
    {
        // One answer usually covers all the payments that arrive together.
        var payment = new ChargePayment(authorization, "", null, default);
        var query = payment.ToRouteQuery();
        if (!_state.History.HasAccepted(query, time.GetUtcNow()))
        {
            await Volatile.Read(ref _verifying).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        var history = _state.History;
        var now = time.GetUtcNow();
        if (history.HasAccepted(query, now))
        {
            return true;
        }

        if (history.Check(query, now) is not null || now < history.BusyUntil)
        {
            return false;
        }

        var verifying = RequestVerificationAsync(payment, query);
        Volatile.Write(ref _verifying, verifying);
        return await verifying.ConfigureAwait(false);
    }

    /// <summary>Records that the chain has executed a payment that the facilitator submitted.</summary>
    public void RecordSettlement(RouteQuery payment) => Update(state => state with { History = state.History.Accept(payment, true, time.GetUtcNow()) });

    /// <summary>Records that the facilitator did not accept a payment that the chain would execute.</summary>
    public void RecordRefusal(RouteQuery payment, FacilitatorReply reply) =>
        Update(state => state with { History = state.History.Refuse(payment, reply, time.GetUtcNow()) });

    /// <summary>Records the facilitator's answer to an escrow call that the chain would execute. A rejection may concern only that call's channels.</summary>
    public void RecordEscrowCall(FacilitatorReply reply)
    {
        var anyPrice = new RouteQuery(PaymentScheme.Batch, Amount.MaxMicroUnits);
        if (reply.Fault == FacilitatorFault.None)
        {
            RecordSettlement(anyPrice);
        }
        else if (reply.Fault != FacilitatorFault.Rejected)
        {
            RecordRefusal(anyPrice, reply);
        }
    }

    private async Task<bool> RequestVerificationAsync(ChargePayment payment, RouteQuery query)
    {
        var reply = await SendVerificationAsync(payment).ConfigureAwait(false);
        if (reply.Fault is FacilitatorFault.None or FacilitatorFault.NoEndpoint)
        {
            Update(state => state with { History = state.History.Accept(query, isSettled: false, time.GetUtcNow()) });
            return true;
        }

        // An invalid payment reveals nothing about the facilitator.
        if (reply.Fault == FacilitatorFault.Rejected && !await probe.WouldExecuteAsync(payment.Authorization).ConfigureAwait(false))
        {
            return false;
        }

        log.Warning("A call for {0} was not served, because its payment could not be collected. {1}", payment.Authorization.Value, reply.Error);
        var rejectsMethod = query.Scheme == PaymentScheme.Exact && _state.GetTerms(query.Scheme) is { ListsEip3009: false };
        RecordRefusal(rejectsMethod ? query with { Payer = null } : query, reply);
        return false;
    }

    private async Task<FacilitatorReply> SendVerificationAsync(ChargePayment payment)
    {
        var (payload, requirements) = ChargeTransactionBuilder.CreateFacilitatorRequest(payment, _state.Chain.Token);
        using var deadline = new CancellationTokenSource(VerifyTimeout, time);
        try
        {
            return await new FacilitatorClient(_state.Chain, time).VerifyAsync(payload, requirements, deadline.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            return new($"The facilitator did not respond within {VerifyTimeout.TotalSeconds} s.", null, false) { Fault = FacilitatorFault.Unavailable };
        }
    }

    private async Task ReadChainAsync()
    {
        var chainId = _state.Chain.ChainId;
        try
        {
            var capacity = await probe.GetGasCapacityAsync(chainId).ConfigureAwait(false);
            Update(state => state with { GasCapacity = capacity });
            if (!_state.HasUptoContracts && await probe.HasUptoContractsAsync(chainId).ConfigureAwait(false))
            {
                Update(state => state with { HasUptoContracts = true });
            }
        }
        catch (IOException e)
        {
            log.Warning("Could not check whether HTTP 402 payments can be collected on chain {0}, so the previous result applies: {1}", chainId, e.Message);
        }
    }

    private async Task ReadFacilitatorAsync()
    {
        if (_state.Chain.FacilitatorUrl is not null && time.GetUtcNow() >= _state.History.BusyUntil)
        {
            var support = await new FacilitatorClient(_state.Chain, time).GetSupportedAsync(CancellationToken.None).ConfigureAwait(false);
            Update(state => state.Apply(support, time.GetUtcNow()));
        }
    }

    private void Update(Func<RouteState, RouteState> change)
    {
        lock (_gate)
        {
            _state = change(_state);
        }
    }

    /// <summary>The latest refresh. <c>Waiting</c> completes with <c>Reading</c>, or earlier if that is slow.</summary>
    private sealed record Refresh(Task Reading, Task Waiting, long StartedAt, bool IsRequired);
}
