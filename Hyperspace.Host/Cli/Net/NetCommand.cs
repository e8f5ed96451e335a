using System.CommandLine;
using System.Globalization;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Common;
using Hyperspace.Libp2p.GossipSub;
using Hyperspace.Libp2p.Kademlia;
using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Host.Cli.Net;

/// <summary>
/// The <c>hyperspace net</c> command, which runs a minimal libp2p peer that reads commands as lines of JSON. This code must not reference Akka, even
/// indirectly, so that the Akka assemblies are never loaded.
/// </summary>
internal static class NetCommand
{
    /// <summary>The command's name.</summary>
    public const string Name = "net";

    public static Command Create()
    {
        var listen = new Option<string[]>("--listen")
        {
            Description = "A multiaddr to listen on. Can be repeated (default: /ip4/127.0.0.1/tcp/0).",
            AllowMultipleArgumentsPerToken = true,
        };
        var seed = new Option<string?>("--seed") { Description = "An integer seed for a deterministic peer key, for testing only (default: a random key)." };
        var protocol = new Option<string>("--dht-protocol")
        {
            Description = "The DHT protocol ID.",
            DefaultValueFactory = _ => new KademliaOptions().ProtocolId,
        };
        var mode = new Option<string>("--dht-mode")
        {
            Description = "The DHT mode: server or client. A client sends queries but does not store records for other peers.",
            DefaultValueFactory = _ => "server",
        };
        var messageId = new Option<string>("--message-id")
        {
            Description = "The format of gossip message IDs: js (as in js-libp2p) or spec (as in the pubsub specification and go-libp2p).",
            DefaultValueFactory = _ => "js",
        };
        var command = new Command(
            Name,
            "Run a bare libp2p peer for diagnostics. Reads commands from stdin and writes responses and messages to stdout, all as JSON lines."
        )
        {
            listen,
            seed,
            protocol,
            mode,
            messageId,
        };
        return command.WithHandler(
            async (parsed, cancellationToken) =>
            {
                var addresses = parsed.GetValue(listen) is { Length: > 0 } given ? given : ["/ip4/127.0.0.1/tcp/0"];
                var options = new NetOptions(
                    [.. addresses.Select(ParseAddress)],
                    parsed.GetValue(seed) is { } number ? ParseSeed(number) : null,
                    ParseProtocolId(parsed.GetValue(protocol)!),
                    ParseChoice(mode.Name, parsed.GetValue(mode)!, ("server", KademliaMode.Server), ("client", KademliaMode.Client)),
                    ParseChoice(messageId.Name, parsed.GetValue(messageId)!, ("js", MessageIdForm.KeyAndSequence), ("spec", MessageIdForm.AuthorAndSequence))
                );
                return await RunAsync(options, cancellationToken);
            }
        );
    }

    private static async Task<int> RunAsync(NetOptions options, CancellationToken cancellationToken)
    {
        try
        {
            await using var peer = await NetPeer.StartAsync(options, cancellationToken);
            using var output = new NetOutput(Terminal.OpenStandardOutput());
            await new NetSession(peer, output).RunAsync(Terminal.OpenStandardInput(), cancellationToken);
            return 0;
        }
        catch (IOException e)
        {
            throw new CommandException(e.Message);
        }
    }

    private static Multiaddr ParseAddress(string text)
    {
        if (!Multiaddr.TryParse(text, out var address))
        {
            throw CommandException.Usage($"--listen: invalid multiaddr '{text}'. Use an address such as /ip4/127.0.0.1/tcp/7421.");
        }

        return address;
    }

    private static ulong ParseSeed(string text)
    {
        if (!ulong.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var seed))
        {
            throw CommandException.Usage($"--seed: invalid value '{text}'. Use an integer from 0 to {ulong.MaxValue}.");
        }

        return seed;
    }

    private static string ParseProtocolId(string text)
    {
        if (text.Length > 1 && text[0] == '/')
        {
            return text;
        }

        throw CommandException.Usage($"--dht-protocol: invalid protocol id '{text}'. Use an id such as /ipfs/kad/1.0.0.");
    }

    private static T ParseChoice<T>(string option, string text, params (string Name, T Value)[] choices)
    {
        foreach (var (name, value) in choices)
        {
            if (name == text)
            {
                return value;
            }
        }

        throw CommandException.Usage($"{option}: invalid value '{text}'. Use {string.Join(" or ", choices.Select(c => c.Name))}.");
    }
}
