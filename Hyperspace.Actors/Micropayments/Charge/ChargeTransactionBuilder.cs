using Hyperspace.Actors.Chain;
using Hyperspace.Actors.Evm;
using Hyperspace.Contracts.Chain;

namespace Hyperspace.Actors.Micropayments.Charge;

/// <summary>
/// Builds the EIP-3009 <c>transferWithAuthorization</c> transaction that settles an authorization. Any account can send the transaction, but the funds can go
/// only to the payee.
/// </summary>
internal static class ChargeTransactionBuilder
{
    /// <summary>Creates the request for the transaction that settles a payment on chain.</summary>
    public static ChainCommands.Submit CreateIntent(ChargePayment payment)
    {
        var a = payment.Authorization;
        var transfer = new TransferAuthorization(Bytes(a.From), Bytes(a.To), a.Value.MicroUnits, a.ValidAfter, a.ValidBefore, Bytes(a.Nonce));
        return new ChainCommands.Submit(payment.IntentId, a.ChainId, a.Token, Hex.Encode(TokenCalls.TransferWithAuthorization(transfer, Bytes(a.Signature))));
    }

    private static byte[] Bytes(string text) => Hex.Parse(text);
}
