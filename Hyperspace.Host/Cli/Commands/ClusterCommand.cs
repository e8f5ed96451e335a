using System.CommandLine;
using System.Text.Json.Nodes;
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
        }.WithHandler(
            async (parsed, cancellationToken) =>
            {
                var data = parsed.GetValue(CommonOptions.Data)!.FullName;
                if (JournalAccess.HasJournalFiles(data))
                {
                    throw new CommandException(
                        $"This peer's journals are still stored in {data}, so another process would start without them. "
                            + $"First start the peer here with --database and --cluster. That migrates the journals to the database."
                    );
                }

                var keys = ClusterKeys.Read(data);
                var target = parsed.GetValue(file)!;
                if (target == Pipe)
                {
                    await using var output = Console.OpenStandardOutput();
                    await output.WriteAsync(keys.ToBytes(), cancellationToken);
                    return 0;
                }

                if (Path.Exists(target))
                {
                    throw new CommandException($"{target} already exists and will not be overwritten. Specify another file.");
                }

                RunFileOperation(() => PrivateFiles.Write(target, keys.ToBytes()));
                PrintResult(
                    parsed,
                    keys,
                    $"Exported the keys of {keys.PeerId} to {target}. The file gives access to the peer's funds. Delete the file after you import it."
                );
                return 0;
            }
        );
    }

    private static Command Import()
    {
        var file = new Argument<string>("FILE") { Description = "A file created by 'hyperspace cluster export'. Use - to read from standard input." };
        return new Command("import", "Create a data directory from a peer's exported keys, so that another process can run the same peer.")
        {
            file,
        }.WithHandler(
            async (parsed, cancellationToken) =>
            {
                var (data, source) = (parsed.GetValue(CommonOptions.Data)!.FullName, parsed.GetValue(file)!);
                using var text = new MemoryStream();
                if (source == Pipe)
                {
                    await using var input = Console.OpenStandardInput();
                    await input.CopyToAsync(text, cancellationToken);
                }
                else
                {
                    RunFileOperation(() => text.Write(File.ReadAllBytes(source)));
                }

                var keys = ClusterKeys.Parse(text.ToArray());
                RunFileOperation(() =>
                {
                    PrivateFiles.CreateDirectory(data);
                    keys.WriteTo(data);
                });
                PrintResult(
                    parsed,
                    keys,
                    $"Imported the keys of {keys.PeerId} into {data}. Start this process with the same --cluster and --database as the other processes."
                );
                return 0;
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
        return command.WithHandler(
            async (parsed, cancellationToken) =>
            {
                var options = Settings.For(parsed).ReadDatabase()
                    ?? throw CommandException.Usage(
                        "No database is configured. Specify one with --database, HYPERSPACE_DATABASE or 'database' in config.json."
                    );
                IReadOnlyList<ProcessInfo> members;
                try
                {
                    members = await ProcessInfo.ListAsync(options.Url, cancellationToken);
                }
                catch (DatabaseException e)
                {
                    throw new CommandException(e.Message);
                }

                var json = parsed.GetValue(CommonOptions.Json);
                var rows = new JsonArray([.. members.Select(m => (JsonNode?)ToRow(m, json))]);
                if (json)
                {
                    Console.Out.WriteLine(rows.ToJsonString(JsonText.Plain));
                }
                else if (members.Count == 0)
                {
                    Console.Out.WriteLine($"No process is running on the database {options.Url}. Start one with 'hyperspace start'.");
                }
                else
                {
                    Print.Table(rows, ["state", "host", "process", "listen", "calls", "served", "since"]);
                }

                return members.Any(m => m.IsLeader && !m.IsUnresponsive) ? 0 : 1;
            }
        );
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

    private static JsonObject ToRow(ProcessInfo member, bool json) =>
        new()
        {
            ["state"] = json ? GetState(member).Json : GetState(member).Label,
            ["host"] = member.Host,
            ["process"] = member.ProcessId,
            ["listen"] = member.Address,
            ["calls"] = member.InFlightCallCount,
            ["served"] = member.ServedCallCount,
            ["since"] = member.Since,
        };

    private static void RunFileOperation(Action action)
    {
        try
        {
            action();
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new CommandException(e.Message);
        }
    }

    private static void PrintResult(ParseResult parsed, ClusterKeys keys, string message)
    {
        if (parsed.GetValue(CommonOptions.Json))
        {
            Print.Fields(new JsonObject { ["peerId"] = keys.PeerId }, json: true);
        }
        else
        {
            Console.Out.WriteLine(message);
        }
    }
}
