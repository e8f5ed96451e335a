using System.CommandLine;
using Hyperspace.Libp2p.GossipSub;
using Hyperspace.Libp2p.Kademlia;
using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Benchmarks.Net;

/// <summary>Runs a bare libp2p peer that reads commands as lines of JSON.</summary>
internal static class NetProgram
{
    private static Task<int> Main(string[] arguments)
    {
        var listen = new Option<string[]>("--listen")
        {
            Description = "A multiaddr to listen on. Can be repeated.",
            DefaultValueFactory = _ => ["/ip4/127.0.0.1/tcp/0"],
            AllowMultipleArgumentsPerToken = true,
        };
        var seed = new Option<ulong?>("--seed") { Description = "An integer seed for a deterministic peer key, for testing only (default: a random key)." };
        var protocol = new Option<string>("--dht-protocol")
        {
            Description = "The DHT protocol ID.",
            DefaultValueFactory = _ => new KademliaOptions().ProtocolId,
        };
        var mode = new Option<KademliaMode>("--dht-mode")
        {
            Description = "The DHT mode. A client sends queries but does not store records for other peers.",
            DefaultValueFactory = _ => KademliaMode.Server,
        };
        var messageId = new Option<string>("--message-id")
        {
            Description = "The format of gossip message IDs: js (as in js-libp2p) or spec (as in the pubsub specification and go-libp2p).",
            DefaultValueFactory = _ => "js",
        }.AcceptOnlyFromAmong("js", "spec");
        var command = new RootCommand("Run a bare libp2p peer. Reads commands from stdin and writes responses and messages to stdout, all as JSON lines.")
        {
            listen,
            seed,
            protocol,
            mode,
            messageId,
        };
        command.SetAction(RunAsync);
        return command.Parse(arguments).InvokeAsync();

        async Task<int> RunAsync(ParseResult parsed, CancellationToken cancellationToken)
        {
            try
            {
                var options = new NetOptions(
                    [.. parsed.GetValue(listen)!.Select(address => Multiaddr.Parse(address))],
                    parsed.GetValue(seed),
                    parsed.GetValue(protocol)!,
                    parsed.GetValue(mode),
                    parsed.GetValue(messageId) == "js" ? MessageIdForm.KeyAndSequence : MessageIdForm.AuthorAndSequence
                );
                await using var peer = await NetPeer.StartAsync(options, cancellationToken);
                using var output = new NetOutput(Console.OpenStandardOutput());
                await new NetSession(peer, output).RunAsync(Console.OpenStandardInput(), cancellationToken);
                return 0;
            }
            catch (Exception e) when (e is IOException or FormatException)
            {
                await Console.Error.WriteLineAsync(e.Message);
                return 1;
            }
        }
    }
}
