using System.CommandLine;
using Hyperspace.Benchmarks.Fleet;

namespace Hyperspace.Benchmarks.Speed;

/// <summary>The <c>speed</c> command, which compares the cost of a call through a peer with minimal baselines and measures how that cost scales.</summary>
internal static class SpeedCommand
{
    public static Command Create(Option<bool> json)
    {
        var only = new Option<string[]>("--only")
        {
            Description = $"The parts to measure: {string.Join(", ", SpeedScenario.PartNames)}. Can be repeated (default: all).",
            AllowMultipleArgumentsPerToken = true,
        }.AcceptOnlyFromAmong([.. SpeedScenario.PartNames]);
        var command = new Command(
            "speed",
            "Compare free calls with an MCP proxy and nats-server, gossip with js-libp2p, and one stream with encrypted TCP. "
                + "Repeat with many connected peers and known tools. Show each result with its target."
        )
        {
            only,
            CreateServerCommand(),
        };
        command.SetAction(
            async (parsed, cancellationToken) =>
            {
                var report = await SpeedScenario.RunAsync(
                    parsed.GetValue(only) ?? [],
                    parsed.GetValue(json) ? _ => { } : Console.Error.WriteLine,
                    cancellationToken
                );
                Console.Out.WriteLine(parsed.GetValue(json) ? report.ToJson() : report.ToMarkdown());
                return 0;
            }
        );
        return command;
    }

    /// <summary>Creates the hidden command that runs the benchmark's servers in separate processes.</summary>
    private static Command CreateServerCommand()
    {
        var name = new Argument<string>("name").AcceptOnlyFromAmong(EchoServer.Name, McpProxy.Name, NatsFigures.Replier, EncryptedTcp.Name, FloorServer.Name);
        var arguments = new Argument<string[]>("arguments") { Arity = ArgumentArity.ZeroOrMore };
        var command = new Command("server", "Run one of the benchmark's servers until standard input closes.") { name, arguments };
        command.Hidden = true;
        command.SetAction(
            async (parsed, cancellationToken) =>
            {
                var values = parsed.GetValue(arguments) ?? [];
                await (
                    parsed.GetValue(name) switch
                    {
                        EchoServer.Name => EchoServer.RunAsync(cancellationToken),
                        McpProxy.Name => McpProxy.RunAsync(cancellationToken),
                        FloorServer.Name => FloorServer.RunAsync(values[0], cancellationToken),
                        NatsFigures.Replier => NatsFigures.ReplyAsync(values[0], values[1], cancellationToken),
                        _ => EncryptedTcp.ServeAsync(cancellationToken),
                    }
                );
                return 0;
            }
        );
        return command;
    }
}
