using Hyperspace.Actors.Tools.Mcp;
using Hyperspace.Contracts;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Interop.Bridges;

/// <summary>Tests the handshake with servers of every MCP revision, and the status that is reported while a server starts.</summary>
[Nightly]
public class McpServerHandshakeTests(McpServersFixture partner) : IClassFixture<McpServersFixture>
{
    [ThoroughFact]
    public async Task Server_that_exits_on_server_discover_is_usable()
    {
        await using var bridge = new McpBridge();
        var names = await bridge.RegisterAsync(partner.Cortex());
        var convert = names.Single(n => n.EndsWith(".convert_timezone", StringComparison.Ordinal));
        var run = await bridge.CallAsync(convert, new { datetime = "2026-06-01T12:00:00Z", target_timezone = "Europe/Berlin" });
        Assert.True(run.Ok, run.Error);
        Assert.Contains("14:00", run.Content, StringComparison.Ordinal);
    }

    // The client library waits 5 s for the response to server/discover.
    [ThoroughTheory]
    [InlineData(0)]
    [InlineData(6000)]
    public async Task Tool_result_does_not_depend_on_the_servers_startup_time(int milliseconds)
    {
        await using var bridge = new McpBridge();
        await bridge.RegisterAsync(partner.Node("modern-server.mjs", "stdio", "serve", $"{milliseconds}"));
        Assert.Equal("""{"result":["a","b"]}""", (await bridge.CallAsync("modern.letters")).Structured);
    }

    [ThoroughFact]
    public async Task Handshake_falls_back_to_server_discover_when_initialize_is_rejected()
    {
        await using var bridge = new McpBridge();
        await bridge.RegisterAsync(partner.Node("modern-server.mjs", "stdio", "reject"));
        Assert.Equal("""["a","b"]""", (await bridge.CallAsync("modern.letters")).Structured);
    }

    [ThoroughTheory]
    [InlineData("serve", """{"result":["a","b"]}""")]
    [InlineData("reject", """["a","b"]""")]
    public async Task Http_server_is_usable_whether_it_accepts_or_rejects_initialize(string legacy, string expected)
    {
        await using var server = await partner.StartModernAsync(legacy);
        await using var bridge = new McpBridge();
        await bridge.RegisterAsync(server.Spec);
        Assert.Equal(expected, (await bridge.CallAsync("modern.letters")).Structured);
        Assert.Equal("north: rain", (await bridge.CallAsync("modern.forecast", new { region = "north" })).Content);
    }

    [ThoroughFact]
    public async Task Server_of_the_2024_revision_is_reached_over_server_sent_events()
    {
        await using var server = await partner.StartHttpAsync(transport: "sse");
        await using var bridge = new McpBridge();
        var names = await bridge.RegisterAsync(server.Spec);
        var echo = names.Single(n => n.EndsWith(".echo", StringComparison.Ordinal));
        Assert.Contains("Echo: old", (await bridge.CallAsync(echo, new { message = "old" })).Content, StringComparison.Ordinal);
    }

    [ThoroughTheory]
    [InlineData(1)]
    [InlineData(2)]
    public async Task Handshake_is_retried_when_the_server_aborts_the_first_requests(int failures)
    {
        await using var server = await partner.StartOddAsync(("FAILURES", $"{failures}"));
        await using var bridge = new McpBridge();
        await bridge.RegisterAsync(server.Spec);
        Assert.Equal("fine", (await bridge.CallAsync("odd.fine")).Content);
    }

    [ThoroughFact]
    public async Task Compressed_responses_are_decoded()
    {
        await using var server = await partner.StartOddAsync(("GZIP", "1"));
        await using var bridge = new McpBridge();
        await bridge.RegisterAsync(server.Spec);
        Assert.Equal("fine", (await bridge.CallAsync("odd.fine")).Content);
    }

    [ThoroughFact]
    public async Task Headers_are_sent_to_the_server_and_do_not_appear_in_errors()
    {
        await using var server = await partner.StartModernAsync("serve", "the-token");
        await using var bridge = new McpBridge();
        bridge.Servers.Add(server.Spec);
        Assert.Contains("headers", (await bridge.Servers.ListAsync(server.Spec.Key, HangGuard.Timeout, default)).Refusal?.Message, StringComparison.Ordinal);
        var wrong = server.Spec with { Headers = new Dictionary<string, string> { ["Authorization"] = "Bearer another-token" } };
        bridge.Servers.Add(wrong);
        Assert.DoesNotContain(
            "another-token",
            (await bridge.Servers.ListAsync(wrong.Key, HangGuard.Timeout, default)).Refusal?.Message + wrong,
            StringComparison.Ordinal
        );
        await bridge.RegisterAsync(server.Spec with { Headers = new Dictionary<string, string> { ["Authorization"] = "Bearer the-token" } });
        Assert.True((await bridge.CallAsync("modern.letters")).Ok);
    }

    [ThoroughFact]
    public async Task Output_of_an_exited_server_is_reported_with_secrets_redacted()
    {
        await using var bridge = new McpBridge();
        var spec = new McpServerSpec(
            "stdio://node",
            ["-e", "console.error('no such key: ' + process.env.KEY); process.exit(1)"],
            new Dictionary<string, string> { ["KEY"] = "sk-12345678" }
        );
        bridge.Servers.Add(spec);
        var (_, refusal) = await bridge.Servers.ListAsync(spec.Key, HangGuard.Timeout, default);
        Assert.Equal(ErrorCodes.BridgeFailed, refusal?.Code);
        Assert.Contains("no such key: [secret]", refusal!.Message, StringComparison.Ordinal);
        Assert.DoesNotContain("no such key", (await bridge.PrepareAsync(spec))!.Message, StringComparison.Ordinal);
    }

    [ThoroughFact]
    public async Task Calls_and_registrations_report_a_starting_server_while_its_startup_continues()
    {
        var time = new FakeTimeProvider();
        await using var bridge = new McpBridge(time);
        var spec = partner.Node("modern-server.mjs", "stdio", "serve", "3000");
        bridge.Servers.Add(spec);
        var registration = bridge.Servers.ListAsync(spec.Key, TimeSpan.FromSeconds(20), default);
        var call = bridge.PrepareAsync(spec);
        Assert.False(registration.IsCompleted || call.IsCompleted);
        time.Advance(TimeSpan.FromSeconds(11));
        var starting = await call;
        Assert.Equal(ErrorCodes.BridgeStarting, starting?.Code);
        time.Advance(TimeSpan.FromSeconds(10));
        starting = (await registration).Refusal;
        Assert.Equal(ErrorCodes.BridgeStarting, starting?.Code);
        Assert.Contains("'node' is still starting after 21 s", starting!.Message, StringComparison.Ordinal);
        var (connection, refusal) = await bridge.Servers.ListAsync(spec.Key, TimeSpan.FromMinutes(1), default);
        Assert.Null(refusal);
        Assert.Contains("letters", connection!.Tools.Keys);
    }

    [ThoroughFact]
    public async Task Registering_an_unchanged_server_again_keeps_its_process()
    {
        await using var bridge = new McpBridge();
        var spec = partner.Node("odd-server.mjs");
        await bridge.RegisterAsync(spec);
        var (first, inFlight) = (await bridge.ProcessOf(spec), bridge.CallAsync("odd.wait"));
        await bridge.RegisterAsync(spec, "fine", "release");
        Assert.Equal(first, await bridge.ProcessOf(spec));
        await bridge.CallAsync("odd.release");
        Assert.Equal("waited", (await inFlight).Content);
    }

    [ThoroughTheory]
    [InlineData("serve")]
    [InlineData("reject")]
    public async Task Stdio_server_is_notified_of_a_canceled_call(string legacy)
    {
        await using var bridge = new McpBridge();
        await bridge.RegisterAsync(partner.Node("modern-server.mjs", "stdio", legacy));
        await CancelAsync(bridge);
    }

    [ThoroughTheory]
    [InlineData("serve")]
    [InlineData("reject")]
    public async Task Http_server_is_notified_of_a_canceled_call(string legacy)
    {
        await using var server = await partner.StartModernAsync(legacy);
        await using var bridge = new McpBridge();
        await bridge.RegisterAsync(server.Spec);
        await CancelAsync(bridge);
    }

    // On a busy machine, a call can time out before it reaches the server.
    private static Task CancelAsync(McpBridge bridge) =>
        Eventually.TrueAsync(async () =>
        {
            await Assert.ThrowsAnyAsync<OperationCanceledException>(() => bridge.CallAsync("modern.hang", timeout: TimeSpan.FromMilliseconds(500)));
            return int.TryParse((await bridge.CallAsync("modern.cancelled")).Content, out var count) && count > 0;
        });
}
