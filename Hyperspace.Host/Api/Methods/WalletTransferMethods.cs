using System.Globalization;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Dto = Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Methods;

/// <summary>Implements the API methods for token transfers and debt payments.</summary>
internal sealed class WalletTransferMethods(PeerActors actors) : IApiMethods
{
    // The actor queries the chain, the facilitator and the creditors before it replies.
    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(5);

    public IEnumerable<ApiMethod> All() =>
        [
            ApiMethod.Create(
                async (Dto.WalletSend request, CancellationToken ct) =>
                {
                    var to = EvmAddress.TryParse(request.To) ?? throw JsonRpcException.BadParams("'to' must be 0x and 40 hex digits, with a valid checksum.");
                    var micro = request.Amount.ToAmount(Currency.Usdc.Code).MicroUnits;
                    var chainId = ulong.TryParse(request.ChainId, NumberStyles.None, CultureInfo.InvariantCulture, out var id)
                        ? id
                        : throw JsonRpcException.BadParams("'chainId' must contain only decimal digits.");
                    var order = new TransferOrder(request.Id, chainId, EvmAddress.Checksummed(to), micro, ParsePeer(request.Creditor, "creditor"));
                    var send = new TokenTransferCommands.Send(order, request.Approval);
                    return ToApi(await actors.AskAsync<ActorKeys.TokenTransfers, TokenTransferView>(send, Timeout, ct));
                }
            ),
            ApiMethod.Create(
                async (Dto.WalletTransfers request, CancellationToken ct) =>
                {
                    var list = await actors.AskAsync<ActorKeys.TokenTransfers, TokenTransferList>(new TokenTransferCommands.List(request.Id), null, ct);
                    return ApiResults.MapAll(list.Transfers, ToApi);
                }
            ),
            ApiMethod.Create(
                async (Dto.LedgerDebts request, CancellationToken ct) =>
                {
                    var query = new TokenTransferCommands.GetDebts(ParsePeer(request.Peer, "peer"));
                    return ApiResults.MapAll((await actors.AskAsync<ActorKeys.TokenTransfers, DebtList>(query, Timeout, ct)).Debts, ToApi);
                }
            ),
        ];

    private static string? ParsePeer(string? text, string parameter) => text is null ? null : PeerIdParameter.Normalize(text, parameter);

    private static Dto.Debt ToApi(DebtView d) => new(d.Creditor, d.Owed.Currency.Code, d.Owed.ToDecimal(), d.Payable.ToDecimal(), d.ChainId, d.To, d.Problem);

    public static Dto.WalletTransfer ToApi(TokenTransferView t) =>
        new(
            t.Order.Id,
            t.Order.ChainId,
            t.Order.To,
            t.Amount.ToDecimal(),
            t.Amount.Currency.Code,
            t.Order.Creditor,
            t.Status.ToString().ToLowerInvariant(),
            t.TransactionHash,
            t.Error
        );
}
