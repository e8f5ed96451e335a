using System.CommandLine;
using System.Text.Json;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Persistence;
using Hyperspace.Actors.Upgrade;
using Hyperspace.Client;
using Hyperspace.Host.Cli.Options;
using Hyperspace.Host.Common;
using Hyperspace.Host.Common.Configuration;
using Hyperspace.Host.Process;

namespace Hyperspace.Host.Cli.Backups;

/// <summary>The first half of the upgrade from commit 0b5bf91a. The databases follow when the peer starts, because that needs the settings.</summary>
internal static class SettingsUpgrade
{
    /// <summary>Backs up an old data directory and moves its settings into <c>config.json</c>. Does nothing for a current directory.</summary>
    /// <exception cref="CommandException">The directory is in use, too old or too new, or cannot be written.</exception>
    public static async Task RunAsync(string directory, CancellationToken cancellationToken)
    {
        try
        {
            // Checked again under the lock, because several MCP clients can start the peer at the same time.
            using var held = DataVersionCheck.IsOld(directory) ? DataDirectoryLock.Acquire(directory) : null;
            if (held is null || !DataVersionCheck.IsOld(directory) || RestoreDirectory.HasIncompleteRestore(directory))
            {
                return;
            }

            if (IdentityStore.Exists(directory))
            {
                await using var archive = PrivateFiles.Open(Path.Combine(directory, OldDirectory.BackupFileName), FileMode.Create);
                await Backup.WriteAsync(directory, archive, (_, _) => { }, cancellationToken);
                archive.Flush(flushToDisk: true);
            }

            ConfigurationFile.UpdateAnyVersion(directory, file =>
            {
                foreach (
                    var (setting, value) in Read(directory).Where(old => file.Find(old.Setting) is not { } saved || !old.Setting.IsStricter(saved, old.Value))
                )
                {
                    file.Set(setting, value.Text);
                }
            });

            // The hooks that the old version installed name this socket.
            if (!OperatingSystem.IsWindows())
            {
                File.Delete(Path.Combine(directory, "hooks.sock"));
                File.CreateSymbolicLink(Path.Combine(directory, "hooks.sock"), PeerLocation.SocketFileName);
            }

            new DataState(DataVersion.Upgradable, []).Write(directory);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or JsonException)
        {
            throw new CommandException($"Cannot upgrade {directory}: {e.Message} Check the free disk space and the settings files, then retry.");
        }
    }

    private static IEnumerable<(Setting Setting, SettingValue Value)> Read(string directory)
    {
        var (path, mode) = (Path.Combine(directory, OldDirectory.StartOptions), Path.Combine(directory, OldDirectory.NetworkMode));
        var arguments = File.Exists(path) ? JsonSerializer.Deserialize<string[]>(File.ReadAllText(path)) : null;
        var start = new Command("start") { new Option<string>("--" + ConfigurationFile.RemovedSetting) };
        var parsed = start.WithSettings(PeerSettings.All).Parse(arguments ?? [], new() { ResponseFileTokenReplacer = null });
        var values =
            parsed.Errors.Count == 0
                ? SettingOptions.Read(parsed).Select(given => (given.Key, given.Key.CreateValue(given.Value, path)))
                : throw CommandException.Usage($"{path} contains invalid options. Copy its settings to {ConfigurationFile.Name}, then delete it.");
        return File.Exists(mode) ? values.Append((PeerSettings.Network, new SettingValue(File.ReadAllText(mode).Trim(), mode))) : values;
    }
}
