using System.CommandLine;
using Hyperspace.Actors.Cluster.Membership;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Persistence;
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
                await using var output = Console.OpenStandardOutput();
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
                var (data, source) = (cli.Data, cli.Get(file)!);
                using var text = new MemoryStream();
                await using var input = source == Pipe ? Console.OpenStandardInput() : File.OpenRead(source);
                await input.CopyToAsync(text, cli.Token);

                var keys = ClusterKeys.Parse(text.ToArray());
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
            var options = Settings.For(cli.Parsed).ReadDatabase()
                ?? throw CommandException.Usage("No database is configured. Specify one with --database, HYPERSPACE_DATABASE or 'database' in config.json.");
            IReadOnlyList<ProcessInfo> members;
            try
            {
                members = await ProcessInfo.ListAsync(options.Url, cli.Token);
            }
            catch (DatabaseException e)
            {
                throw new CommandException(e.Message);
            }

            var rows = members.Select(m => new
            {
                State = cli.IsJson ? GetState(m).Json : GetState(m).Label,
                m.Host,
                Process = m.ProcessId,
                Listen = m.Address,
                Calls = m.InFlightCallCount,
                Served = m.ServedCallCount,
                m.Since,
            });
            var none = $"No process is running on the database {options.Url}. Start one with 'hyperspace start'.";
            await (members.Count == 0 ? cli.ReportAsync(rows, none) : cli.PrintAsync(rows, _ => Print.Table(rows)));

            cli.ExitCode = members.Any(m => m.IsLeader && !m.IsUnresponsive) ? 0 : 1;
        });
    }

    /// <summary>
    /// Returns a process's state in two forms: a label for tables and a value for JSON output. The JSON values differ from the labels because existing scripts
    /// depend on those values.
    /// </summary>
    private static (string Label, string Json) GetState(ProcessInfo member) =>
        member.IsUnresponsive ? ("unresponsive", "silent")
        : member.IsLeader ? ("leader", "runs the peer")
        : member.IsMember ? ("member", "shares the work")
        : ("follower", "stands by");
}
