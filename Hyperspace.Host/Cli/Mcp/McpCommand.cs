using System.CommandLine;
using System.Globalization;
using System.Text;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Common;
using Hyperspace.Host.Endpoints.Mcp;

namespace Hyperspace.Host.Cli.Mcp;

/// <summary><c>hyperspace mcp</c>: what an MCP client starts.</summary>
internal static class McpCommand
{
    public const string Name = "mcp";

    public static Command Create()
    {
        var budget = new Option<string?>("--budget") { Description = $"What the agent may spend in all, in USDC; {AgentRuns.DefaultBudget} unless given." };
        var run = new Option<string?>("--run")
        {
            Description =
                "A name under which several processes share a budget and what was called; each has its own unless given (environment: HYPERSPACE_RUN).",
        };
        var pin = PinOption();
        return new Command(Name, "Serve MCP over standard input and output, for an agent that starts this command.")
        {
            budget,
            run,
            pin,
            McpInstallCommand.Create(),
        }.Does(
            async (parsed, cancellationToken) =>
            {
                var most =
                    parsed.GetValue(budget) is not { } text ? (decimal?)null
                    : decimal.TryParse(text, NumberStyles.AllowDecimalPoint, CultureInfo.InvariantCulture, out var amount) ? amount
                    : throw CommandException.Usage($"--budget: '{text}' is no amount in USDC, as 2.5.");
                var id = parsed.GetValue(run) ?? Environment.GetEnvironmentVariable("HYPERSPACE_RUN") ?? AgentRuns.NewId();
                using var peer = new McpForwarder(parsed.GetValue(CommonOptions.Data)!.FullName, id, most, parsed.GetValue(pin)!);
                var warming = peer.WarmUpAsync(cancellationToken);
                using var input = new StreamReader(Console.OpenStandardInput(), new UTF8Encoding(false));
                await using var output = Console.OpenStandardOutput();
                await new StdioFront(input, output, peer).RunAsync(cancellationToken);
                return 0;
            }
        );
    }

    /// <summary>Tools that a client sees by themselves.</summary>
    public static Option<string[]> PinOption() =>
        new("--pin")
        {
            Description = "A tool of the network, as 'hyperspace discover' gives its id, that is a tool of its own beside call_tool; may be repeated.",
            DefaultValueFactory = _ => [],
        };
}
