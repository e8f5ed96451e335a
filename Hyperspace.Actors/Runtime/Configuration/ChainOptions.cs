namespace Hyperspace.Actors.Runtime.Configuration;

/// <summary>The configuration of an EVM chain on which this peer settles payments.</summary>
public sealed record ChainOptions
{
    /// <summary>The name of the chain: <c>base</c>, <c>arbitrum</c>, <c>a1</c> or a custom name.</summary>
    public required string Name { get; init; }

    /// <summary>The EIP-155 chain id.</summary>
    public required ulong ChainId { get; init; }

    /// <summary>The URL of the chain's JSON-RPC endpoint. The URL may contain an API key, so it never appears in logs or responses.</summary>
    public required Uri RpcUrl { get; init; }

    /// <summary>
    /// The URL of an independent JSON-RPC endpoint that must confirm every read of an escrow, or null to trust <see cref="RpcUrl"/> alone. The URL is a secret.
    /// </summary>
    public Uri? SecondRpcUrl { get; init; }

    /// <summary>The token that payments are made in.</summary>
    public required ChainToken Token { get; init; }

    /// <summary>
    /// The 20-byte address of the escrow contract for this peer's own payment channels, or null if the chain has no such contract. The contract's EIP-712
    /// domain is <c>EVM Payment Channel</c>.
    /// </summary>
    public ReadOnlyMemory<byte>? Escrow { get; init; }

    /// <summary>
    /// The 20-byte address of the escrow contract that the mppx library uses for its <c>sessionLegacy</c> payment channels. Null if the chain has no such
    /// contract. The contract's EIP-712 domain is <c>Tempo Stream Channel</c>.
    /// </summary>
    public ReadOnlyMemory<byte>? LegacyEscrow { get; init; }

    /// <summary>Whether to use the standard x402 <c>batch-settlement</c> escrow, provided that the chain has that contract. Default: false.</summary>
    public bool UsesBatchEscrow { get; init; }

    /// <summary>
    /// The base URL of an x402 facilitator that submits transactions and pays their gas, or null to use no facilitator. The URL may contain an API key, so it
    /// never appears in logs or responses.
    /// </summary>
    public Uri? FacilitatorUrl { get; init; }

    /// <summary>The bearer token that is sent with every request to <see cref="FacilitatorUrl"/>, or null to send none. The token is a secret.</summary>
    public string? FacilitatorToken { get; init; }

    /// <summary>The 20-byte address that receives this peer's earnings, or null to receive them in the peer's wallet.</summary>
    public ReadOnlyMemory<byte>? PayoutAddress { get; init; }

    /// <summary>The time for which a payer must wait to withdraw a deposit without this peer's consent. Default: 7 days.</summary>
    public TimeSpan WithdrawDelay { get; init; } = TimeSpan.FromDays(7);

    /// <summary>The number of blocks that must follow a transaction's block before the transaction is considered final.</summary>
    public int Confirmations { get; init; } = 2;

    /// <summary>
    /// The highest fee per gas that this peer will pay, in wei, even if the node suggests more. While network fees are higher than this, the transaction waits.
    /// </summary>
    public ulong MaxFeePerGasWei { get; init; } = 500_000_000_000;

    /// <summary>Returns the chain's name. The other settings can hold secrets.</summary>
    public override string ToString() => Name;
}

/// <summary>An ERC-20 token that supports EIP-3009 authorizations. The token has 6 decimals, so amounts are counted in millionths (micro-units).</summary>
/// <param name="Address">The 20-byte address of the token contract.</param>
/// <param name="Name">The token's EIP-712 domain name.</param>
/// <param name="Version">The token's EIP-712 domain version.</param>
/// <param name="Currency">The currency code in this peer's ledger, for example <c>USDC</c>.</param>
public sealed record ChainToken(ReadOnlyMemory<byte> Address, string Name, string Version, string Currency);
