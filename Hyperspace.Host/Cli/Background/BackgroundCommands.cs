using System.CommandLine;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Host.Api;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Common;
using Hyperspace.Libp2p;

namespace Hyperspace.Host.Cli.Background;

/// <summary>The <c>stop</c> and <c>logs</c> commands for a peer that runs in the background.</summary>
internal static class BackgroundCommands
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan StopTimeout = TimeSpan.FromSeconds(90);

    /// <summary>Stops the peer and waits for its shutdown.</summary>
    public static async Task StopAsync(string data, CancellationToken cancellationToken)
    {
        var standby = Path.Combine(data, ApiPort.StandbyFileName);
        if (File.Exists(standby))
        {
            // After a crash, the process id may belong to another program, and the API port to the leader.
            if (!DataDirectoryLock.IsHeld(data))
            {
                throw new CommandException($"No peer is running on {data}. The cluster follower that used this directory has already exited.");
            }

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

    public static Command Stop() =>
        new Command("stop", "Stop the peer gracefully.").Runs(async cli =>
        {
            await StopAsync(cli.Data, cli.Token);
            if (!cli.IsJson)
            {
                Terminal.Out.WriteLine("The peer has stopped.");
            }
        });

    public static Command Logs()
    {
        var follow = new Option<bool>("--follow", "-f") { Description = "Keep printing new lines as they are logged." };
        var lines = new Option<int>("--lines", "-n") { Description = "The number of lines to show from the end of the log.", DefaultValueFactory = _ => 100 };
        return new Command("logs", "Show the background peer's log.") { follow, lines }.Runs(async cli =>
        {
            var path = Path.Combine(cli.Data, BackgroundFiles.LogFileName);
            if (!File.Exists(path))
            {
                throw new CommandException($"Log file {path} not found. Only a peer started with 'hyperspace start --detach' writes a log file.");
            }

            await using var file = new FileStream(path, FileMode.Open, FileAccess.Read, FileShare.ReadWrite | FileShare.Delete);
            using var reader = new StreamReader(file);
            var saved = (await reader.ReadToEndAsync(cli.Token)).Split('\n', StringSplitOptions.RemoveEmptyEntries);
            saved.TakeLast(cli.Get(lines)).ToList().ForEach(Terminal.Out.WriteLine);

            while (cli.Get(follow))
            {
                // Rotation truncates the file.
                file.Position = file.Position > file.Length ? 0 : file.Position;
                Terminal.Out.Write(await reader.ReadToEndAsync(cli.Token));
                await Task.Delay(PollInterval, RealTime.Clock, cli.Token);
            }
        });
    }
}
