using System.Text.Json;
using Hyperspace.Client;
using Hyperspace.Tests.Interop.Sdks;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Interop.Bridges;

/// <summary>Tests OpenAI Agents for Python, which waits five seconds for an MCP tool, cancels nothing, and tells its model to try again.</summary>
[Nightly]
public sealed class ImpatientMcpClientTests() : RealTimeTest(usesTcp: true)
{
    private const decimal Price = 0.001m;

    [ThoroughTheory]
    [InlineData("delegate", 8, 0)]
    [InlineData("call_tool", 20, 5)]
    public async Task Slow_work_is_delivered_and_paid_once(string tool, int seconds, int pause)
    {
        var python = FrameworkAgent.FindProgram("python", "python-partners-1");
        var buyer = await Network.StartAsync("buyer");
        var seller = await Network.StartAsync("seller");
        await Network.CreateCircleAsync([buyer, seller]);
        var started = 0;
        await using var client = new HyperspaceClient(new() { DataDirectory = seller.DataDirectory });
        await client.ServeAsync("slow", WorkAsync, price: Price);
        await client.OfferAsync("slow", "Is slow.", WorkAsync, Price);
        await buyer.DiscoverAsync($"{seller.Id}/slow");
        await buyer.DiscoverAsync($"{seller.Id}/task.slow");

        object arguments = tool == "delegate" ? new { task = "Work.", agent = "slow" } : new { tool = "slow", arguments = new { text = "Work." } };
        var (url, token) = (new Uri(buyer.Api.Address.Url, "mcp").ToString(), buyer.Api.Address.Token);
        string[] command = ["-B", "impatient_agent.py", url, token, tool, JsonSerializer.Serialize(arguments), $"{pause}"];
        var run = await TypeScriptSdk.RunAsync(Repository.PathOf("Hyperspace.Tests/Interop/Bridges"), data: null, python, command);
        var read = JsonSerializer.Deserialize<string[]>(TypeScriptSdk.AssertSuccess(run))!;

        Assert.Contains("Timed out", read[0], StringComparison.Ordinal);
        Assert.Contains(read[1..], result => result.Contains("Nothing was run or paid again", StringComparison.Ordinal));
        Assert.Contains("done", read[^1], StringComparison.Ordinal);
        Assert.Equal((1, Price), (started, (await seller.SumChannelsAsync()).Spent));

        // The client's timeout is real, so the work must really outlast it.
        async Task<string> WorkAsync(string text)
        {
            Interlocked.Increment(ref started);
            await Task.Delay(TimeSpan.FromSeconds(seconds), Network.Time);
            return "done";
        }
    }
}
