using Hyperspace.Actors.Configuration;

namespace Hyperspace.Actors.Chain;

/// <summary>A chain with built-in defaults, which can be selected by name.</summary>
/// <param name="Name">The common name of the chain.</param>
/// <param name="ChainId">The EIP-155 chain ID.</param>
/// <param name="Token">The chain's native USDC token issued by Circle, or null if the operator must configure a token.</param>
/// <param name="Confirmations">The default number of confirmations after which a transaction is final.</param>
public sealed record KnownChain(string Name, ulong ChainId, ChainToken? Token, int Confirmations);

/// <summary>The built-in chains. The list has no escrow addresses, because this project has not deployed an escrow contract. See docs/payments.md.</summary>
public static class KnownChains
{
    /// <summary>All built-in chains.</summary>
    public static IReadOnlyList<KnownChain> All { get; } =
    [
        new("base", 8453, Usdc("0x833589fCD6eDb6E08f4c7C32D4f71b54bdA02913"), 5),
        new("arbitrum", 42161, Usdc("0xaf88d065e77c8cC2239327C5EDb3A432268e5831"), 20),
        new("a1", 808080, null, 2),
    ];

    /// <summary>Returns the chain with the specified name, ignoring case, or null if there is none.</summary>
    public static KnownChain? Find(string name) => All.FirstOrDefault(chain => chain.Name.Equals(name, StringComparison.OrdinalIgnoreCase));

    private static ChainToken Usdc(string address) => new(EvmAddress.TryParse(address)!, "USD Coin", "2", "USDC");
}
