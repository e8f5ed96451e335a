using System.Text.Json.Nodes;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Micropayments.Mpp;
using Hyperspace.Actors.Micropayments.X402;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Contracts.Micropayments;

namespace Hyperspace.Actors.Micropayments.Charge;

/// <summary>Builds the contract call or the facilitator request that settles an authorization. The funds can go only to the signed recipient.</summary>
internal static class ChargeTransactionBuilder
{
    private const ulong FacilitatorTimeoutSeconds = 60;

    /// <summary>Returns the contract and the call data (<c>0x…</c>) that transfer an amount. EIP-3009 always transfers the authorized amount.</summary>
    public static (string To, string Data) CreateCall(ChargeAuthorization a, ulong micro)
    {
        if (a.Settler is null)
        {
            var transfer = TokenCalls.TransferWithAuthorization(ToTransfer(a), Hex.Parse(a.Signature));
            return (a.Token, Hex.Encode(transfer));
        }

        var settlement = Permit2Calls.Settle(ToPermit(a), micro, Hex.Parse(a.Signature));
        return (Hex.Encode(Permit2Authorization.UptoProxy.Span), Hex.Encode(settlement));
    }

    /// <summary>Creates a facilitator's settlement request. An MPP charge is sent as the equivalent x402 <c>exact</c> payment.</summary>
    public static (JsonObject Payload, JsonObject Requirements) CreateFacilitatorRequest(ChargePayment payment, ChainToken token)
    {
        var a = payment.Authorization;
        var signature = Hex.Parse(payment.Authorization.Signature);
        var exact = new X402Requirements(a.ChainId, payment.Micro, Hex.Parse(a.Token), Hex.Parse(a.To), FacilitatorTimeoutSeconds, token.Name, token.Version);
        if (a.Settler is not null)
        {
            return (UptoPayment.CreatePayload(ToPermit(a), signature), UptoPayment.CreateRequirements(exact, a.Settler));
        }

        var transfer = new SignedTransfer(ToTransfer(a), signature);
        return (new JsonObject { ["signature"] = a.Signature, ["authorization"] = transfer.ToJson() }, exact.ToJson());
    }

    private static TransferAuthorization ToTransfer(ChargeAuthorization a) =>
        new(Hex.Parse(a.From), Hex.Parse(a.To), a.Value.MicroUnits, a.ValidAfter, a.ValidBefore, Hex.Parse(a.Nonce));

    private static Permit2Authorization ToPermit(ChargeAuthorization a) =>
        new(ToTransfer(a), Hex.Parse(a.Token), Permit2Authorization.UptoProxy, Hex.Parse(a.Settler!));
}
