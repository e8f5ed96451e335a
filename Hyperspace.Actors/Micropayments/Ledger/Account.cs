using System.Globalization;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.State;

namespace Hyperspace.Actors.Micropayments.Ledger;

/// <summary>
/// A ledger account, identified by name. A positive (debit) balance is an asset, a receivable or an expense. A negative (credit) balance is a liability or
/// income.
/// </summary>
internal readonly record struct Account
{
    /// <summary>The maximum length of an account name, in characters.</summary>
    public const int MaxLength = 256;

    /// <summary>The name prefix of <see cref="Peer"/> accounts.</summary>
    public const string PeerPrefix = "peer:";

    /// <summary>The name prefix of <see cref="Claimable"/> accounts.</summary>
    public const string ClaimablePrefix = "claimable:";

    /// <summary>The name prefix of <see cref="Session"/> accounts.</summary>
    public const string SessionPrefix = "session:";

    private Account(string name) => Name = name;

    /// <summary>The account name, such as <c>peer:12D3KooW…</c>.</summary>
    public string Name { get; }

    /// <summary>Whether the account records spending, with or without a session.</summary>
    public bool IsExpense => this == Expense || Name.StartsWith(SessionPrefix, StringComparison.Ordinal);

    /// <summary>The account for all income (credit balance).</summary>
    public static Account Income { get; } = new("income");

    /// <summary>The account for spending that does not belong to any session. It has a positive (debit) balance.</summary>
    public static Account Expense { get; } = new("expense");

    /// <summary>
    /// The ledger account for payments that use neither a payment channel nor a blockchain. Money received is positive, and money paid is negative. The peer's
    /// owner records these payments manually.
    /// </summary>
    public static Account Cash { get; } = new("cash");

    /// <summary>The account for Stripe card payments (negative balance).</summary>
    public static Account Card { get; } = new("card");

    /// <summary>
    /// Returns a counterparty's account. The balance is positive if the counterparty owes this peer, and negative if this peer owes the counterparty.
    /// </summary>
    /// <param name="counterparty">A peer ID, or <c>eip155:{chainId}:{0x…}</c> for a counterparty that is identified only by its address.</param>
    public static Account Peer(string counterparty) => Create(PeerPrefix, counterparty);

    /// <summary>Returns the account for earnings from a payer that an escrow holds until this peer claims them. The balance is positive.</summary>
    public static Account Claimable(string payer) => Create(ClaimablePrefix, payer);

    /// <summary>
    /// Returns a payment channel's clearing account, which temporarily holds the amounts that pass through the channel. For an incoming channel, the account
    /// holds unused prepayments, as a negative balance. For an outgoing channel, the balance is positive. It includes the vouchers that the payee has not yet
    /// accepted or rejected. It also includes any money that the payee kept without reporting it.
    /// </summary>
    public static Account Channel(ChannelId id) => Create("channel:", id.Value);

    /// <summary>Returns the debit account that records a session's spending.</summary>
    public static Account Session(SessionId id) => Create(SessionPrefix, id.GetRoot().Value);

    /// <summary>Returns the account for this peer's deposits in an escrow contract. Deposits make the balance positive.</summary>
    /// <param name="chainId">The EIP-155 chain ID.</param>
    /// <param name="address">The 20-byte address of the escrow contract.</param>
    public static Account Escrow(ulong chainId, ReadOnlySpan<byte> address) => Create("escrow:", FormatAddress(chainId, address));

    /// <summary>
    /// Returns the account for a token in this peer's wallet. Inflows are positive, and outflows are negative. Only transfers that result from this peer's own
    /// activity are recorded.
    /// </summary>
    /// <param name="chainId">The EIP-155 chain ID.</param>
    /// <param name="token">The 20-byte address of the token contract.</param>
    public static Account Wallet(ulong chainId, ReadOnlySpan<byte> token) => Create("wallet:", FormatAddress(chainId, token));

    /// <summary>Returns the wallet account for the chain's native currency (<c>WEI</c>). See <see cref="Wallet(ulong, ReadOnlySpan{byte})"/>.</summary>
    public static Account Wallet(ulong chainId) => Create("wallet:", string.Create(CultureInfo.InvariantCulture, $"{chainId}:native"));

    /// <summary>Returns the account for the tokens that went to an address outside this peer's wallet. The balance is positive.</summary>
    public static Account Address(ulong chainId, ReadOnlySpan<byte> address) => Create("address:", FormatAddress(chainId, address));

    /// <summary>Returns the account for the transaction fees paid on a chain. Fees are positive amounts in <c>WEI</c>.</summary>
    public static Account Gas(ulong chainId) => Create("gas:", chainId.ToString(CultureInfo.InvariantCulture));

    /// <summary>Formats the ID of a counterparty that is identified only by its address: <c>eip155:{chainId}:{0x…}</c>.</summary>
    public static string FormatAccountId(ulong chainId, ReadOnlySpan<byte> address) => "eip155:" + FormatAddress(chainId, address);

    /// <inheritdoc/>
    public override string ToString() => Name;

    private static Account Create(string prefix, string rest)
    {
        if (rest.Length is > 0 and <= MaxLength - 16)
        {
            return new Account(prefix + rest);
        }

        throw new ArgumentException(
            $"A ledger account name must not be empty after its prefix, and must be at most {MaxLength} characters long.",
            nameof(rest)
        );
    }

    private static string FormatAddress(ulong chainId, ReadOnlySpan<byte> address) =>
        string.Create(CultureInfo.InvariantCulture, $"{chainId}:{Hex.Encode(address)}");
}
