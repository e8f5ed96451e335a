using System.CommandLine;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Configuration;
using Hyperspace.Client;
using Hyperspace.Host.Api;
using Hyperspace.Host.Cli.Background;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Cli.Options;
using Hyperspace.Host.Common;
using Hyperspace.Host.Common.Logging;
using Hyperspace.Host.Process;

namespace Hyperspace.Host.Cli.Commands;

/// <summary><c>hyperspace start</c>: runs a peer until Ctrl-C.</summary>
internal static class StartCommand
{
    public const string Name = "start";

    public static Command Create()
    {
        var options = new StartOptions();
        var stopWithStdin = new Option<bool>("--stop-with-stdin")
        {
            Description = "Stop when standard input ends, so that a parent process never leaves a peer behind.",
        };
        var detach = new Option<bool>("--detach", "-d")
        {
            Description = "Run in the background, and return when the peer is ready; 'hyperspace logs' and 'hyperspace stop' go with it.",
        };
        var command = new Command(Name, "Run a peer: join the mesh and serve the local API.") { stopWithStdin, detach };
        foreach (var option in options.All)
        {
            command.Add(option);
        }

        return command.Does(
            async (parsed, cancellationToken) =>
            {
                if (parsed.GetValue(detach))
                {
                    return await DetachAsync(parsed, options, cancellationToken);
                }

                BackgroundPeer.LeaveSession();
                var (peerOptions, port) = options.Read(parsed);
                using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
                if (parsed.GetValue(stopWithStdin))
                {
                    StopWithStdin(stop);
                }

                while (true)
                {
                    await using var peer = await StartAsync(peerOptions, port, options.ReadLog(parsed), stop.Token);
                    if (peer is null)
                    {
                        return 0;
                    }

                    BackgroundPeer.Remember(peerOptions.DataDirectory, [.. parsed.Tokens.Select(t => t.Value).SkipWhile(t => t != Name).Skip(1)]);
                    Announce(peer, parsed.GetValue(CommonOptions.Json));
                    await peer.RunAsync(stop.Token);
                    if (!peer.IsReplaced)
                    {
                        return 0;
                    }

                    if (peerOptions.Database?.Cluster is null)
                    {
                        throw new CommandException("Another process runs this peer now. To have one take over from the other, start both with --cluster NAME.");
                    }
                }
            }
        );
    }

    /// <summary>Starts another process with the same arguments.</summary>
    private static async Task<int> DetachAsync(ParseResult parsed, StartOptions options, CancellationToken cancellationToken)
    {
        if (options.Read(parsed).Options.Database?.Cluster is not null)
        {
            throw CommandException.Usage("--detach returns when the peer is ready, and one of a cluster may stand by for days; leave it to a service manager.");
        }

        var data = parsed.GetValue(CommonOptions.Data)!.FullName;
        var others = parsed.Tokens.Select(t => t.Value).Where(t => t is not (Name or "--detach" or "-d"));
        using (Waiting.For("The peer is starting, and reads its journals"))
        {
            if (!await BackgroundPeer.StartAsync(data, others, cancellationToken))
            {
                throw new CommandException($"A peer runs on {data} already; 'hyperspace status' tells how it does.");
            }
        }

        using var client = ApiClient.ForDataDirectory(data);
        var info = await client.CallAsync("node.info", null, cancellationToken);
        Console.Out.WriteLine(
            parsed.GetValue(CommonOptions.Json)
                ? info!.ToJsonString(JsonText.Plain)
                : $"{info!["peerId"]} runs in the background. 'hyperspace stop{(data == PeerLocation.DefaultDataDirectory ? "" : $" --data {data}")}' "
                    + $"ends it; its log is {Path.Combine(data, BackgroundFiles.LogFileName)}."
        );
        return 0;
    }

    /// <summary>Null when the process was stopped while it stood by, which is how such a one ends.</summary>
    private static async Task<PeerProcess?> StartAsync(PeerOptions options, int port, LogSettings log, CancellationToken stop)
    {
        var hasStoodBy = false;
        try
        {
            return await PeerProcess.StartAsync(options, port, log, stop, active =>
            {
                hasStoodBy = true;
                Console.Error.WriteLine(
                    $"Standing by: {(active is null ? "another process" : $"process {active.ProcessId} on {active.Host}")} runs this peer."
                );
            });
        }
        catch (CommandException) when (hasStoodBy && stop.IsCancellationRequested)
        {
            return null;
        }
    }

    private static void Announce(PeerProcess peer, bool json)
    {
        if (json)
        {
            Console.Out.WriteLine(
                new JsonObject
                {
                    ["event"] = "ready",
                    ["peerId"] = peer.PeerId,
                    ["api"] = peer.Api.ToString().TrimEnd('/'),
                    ["listen"] = new JsonArray([.. peer.Listen.Select(a => (JsonNode?)a)]),
                    ["tokenFile"] = peer.TokenFile,
                    ["pay"] = peer.PayUrl?.ToString().TrimEnd('/'),
                    ["akka"] = peer.RemoteAddress,
                }.ToJsonString(JsonText.Plain)
            );
            Console.Out.Flush();
            return;
        }

        // No table and no markup: these are copied, so they must not be broken at the width of a terminal.
        Console.Out.WriteLine($"ready   {peer.PeerId}");
        Console.Out.WriteLine($"api     {peer.Api}rpc");
        foreach (var address in peer.Listen)
        {
            Console.Out.WriteLine($"listen  {address}");
        }

        if (peer.PayUrl is { } shop)
        {
            Console.Out.WriteLine($"pay     {shop}pay/{{toolId}}");
        }

        if (peer.RemoteAddress is { } remote)
        {
            Console.Out.WriteLine($"akka    {remote}");
        }

        Console.Out.WriteLine("Ctrl-C stops the peer.");
    }

    /// <summary>Reads on a thread of its own: reading the console blocks, also where it says async.</summary>
    private static void StopWithStdin(CancellationTokenSource stop) =>
        new Thread(() =>
        {
            var buffer = new char[256];
            while (Console.In.Read(buffer) > 0)
            {
                // Whatever is said there is not for this peer.
            }

            stop.Cancel();
        })
        {
            IsBackground = true,
            Name = "stdin",
        }.Start();
}
