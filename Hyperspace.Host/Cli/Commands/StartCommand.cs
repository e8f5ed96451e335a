using System.CommandLine;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Runtime.Persistence;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Host.Api;
using Hyperspace.Host.Cli.Background;
using Hyperspace.Host.Cli.Backups;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Cli.Options;
using Hyperspace.Host.Common;
using Hyperspace.Host.Common.Configuration;
using Hyperspace.Host.Process;
using Hyperspace.Libp2p;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>The <c>hyperspace start</c> command, which runs a peer until Ctrl-C is pressed.</summary>
internal static class StartCommand
{
    public static Command Create()
    {
        var stopWithStdin = new Option<bool>("--stop-with-stdin")
        {
            Description = "Stop when standard input closes, so that the peer never outlives its parent process.",
        };
        var detach = new Option<bool>("--detach", "-d")
        {
            Description = "Run the peer in the background and return when it is ready. Manage it with 'hyperspace logs' and 'hyperspace stop'.",
        };
        var autostart = new Option<bool>(BackgroundPeer.AutostartOption)
        {
            Description = "Start on behalf of a program, as MCP clients and the SDKs do. Such a start never loosens a saved setting.",
        };
        var command = new Command("start", "Start a peer and join the network. The settings that you pass are saved for later starts. See 'hyperspace config'.")
        {
            stopWithStdin,
            detach,
            autostart,
        };
        command.WithSettings(PeerSettings.All);
        return command.Runs(cli => RunAsync(cli, cli.Get(autostart), cli.Get(detach), cli.Get(stopWithStdin)));
    }

    private static async Task RunAsync(CommandContext cli, bool isAutomatic, bool detaches, bool stopsWithStdin)
    {
        BackgroundPeer.OpenStandardStreams();
        SavedVariables.Load(cli.Data);
        var settings = Settings.For(cli.Parsed, isAutomatic);
        var (peerOptions, port) = BackgroundPeer.ReadWithFreePorts(settings);
        settings.SaveLimits();
        var password = await GetWalletPasswordAsync(cli.Parsed, settings, cli.Token);

        // Use stderr, because scripts parse stdout.
        var notice = new NetworkNotice(peerOptions.DataDirectory).GetStartNotice(peerOptions, settings.IsSelected(PeerSettings.Network));
        Print.Notices(settings.Warnings.Concat(notice));
        if (detaches)
        {
            WalletPassword.Inherited = password;
            await DetachAsync(cli, settings, peerOptions, isAutomatic);
            return;
        }

        if (password is not null)
        {
            peerOptions = IdentityStore.Unlock(peerOptions, password, RealTime.Clock);
        }

        using var stop = CancellationTokenSource.CreateLinkedTokenSource(cli.Token);
        if (stopsWithStdin)
        {
            StopWithStdin(stop);
        }

        for (var isFirst = true; ; isFirst = false)
        {
            await using var peer = await StartAsync(cli.Parsed, peerOptions, port, settings, isFirst, stop.Token);
            if (peer is null)
            {
                return;
            }

            settings.SaveAll();
            MarkNoticeShown(cli.Parsed, peerOptions);
            await CircleCommand.JoinFromEnvironmentAsync(peerOptions.DataDirectory, stop.Token);
            PrintReady(peer, cli.IsJson);
            using var failures = new UnobservedTaskLogger(peer.Services.GetRequiredService<ILogger<UnobservedTaskLogger>>());
            await peer.RunAsync(stop.Token);
            if (!peer.HasLostLeadership)
            {
                return;
            }

            if (peerOptions.Database?.Cluster is null)
            {
                throw new CommandException(
                    "Another process is now running this peer. To enable failover between that process and this one, start both with --cluster NAME."
                );
            }
        }
    }

    /// <summary>Starts the peer in a background process with the same arguments.</summary>
    private static async Task DetachAsync(CommandContext cli, Settings settings, PeerOptions peerOptions, bool isAutomatic)
    {
        if (peerOptions.Database?.Cluster is not null)
        {
            throw CommandException.Usage(
                "--detach cannot be combined with --cluster. --detach waits until the process is ready, but a follower in a cluster may wait for "
                    + "days before it becomes the leader. Use a service manager instead."
            );
        }

        var data = cli.Data;
        using (ProgressIndicator.Start("Starting the peer and replaying its journals"))
        {
            if (!await BackgroundPeer.StartAsync(data, SettingOptions.Read(cli.Parsed), isAutomatic, cli.Token))
            {
                throw new CommandException($"A peer is already running on {data}, with its earlier settings. To change them, run 'hyperspace stop' first.");
            }
        }

        settings.SaveAll();
        MarkNoticeShown(cli.Parsed, peerOptions);
        Print.Notices(DataNotices.Read(data));
        Print.Notices(isAutomatic ? null : SavedVariables.DescribeUnsaved(data));

        // The background process joins too. Joining again waits for the lessons, and shows a failure here.
        await CircleCommand.JoinFromEnvironmentAsync(data, cli.Token);
        var info = await cli.Api.CallAsync(new NodeInfo(), cli.Token);
        var dataOption = data == PeerLocation.DefaultDataDirectory ? "" : $" --data {data}";
        await cli.ReportAsync(
            info,
            $"Started {info.PeerId} in the background. "
                + $"Stop it with 'hyperspace stop{dataOption}'. "
                + $"Log file: {Path.Combine(data, BackgroundFiles.LogFileName)}"
        );
    }

    /// <summary>Returns the password of an encrypted wallet key, or null if the key is not encrypted.</summary>
    public static async Task<string?> GetWalletPasswordAsync(ParseResult parsed, Settings settings, CancellationToken cancellationToken)
    {
        if (!IdentityStore.IsWalletEncrypted(parsed.GetValue(CommonOptions.Data)!.FullName))
        {
            return null;
        }

        var password = await WalletPassword.FindAsync(settings.PasswordFile, "Wallet password: ", cancellationToken);
        return password ?? throw new CommandException(LockedWallet.PasswordRequired);
    }

    // Nobody reads the output of a peer that an MCP client or an SDK starts, so the next manual start repeats the notice.
    private static void MarkNoticeShown(ParseResult parsed, PeerOptions peerOptions)
    {
        if (peerOptions.JoinsNetwork && !BackgroundPeer.IsCurrentProcess && !parsed.GetValue(CommonOptions.Json))
        {
            new NetworkNotice(peerOptions.DataDirectory).MarkShown(peerOptions.Network);
        }
    }

    /// <summary>
    /// Starts the peer. Returns null if the process was stopped while it was still waiting to become the cluster's leader. That case is a normal exit.
    /// </summary>
    private static async Task<PeerProcess?> StartAsync(
        ParseResult parsed,
        PeerOptions options,
        int port,
        Settings settings,
        bool isFirst,
        CancellationToken stop
    )
    {
        var wasFollower = false;
        void OnFollower(Uri? api)
        {
            wasFollower = true;
            settings.SaveAll();
            if (parsed.GetValue(CommonOptions.Json))
            {
                var peerId = IdentityStore.LoadOrCreate(options.DataDirectory, RealTime.Clock).PeerId.ToString();
                PrintReadyEvent(peerId, api, Path.Combine(options.DataDirectory, PeerLocation.TokenFileName), leader: null);
            }
        }

        try
        {
            // After a lost election, the values in memory can be older than the cluster's.
            var selected = PeerSettings.All.Where(setting => isFirst && (settings.IsSelected(setting) || setting == PeerSettings.Network)).ToList();
            return await PeerProcess.StartAsync(options, port, settings.ReadLog(), stop, OnFollower, selected: selected);
        }
        catch (CommandException) when (wasFollower && stop.IsCancellationRequested)
        {
            return null;
        }
    }

    /// <summary>Prints the JSON line that announces this process's role. <paramref name="leader"/> is null if this process is a follower.</summary>
    private static void PrintReadyEvent(string peerId, Uri? api, string tokenFile, PeerProcess? leader)
    {
        Terminal.Out.WriteLine(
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
                ["remote"] = leader?.RemoteUrl?.ToString().TrimEnd('/'),
            }.ToJsonString(JsonText.Plain)
        );
        Terminal.Out.Flush();
    }

    private static void PrintReady(PeerProcess peer, bool json)
    {
        if (json)
        {
            PrintReadyEvent(peer.PeerId, peer.Api, peer.TokenFile, peer);
            return;
        }

        Print.Rows([
            new("ready", peer.PeerId),
            new("api", $"{peer.Api}rpc"),
            .. peer.Listen.Select(address => new Field("listen", address)),
            new("pay", peer.PayUrl is { } payUrl ? $"{payUrl}pay/{{toolId}}" : null),
            new("akka", peer.RemoteAddress),
            new("remote", peer.RemoteUrl?.ToString().TrimEnd('/')),
        ]);
        Terminal.Out.WriteLine(BackgroundPeer.IsCurrentProcess ? "Run 'hyperspace stop' to stop the peer." : "Press Ctrl-C to stop the peer.");
    }

    /// <summary>Cancels the token source when stdin closes. Uses a dedicated thread, because console reads block even through the async methods.</summary>
    private static void StopWithStdin(CancellationTokenSource stop) =>
        new Thread(() =>
        {
            Terminal.OpenStandardInput().CopyTo(Stream.Null);

            stop.Cancel();
        })
        {
            IsBackground = true,
            Name = "stdin",
        }.Start();
}
