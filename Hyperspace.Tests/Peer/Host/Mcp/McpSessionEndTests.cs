using Hyperspace.Client.Api;
using Hyperspace.Tests.CommandLine;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Host.Mcp;

/// <summary>Tests which sessions remain after an agent's <c>hyperspace mcp</c> process exits.</summary>
[ThoroughClass]
public sealed class McpSessionEndTests : RealTimeTest
{
    private const string ListResources = """{"jsonrpc":"2.0","id":1,"method":"resources/list"}""";
    private const string CallStatus = """{"jsonrpc":"2.0","id":1,"method":"tools/call","params":{"name":"status","arguments":{}}}""";

    [SkippableTheory]
    [InlineData(ListResources, null, "--budget=2", "")]
    [InlineData(CallStatus, null, "--budget=2", "ended")]
    [InlineData(CallStatus, "TERM", "--budget=2", "ended")]
    [InlineData(CallStatus, null, "--run=shared", "active")]
    public async Task Agent_that_exits_leaves_an_active_session_only_for_a_shared_run(string request, string? signal, string option, string expected)
    {
        var peer = await Network.StartAsync("ada");
        using var proxy = Cli.Start(null, "mcp", option, "--data", peer.DataDirectory);
        await proxy.StandardInput.WriteLineAsync(request);
        Assert.Contains("\"result\"", await proxy.StandardOutput.ReadLineAsync().WaitAsync(HangGuard.Timeout), StringComparison.Ordinal);

        if (signal is null)
        {
            proxy.StandardInput.Close();
        }
        else
        {
            await Shell.OutputAsync($"kill -{signal} {proxy.Id}", new Dictionary<string, string>());
        }

        await Cli.WaitForExitAsync(proxy);
        await Network.PollAsync(() => peer.CallAsync(new StateList()), sessions => string.Join(' ', sessions.Select(s => s.Status)) == expected);
    }
}
