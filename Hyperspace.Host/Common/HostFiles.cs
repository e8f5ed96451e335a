using Hyperspace.Actors.Runtime.Persistence;
using Hyperspace.Client;

namespace Hyperspace.Host.Common;

/// <summary>Lists the files in the data directory that belong to the CLI and the host process.</summary>
internal static class HostFiles
{
    /// <summary>The name of the settings file.</summary>
    public const string Configuration = "config.json";

    /// <summary>The name of the file that configures the chains.</summary>
    public const string Chains = "chains.json";

    /// <summary>The name of the file that records whether the peer has run with a testnet or a mainnet.</summary>
    public const string ChainMode = "chain-mode";

    /// <summary>The name of the file that lists the imported passages of instruction files. Existing data directories use this name.</summary>
    public const string ImportLog = "imported-runs";

    /// <summary>The name of the folder that holds the patches with which <c>hyperspace mcp uninstall</c> restores a file's original formatting.</summary>
    public const string InstallPatches = "mcp-install";

    /// <summary>The name of the folder with the answers and peers of the last week's practice sessions.</summary>
    public const string Practice = "practice";

    /// <summary>The name of the file that writers of the settings lock. It is empty until the settings are first written.</summary>
    public const string ConfigurationLock = "config.lock";

    /// <summary>The name of the file that stores the network mode for which the disclosure notice was shown.</summary>
    public const string NetworkNotice = "network-notice";

    /// <summary>The name of the file with the environment variables that setup saved. They belong to this machine, so no backup has them.</summary>
    public const string Variables = "variables.json";

    /// <inheritdoc cref="StoreManifest"/>
    public static StoreManifest Manifest =>
        new(
            new DataFile(Configuration, DataFileUses.Backup | DataFileUses.Local),
            new DataFile(Chains, DataFileUses.Backup | DataFileUses.Export),
            new DataFile(ChainMode, DataFileUses.Backup | DataFileUses.Export),
            new DataFile(ImportLog, DataFileUses.Backup | DataFileUses.Local),
            new DataFile(NetworkNotice, DataFileUses.Local),
            new DataFile(Variables, DataFileUses.Local),
            new DataFile(PeerLocation.SocketFileName, DataFileUses.Local),
            new DataFile(Practice, DataFileUses.Local, DataFileKind.Folder),
            new DataFile(InstallPatches, DataFileUses.Local, DataFileKind.Folder),
            new DataFile(DataDirectoryLock.FileName, DataFileUses.Local),
            new DataFile(PeerLocation.UrlFileName, DataFileUses.Local),
            new DataFile(ApiPort.StandbyFileName, DataFileUses.Local),
            new DataFile(BackgroundFiles.LogFileName, DataFileUses.Local) { MaxLogBytes = BackgroundFiles.MaxLogBytes },
            new DataFile(ConfigurationLock, DataFileUses.Local)
        );
}
