using Hyperspace.Client;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Options;

/// <summary>The folder that the built-in tools may read if <c>--tool-folder</c> is not set.</summary>
internal static class LocalToolsOption
{
    /// <summary>
    /// The caller's working directory, for tools that read files. Null if the working directory is the home directory or one of its ancestors.
    /// </summary>
    public static string? WorkingFolder { get; } = HyperspaceClientOptions.WorkingFolder(Terminal.Folder, PeerLocation.HomeDirectory);
}
