using System.Text.Json;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Files;
using Hyperspace.Client;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Tools;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Dto = Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Methods;

/// <summary>Implements the <c>micropayments.fetch</c> and <c>bridge.settleMPP</c> API methods.</summary>
internal sealed class FetchMethods(PeerActors actors, FileStore store, TimeProvider time) : IApiMethods
{
    // A fetch sends its request up to six times and calls Stripe twice, with session and journal operations in between.
    private const int MaxRequests = 8;

    private const string Pending = "pending";
    private const string Refused = "refused";
    private const string Paid = "paid";

    // A settlement has the first of these statuses that any of its transfers has.
    private static readonly string[] StatusPrecedence = [Pending, Refused, Paid];
    private static readonly TimeSpan TimeoutMargin = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan DefaultTransferWait = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(250);

    public IEnumerable<ApiMethod> All() =>
        [
            ApiMethod.Create(
                async (Dto.MicropaymentsFetch request, CancellationToken ct) =>
                {
                    var file = request.Body is { } body ? FindBodyFile(body) : null;
                    var fetch = new FetchCommands.Fetch(
                        new SessionId(request.SessionId),
                        request.Url,
                        request.Method,
                        request.Headers ?? new Dictionary<string, string>(),
                        file is null ? request.Body.ToText() : null,
                        request.MaxPrice.ToAmount(request.Currency),
                        request.IdempotencyKey ?? CreateIdempotencyKey(),
                        ToTimeout(request.TimeoutMs)
                    );
                    return await FetchAsync(fetch with { BodyFile = file }, ct);
                }
            ),
            ApiMethod.Create((Dto.BridgeSettleMpp request, CancellationToken ct) => SettleAsync(request, ct)),
        ];

    // The seller would be paid for a reference that it cannot read.
    private static FileRef? FindBodyFile(JsonElement body) =>
        FileRef.Parse(body) is var file && file is null && FileRef.FindAll(body.GetRawText()).Count > 0
            ? throw JsonRpcException.BadParams("A file can only be the whole 'body'. Nothing was sent. Encode it as the server expects, such as in base64.")
            : file;

    private static TimeSpan ToTimeout(int? milliseconds) => milliseconds is { } ms ? TimeSpan.FromMilliseconds(ms) : ToolCommands.DefaultTimeout;

    private async Task<Dto.SessionSettlement> SettleAsync(Dto.BridgeSettleMpp request, CancellationToken ct)
    {
        // Debts are stated in fiat currency, but prices are in the corresponding stablecoin.
        var max = request.Amount.ToAmount(request.Currency == "USD" ? Currency.Usdc.Code : request.Currency);
        var session = await actors.GetTotalsAsync(request.SessionId, ct);
        var timeout = ToTimeout(request.TimeoutMs);
        var key = request.IdempotencyKey ?? CreateIdempotencyKey();
        var debts = new SessionDebts(actors, session, key, ct);
        if (request.Url is null)
        {
            await debts.PayAsync(max);
        }

        var problems = debts.Problems.ConvertAll(problem => problem.Message);
        var wait = request.TimeoutMs is null ? DefaultTransferWait : timeout;
        if (request.Url is null && await WaitForTransfersAsync(debts, problems, wait, ct) is { } settlement)
        {
            return settlement;
        }

        var unpaid = request.Url is { } url
            ? new FetchCommands.Fetch(session.Id, url, "GET", new Dictionary<string, string>(), null, max, key, timeout)
            : await actors.AskAsync<ActorKeys.Fetches, object>(new FetchCommands.GetUnpaid(session.Id, key), cancellationToken: ct);
        if (unpaid is not FetchCommands.Fetch fetch)
        {
            var failure = unpaid is Refusal { Code: not ErrorCodes.NotFound } refusal ? refusal : debts.Problems.FirstOrDefault();
            return failure is null ? new("none", 0, [], null, []) : throw JsonRpcException.FromRefusal(failure);
        }

        var response = await FetchAsync(fetch with { MaxPrice = max, Timeout = timeout }, ct);
        var paidAmount = response.Payment == Paid ? response.Receipt!.Amount : 0;
        return new Dto.SessionSettlement(response.Payment, paidAmount, [], response, problems);
    }

    /// <summary>Waits until no transfer is pending or the time is up. Returns null if there are no transfers.</summary>
    private async Task<Dto.SessionSettlement?> WaitForTransfersAsync(SessionDebts debts, List<string> problems, TimeSpan wait, CancellationToken ct)
    {
        var started = time.GetTimestamp();
        while (await debts.GetTransfersAsync() is { Count: > 0 } transfers)
        {
            var byStatus = transfers.ToLookup(transfer => ToPaymentStatus(transfer.Status));
            var status = StatusPrecedence.First(byStatus.Contains);
            if (status != Pending || time.GetElapsedTime(started) >= wait)
            {
                var paidAmount = byStatus[Paid].Sum(transfer => transfer.Amount.ToDecimal());
                return new Dto.SessionSettlement(status, paidAmount, transfers.ConvertAll(WalletTransferMethods.ToApi), null, problems);
            }

            await Task.Delay(PollInterval, time, ct);
        }

        return null;
    }

    private static string ToPaymentStatus(TokenTransferStatus status) =>
        status switch
        {
            TokenTransferStatus.Pending => Pending,
            TokenTransferStatus.Failed => Refused,
            _ => Paid,
        };

    private async Task<Dto.Fetched> FetchAsync(FetchCommands.Fetch fetch, CancellationToken cancellationToken)
    {
        FileRef[] sent = fetch.BodyFile is { } body ? [body] : [];
        using var pin = store.Pin(sent);
        if (store.Validate(sent, actors.Scope) is { } denied)
        {
            throw JsonRpcException.FromRefusal(denied);
        }

        var response = await actors.AskAsync<ActorKeys.Fetches, FetchResponse>(fetch, (fetch.Timeout * MaxRequests) + TimeoutMargin, cancellationToken);
        return await store.GrantAsync(response.File is { } file ? [file] : [], FileHolder.For(actors.Scope)) is { } failure
            ? throw JsonRpcException.FromRefusal(failure with { Message = $"{failure.Message} Retry only with idempotency key '{fetch.IdempotencyKey}'." })
            : ToApi(response);
    }

    private static string CreateIdempotencyKey() => Guid.CreateVersion7().ToString("N");

    private static Dto.Fetched ToApi(FetchResponse response) =>
        new(
            response.Status,
            response.Headers,
            response.Body,
            response.File is { } file ? ApiJson.From(file.ToJson()) : null,
            ApiResults.FormatEnum(response.Payment),
            response.Receipt is { } receipt ? ToApi(receipt) : null,
            response.IdempotencyKey,
            ApiResults.ToMilliseconds(response.Duration),
            response.Reason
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
