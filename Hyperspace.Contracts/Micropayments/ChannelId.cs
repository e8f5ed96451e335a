namespace Hyperspace.Contracts.Micropayments;

/// <summary>
/// The global ID of a payment channel: <c>0x</c> followed by 64 lowercase hex digits. Unlike a <see cref="ChannelKey"/>, this ID is used by other peers and by
/// escrow contracts.
/// </summary>
/// <param name="Value">The string form used in the API and in journals.</param>
public readonly record struct ChannelId(string Value)
{
    /// <summary>Converts a string to a channel ID. Returns null if the string is null.</summary>
    public static ChannelId? FromNullable(string? text) => text is null ? null : new ChannelId(text);

    /// <summary>Splits an ID of the API into the channel's ID and the name of a handle, which is null for a whole channel.</summary>
    public static (ChannelId Channel, string? Handle) Split(string text) =>
        text.Split('-', 2) is [var channel, var handle] ? (new(channel), handle) : (new(text), null);

    /// <summary>Returns the ID by which the API names a handle of this channel. It is never sent to the payee.</summary>
    public ChannelId WithHandle(string handle) => new($"{Value}-{handle}");

    /// <inheritdoc/>
    public override string ToString() => Value;
}
