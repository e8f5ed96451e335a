using System.Collections.Concurrent;
using System.Security.Cryptography;
using System.Text;
using Hyperspace.Actors.Guard.Tokens;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.State;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Dto = Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Methods;

/// <summary>Implements the <c>micropayments.channel.*</c> API methods for outgoing and incoming payment channels.</summary>
internal sealed class MicropaymentsMethods(PeerActors actors, IPeerDirectory directory, ScopedTokens tokens) : IApiMethods
{
    private const int MaxCachedKeys = 10_000;
    private const int HandleBytes = 8;
    private static readonly TimeSpan OnChainTimeout = TimeSpan.FromMinutes(3);
    private static readonly TimeSpan PaymentTimeout = TimeSpan.FromSeconds(60);

    // A channel id's key never changes, so it is safe to cache.
    private readonly ConcurrentDictionary<string, (ChannelKey Key, Currency Currency)> _keyCache = new(StringComparer.Ordinal);

    public IEnumerable<ApiMethod> All() =>
        [
            ApiMethod.Create<Dto.MicropaymentsChannelOpen, Dto.Channel>(OpenAsync),
            ApiMethod.Create<Dto.MicropaymentsChannelPay, Dto.ChannelPayment>(PayAsync),
            ApiMethod.Create<Dto.MicropaymentsChannelTopUp, Dto.Channel>(TopUpAsync),
            ApiMethod.Create<Dto.MicropaymentsChannelClose, Dto.Channel>(CloseAsync),
            ApiMethod.Create(
                async (Dto.MicropaymentsChannelList _, CancellationToken ct) =>
                {
                    var totals = await GetTotalsAsync(ct);
                    return ApiResults.MapAll(totals.Paying.Select(ApiResults.From).Concat(totals.Receiving.Select(ApiResults.From)), channel => channel);
                }
            ),
            ApiMethod.Create<Dto.MicropaymentsChannelGet, Dto.Channel>(GetAsync),
        ];

    private async Task<Dto.Channel> GetAsync(Dto.MicropaymentsChannelGet request, CancellationToken cancellationToken)
    {
        var totals = await GetTotalsAsync(cancellationToken);
        var (id, handle) = ChannelId.Split(request.ChannelId);
        if (totals.Paying.FirstOrDefault(c => c.ChannelId == id) is { } paying)
        {
            if (handle is null)
            {
                return ApiResults.From(paying);
            }

            return await AskHandleAsync(new ChannelHandleCommands.Get(paying.ChannelKey, handle, RequestScope.Caller.TokenId), cancellationToken);
        }

        if (totals.Receiving.FirstOrDefault(c => c.ChannelId == id) is not { } receiving)
        {
            throw CreateNotFoundError();
        }

        return ApiResults.From(receiving);
    }

    private async Task<Dto.Channel> OpenAsync(Dto.MicropaymentsChannelOpen request, CancellationToken cancellationToken)
    {
        var payee = PeerIdParameter.Normalize(request.Payee, "payee");
        var chain = request.Chain > 0 ? (ulong?)request.Chain : null;
        var budget = request.Budget.ToLimit(request.Currency);
        if (!IsVisible(payee))
        {
            throw JsonRpcException.FromRefusal(ProjectScope.Outside(ErrorCodes.OperationDenied, "The payee"));
        }

        var key = new ChannelKey(payee, budget.Currency);
        await RequireLimitAsync(budget, isOnChain: chain is not null);

        var token = actors.Scope.TokenId;
        var name = SHA256.HashData(Encoding.UTF8.GetBytes($"{token}\n{budget}\n{chain}\n{request.IdempotencyKey ?? Guid.NewGuid().ToString()}"));
        return await AskHandleAsync(
            new ChannelHandleCommands.Open(key, Convert.ToHexStringLower(name, 0, HandleBytes), budget, chain, token),
            cancellationToken
        );
    }

    private async Task<Dto.Channel> AskHandleAsync(IChannelHandleCommand command, CancellationToken cancellationToken) =>
        ApiResults.From(await actors.AskAsync<ActorKeys.PayerChannels, PayerChannelView>(command, OnChainTimeout, cancellationToken));

    // A deposit is not spent, so a token's limit does not count it. Deposits on a chain would let a token lock funds and burn gas without bound.
    private async Task RequireLimitAsync(Amount budget, bool isOnChain)
    {
        if (actors.Scope.TokenId is not { } id)
        {
            return;
        }

        if (isOnChain)
        {
            throw JsonRpcException.FromRefusal(new(ErrorCodes.OperationDenied, "A token cannot deposit on a chain. Ask the user to open the channel."));
        }

        var remaining = (await tokens.FindAsync(id))?.Remaining ?? Amount.MicroUsdc(0);
        if (remaining.IsZero || budget.MicroUnits > remaining.MicroUnits)
        {
            throw JsonRpcException.FromRefusal(
                new(
                    ErrorCodes.BudgetExceeded,
                    $"The channel's budget is {budget}, but the token has {remaining} left of its limit. Use a smaller budget, or raise the limit."
                )
            );
        }
    }

    private async Task<Dto.ChannelPayment> PayAsync(Dto.MicropaymentsChannelPay request, CancellationToken cancellationToken)
    {
        if (request.Amount == 0)
        {
            throw JsonRpcException.FromRefusal(new Refusal(ErrorCodes.InvalidAmount, "'amount' must be greater than zero."));
        }

        var (key, currency) = await ResolveChannelKeyAsync(request.ChannelId, cancellationToken);
        var requestId = request.RequestId ?? $"pay_{Guid.CreateVersion7():N}";
        var (id, handle) = ChannelId.Split(request.ChannelId);
        var send = new PayerChannelCommands.Send(key, requestId, request.Amount.ToAmount(currency), request.Memo, SessionId.FromNullable(request.SessionId), id)
        {
            Handle = handle,
        };
        var status = await actors.AskAsync<ActorKeys.PayerChannels, PaymentStatus>(send, PaymentTimeout, cancellationToken);
        return new Dto.ChannelPayment(request.ChannelId, status.RequestId, ApiResults.FormatEnum(status.Outcome), status.Cost.ToDecimal());
    }

    private async Task<Dto.Channel> TopUpAsync(Dto.MicropaymentsChannelTopUp request, CancellationToken cancellationToken)
    {
        var (key, currency) = await ResolveChannelKeyAsync(request.ChannelId, cancellationToken);
        if (ChannelId.Split(request.ChannelId).Handle is { } handle)
        {
            return await AskHandleAsync(new ChannelHandleCommands.TopUp(key, handle, request.Amount.ToAmount(currency)), cancellationToken);
        }

        var current = await actors.AskAsync<ActorKeys.PayerChannels, PayerChannelView>(new PayerChannelCommands.Get(key), cancellationToken: cancellationToken);
        var depositMicro = current.Deposit.MicroUnits + request.Amount.ToAmount(currency).MicroUnits;
        var topUp = new PayerChannelCommands.TopUp(current.ChannelKey, depositMicro, new(request.ChannelId))
        {
            ExpectedDepositMicro = current.Deposit.MicroUnits,
        };
        return ApiResults.From(
            await actors.AskAsync<ActorKeys.PayerChannels, PayerChannelView>(topUp, current.OnChain ? OnChainTimeout : null, cancellationToken)
        );
    }

    private async Task<Dto.Channel> CloseAsync(Dto.MicropaymentsChannelClose request, CancellationToken cancellationToken)
    {
        var (key, _) = await ResolveChannelKeyAsync(request.ChannelId, cancellationToken);
        if (ChannelId.Split(request.ChannelId).Handle is { } handle)
        {
            return await AskHandleAsync(new ChannelHandleCommands.Close(key, handle, RequestScope.Caller.TokenId), cancellationToken);
        }

        var close = new PayerChannelCommands.Close(key, new(request.ChannelId)) { TokenId = RequestScope.Caller.TokenId };
        return ApiResults.From(await actors.AskAsync<ActorKeys.PayerChannels, PayerChannelView>(close, PaymentTimeout, cancellationToken));
    }

    /// <summary>
    /// Finds the outgoing channel with the given id. Returns the channel's currency and the key that is used to send messages to the channel's actor.
    /// </summary>
    private async Task<(ChannelKey Key, Currency Currency)> ResolveChannelKeyAsync(string id, CancellationToken cancellationToken)
    {
        var (channel, handle) = ChannelId.Split(id);
        var channelId = channel.Value;
        if (_keyCache.TryGetValue(channelId, out var cached) && IsVisible(cached.Key.PayeePeerId))
        {
            return cached;
        }

        var totals = await GetTotalsAsync(cancellationToken);
        var found = totals.Paying.FirstOrDefault(c => c.ChannelId?.Value == channelId);
        if (found is null)
        {
            var isPayee = totals.Receiving.Any(c => c.ChannelId.Value == channelId);
            throw isPayee ? CreateNotPayerError() : CreateNotFoundError();
        }

        if (found.Phase == ChannelPhase.Closed && handle is null)
        {
            throw JsonRpcException.FromRefusal(new Refusal(ErrorCodes.ChannelNotFound, "The channel is closed. Open a new channel."));
        }

        if (_keyCache.Count < MaxCachedKeys)
        {
            _keyCache[channelId] = (found.ChannelKey, found.Deposit.Currency);
        }

        return (found.ChannelKey, found.Deposit.Currency);
    }

    private async Task<ChannelTotals> GetTotalsAsync(CancellationToken cancellationToken)
    {
        var (paying, receiving) = await actors.AskAsync<ActorKeys.Channels, ChannelTotals>(new GetChannelTotals(), cancellationToken: cancellationToken);

        // All callers pay through the same channels, but the peer's income concerns no token.
        return new(
            [.. paying.Where(c => IsVisible(c.ChannelKey.PayeePeerId))],
            [.. receiving.Where(c => RequestScope.Caller.Grant is null && IsVisible(c.PayerPeerId.Value))]
        );
    }

    private bool IsVisible(string peerId) => directory.ForToken().IsTrusted(peerId) == directory.IsTrusted(peerId);

    private static JsonRpcException CreateNotPayerError() =>
        JsonRpcException.FromRefusal(
            new Refusal(ErrorCodes.OperationDenied, "This peer is the channel's payee. Only the payer can pay, top up or close the channel.")
        );

    private static JsonRpcException CreateNotFoundError() =>
        JsonRpcException.FromRefusal(
            new Refusal(ErrorCodes.ChannelNotFound, "Channel not found. Call micropayments.channel.list to list this peer's channels.")
        );
}
