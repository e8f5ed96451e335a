using System.CommandLine;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Cli.Options;
using Hyperspace.Host.Common;
using Hyperspace.Host.Common.Configuration;

namespace Hyperspace.Host.Cli.Backups;

/// <summary>The <c>hyperspace backup</c> and <c>hyperspace restore</c> commands.</summary>
internal static class BackupCommands
{
    /// <summary>
    /// The special file name that stands for standard output or standard input. It lets the user pipe the archive through another program, such as an
    /// encryption tool.
    /// </summary>
    private const string Pipe = "-";

    private const long Megabyte = 1_000_000;

    public static Command CreateBackupCommand()
    {
        var file = new Argument<string>("FILE")
        {
            Description =
                "The archive file to create. The file must not exist yet. Use - to write to standard output, for example to pipe into an encryption tool.",
        };
        var command = new Command("backup", "Back up the peer's keys, settings and databases to one file. The peer can keep running.") { file };
        command.WithSettings([PeerSettings.Database]);
        return command.Runs(async cli =>
        {
            var data = cli.Data;
            var target = cli.Get(file)!;

            // An ordinary peer's backup must work even if its settings are damaged.
            var hasDatabase = File.Exists(Path.Combine(data, DatabaseOptions.MarkerFileName));
            var database = hasDatabase ? SettingTypes.PostgresUrl.Parse(Settings.For(cli.Parsed)[PeerSettings.Database]) : null;
            var namesDatabase = Terminal.GetVariable(PeerSettings.Database.Variable) is { Length: > 0 } || SettingOptions.Read(cli.Parsed).Count > 0;
            if (namesDatabase && !hasDatabase)
            {
                Print.Notices(
                    $"Warning: the peer in {data} has never used a database, so this backup omits the one that you named. "
                        + "To back up a cluster, pass the data directory of one of its processes with --data."
                );
            }

            if (target == Pipe)
            {
                await using var output = Terminal.OpenStandardOutput();
                await Backup.WriteAsync(data, output, ReportProgress, cli.Token, database);
                return;
            }

            // Write to a temporary file and rename it, so that the target is never a partial archive.
            var temporaryPath = Path.GetFullPath(target) + ".unfinished";
            BackupManifest manifest;
            try
            {
                await using (var archive = PrivateFiles.Open(temporaryPath, FileMode.Create))
                {
                    manifest = await Backup.WriteAsync(data, archive, ReportProgress, cli.Token, database);
                    archive.Flush(flushToDisk: true);
                }

                File.Move(temporaryPath, target, overwrite: false);
                PrivateFiles.SyncEntry(target);
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException)
            {
                throw new CommandException($"Cannot write the backup: {e.Message} Name a new file in an existing folder that has free space.");
            }
            finally
            {
                if (File.Exists(temporaryPath))
                {
                    File.Delete(temporaryPath);
                }
            }

            await cli.ReportAsync(
                new Archive(manifest.PeerId, manifest.CreatedAt, target),
                $"Wrote {target}, a backup of {manifest.PeerId}. "
                    + $"The file contains the keys to the peer's funds and is readable only by you. Keep every copy private."
            );
        });
    }

    public static Command CreateRestoreCommand()
    {
        var file = new Argument<string>("FILE") { Description = "The archive to restore. Use - to read from standard input." };
        return new Command("restore", "Restore a peer's data directory from a backup.") { file }.Runs(async cli =>
        {
            var data = cli.Data;
            var source = cli.Get(file)!;
            try
            {
                await using var archive = source == Pipe ? await BufferStandardInputAsync(cli.Token) : File.OpenRead(source);
                var manifest = await Backup.RestoreAsync(archive, data, ReportProgress, cli.Token);
                if (manifest.Database is { } database)
                {
                    Print.Notices(
                        $"Warning: this backup is of a cluster on {database}. The restored peer uses no database, so the cluster cannot detect it. "
                            + "Stop every process of the cluster, and never start one on that database again, or both will spend the same funds. "
                            + "Remove HYPERSPACE_DATABASE and HYPERSPACE_CLUSTER before you start the restored peer."
                    );
                }

                await cli.ReportAsync(
                    new Restored(manifest.PeerId, manifest.CreatedAt, source, manifest.CanceledTasks),
                    manifest.ReplacedJournals.Count > 0
                        ? $"Restored {string.Join(" and ", manifest.ReplacedJournals)} from the backup made at {manifest.CreatedAt:u}. "
                            + "All other data is unchanged. Repeat any later change to tokens, tools and trusted or blocked peers."
                        : $"Restored {manifest.PeerId} to {data} from the backup made at {manifest.CreatedAt:u}. Before you start the restored peer, "
                            + $"make sure that the original peer is not running anywhere else. Two peers with the same keys would spend the same funds. "
                            + "The settings are those of the backup. Review them with 'hyperspace config get'. "
                            + "Newer records return from your circles, but newer private lessons and notes do not. "
                            + "To keep them, copy records.db* from the peer's previous directory before you start.",
                    DescribeCanceled(manifest.CanceledTasks)
                );
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException)
            {
                throw new CommandException($"Cannot restore the backup: {e.Message}");
            }
        });
    }

    private static string? DescribeCanceled(IReadOnlyList<string> tasks) =>
        tasks.Count == 0
            ? null
            : "Canceled the backup's open tasks, because they may have finished since. To run and pay the rest of one, start the peer and run "
                + $"'hyperspace task resume TASK_ID':\n{string.Join('\n', tasks)}";

    /// <summary>Copies standard input to a temporary file, because a ZIP archive is read from its end and needs a seekable stream.</summary>
    private static async Task<Stream> BufferStandardInputAsync(CancellationToken cancellationToken)
    {
        var buffer = PrivateFiles.Open(Path.Combine(Path.GetTempPath(), Path.GetRandomFileName()), FileMode.CreateNew, FileOptions.DeleteOnClose);
        await using var input = Terminal.OpenStandardInput();
        await input.CopyToAsync(buffer, cancellationToken);
        buffer.Position = 0;
        return buffer;
    }

    /// <summary>Prints the name and size of a large file to the terminal, because copying the file takes noticeable time.</summary>
    private static void ReportProgress(string file, long bytes)
    {
        if (!Terminal.IsErrorRedirected && bytes > Megabyte)
        {
            Terminal.Error.WriteLine($"{file}, {bytes / Megabyte} MB …");
        }
    }

    private sealed record Archive(string PeerId, DateTimeOffset CreatedAt, string File);

    private sealed record Restored(string PeerId, DateTimeOffset CreatedAt, string File, IReadOnlyList<string> CanceledTasks);
}
