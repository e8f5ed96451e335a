using Hyperspace.Contracts.Money;

namespace Hyperspace.Contracts.Micropayments;

/// <summary>Commands that move a channel's remaining deposit to another chain, by settling the channel and opening a new one.</summary>
public static class TransferCommands
{
    /// <summary>
    /// Closes an outgoing channel, then opens a channel to the same payee on another chain. The new deposit equals the amount refunded from the old channel. No
    /// tokens are bridged between the chains. The refund goes to this peer's wallet on the source chain, and the new deposit comes from this peer's wallet on
    /// the target chain. The transfer resumes after a restart. This command is idempotent for the same channel and chain. Replies with
    /// <see cref="ChannelTransferView"/> once the transfer is persisted, or with a <see cref="Refusal"/>.
    /// </summary>
    public sealed record Begin(ChannelId ChannelId, ulong ToChainId);

    /// <summary>Gets the status of a transfer. Replies with <see cref="ChannelTransferView"/>, or with a NOT_FOUND <see cref="Refusal"/>.</summary>
    public sealed record Get(ChannelId ChannelId);
}

/// <summary>The current step of a channel transfer.</summary>
public enum TransferStep
{
    /// <summary>The original channel is being closed on the source chain.</summary>
    Closing,

    /// <summary>The original channel is closed, and the new channel is being opened.</summary>
    Opening,

    /// <summary>The payee has confirmed the new channel.</summary>
    Done,

    /// <summary>The transfer stopped because of an error. Any refund from the original channel stays in this peer's wallet.</summary>
    Failed,
}

/// <summary>The status of a channel transfer between chains.</summary>
/// <param name="ChannelId">The ID of the original channel, which the transfer closes.</param>
/// <param name="FromChainId">The EIP-155 ID of the source chain.</param>
/// <param name="ToChainId">The EIP-155 ID of the target chain.</param>
/// <param name="Step">The current step of the transfer.</param>
/// <param name="Moved">The refunded amount, which becomes the new deposit. Zero until the original channel is closed.</param>
/// <param name="NewChannelId">The ID of the new channel, or null until it is open.</param>
/// <param name="Error">The reason that the transfer failed or is delayed.</param>
public sealed record ChannelTransferView(
    ChannelId ChannelId,
    ulong FromChainId,
    ulong ToChainId,
    TransferStep Step,
    Amount Moved,
    ChannelId? NewChannelId,
    string? Error
);
