using System.Security.Cryptography;
using System.Text.Json;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Runtime.Persistence;
using Hyperspace.Host.Cli.Options;
using Hyperspace.Host.Common;
using Hyperspace.Host.Common.Configuration;
using Hyperspace.Host.Process;
using Hyperspace.Libp2p;

namespace Hyperspace.Host.Cli.Backups;

/// <summary>A peer's key files, bundled into one export file. Another process needs these keys to run as the same peer.</summary>
/// <param name="Version">The version of the export format.</param>
/// <param name="PeerId">The ID of the peer that owns the keys.</param>
/// <param name="Files">The file contents, by file name.</param>
/// <param name="Limits">The network mode and the saved settings that are stricter than their defaults, by name.</param>
internal sealed record ClusterKeys(int Version, string PeerId, IReadOnlyDictionary<string, byte[]> Files, IReadOnlyDictionary<string, string>? Limits)
{
    private const int CurrentVersion = 1;

    // identity.key is written last, because a directory without it does not count as a peer's data directory.
    private static readonly DataFile[] ExportedFiles = [.. PeerStores.All.GetFiles(DataFileUses.Export).OrderBy(file => file.Name == IdentityStore.KeyFile)];

    /// <summary>Reads the keys from a data directory. The peer may be running. If the peer has never been started, the missing keys are created.</summary>
    /// <exception cref="CommandException">The directory contains no peer, or its keys are unusable.</exception>
    public static ClusterKeys Read(string dataDirectory)
    {
        if (!IdentityStore.Exists(dataDirectory))
        {
            throw new CommandException($"No peer found in {dataDirectory}. Specify the peer's data directory with --data.");
        }

        // Create the shared keys now. If each process generated its own later, the processes could not decrypt each other's notes, and clients of one process
        // would not recognize the others.
        try
        {
            foreach (var file in ExportedFiles)
            {
                file.EnsureCreated?.Invoke(dataDirectory);
            }
        }
        catch (Exception e) when (e is IOException or InvalidDataException or UnauthorizedAccessException or CryptographicException)
        {
            throw new CommandException($"Cannot use the keys in {dataDirectory}: {e.Message}");
        }

        // Paths and listen addresses other than loopback are valid only on this machine.
        var saved = ConfigurationFile.Read(dataDirectory);
        var limits =
            from setting in PeerSettings.All
            let value = saved.Get(setting)
            where setting == PeerSettings.Network || setting.IsStricter(value, setting.DefaultValue)
            where setting.Type.ResolvePaths is null && (setting != PeerSettings.Listen || setting.Type.Rank!(value) == 0)
            select (setting.Name, value.Text);
        return new ClusterKeys(
            CurrentVersion,
            IdentityStore.LoadOrCreate(dataDirectory, RealTime.Clock).PeerId.ToString(),
            ExportedFiles.SelectMany(file => file.List(dataDirectory)).ToDictionary(name => name, name => File.ReadAllBytes(Path.Combine(dataDirectory, name))),
            limits.ToDictionary()
        );
    }

    /// <summary>Parses the contents of an export file.</summary>
    /// <exception cref="CommandException">The contents are not a valid export file.</exception>
    public static ClusterKeys Parse(ReadOnlySpan<byte> text)
    {
        try
        {
            return JsonSerializer.Deserialize<ClusterKeys>(text, JsonSerializerOptions.Web) switch
            {
                { Version: CurrentVersion, PeerId: not null, Files: { } files } keys when files.ContainsKey(IdentityStore.KeyFile) => keys,
                { Version: > CurrentVersion } newer => throw new CommandException(
                    $"The file has format version {newer.Version}, which requires a newer version of Hyperspace. Update this installation."
                ),
                _ => throw new CommandException("Invalid key file: expected a file created by 'hyperspace cluster export'."),
            };
        }
        catch (JsonException)
        {
            throw new CommandException("Invalid key file: expected a file created by 'hyperspace cluster export'.");
        }
    }

    /// <summary>Serializes the keys to the export file format.</summary>
    public byte[] ToBytes() => JsonSerializer.SerializeToUtf8Bytes(this, JsonSerializerOptions.Web);

    /// <summary>Writes the keys to a data directory that has no identity yet.</summary>
    /// <exception cref="CommandException">The directory already has an identity.</exception>
    public void WriteTo(string dataDirectory)
    {
        if (IdentityStore.Exists(dataDirectory))
        {
            var existingPeerId = IdentityStore.LoadOrCreate(dataDirectory, RealTime.Clock).PeerId.ToString();
            throw new CommandException(
                existingPeerId == PeerId
                    ? $"{dataDirectory} already contains the keys of {PeerId}."
                    : $"{dataDirectory} contains the keys of another peer ({existingPeerId}), which will not be overwritten. "
                        + $"Specify an empty directory with --data."
            );
        }

        ConfigurationFile.Update(dataDirectory, file =>
        {
            foreach (var (name, text) in Limits ?? new Dictionary<string, string> { [PeerSettings.Network.Name] = SettingTypes.Off })
            {
                var setting = PeerSettings.Get(name);
                if (setting.IsStricter(new(text, name), file.Get(setting)))
                {
                    file.Set(setting, text);
                }
            }
        });

        // Without this marker file, the directory could start a second instance of the peer with separate journals. If the export has a marker with the
        // database address, that marker overwrites this one below.
        PrivateFiles.Write(Path.Combine(dataDirectory, DatabaseOptions.MarkerFileName), "the database of its other processes"u8);
        foreach (var name in ExportedFiles.SelectMany(file => Files.Keys.Where(file.Includes)))
        {
            new SmallFiles(dataDirectory).Write(name, Files[name]);
        }
    }
}
