using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Micropayments.Mpp;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Contracts.Micropayments;

namespace Hyperspace.Actors.Micropayments.Charge;

/// <summary>Checks x402 <c>upto</c> payments against their chain.</summary>
internal sealed class PermitCheck(IEvmNodes nodes)
{
    private const int AbiWordSize = 32;

    /// <summary>Checks that a verified Permit2 authorization could be settled now. Returns null if it could.</summary>
    /// <param name="authorization">The authorization.</param>
    /// <param name="unsettledMicro">The payer's unsettled total, which the allowance must also cover.</param>
    /// <exception cref="IOException">The chain cannot be queried.</exception>
    public async Task<PaymentProblem?> CheckAsync(ChargeAuthorization authorization, ulong unsettledMicro)
    {
        var node = nodes.FindNode(authorization.ChainId)!;
        var permit2 = Permit2Authorization.Permit2;
        var micro = authorization.Value.MicroUnits;
        var query = TokenCalls.Allowance(Hex.Parse(authorization.From), permit2.Span);
        var word = await node.CallAsync(Hex.Parse(authorization.Token), query, CancellationToken.None).ConfigureAwait(false);
        if (word.Length != AbiWordSize)
        {
            throw new IOException("The node returned an invalid allowance.");
        }

        var allowance = new AbiWords(word).UInt256(0);
        if (allowance < micro + unsettledMicro)
        {
            var detail =
                $"Permit2 may spend {allowance} of the payer's token units, but this payment and the unsettled ones need {micro + unsettledMicro}. "
                + $"Nothing was charged. Approve {Hex.Checksummed(permit2.Span)} on the token, then try again.";
            return PaymentProblem.Insufficient(detail) with { Status = 412, X402Error = "permit2_allowance_required" };
        }

        var simulation = await new ChargeChainReader(node, authorization, micro).SimulateAsync().ConfigureAwait(false);
        if (simulation.Revert is null)
        {
            return null;
        }

        return PaymentProblem.NotVerified(
            $"The chain rejects this permit. Nothing was charged. Check that the wallet holds {authorization.Value}, and sign a permit with a new nonce."
        );
    }
}
