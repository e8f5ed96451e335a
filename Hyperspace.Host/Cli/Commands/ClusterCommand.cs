using System.CommandLine;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Persistence;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Host.Api.Health;
using Hyperspace.Host.Cli.Backups;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Cli.Options;
using Hyperspace.Host.Common;
using Hyperspace.Host.Common.Configuration;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>The <c>hyperspace cluster</c> command, which manages a peer that runs as several processes with failover.</summary>
internal static class ClusterCommand
{
    private const string Pipe = "-";

    public static Command Create() =>
        new("cluster", "Manage a peer that runs as several processes for failover. Start each process with --cluster and --database.")
        {
            Export(),
            Import(),
            Status(),
        };

    private static Command Export()
    {
        var file = new Argument<string>("FILE") { Description = "The file to create. The file must not exist yet. Use - to write to standard output." };
        return new Command("export", "Export this peer's keys so that another process can run the same peer. The peer can keep running during the export.")
        {
            file,
        }.Runs(async cli =>
        {
            if (JournalAccess.HasJournalFiles(cli.Data))
            {
                throw new CommandException(
                    $"This peer's journals are still stored in {cli.Data}, so another process would start without them. "
                        + $"First start the peer here with --database and --cluster. That migrates the journals to the database."
                );
            }

            var keys = ClusterKeys.Read(cli.Data);
            var target = cli.Get(file)!;
            if (target == Pipe)
            {
                await using var output = Terminal.OpenStandardOutput();
                await output.WriteAsync(keys.ToBytes(), cli.Token);
                return;
            }

            if (Path.Exists(target))
            {
                throw new CommandException($"{target} already exists and will not be overwritten. Specify another file.");
            }

            PrivateFiles.Write(target, keys.ToBytes());
            await cli.ReportAsync(
                new { keys.PeerId },
                $"Exported the keys of {keys.PeerId} to {target}. The file gives access to the peer's funds. Delete the file after you import it."
            );
        });
    }

    private static Command Import()
    {
        var file = new Argument<string>("FILE") { Description = "A file created by 'hyperspace cluster export'. Use - to read from standard input." };
        return new Command("import", "Create a data directory from a peer's exported keys, so that another process can run the same peer.") { file }.Runs(
            async cli =>
            {
                var data = cli.Data;
                var source = cli.Get(file);
                var bytes = await Task.Run(() => UserFile.ReadBytesOrInput(source, UserFileLimits.MaxJsonBytes)).WaitAsync(cli.Token);

                var keys = ClusterKeys.Parse(bytes);
                PrivateFiles.CreateDirectory(data);
                keys.WriteTo(data);
                await cli.ReportAsync(
                    new { keys.PeerId },
                    $"Imported the keys of {keys.PeerId} into {data}. Start this process with the same --cluster and --database as the other processes."
                );
            }
        );
    }

    private static Command Status()
    {
        var command = new Command(
            "status",
            "List the peer's processes with their states and call counts. Exits with code 1 if the cluster has no leader or the leader is not responding."
        );
        command.WithSettings([PeerSettings.Database, PeerSettings.Cluster]);
        return command.Runs(async cli =>
        {
            // The database answers even if no process does. A running process knows a database that only its own environment names.
            var database = Settings.For(cli.Parsed).ReadDatabase();
            var processes = database is null ? await AskPeerAsync(cli) : await ReadDatabaseAsync(database, cli.Token);
            await cli.PrintAsync(processes, CreateTable(database).Print);
            cli.ExitCode = processes.Any(process => process.State == "leader") ? 0 : 1;
        });
    }

    internal static Table<ClusterProcess> CreateTable(DatabaseOptions? database) =>
        new Table<ClusterProcess>($"No process is running on the database {database?.Url}. Start one with 'hyperspace start'.")
            .Label("HOST", process => process.Host)
            .Number("PID", process => process.Process)
            .Label("STATE", process => process.State)
            .Number("CALLS", process => process.Calls)
            .Number("SERVED", process => process.Served)
            .Label("SINCE", process => process.Since)
            .Optional("LISTEN", process => process.Listen);

    private static Task<IReadOnlyList<ClusterProcess>> AskPeerAsync(CommandContext cli)
    {
        if (PeerLocation.Read(cli.Data) is null)
        {
            throw CommandException.Usage(
                "No database is configured, and no peer is running. Specify a database with --database, HYPERSPACE_DATABASE or 'database' in config.json."
            );
        }

        return cli.CallAsync(new NodeProcesses());
    }

    private static async Task<IReadOnlyList<ClusterProcess>> ReadDatabaseAsync(DatabaseOptions database, CancellationToken cancellationToken)
    {
        try
        {
            return await ProcessReport.ListAsync(database, cancellationToken);
        }
        catch (DatabaseException e)
        {
            throw new CommandException(e.Message);
        }
    }
}
