using System.CommandLine;
using System.Globalization;
using System.Text;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Cli.Background;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Common;
using Hyperspace.Host.Endpoints.Mcp;
using Hyperspace.Libp2p;

namespace Hyperspace.Host.Cli.Mcp;

/// <summary>The <c>hyperspace mcp</c> command, which MCP clients run as a stdio server.</summary>
internal static class McpCommand
{
    public const string Name = "mcp";

    public static Command Create()
    {
        var budget = CreateBudgetOption();
        var run = new Option<string?>("--run")
        {
            Description = "A run ID that lets several processes share one budget and call history (default: a new ID per process). [env: HYPERSPACE_RUN]",
        };
        var pin = CreatePinOption();
        return new Command(Name, "Connect an AI agent to the network over MCP. MCP clients start this command and use its standard input and output.")
        {
            budget,
            run,
            pin,
            McpInstallCommand.CreateInstall(),
            McpInstallCommand.CreateUninstall(),
        }.Runs(async cli =>
        {
            var maxSpend = ParseBudget(cli.Get(budget));
            var sharedId = cli.Get(run) ?? Terminal.GetVariable("HYPERSPACE_RUN");
            var id = sharedId ?? AgentRunCache.NewId();
            using var peer = new McpForwarder(cli.Data, id, maxSpend, cli.Get(pin)!, (data, token) =>
                BackgroundPeer.StartAsync(data, [], isAutomatic: true, token)
            );
            var warmUp = peer.WarmUpAsync(cli.Token);

            // After a failed restart, the next tool call reports the reason.
            BackgroundPeer.SuperviseAsync(cli.Data, cli.Token).OnFailure(e => Terminal.Error.WriteLine($"Failed to supervise the peer. {e}"));
            using var input = new StreamReader(Terminal.OpenStandardInput(), new UTF8Encoding(false));
            await using var output = Terminal.OpenStandardOutput();
            var proxy = new McpStdioProxy(input, output, peer, RealTime.Clock);
            try
            {
                // Console reads ignore cancellation, and most clients end this process with a signal.
                await proxy.RunAsync(cli.Token).WaitAsync(cli.Token);
            }
            finally
            {
                if (cli.IsInterrupted)
                {
                    await proxy.CancelAllAsync();
                }

                // Other processes may continue a shared run.
                if (sharedId is null)
                {
                    await peer.CloseRunAsync();
                }
            }
        });
    }

    /// <summary>Creates the <c>--budget</c> option.</summary>
    public static Option<string?> CreateBudgetOption() =>
        new("--budget") { Description = $"The agent's total budget, in USDC (default: {AgentRunCache.DefaultBudget})." };

    /// <summary>Parses the value of <c>--budget</c>. Returns null if the option is absent.</summary>
    /// <exception cref="CommandException">The value is not an amount.</exception>
    public static decimal? ParseBudget(string? text)
    {
        if (text is null)
        {
            return null;
        }

        if (decimal.TryParse(text, NumberStyles.AllowDecimalPoint, CultureInfo.InvariantCulture, out var amount))
        {
            return amount;
        }

        throw CommandException.Usage($"--budget: invalid amount '{text}'. Specify an amount in USDC, such as 2.5.");
    }

    /// <summary>Creates the <c>--pin</c> option, which exposes network tools as separate MCP tools.</summary>
    public static Option<string[]> CreatePinOption() =>
        new("--pin")
        {
            Description =
                "Show a tool from the network directly in the MCP client's tool list, in addition to the generic call_tool. "
                + "Use the ID shown by 'hyperspace discover'. Can be repeated.",
            DefaultValueFactory = _ => [],
            Validators =
            {
                result =>
                {
                    if (result.Tokens.Count > ApiLimits.MaxPinnedTools)
                    {
                        result.AddError($"{result.Tokens.Count} tools are pinned, and the limit is {ApiLimits.MaxPinnedTools}. Remove some --pin options.");
                    }
                },
            },
        };
}
