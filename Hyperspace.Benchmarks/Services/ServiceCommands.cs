using System.CommandLine;
using System.Diagnostics;
using Hyperspace.Tests;
using Hyperspace.Tests.Interop;

namespace Hyperspace.Benchmarks.Services;

/// <summary>The <c>jobs</c>, <c>sessions</c> and <c>deployments</c> commands, which pass their arguments to Node.js programs.</summary>
internal static class ServiceCommands
{
    public static Command CreateSessions(Option<bool> json) =>
        Create("sessions", "Measure bursts, long sessions and large results beside an older build.", json, arguments =>
            RunAsync("Services/sessions.mjs", arguments)
        );

    public static Command CreateDeployments(Option<bool> json) =>
        Create("deployments", "Buy from services that are redeployed, then pay the debts on a local chain.", json, arguments =>
            RunOnChainAsync("Services/deployments.mjs", arguments)
        );

    public static Command CreateJobs(Option<bool> json) =>
        Create("jobs", "Time jobs with more work than workers, beside BullMQ.", json, arguments =>
            arguments.Contains("funded") || (arguments.Any() && !arguments.Contains("--only"))
                ? RunOnChainAsync("Jobs/main.mjs", arguments)
                : RunAsync("Jobs/main.mjs", arguments)
        );

    private static Command Create(string name, string description, Option<bool> json, Func<IEnumerable<string>, Task<int>> run)
    {
        var command = new Command(name, $"{description} Run it without arguments to list its options.") { TreatUnmatchedTokensAsErrors = false };
        command.SetAction((parsed, _) => run(parsed.GetValue(json) ? parsed.UnmatchedTokens.Append("--json") : parsed.UnmatchedTokens));
        return command;
    }

    private static async Task<int> RunOnChainAsync(string script, IEnumerable<string> arguments)
    {
        if (await NpmFolder.InstallAsync("mcp") is { } missing)
        {
            await Console.Error.WriteLineAsync(missing);
            return 2;
        }

        await using var chain = await LocalChain.StartBaseAsync();
        await using var facilitator = await Facilitator.StartAsync(chain);
        return await RunAsync(
            script,
            arguments,
            ("CHAINS", chain.BaseChainsFile(facilitator.Url)),
            ("CHAIN_URL", chain.AnvilUrl.ToString()),
            ("RPC_URL", chain.Options.RpcUrl.ToString()),
            ("CHAIN_TOKEN", $"0x{Convert.ToHexStringLower(chain.Options.Token.Address.Span)}"),
            ("FACILITATOR_URL", facilitator.Url.ToString()),
            ("MCP_FOLDER", NpmFolder.PathOf("mcp"))
        );
    }

    private static async Task<int> RunAsync(string script, IEnumerable<string> arguments, params (string Name, string Value)[] variables)
    {
        var start = new ProcessStartInfo("node", [Repository.PathOf($"Hyperspace.Benchmarks/{script}"), .. arguments]);
        Array.ForEach(variables, variable => start.Environment[variable.Name] = variable.Value);
        using var node = Process.Start(start)!;
        await node.WaitForExitAsync();
        return node.ExitCode;
    }
}
