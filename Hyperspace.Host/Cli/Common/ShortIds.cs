using Hyperspace.Client.Api;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Common;

/// <summary>
/// Shortens the IDs that listings print on a terminal. An ID that a stranger chose stays complete, because a stranger can generate IDs until one has any
/// wanted prefix. <see cref="NameResolver"/> or the peer expands a short ID.
/// </summary>
internal static class ShortIds
{
    /// <summary>The number of hex digits in a short ID.</summary>
    public const int Length = 8;

    // A note's ID starts with three digits that many notes share.
    private const int NoteLength = 3 + Length;

    public static string ForNote(string id) => Take(id, ..NoteLength);

    /// <summary>Returns the end of a task's ID, because the start is a timestamp.</summary>
    public static string ForTask(string id) => Take(id, ^Length..);

    public static string? ForChannel(Channel channel) =>
        HasShortId(channel, PeerNames.All) ? Take(channel.ChannelId!, ..("0x".Length + Length)) : channel.ChannelId;

    /// <summary>Returns whether this peer or a member opened a channel.</summary>
    public static bool HasShortId(Channel channel, IReadOnlyList<PeerName> names) =>
        channel.ChannelId is not null && (channel.Side == "payer" || names.Any(peer => peer.PeerId == channel.PeerId));

    private static string Take(string id, Range part) => Terminal.IsOutputRedirected || id.Length <= NoteLength ? id : id[part];
}
