using Hyperspace.Client.Api;
using Hyperspace.Host.Api;
using Hyperspace.Host.Common;
using Hyperspace.Libp2p;

namespace Hyperspace.Host.Cli.Common;

/// <summary>Provides the display names of circle members for use in a command's output.</summary>
internal static class PeerNames
{
    private static readonly AsyncLocal<IReadOnlyList<PeerName>?> Current = new();

    /// <summary>The names of this peer and the members, or an empty list outside <see cref="PrintAsync"/>.</summary>
    public static IReadOnlyList<PeerName> All => Current.Value ?? [];

    /// <summary>Fetches the display names if there is a client, and runs <paramref name="print"/> with those names.</summary>
    public static async Task PrintAsync(ApiClient? client, Action print, CancellationToken cancellationToken)
    {
        try
        {
            Current.Value = client is null ? null : await client.CallAsync(new NodeNames(), cancellationToken);
        }
        catch (Exception e) when (e is CommandException or OperationCanceledException)
        {
            // The command has succeeded, so its result is printed with IDs if the peer has stopped since, or after Ctrl-C.
            Current.Value = null;
        }

        print();
    }

    /// <summary>Returns the display name for a peer ID or a tool ID's provider. Returns null if the name is unknown or the peer is this peer.</summary>
    public static string? FindOther(string id) => Find(id, All) is { IsSelf: false } peer ? peer.Name : null;

    /// <summary>Replaces a peer ID, or the peer part of a tool ID, with the peer's display name if it is known.</summary>
    public static string Replace(string id) => Replace(id, All);

    /// <inheritdoc cref="Replace(string)"/>
    public static string Replace(string id, IReadOnlyList<PeerName> names) => Find(id, names) is { } peer ? peer.Name + id[peer.PeerId.Length..] : id;

    /// <summary>Puts the peer's display name before a peer ID or tool ID, unless the name is unknown or the peer is this peer.</summary>
    public static string Annotate(string id) => FindOther(id) is { } name ? $"{name} ({id})" : id;

    private static PeerName? Find(string id, IReadOnlyList<PeerName> names) =>
        names.FirstOrDefault(peer => peer.PeerId == id.Split('/')[0] && IsUsable(peer.Name));

    // As input, such a name would stand for another peer or for another peer's tool.
    private static bool IsUsable(string name) => !name.Contains('/', StringComparison.Ordinal) && !PeerId.TryParse(name, out _);
}
