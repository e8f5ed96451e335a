using System.Collections.Concurrent;
using Hyperspace.Actors.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.State;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Dto = Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Methods;

/// <summary>Implements the <c>micropayments.channel.*</c> API methods for outgoing and incoming payment channels.</summary>
internal sealed class MicropaymentsMethods(PeerActors actors)
{
    private const int MaxKnown = 10_000;
    private static readonly TimeSpan OnChain = TimeSpan.FromMinutes(3);
    private static readonly TimeSpan Payment = TimeSpan.FromSeconds(60);

    // Starting a transfer queries the wallet's balance on a chain.
    private static readonly TimeSpan BeginTransfer = TimeSpan.FromSeconds(60);

    // A channel id's key never changes, so it is safe to cache.
    private readonly ConcurrentDictionary<string, (ChannelKey Key, Currency Currency)> _known = new(StringComparer.Ordinal);

    public IEnumerable<ApiMethod> All() =>
        [
            ApiMethod.Of<Dto.MicropaymentsChannelOpen, Dto.Channel>(OpenAsync),
            ApiMethod.Of<Dto.MicropaymentsChannelPay, Dto.ChannelPayment>(PayAsync),
            ApiMethod.Of<Dto.MicropaymentsChannelTopUp, Dto.Channel>(TopUpAsync),
            ApiMethod.Of<Dto.MicropaymentsChannelClose, Dto.Channel>(CloseAsync),
            ApiMethod.Of(
                async (Dto.MicropaymentsChannelList _, CancellationToken ct) =>
                {
                    var totals = await TotalsAsync(ct);
                    return ApiResults.Each(totals.Paying.Select(ApiResults.Of).Concat(totals.Receiving.Select(ApiResults.Of)), channel => channel);
                }
            ),
            ApiMethod.Of(
                async (Dto.MicropaymentsChannelGet request, CancellationToken ct) =>
                {
                    var totals = await TotalsAsync(ct);
                    return totals.Paying.FirstOrDefault(c => c.ChannelId?.Value == request.ChannelId) is { } paying ? ApiResults.Of(paying)
                        : totals.Receiving.FirstOrDefault(c => c.ChannelId.Value == request.ChannelId) is { } receiving ? ApiResults.Of(receiving)
                        : throw Unknown();
                }
            ),
            ApiMethod.Of(
                async (Dto.MicropaymentsChannelTransfer request, CancellationToken ct) =>
                    Of(
                        await actors.AskAsync<ActorKeys.Transfers, ChannelTransferView>(
                            new TransferCommands.Begin(new(request.ChannelId), (ulong)request.ToChain),
                            BeginTransfer,
                            ct
                        )
                    )
            ),
            ApiMethod.Of(
                async (Dto.MicropaymentsChannelTransferred request, CancellationToken ct) =>
                    Of(await actors.AskAsync<ActorKeys.Transfers, ChannelTransferView>(new TransferCommands.Get(new(request.ChannelId)), cancellationToken: ct))
            ),
        ];

    private async Task<Dto.Channel> OpenAsync(Dto.MicropaymentsChannelOpen request, CancellationToken cancellationToken)
    {
        var payee = Peers.Named(request.Payee, "payee");
        var chain = request.Chain is > 0 and var id ? (ulong?)id : null;
        var budget = request.Budget.ToAmount(request.Currency);
        var key = new ChannelKey(payee, budget.Currency);

        // Reuse a channel that is already open, for example after a paid call, and raise its deposit if needed to cover the budget.
        var inUse = await actors.AskAsync<ActorKeys.PayerChannels, PayerChannelView>(new PayerChannelCommands.Get(key), cancellationToken: cancellationToken);
        if (
            inUse is { ChannelId: not null, Opening: false, Phase: ChannelPhase.Open }
            && !budget.IsZero
            && (chain is null ? !inUse.OnChain : inUse.OnChain && inUse.ChainId == chain)
        )
        {
            return await RaiseAsync(inUse, Math.Max(inUse.Deposit.MicroUnits, inUse.Signed.MicroUnits + budget.MicroUnits), cancellationToken);
        }

        var open = new PayerChannelCommands.Open(key, budget, chain);
        return ApiResults.Of(await actors.AskAsync<ActorKeys.PayerChannels, PayerChannelView>(open, chain is null ? null : OnChain, cancellationToken));
    }

    private async Task<Dto.ChannelPayment> PayAsync(Dto.MicropaymentsChannelPay request, CancellationToken cancellationToken)
    {
        if (request.Amount == 0)
        {
            throw JsonRpcException.Refused(new Refusal(ErrorCodes.InvalidAmount, "'amount' must be greater than zero."));
        }

        var (key, currency) = await FindAsync(request.ChannelId, cancellationToken);
        var requestId = request.RequestId ?? $"pay_{Guid.CreateVersion7():N}";
        var send = new PayerChannelCommands.Send(
            key,
            requestId,
            request.Amount.ToAmount(currency),
            request.Memo,
            SessionId.FromNullable(request.SessionId),
            new(request.ChannelId)
        );
        var status = await actors.AskAsync<ActorKeys.PayerChannels, PaymentStatus>(send, Payment, cancellationToken);
        return new Dto.ChannelPayment(request.ChannelId, status.RequestId, ApiResults.NameOf(status.Outcome), status.Cost.ToDecimal());
    }

    private async Task<Dto.Channel> TopUpAsync(Dto.MicropaymentsChannelTopUp request, CancellationToken cancellationToken)
    {
        var (key, currency) = await FindAsync(request.ChannelId, cancellationToken);
        var now = await actors.AskAsync<ActorKeys.PayerChannels, PayerChannelView>(new PayerChannelCommands.Get(key), cancellationToken: cancellationToken);
        return await RaiseAsync(
            now with
            {
                ChannelId = new(request.ChannelId),
            },
            now.Deposit.MicroUnits + request.Amount.ToAmount(currency).MicroUnits,
            cancellationToken
        );
    }

    /// <summary>Raises a channel's deposit to the given total, unless the channel has been replaced since it was read.</summary>
    private async Task<Dto.Channel> RaiseAsync(PayerChannelView now, ulong depositMicro, CancellationToken cancellationToken)
    {
        var topUp = new PayerChannelCommands.TopUp(now.ChannelKey, depositMicro, now.ChannelId) { ExpectedDepositMicro = now.Deposit.MicroUnits };
        return ApiResults.Of(await actors.AskAsync<ActorKeys.PayerChannels, PayerChannelView>(topUp, now.OnChain ? OnChain : null, cancellationToken));
    }

    private async Task<Dto.Channel> CloseAsync(Dto.MicropaymentsChannelClose request, CancellationToken cancellationToken)
    {
        if ((await TotalsAsync(cancellationToken)).Paying.FirstOrDefault(c => c.ChannelId?.Value == request.ChannelId) is { Phase: ChannelPhase.Closed } closed)
        {
            return ApiResults.Of(closed);
        }

        var (key, _) = await FindAsync(request.ChannelId, cancellationToken);
        return ApiResults.Of(
            await actors.AskAsync<ActorKeys.PayerChannels, PayerChannelView>(
                new PayerChannelCommands.Close(key, new(request.ChannelId)),
                Payment,
                cancellationToken
            )
        );
    }

    /// <summary>Returns the key and currency of the current outgoing channel with the given id.</summary>
    private async Task<(ChannelKey Key, Currency Currency)> FindAsync(string channelId, CancellationToken cancellationToken)
    {
        if (_known.TryGetValue(channelId, out var known))
        {
            return known;
        }

        var totals = await TotalsAsync(cancellationToken);
        var found = totals.Paying.FirstOrDefault(c => c.ChannelId?.Value == channelId)
            ?? throw (
                totals.Receiving.Any(c => c.ChannelId.Value == channelId)
                    ? JsonRpcException.Refused(
                        new Refusal(ErrorCodes.OperationDenied, "This peer is the channel's payee. Only the payer can pay, top up or close the channel.")
                    )
                    : Unknown()
            );
        if (found.Phase == ChannelPhase.Closed)
        {
            throw JsonRpcException.Refused(new Refusal(ErrorCodes.ChannelNotFound, "The channel is closed. Open a new channel."));
        }

        if (_known.Count < MaxKnown)
        {
            _known[channelId] = (found.ChannelKey, found.Deposit.Currency);
        }

        return (found.ChannelKey, found.Deposit.Currency);
    }

    private Task<ChannelTotals> TotalsAsync(CancellationToken cancellationToken) =>
        actors.AskAsync<ActorKeys.Channels, ChannelTotals>(new GetChannelTotals(), cancellationToken: cancellationToken);

    private static JsonRpcException Unknown() =>
        JsonRpcException.Refused(
            new Refusal(ErrorCodes.ChannelNotFound, "Channel not found. Call micropayments.channel.list to list this peer's channels.")
        );

    private static Dto.ChannelTransfer Of(ChannelTransferView view) =>
        new(view.ChannelId.Value, view.FromChainId, view.ToChainId, ApiResults.NameOf(view.Step), view.Moved.ToDecimal(), view.NewChannelId?.Value, view.Error);
}
