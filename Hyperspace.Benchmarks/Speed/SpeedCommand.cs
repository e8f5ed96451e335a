using System.CommandLine;

namespace Hyperspace.Benchmarks.Speed;

/// <summary><c>speed</c>: what a call through a peer costs beside what it could cost, and how that grows.</summary>
internal static class SpeedCommand
{
    public static Command Create(Option<bool> json)
    {
        var only = new Option<string[]>("--only")
        {
            Description = $"Parts to measure: {string.Join(", ", SpeedScenario.PartNames)}; may be repeated (default all).",
            AllowMultipleArgumentsPerToken = true,
        }.AcceptOnlyFromAmong([.. SpeedScenario.PartNames]);
        var command = new Command(
            "speed",
            "Free calls beside an MCP proxy and nats-server, gossip beside js-libp2p, one stream beside encrypted TCP, "
                + "and all with many peers connected and many tools known; each figure with its bar."
        )
        {
            only,
            ServerCommand(),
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

    /// <summary>What the benchmark runs as processes of their own.</summary>
    private static Command ServerCommand()
    {
        var name = new Argument<string>("name").AcceptOnlyFromAmong(EchoServer.Name, McpProxy.Name, NatsFigures.Replier, SealedTcp.Name);
        var arguments = new Argument<string[]>("arguments") { Arity = ArgumentArity.ZeroOrMore };
        var command = new Command("server", "Runs one of the servers that are measured, until its input ends.") { name, arguments };
        command.Hidden = true;
        command.SetAction(
            async (parsed, cancellationToken) =>
            {
                var given = parsed.GetValue(arguments) ?? [];
                await (
                    parsed.GetValue(name) switch
                    {
                        EchoServer.Name => EchoServer.RunAsync(cancellationToken),
                        McpProxy.Name => McpProxy.RunAsync(cancellationToken),
                        NatsFigures.Replier => NatsFigures.ReplyAsync(given[0], given[1], cancellationToken),
                        _ => SealedTcp.ServeAsync(cancellationToken),
                    }
                );
                return 0;
            }
        );
        return command;
    }
}
