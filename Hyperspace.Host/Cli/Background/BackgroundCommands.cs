using System.CommandLine;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Host.Api;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Common;
using Hyperspace.Libp2p;

namespace Hyperspace.Host.Cli.Background;

/// <summary>The <c>stop</c>, <c>logs</c> and <c>connect</c> commands for a peer that runs in the background.</summary>
internal static class BackgroundCommands
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan StopTimeout = TimeSpan.FromSeconds(30);

    public static IEnumerable<Command> All() => [Stop(), Logs(), Connect()];

    /// <summary>Stops the peer and waits for its shutdown.</summary>
    public static async Task StopAsync(string data, CancellationToken cancellationToken)
    {
        if (Path.Combine(data, ApiPort.StandbyFileName) is var standby && File.Exists(standby))
        {
            // A follower forwards API calls to the leader, so node.stop would stop the leader.
            var process = await File.ReadAllTextAsync(standby, cancellationToken);
            throw new CommandException(
                $"The process that uses {data} is a follower in a cluster. "
                    + $"A follower forwards commands, so this command would shut down the leader. To stop the follower, terminate process {process}."
            );
        }

        using (var client = ApiClient.ForDataDirectory(data))
        {
            await client.CallAsync(new NodeStop(), cancellationToken);
        }

        // The peer deletes the URL file as the last step of its shutdown.
        using var timeout = new TimedCancellation(StopTimeout, RealTime.Clock, cancellationToken);
        try
        {
            while (File.Exists(Path.Combine(data, PeerLocation.UrlFileName)))
            {
                await Task.Delay(PollInterval, RealTime.Clock, timeout.Token);
            }
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            throw new CommandException($"The peer is still running {StopTimeout.TotalSeconds} s after the stop request. Run 'hyperspace logs' for details.");
        }
    }

    private static Command Stop() =>
        new Command("stop", "Stop the peer gracefully.").WithHandler(
            async (parsed, cancellationToken) =>
            {
                await StopAsync(parsed.GetValue(CommonOptions.Data)!.FullName, cancellationToken);
                if (!parsed.GetValue(CommonOptions.Json))
                {
                    Console.Out.WriteLine("The peer has stopped.");
                }

                return 0;
            }
        );

    private static Command Logs()
    {
        var follow = new Option<bool>("--follow", "-f") { Description = "Keep printing new lines as they are logged." };
        var lines = new Option<int>("--lines", "-n") { Description = "The number of lines to show from the end of the log.", DefaultValueFactory = _ => 100 };
        return new Command("logs", "Show the background peer's log.") { follow, lines }.WithHandler(
            async (parsed, cancellationToken) =>
            {
                var path = Path.Combine(parsed.GetValue(CommonOptions.Data)!.FullName, BackgroundFiles.LogFileName);
                if (!File.Exists(path))
                {
                    throw new CommandException($"Log file {path} not found. Only a peer started with 'hyperspace start --detach' writes a log file.");
                }

                await using var file = new FileStream(path, FileMode.Open, FileAccess.Read, FileShare.ReadWrite | FileShare.Delete);
                using var reader = new StreamReader(file);
                var last = new Queue<string>();
                while (await reader.ReadLineAsync(cancellationToken) is { } line)
                {
                    last.Enqueue(line);
                    if (last.Count > parsed.GetValue(lines))
                    {
                        last.Dequeue();
                    }
                }

                foreach (var line in last)
                {
                    Console.Out.WriteLine(line);
                }

                while (parsed.GetValue(follow))
                {
                    // Rotation truncates the file.
                    file.Position = file.Position > file.Length ? 0 : file.Position;
                    Console.Out.Write(await reader.ReadToEndAsync(cancellationToken));
                    await Task.Delay(PollInterval, RealTime.Clock, cancellationToken);
                }

                return 0;
            }
        );
    }

    private static Command Connect()
    {
        var address = new Argument<string>("MULTIADDR")
        {
            Description = "The other peer's address. To find it, run 'hyperspace status' on that peer and look under 'listen'.",
        };
        return new Command("connect", "Connect to another peer and save its address.") { address }.WithApiCall(
            (parsed, client, ct) => client.CallAsync("node.connect", new() { ["multiaddr"] = parsed.GetValue(address) }, ct),
            result => Console.Out.WriteLine($"Connected to {PeerNames.Annotate(result!["peerId"]!.GetValue<string>())}.")
        );
    }
}
