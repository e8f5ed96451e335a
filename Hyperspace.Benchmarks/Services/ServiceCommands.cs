using System.CommandLine;
using System.Diagnostics;
using Hyperspace.Tests;
using Hyperspace.Tests.Interop;

namespace Hyperspace.Benchmarks.Services;

/// <summary>The <c>sessions</c> and <c>deployments</c> commands, which pass their arguments to the Node.js programs in this folder.</summary>
internal static class ServiceCommands
{
    public static Command CreateSessions(Option<bool> json) =>
        Create("sessions", "Measure bursts, long sessions and large results beside an older build.", json, arguments => RunAsync("sessions.mjs", arguments));

    public static Command CreateDeployments(Option<bool> json) =>
        Create("deployments", "Buy from services that are redeployed, then pay the debts on a local chain.", json, RunOnChainAsync);

    private static Command Create(string name, string description, Option<bool> json, Func<IEnumerable<string>, Task<int>> run)
    {
        var command = new Command(name, $"{description} Run it without arguments to list its options.") { TreatUnmatchedTokensAsErrors = false };
        command.SetAction((parsed, _) => run(parsed.GetValue(json) ? parsed.UnmatchedTokens.Append("--json") : parsed.UnmatchedTokens));
        return command;
    }

    private static async Task<int> RunOnChainAsync(IEnumerable<string> arguments)
    {
        if (await NpmFolder.InstallAsync("mcp") is { } missing)
        {
            await Console.Error.WriteLineAsync(missing);
            return 2;
        }

        await using var chain = await LocalChain.StartBaseAsync();
        await using var facilitator = await Facilitator.StartAsync(chain);
        return await RunAsync(
            "deployments.mjs",
            arguments,
            ("CHAINS", chain.BaseChainsFile(facilitator.Url)),
            ("CHAIN_URL", chain.Options.RpcUrl.ToString()),
            ("CHAIN_TOKEN", $"0x{Convert.ToHexStringLower(chain.Options.Token.Address.Span)}"),
            ("MCP_FOLDER", NpmFolder.PathOf("mcp"))
        );
    }

    private static async Task<int> RunAsync(string script, IEnumerable<string> arguments, params (string Name, string Value)[] variables)
    {
        var start = new ProcessStartInfo("node", [Repository.PathOf($"Hyperspace.Benchmarks/Services/{script}"), .. arguments]);
        Array.ForEach(variables, variable => start.Environment[variable.Name] = variable.Value);
        using var node = Process.Start(start)!;
        await node.WaitForExitAsync();
        return node.ExitCode;
    }
}
