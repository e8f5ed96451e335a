using Hyperspace.Actors.Engine;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.State;
using Hyperspace.Host.Api.JsonRpc;
using Dto = Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Methods;

/// <summary>
/// Implements the <c>micropayments.fetch</c> and <c>bridge.settleMPP</c> API methods. A client can use <c>bridge.settleMPP</c> to pay for and resend an HTTP
/// request that an earlier fetch left unpaid.
/// </summary>
internal static class FetchMethods
{
    // A fetch sends its request up to six times and calls Stripe twice, with session and journal operations in between.
    private const int MaxRequests = 8;
    private static readonly TimeSpan TimeoutMargin = TimeSpan.FromSeconds(60);

    public static IEnumerable<ApiMethod> All(PeerActors actors) =>
        [
            ApiMethod.Create(
                async (Dto.MicropaymentsFetch request, CancellationToken ct) =>
                {
                    var fetch = new FetchCommands.Fetch(
                        new SessionId(request.SessionId),
                        request.Url,
                        request.Method,
                        request.Headers ?? new Dictionary<string, string>(),
                        request.Body.ToText(),
                        request.MaxPrice.ToAmount(request.Currency),
                        request.IdempotencyKey ?? CreateIdempotencyKey(),
                        TimeSpan.FromMilliseconds(request.TimeoutMs)
                    );
                    return await FetchAsync(actors, fetch, ct);
                }
            ),
            ApiMethod.Create(
                async (Dto.BridgeSettleMpp request, CancellationToken ct) =>
                {
                    // Debts are stated in fiat currency, but prices are in the corresponding stablecoin.
                    var owed = request.Amount.ToAmount(request.Currency == "USD" ? Currency.Usdc.Code : request.Currency);
                    var (session, timeout) = ((await actors.GetSessionAsync(request.SessionId, ct)).Id, TimeSpan.FromMilliseconds(request.TimeoutMs));
                    var key = request.IdempotencyKey ?? CreateIdempotencyKey();
                    var fetch = request.Url is { } url
                        ? new FetchCommands.Fetch(session, url, "GET", new Dictionary<string, string>(), null, owed, key, timeout)
                        : await actors.AskAsync<ActorKeys.Fetches, FetchCommands.Fetch>(new FetchCommands.GetUnpaid(session, key), cancellationToken: ct);
                    return await FetchAsync(actors, fetch with { MaxPrice = owed, Timeout = timeout }, ct);
                }
            ),
        ];

    private static async Task<Dto.Fetched> FetchAsync(PeerActors actors, FetchCommands.Fetch fetch, CancellationToken cancellationToken) =>
        ToApi(await actors.AskAsync<ActorKeys.Fetches, FetchResponse>(fetch, (fetch.Timeout * MaxRequests) + TimeoutMargin, cancellationToken));

    private static string CreateIdempotencyKey() => Guid.CreateVersion7().ToString("N");

    private static Dto.Fetched ToApi(FetchResponse response) =>
        new(
            response.Status,
            response.Headers,
            response.Body,
            response.IsBase64,
            response.IsTruncated,
            ApiResults.FormatEnum(response.Payment),
            response.Receipt is { } receipt ? ToApi(receipt) : null,
            response.IdempotencyKey,
            ApiResults.ToMilliseconds(response.Duration)
        );

    private static Dto.FetchReceipt ToApi(FetchReceipt receipt) =>
        new(
            receipt.Wire,
            receipt.ChainId,
            receipt.Payee,
            receipt.Amount.ToDecimal(),
            receipt.Amount.Currency.Code,
            receipt.Nonce,
            receipt.ValidBefore,
            receipt.Reference
        );
}
