using System.Text;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Persistence;
using Hyperspace.Host.Cli.Options;
using Hyperspace.Host.Common;
using Hyperspace.Host.Common.Configuration;
using Hyperspace.Host.Process;

namespace Hyperspace.Host.Cli.Backups;

/// <summary>Builds the data directory of an ordinary peer from a database and the directory of any of its processes.</summary>
internal static class ClusterBackup
{
    /// <summary>Writes the new directory <paramref name="target"/>. This method blocks.</summary>
    /// <exception cref="CommandException">No database is configured, or a setting is invalid.</exception>
    /// <exception cref="DatabaseException">The database cannot be read.</exception>
    public static void Write(string dataDirectory, string peerId, DatabaseUrl? database, string target, CancellationToken cancellationToken)
    {
        if (database is null)
        {
            var location = File.ReadAllText(Path.Combine(dataDirectory, DatabaseOptions.MarkerFileName));
            throw new CommandException($"This peer's data is stored in {location}. Pass that database with --database or HYPERSPACE_DATABASE.");
        }

        var stores = PeerStores.All;
        PrivateFiles.CreateDirectory(target);
        var settings = DatabaseSnapshot.Write(database, peerId, stores, target, cancellationToken);

        // The keys and settings, and any store that has not moved to the database yet. A local copy of a small file is outdated.
        var local = stores.GetFiles(DataFileUses.Backup).Where(file => !file.Uses.HasFlag(DataFileUses.Failover)).ToList();
        foreach (var file in local.Where(file => file.Name is not (DatabaseOptions.MarkerFileName or DataState.FileName)))
        {
            foreach (var name in file.List(dataDirectory).Except(file.List(target)))
            {
                Copy(file, Path.Combine(dataDirectory, name), Path.Combine(target, name));
            }
        }

        new DataState(DataVersion.Current, stores.GetNames(DataFileUses.Backup, DataFileKind.Journal)).Write(target);
        SaveSettings(target, settings);
    }

    // The process's own values may be looser than the cluster's.
    private static void SaveSettings(string directory, Dictionary<string, string> stored)
    {
        if (stored.TryGetValue(PeerSettings.Chains.Name, out var chains))
        {
            SaveChains(directory, chains);
        }

        var defaults = new PeerOptions { DataDirectory = directory };
        ConfigurationFile.Update(directory, file =>
        {
            foreach (var setting in PeerSettings.All)
            {
                if (setting == PeerSettings.Database || setting.Name.StartsWith(PeerSettings.Cluster.Name, StringComparison.Ordinal))
                {
                    file.Set(setting, text: null);
                }
                else if (
                    setting.ReadShared is { } read
                    && stored.TryGetValue(setting.Name, out var value)
                    && value != read(setting.Apply(defaults, file.Get(setting)))
                )
                {
                    file.Set(setting, value);
                }
            }
        });
    }

    private static void SaveChains(string directory, string stored)
    {
        var target = Path.Combine(directory, ChainsFile.Name);
        var source = ConfigurationFile.Read(directory).Get(PeerSettings.Chains).Text is { Length: > 0 } path ? path : target;
        var local = File.Exists(source) ? ChainsFile.ParseJson(UserFile.ReadText(source, UserFileLimits.MaxJsonBytes), source)?["chains"] as JsonArray : null;
        var chains = ClusterSettings.ApplyChains(local ?? [], stored);
        if (chains.Count > 0 || local is not null)
        {
            PrivateFiles.Write(target, Encoding.UTF8.GetBytes(new JsonObject { ["chains"] = chains }.ToString()));
        }

        ConfigurationFile.Update(directory, file => file.Set(PeerSettings.Chains, text: null));
    }

    private static void Copy(DataFile file, string from, string to)
    {
        var folder = Path.GetDirectoryName(to)!;
        PrivateFiles.CreateDirectory(folder);
        if (file.IsSqlite)
        {
            DataFile.SnapshotDatabase(from, folder);
        }
        else
        {
            using var source = File.OpenRead(from);
            using var copy = PrivateFiles.Open(to, FileMode.CreateNew);
            source.CopyTo(copy);
        }
    }
}
