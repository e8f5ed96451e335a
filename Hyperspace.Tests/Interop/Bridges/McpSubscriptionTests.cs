using Hyperspace.Tests.Loop;

namespace Hyperspace.Tests.Interop.Bridges;

/// <summary>Tests that new tools appear without a call, against a server that is built on the official TypeScript SDK.</summary>
[Nightly]
public sealed class McpSubscriptionTests(McpServersFixture partner) : IClassFixture<McpServersFixture>
{
    [ThoroughTheory]
    [InlineData("http", "serve")]
    [InlineData("http", "reject")]
    [InlineData("stdio", "serve")]
    [InlineData("stdio", "reject")]
    public async Task Added_tool_is_reported_without_a_call_and_after_a_lost_subscription(string transport, string legacy)
    {
        var script = partner.Node("growing-server.mjs", transport, legacy);
        await using var server = transport == "http" ? await McpServersFixture.HttpServer.StartAsync(script, PaidPair.FreePort(), "mcp") : null;
        await using var bridge = new McpBridge();
        string[] reported = [];
        bridge.Servers.OnToolsListed = (_, tools) => reported = [.. tools.Select(tool => tool.Name)];
        await bridge.RegisterAsync(server?.Spec ?? script);

        // The list is also read once after the subscription opens, so only the second tool proves a notification.
        await AssertAddsAsync("add", "tool1");
        await AssertAddsAsync("add", "tool2");
        if (server is not null)
        {
            await AssertAddsAsync("disconnect", "missed");
        }

        async Task AssertAddsAsync(string tool, string added)
        {
            var result = await bridge.CallAsync($"growing.{tool}");
            Assert.True(result.Ok, result.Error);
            await Eventually.TrueAsync(() => reported.Contains(added));
        }
    }
}
