using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Tests;

/// <summary>Runs tools without a buyer.</summary>
internal static class RunnerExtensions
{
    public static Task<ToolRunResult> RunAsync(this IToolRunner runner, ToolDefinition tool, string settings, string parameters, CancellationToken stop) =>
        runner.RunAsync(tool, settings, parameters, call: null, stop);

    public static IAsyncEnumerable<ToolToken> StreamAsync(
        this IToolRunner runner,
        ToolDefinition tool,
        string settings,
        string parameters,
        CancellationToken stop
    ) => runner.StreamAsync(tool, settings, parameters, call: null, stop);
}
