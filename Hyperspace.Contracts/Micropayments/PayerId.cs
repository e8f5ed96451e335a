namespace Hyperspace.Contracts.Micropayments;

/// <summary>
/// Identifies a payer by its peer ID. If only the payer's wallet address is known, the ID is <c>eip155:{chainId}:{0x…}</c> in lowercase. Callers of free tools
/// also have a payer ID.
/// </summary>
/// <param name="Value">The string form used in the API and in journals.</param>
public readonly record struct PayerId(string Value)
{
    /// <inheritdoc/>
    public override string ToString() => Value;
}
