using Hyperspace.Contracts.Money;

namespace Hyperspace.Contracts.Micropayments;

/// <summary>
/// A command for a handle: one caller's budget on the channel that all callers share. Replies with a <see cref="PayerChannelView"/> that has the handle's ID
/// and amounts, or with a <see cref="Refusal"/>.
/// </summary>
public interface IChannelHandleCommand : IPayerChannelMessage
{
    /// <summary>The name of the handle, which is unique for the payee and currency.</summary>
    string Handle { get; }
}

/// <summary>The commands for a channel's handles. <see cref="PayerChannelCommands.Send"/> pays from a handle.</summary>
public static class ChannelHandleCommands
{
    /// <summary>Opens a handle, and opens or tops up the channel if necessary. A retry with the same name returns the same handle.</summary>
    /// <param name="ChannelKey">The key of the payer channel.</param>
    /// <param name="Handle">The name of the handle.</param>
    /// <param name="Budget">The total that the handle may pay.</param>
    /// <param name="ChainId">The chain whose escrow must hold the budget, or null to make no deposit.</param>
    /// <param name="TokenId">The ID of the scoped token that owns the handle, or null.</param>
    public sealed record Open(ChannelKey ChannelKey, string Handle, Amount Budget, ulong? ChainId, string? TokenId) : IChannelHandleCommand;

    /// <summary>Adds an amount to a handle's budget.</summary>
    public sealed record TopUp(ChannelKey ChannelKey, string Handle, Amount Amount) : IChannelHandleCommand;

    /// <summary>Closes a handle. The last handle also closes an escrow channel that a handle funded. A token can close only its own handle.</summary>
    public sealed record Close(ChannelKey ChannelKey, string Handle, string? TokenId) : IChannelHandleCommand;

    /// <summary>Gets the state of a handle. A token cannot read another token's handle.</summary>
    public sealed record Get(ChannelKey ChannelKey, string Handle, string? TokenId) : IChannelHandleCommand;
}
