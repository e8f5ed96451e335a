namespace Hyperspace.Actors.Tools.Shop;

/// <summary>The reason that a <c>batch-settlement</c> payment was rejected.</summary>
/// <param name="Reason">The error code from the x402 specification, without the scheme's prefix.</param>
/// <param name="Detail">An explanation of the problem and its remedy.</param>
internal sealed record BatchProblem(string Reason, string Detail)
{
    /// <summary>The full x402 error code. Clients compare it exactly to decide whether they can recover.</summary>
    public string Code => "invalid_batch_settlement_evm_" + Reason;
}
