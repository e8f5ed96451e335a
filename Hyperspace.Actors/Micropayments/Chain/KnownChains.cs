using Hyperspace.Actors.Runtime.Configuration;

namespace Hyperspace.Actors.Micropayments.Chain;

/// <summary>A chain with built-in defaults, which can be selected by name.</summary>
/// <param name="Name">The common name of the chain.</param>
/// <param name="ChainId">The EIP-155 chain ID.</param>
/// <param name="Token">The chain's native USDC token issued by Circle, or null if the operator must configure a token.</param>
/// <param name="Confirmations">The default number of confirmations after which a transaction is final.</param>
public sealed record KnownChain(string Name, ulong ChainId, ChainToken? Token, int Confirmations)
{
    /// <summary>The chain's official public JSON-RPC endpoint, or null if it has none.</summary>
    public Uri? RpcUrl { get; init; }

    /// <summary>The x402 facilitator that the wallet commands select, or null for none. A peer uses only the facilitator in its configuration.</summary>
    public Uri? FacilitatorUrl { get; init; }

    /// <summary>The time that the default confirmations must span, however short the chain's blocks are.</summary>
    public TimeSpan ConfirmationTime { get; init; }

    /// <summary>Whether the chain's tokens have no value, or null if that is unknown.</summary>
    public bool? IsTestnet { get; init; }
}

/// <summary>The built-in chains. See docs/guides/wallet.md.</summary>
public static class KnownChains
{
    /// <summary>The environment variable whose URL replaces all built-in RPC and facilitator URLs. Tests set it so that they reach no public service.</summary>
    public const string UrlOverrideVariable = "HYPERSPACE_BUILT_IN_CHAIN_URL";

    /// <summary>The Base mainnet.</summary>
    public static KnownChain Base { get; } =
        new("base", ChainId: 8453, Usdc("0x833589fCD6eDb6E08f4c7C32D4f71b54bdA02913", "USD Coin"), Confirmations: 5)
        {
            ConfirmationTime = TimeSpan.FromSeconds(10),
            RpcUrl = PublicUrl("https://mainnet.base.org"),
            FacilitatorUrl = PublicUrl("https://x402.dexter.cash"),
            IsTestnet = false,
        };

    /// <summary>The Base Sepolia testnet.</summary>
    public static KnownChain BaseSepolia { get; } =
        new("base-sepolia", ChainId: 84532, Usdc("0x036CbD53842c5426634e7929541eC2318f3dCF7e", "USDC"), Confirmations: 5)
        {
            ConfirmationTime = TimeSpan.FromSeconds(10),
            RpcUrl = PublicUrl("https://sepolia.base.org"),
            FacilitatorUrl = PublicUrl("https://x402.org/facilitator"),
            IsTestnet = true,
        };

    /// <summary>All built-in chains.</summary>
    public static IReadOnlyList<KnownChain> All { get; } =
    [
        Base,
        BaseSepolia,
        new("arbitrum", ChainId: 42161, Usdc("0xaf88d065e77c8cC2239327C5EDb3A432268e5831", "USD Coin"), Confirmations: 20)
        {
            ConfirmationTime = TimeSpan.FromSeconds(5),
            RpcUrl = PublicUrl("https://arb1.arbitrum.io/rpc"),
            IsTestnet = false,
        },
        new("a1", ChainId: 808080, Token: null, Confirmations: 2),
    ];

    /// <summary>Returns the chain with the specified name, ignoring case, or null if there is none.</summary>
    public static KnownChain? Find(string name) => All.FirstOrDefault(chain => chain.Name.Equals(name, StringComparison.OrdinalIgnoreCase));

    /// <summary>Returns the chain with the specified EIP-155 ID, or null if there is none.</summary>
    public static KnownChain? Find(ulong chainId) => All.FirstOrDefault(chain => chain.ChainId == chainId);

    private static ChainToken Usdc(string address, string domainName) => new(EvmAddress.TryParse(address)!, domainName, "2", "USDC");

    private static Uri PublicUrl(string url)
    {
        var configured = Environment.GetEnvironmentVariable(UrlOverrideVariable);
        return new Uri(string.IsNullOrEmpty(configured) ? url : configured);
    }
}
