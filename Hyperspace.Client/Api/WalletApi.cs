using System.ComponentModel.DataAnnotations;

namespace Hyperspace.Client.Api;

/// <summary>Returns the wallet's address, and its balances, deposits and earnings on each configured chain. Queries each chain's RPC node.</summary>
[Method("wallet.get", Allow.Dashboard, ResultText.Trusted), Repeatable]
public sealed record WalletGet : IRequest<WalletSummary>;

/// <summary>
/// Applies the peer's chains.json without a restart. Fails with CONFLICT if the file removes or replaces a chain, token or escrow that the peer is using.
/// </summary>
[Method("wallet.reloadChains", Allow.Owner, ResultText.Trusted), Repeatable]
public sealed record WalletReloadChains : IRequest<ReloadedChains>;

/// <summary>The result of reloading chains.json.</summary>
/// <param name="RestartRequired">
/// Whether a restart is required because the peer is a cluster. Cluster processes apply new chain settings only when they restart.
/// </param>
public sealed record ReloadedChains(bool RestartRequired);

/// <summary>
/// Deploys Hyperspace's own escrow contract at its deterministic address, unless it is already deployed. The wallet pays for gas. The call fails if the
/// transaction is not final within a minute. A retry then waits for the same transaction. The peer uses the escrow only if chains.json lists it.
/// </summary>
/// <param name="ChainId">The EIP-155 ID of a configured chain.</param>
[Method("wallet.deployEscrow", Allow.Owner, ResultText.Trusted), Repeatable]
public sealed record WalletDeployEscrow([Range(1, int.MaxValue)] int ChainId) : IRequest<DeployedEscrow>;

/// <summary>Hyperspace's own escrow on a chain.</summary>
/// <param name="Address">The escrow's address, which is the same on every chain.</param>
/// <param name="TransactionHash">The hash of the deployment, or null if the escrow already existed.</param>
public sealed record DeployedEscrow(string Address, string? TransactionHash);

/// <summary>The peer's wallet.</summary>
/// <param name="Address">The wallet's address, with an EIP-55 checksum.</param>
/// <param name="Chains">The configured chains, with the preferred chain first.</param>
/// <param name="DailyLimit">The maximum that the peer pays per day, in USDC.</param>
/// <param name="ChainsFile">The path of the file that configures the chains, or null in a cluster. The file might not exist.</param>
/// <param name="Problems">Problems that do not belong to a configured chain.</param>
public sealed record WalletSummary(string Address, IReadOnlyList<WalletChain> Chains, decimal DailyLimit, string? ChainsFile, IReadOnlyList<string> Problems);

/// <summary>The wallet's funds on one chain. All amounts except gas are in the chain's currency.</summary>
/// <param name="Chain">The name of the chain.</param>
/// <param name="ChainId">The EIP-155 chain ID.</param>
/// <param name="Testnet">Whether the chain is a built-in testnet, whose tokens have no value.</param>
/// <param name="Currency">The currency of the chain's token.</param>
/// <param name="Balance">The tokens in the wallet, or null if the chain cannot be queried.</param>
/// <param name="Gas">The native coins (ETH) in the wallet, or null if the chain cannot be queried.</param>
/// <param name="Payout">The address that receives the earnings of new channels, or null if the wallet receives them.</param>
/// <param name="Facilitator">Whether a facilitator is configured to pay for gas.</param>
/// <param name="WithdrawDelaySeconds">The minimum time that a buyer must wait before withdrawing a deposit without this peer's consent, in seconds.</param>
/// <param name="Channels">The funds in payment channels. Null only in the output of 'hyperspace wallet balance' for a stopped peer.</param>
/// <param name="Problems">Problems with this chain, each with its remedy.</param>
public sealed record WalletChain(
    string Chain,
    ulong ChainId,
    bool Testnet,
    string Currency,
    decimal? Balance,
    decimal? Gas,
    string? Payout,
    bool Facilitator,
    long WithdrawDelaySeconds,
    ChannelFunds? Channels,
    IReadOnlyList<string> Problems
);

/// <summary>The totals of a peer's funded channels on one chain.</summary>
/// <param name="Deposits">The unspent deposits in this peer's open channels to sellers.</param>
/// <param name="Withdrawing">The unspent deposits that are being returned to the wallet.</param>
/// <param name="Claimable">The earnings that are still in escrow.</param>
/// <param name="Paid">The earnings that have been paid out.</param>
public sealed record ChannelFunds(decimal Deposits, decimal Withdrawing, decimal Claimable, decimal Paid);
