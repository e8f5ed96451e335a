using System.CommandLine;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Identity;
using Hyperspace.Client;
using Hyperspace.Host.Api;
using Hyperspace.Host.Cli.Background;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Cli.Options;
using Hyperspace.Host.Common;
using Hyperspace.Host.Common.Logging;
using Hyperspace.Host.Process;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>The <c>hyperspace start</c> command, which runs a peer until Ctrl-C is pressed.</summary>
internal static class StartCommand
{
    public const string Name = "start";

    public static Command Create()
    {
        var options = new StartOptions();
        var stopWithStdin = new Option<bool>("--stop-with-stdin")
        {
            Description = "Stop when standard input closes, so that the peer never outlives its parent process.",
        };
        var detach = new Option<bool>("--detach", "-d")
        {
            Description = "Run the peer in the background and return when it is ready. Manage it with 'hyperspace logs' and 'hyperspace stop'.",
        };
        var command = new Command(Name, "Start a peer and join the network. The peer serves the local API, which most other commands call.")
        {
            stopWithStdin,
            detach,
        };
        foreach (var option in options.All)
        {
            command.Add(option);
        }

        return command.WithHandler(
            async (parsed, cancellationToken) =>
            {
                if (parsed.GetValue(detach))
                {
                    return await DetachAsync(parsed, options, cancellationToken);
                }

                BackgroundPeer.DetachFromTerminal();
                var (peerOptions, port) = options.Read(parsed);
                if (await GetWalletPasswordAsync(parsed, options, cancellationToken) is { } password)
                {
                    peerOptions = KeyErrors.Translate(() => IdentityStore.Unlock(peerOptions, password, TimeProvider.System));
                }

                var consent = PrintNetworkNotice(parsed, options, peerOptions);
                if (options.IsNetworkSelected(parsed) || !consent.IsUndecided)
                {
                    consent.Save(peerOptions.Network);
                }

                using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
                if (parsed.GetValue(stopWithStdin))
                {
                    StopWithStdin(stop);
                }

                while (true)
                {
                    await using var peer = await StartAsync(parsed, peerOptions, port, options.ReadLog(parsed), stop.Token);
                    if (peer is null)
                    {
                        return 0;
                    }

                    SaveOptions(parsed, peerOptions);
                    MarkNoticeShown(parsed, peerOptions);
                    PrintReady(peer, parsed.GetValue(CommonOptions.Json));
                    await peer.RunAsync(stop.Token);
                    if (!peer.HasLostLeadership)
                    {
                        return 0;
                    }

                    if (peerOptions.Database?.Cluster is null)
                    {
                        throw new CommandException(
                            "Another process is now running this peer. "
                                + "To enable failover between that process and this one, start both with --cluster NAME."
                        );
                    }
                }
            }
        );
    }

    /// <summary>Starts the peer in a background process with the same arguments.</summary>
    private static async Task<int> DetachAsync(ParseResult parsed, StartOptions options, CancellationToken cancellationToken)
    {
        var peerOptions = options.Read(parsed).Options;
        if (peerOptions.Database?.Cluster is not null)
        {
            throw CommandException.Usage(
                "--detach cannot be combined with --cluster. --detach waits until the process is ready, but a follower in a cluster may wait for "
                    + "days before it becomes the leader. Use a service manager instead."
            );
        }

        var data = parsed.GetValue(CommonOptions.Data)!.FullName;
        var arguments = parsed.Tokens.Select(t => t.Value).Where(t => t is not (Name or "--detach" or "-d"));
        WalletPassword.Inherited = await GetWalletPasswordAsync(parsed, options, cancellationToken);
        PrintNetworkNotice(parsed, options, peerOptions);
        using (ProgressIndicator.Start("Starting the peer and replaying its journals"))
        {
            if (!await BackgroundPeer.StartAsync(data, arguments, cancellationToken))
            {
                throw new CommandException($"A peer is already running on {data}. Run 'hyperspace status' to see its status.");
            }
        }

        MarkNoticeShown(parsed, peerOptions);
        using var client = ApiClient.ForDataDirectory(data);
        var info = await client.CallAsync("node.info", null, cancellationToken);
        Console.Out.WriteLine(
            parsed.GetValue(CommonOptions.Json)
                ? info!.ToJsonString(JsonText.Plain)
                : $"Started {info!["peerId"]} in the background. "
                    + $"Stop it with 'hyperspace stop{(data == PeerLocation.DefaultDataDirectory ? "" : $" --data {data}")}'. "
                    + $"Log file: {Path.Combine(data, BackgroundFiles.LogFileName)}"
        );
        return 0;
    }

    /// <summary>Returns the password of an encrypted wallet key, or null if the key is not encrypted.</summary>
    private static async Task<string?> GetWalletPasswordAsync(ParseResult parsed, StartOptions options, CancellationToken cancellationToken) =>
        KeyErrors.Translate(() => IdentityStore.IsWalletEncrypted(parsed.GetValue(CommonOptions.Data)!.FullName))
            ? await WalletPassword.FindAsync(options.ReadPasswordFile(parsed), "Wallet password: ", cancellationToken)
                ?? throw new CommandException(LockedWallet.PasswordRequired)
            : null;

    /// <summary>
    /// Prints the notice about the data that joining the network discloses, or the hint on how to join, if either is due. Uses stderr, because scripts
    /// parse stdout.
    /// </summary>
    private static NetworkConsent PrintNetworkNotice(ParseResult parsed, StartOptions options, PeerOptions peerOptions)
    {
        var consent = new NetworkConsent(peerOptions.DataDirectory);
        foreach (var line in consent.GetStartNotice(peerOptions, options.IsNetworkSelected(parsed)))
        {
            Console.Error.WriteLine(line);
        }

        return consent;
    }

    // Nobody reads the output of a peer that an MCP client or an SDK starts, so the next manual start repeats the notice.
    private static void MarkNoticeShown(ParseResult parsed, PeerOptions peerOptions)
    {
        if (peerOptions.JoinsNetwork && !BackgroundPeer.IsCurrentProcess && !parsed.GetValue(CommonOptions.Json))
        {
            new NetworkConsent(peerOptions.DataDirectory).MarkNoticeShown(peerOptions.Network);
        }
    }

    /// <summary>
    /// Starts the peer. Returns null if the process was stopped while it was still waiting to become the cluster's leader. That case is a normal exit.
    /// </summary>
    private static async Task<PeerProcess?> StartAsync(ParseResult parsed, PeerOptions options, int port, LogSettings log, CancellationToken stop)
    {
        var wasFollower = false;
        try
        {
            return await PeerProcess.StartAsync(options, port, log, stop, api =>
            {
                wasFollower = true;
                SaveOptions(parsed, options);
                if (parsed.GetValue(CommonOptions.Json))
                {
                    var peerId = IdentityStore.LoadOrCreate(options.DataDirectory, TimeProvider.System).PeerId.ToString();
                    PrintReadyEvent(peerId, api, Path.Combine(options.DataDirectory, PeerLocation.TokenFileName), leader: null);
                }
            });
        }
        catch (CommandException) when (wasFollower && stop.IsCancellationRequested)
        {
            return null;
        }
    }

    private static void SaveOptions(ParseResult parsed, PeerOptions options) =>
        BackgroundPeer.SaveOptions(options.DataDirectory, [.. parsed.Tokens.Select(t => t.Value).SkipWhile(t => t != Name).Skip(1)]);

    /// <summary>Prints the JSON line that announces this process's role. <paramref name="leader"/> is null if this process is a follower.</summary>
    private static void PrintReadyEvent(string peerId, Uri? api, string tokenFile, PeerProcess? leader)
    {
        Console.Out.WriteLine(
            new JsonObject
            {
                ["event"] = "ready",
                ["role"] = leader is null ? "follower" : "leader",
                ["peerId"] = peerId,
                ["api"] = api?.ToString().TrimEnd('/'),
                ["listen"] = new JsonArray([.. (leader?.Listen ?? []).Select(a => (JsonNode?)a)]),
                ["tokenFile"] = tokenFile,
                ["pay"] = leader?.PayUrl?.ToString().TrimEnd('/'),
                ["akka"] = leader?.RemoteAddress,
            }.ToJsonString(JsonText.Plain)
        );
        Console.Out.Flush();
    }

    private static void PrintReady(PeerProcess peer, bool json)
    {
        if (json)
        {
            PrintReadyEvent(peer.PeerId, peer.Api, peer.TokenFile, peer);
            return;
        }

        // Use plain lines, not a table or markup. Users copy these values, so they must not wrap at the terminal width.
        Console.Out.WriteLine($"ready   {peer.PeerId}");
        Console.Out.WriteLine($"api     {peer.Api}rpc");
        foreach (var address in peer.Listen)
        {
            Console.Out.WriteLine($"listen  {address}");
        }

        if (peer.PayUrl is { } payUrl)
        {
            Console.Out.WriteLine($"pay     {payUrl}pay/{{toolId}}");
        }

        if (peer.RemoteAddress is { } remote)
        {
            Console.Out.WriteLine($"akka    {remote}");
        }

        Console.Out.WriteLine(BackgroundPeer.IsCurrentProcess ? "Run 'hyperspace stop' to stop the peer." : "Press Ctrl-C to stop the peer.");
    }

    /// <summary>Cancels the token source when stdin closes. Uses a dedicated thread, because console reads block even through the async methods.</summary>
    private static void StopWithStdin(CancellationTokenSource stop) =>
        new Thread(() =>
        {
            var buffer = new char[256];
            while (Console.In.Read(buffer) > 0)
            {
                // Discard the input. Only the end of the stream matters.
            }

            stop.Cancel();
        })
        {
            IsBackground = true,
            Name = "stdin",
        }.Start();
}
