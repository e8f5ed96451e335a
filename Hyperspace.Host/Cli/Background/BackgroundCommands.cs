using System.CommandLine;
using Hyperspace.Client;
using Hyperspace.Host.Api;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Background;

/// <summary>Verbs for a peer that runs in the background: <c>stop</c>, <c>logs</c>, <c>connect</c>.</summary>
internal static class BackgroundCommands
{
    private static readonly TimeSpan Look = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan StopTimeout = TimeSpan.FromSeconds(30);

    public static IEnumerable<Command> All() => [Stop(), Logs(), Connect()];

    private static Command Stop() =>
        new Command("stop", "Stop the running peer in order.").Does(
            async (parsed, cancellationToken) =>
            {
                var data = parsed.GetValue(CommonOptions.Data)!.FullName;
                if (Path.Combine(data, ApiPort.StandbyFileName) is var standby && File.Exists(standby))
                {
                    // Its API is that of another process, which would stop.
                    var process = await File.ReadAllTextAsync(standby, cancellationToken);
                    throw new CommandException($"The process of {data} stands by, and another one runs the peer. To end this one, end process {process}.");
                }

                using (var client = ApiClient.ForDataDirectory(data))
                {
                    await client.CallAsync("node.stop", null, cancellationToken);
                }

                // The peer's last deed is to remove the file.
                using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
                limit.CancelAfter(StopTimeout);
                try
                {
                    while (File.Exists(Path.Combine(data, PeerLocation.UrlFileName)))
                    {
                        await Task.Delay(Look, limit.Token);
                    }
                }
                catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
                {
                    throw new CommandException($"The peer was told to stop and still runs after {StopTimeout.TotalSeconds} s; 'hyperspace logs' may say why.");
                }

                if (!parsed.GetValue(CommonOptions.Json))
                {
                    Console.Out.WriteLine("The peer has stopped.");
                }

                return 0;
            }
        );

    private static Command Logs()
    {
        var follow = new Option<bool>("--follow", "-f") { Description = "Go on with what comes." };
        var lines = new Option<int>("--lines", "-n") { Description = "Print so many of the last lines.", DefaultValueFactory = _ => 100 };
        return new Command("logs", "Print what a peer in the background has said.") { follow, lines }.Does(
            async (parsed, cancellationToken) =>
            {
                var path = Path.Combine(parsed.GetValue(CommonOptions.Data)!.FullName, BackgroundFiles.LogFileName);
                if (!File.Exists(path))
                {
                    throw new CommandException($"There is no {path}: only a peer that was started with 'hyperspace start --detach' writes one.");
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
                    Console.Out.Write(await reader.ReadToEndAsync(cancellationToken));
                    await Task.Delay(Look, cancellationToken);
                }

                return 0;
            }
        );
    }

    private static Command Connect()
    {
        var address = new Argument<string>("MULTIADDR") { Description = "Of the other peer, as its 'hyperspace status' tells under listen." };
        return new Command("connect", "Connect to another peer; it is remembered.") { address }.Asks(
            (parsed, client, ct) => client.CallAsync("node.connect", new() { ["multiaddr"] = parsed.GetValue(address) }, ct),
            result => Console.Out.WriteLine($"Connected to {result!["peerId"]}.")
        );
    }
}
