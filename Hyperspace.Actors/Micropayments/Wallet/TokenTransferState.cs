using System.Collections.Immutable;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Micropayments.Wallet.Journal;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Micropayments.Wallet;

/// <summary>A transfer from this peer's wallet, as an EIP-3009 authorization. This record is also the event that persists each change.</summary>
/// <param name="Order">The owner's instruction.</param>
/// <param name="Token">The token's address (<c>0x…</c>).</param>
/// <param name="Currency">The token's currency.</param>
/// <param name="Nonce">The authorization's nonce (<c>0x…</c>). The token executes a nonce at most once.</param>
/// <param name="FirstBlock">A confirmed block from before the authorization was signed.</param>
/// <param name="ValidBefore">The block time at which the authorization expires, in Unix seconds.</param>
internal sealed record TokenTransfer(TransferOrder Order, string Token, Currency Currency, string Nonce, ulong FirstBlock, ulong ValidBefore)
{
    /// <summary>The address that the creditor quoted, or null for a plain transfer.</summary>
    public DebtAddress? DebtAddress { get; init; }

    public TokenTransferStatus Status { get; init; }

    public string? TransactionHash { get; init; }

    /// <summary>The transaction hash that the facilitator reported, or null. It is unverified.</summary>
    public string? ReportedHash { get; init; }

    /// <summary>The reason that the transfer failed or is delayed. The reason for a delay is not persisted.</summary>
    public string? Error { get; init; }

    public Amount Amount => new(Order.AmountMicro, Currency);

    /// <summary>Whether no work remains. A debt payment is not finished by its confirmation alone.</summary>
    public bool IsFinished =>
        Status switch
        {
            TokenTransferStatus.Pending => false,
            TokenTransferStatus.Confirmed => Order.Creditor is null,
            _ => true,
        };

    public TokenTransferView ToView() => new(Order, Amount, Status, TransactionHash, Error);
}

/// <summary>The retained token transfers, oldest first. This type is immutable and does no I/O.</summary>
internal sealed record TokenTransferState(ImmutableList<TokenTransfer> Transfers)
{
    public static TokenTransferState Empty { get; } = new([]);

    /// <summary>The journal format of the events and snapshots (<c>wallet_journal.proto</c>).</summary>
    public static JournalFormat Format { get; } =
        new JournalFormat().Map<TokenTransfer, TokenTransferV1>("token-transfer:1").Map<TokenTransferState, TokenTransfersV1>("token-transfers:1");

    public IEnumerable<TokenTransfer> Unfinished => Transfers.Where(transfer => !transfer.IsFinished);

    public TokenTransfer? Find(string id) => Transfers.Find(transfer => transfer.Order.Id == id);

    /// <summary>Returns the latest debt payment to a creditor, or null if there is none.</summary>
    public TokenTransfer? FindLastPayment(string? creditor) => creditor is null ? null : Transfers.FindLast(transfer => transfer.Order.Creditor == creditor);

    /// <summary>
    /// Decides whether an order starts a new transfer, and returns null if it does. Otherwise returns the reply: the existing transfer's view, or a
    /// refusal.
    /// </summary>
    /// <param name="order">The order.</param>
    /// <param name="lastPayment">
    /// The result of <see cref="FindLastPayment"/> from before the debt was read. If a newer payment exists, the debt is stale and the order is refused.
    /// </param>
    /// <param name="isManual">Whether the order comes from the user, who may repeat an interrupted command with a new ID.</param>
    public object? Decide(TransferOrder order, TokenTransfer? lastPayment, bool isManual = true)
    {
        if (Find(order.Id) is { } known)
        {
            if (known.Order == order)
            {
                return known.ToView();
            }

            return new Refusal(ErrorCodes.Conflict, $"The key '{order.Id}' belongs to a different transfer. Nothing was sent. Use a new key.");
        }

        if (FindLastPayment(order.Creditor) is { } last && (!last.IsFinished || last != lastPayment))
        {
            return new Refusal(
                ErrorCodes.PaymentPending,
                $"Another payment of {last.Amount} to this creditor has started. Nothing more was sent. See 'hyperspace wallet transfers'."
            );
        }

        if (isManual && Unfinished.Any(DiffersOnlyInId))
        {
            return new Refusal(
                ErrorCodes.PaymentPending,
                $"A transfer of the same amount to {order.To} is pending. Nothing more was sent. See 'hyperspace wallet transfers'."
            );
        }

        if (Unfinished.Count() >= WalletLimits.MaxUnfinishedTransfers)
        {
            return new Refusal(
                ErrorCodes.RateLimited,
                $"Too many transfers are unfinished (maximum {WalletLimits.MaxUnfinishedTransfers}). Nothing was sent. See 'hyperspace wallet transfers'."
            );
        }

        return null;

        bool DiffersOnlyInId(TokenTransfer other) => other.Order with { Id = order.Id } == order;
    }

    /// <summary>Returns the state with a new or updated transfer.</summary>
    public TokenTransferState Apply(TokenTransfer transfer)
    {
        var index = Transfers.FindIndex(known => known.Order.Id == transfer.Order.Id);
        var all = index < 0 ? Transfers.Add(transfer) : Transfers.SetItem(index, transfer);
        if (all.Count > WalletLimits.MaxRetainedTransfers)
        {
            var oldestFinished = all.FindIndex(known => known.IsFinished);
            all = all.RemoveAt(oldestFinished);
        }

        return new TokenTransferState(all);
    }
}
