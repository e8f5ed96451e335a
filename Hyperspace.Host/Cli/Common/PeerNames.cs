using Hyperspace.Client.Api;
using Hyperspace.Host.Api;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Common;

/// <summary>Provides the display names of circle members for use in a command's output.</summary>
internal static class PeerNames
{
    private static readonly AsyncLocal<IReadOnlyList<PeerName>?> Current = new();

    /// <summary>Fetches the display names if there is a client, and runs <paramref name="print"/> with those names.</summary>
    public static async Task PrintAsync(ApiClient? client, Action print, CancellationToken cancellationToken)
    {
        try
        {
            Current.Value = client is null ? null : await client.CallAsync(new NodeNames(), cancellationToken);
        }
        catch (CommandException)
        {
            // The command has succeeded, so its result is printed with IDs if the peer has stopped since.
            Current.Value = null;
        }

        print();
    }

    /// <summary>Returns the display name for a peer ID or a tool ID's provider. Returns null if the name is unknown or the peer is this peer.</summary>
    public static string? FindOther(string id) => Find(id) is { IsSelf: false } peer ? peer.Name : null;

    /// <summary>Replaces a peer ID, or the peer part of a tool ID, with the peer's display name if it is known.</summary>
    public static string Replace(string id) => Find(id) is { } peer ? peer.Name + id[peer.PeerId.Length..] : id;

    /// <summary>Appends the peer's display name to a peer ID or tool ID, unless the name is unknown or the peer is this peer.</summary>
    public static string Annotate(string id) => FindOther(id) is { } name ? $"{id} ({name})" : id;

    private static PeerName? Find(string id) =>
        Current.Value?.FirstOrDefault(peer => id.StartsWith(peer.PeerId, StringComparison.Ordinal) && id[peer.PeerId.Length..] is "" or ['/', ..]);
}
