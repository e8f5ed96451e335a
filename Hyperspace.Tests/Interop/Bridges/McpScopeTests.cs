using Hyperspace.Host.Api;
using Hyperspace.Host.Cli.Commands;
using Hyperspace.Host.Common;
using Hyperspace.Tests.Loop;
using static Hyperspace.Tests.Interop.McpAccountFixture;

namespace Hyperspace.Tests.Interop.Bridges;

/// <summary>Tests logins that only a call requires, and step-up authorization, against servers that are built on the official TypeScript SDKs.</summary>
[Nightly]
public sealed class McpScopeTests(McpAccountFixture fixture) : IClassFixture<McpAccountFixture>, IDisposable
{
    private readonly HttpClient _browser = new(new SocketsHttpHandler { UseProxy = false });

    public void Dispose() => _browser.Dispose();

    [ThoroughFact]
    public async Task Login_starts_from_the_metadata_of_a_server_that_lists_its_tools_to_anyone()
    {
        await using var server = await StartAsync("open");
        await LogInAsync(server.Spec.Url);
        var name = await ImportAsync(server);
        Assert.Equal("read", await CallToolAsync($"{name}.read"));
    }

    [ThoroughTheory]
    [InlineData("open", "read")]
    [InlineData("hidden", "write")]
    public async Task Rejected_call_names_the_login_command_and_works_after_the_login(string path, string scope)
    {
        await using var server = await StartAsync(path);
        var tool = $"{await ImportAsync(server)}.{scope}";
        Assert.Matches($"^LOGIN_REQUIRED: .*'hyperspace tools login {server.Spec.Url}'", await CallToolAsync(tool));
        Assert.StartsWith("BRIDGE_FAILED: This tool's MCP server is unavailable.", await fixture.InvokeAsync(fixture.Buyer, tool), StringComparison.Ordinal);
        await Eventually.TrueAsync(() => fixture.SellerLog.Contains($"{server.Spec.Label} rejected a call", StringComparison.Ordinal));

        await LogInAsync(server.Spec.Url);
        Assert.Equal(scope, await CallToolAsync(tool));
    }

    [ThoroughTheory]
    [InlineData("closed")]
    [InlineData("open")]
    public async Task Login_after_insufficient_scope_requests_the_old_and_the_new_scopes(string path)
    {
        await using var server = await StartAsync(path);
        var url = server.Spec.Url;
        await LogInAsync(url);
        var name = await ImportAsync(server);
        foreach (var (scope, granted) in ((string, string)[])[("write", "read write"), ("send", "read send write")])
        {
            // The refreshed token's response names no scopes.
            await _browser.GetStringAsync(new Uri(new Uri(url), "/expire"));
            var expected = $"LOGIN_REQUIRED: The server requires the scope '{scope}'. Run 'hyperspace tools login {url}' to grant it.";
            Assert.Equal(expected, await CallToolAsync($"{name}.{scope}"));
            Assert.Equal(expected, await CallToolAsync($"{name}.{scope}"));
            Assert.StartsWith("read", await CallToolAsync($"{name}.read"), StringComparison.Ordinal);

            await LogInAsync(url);
            Assert.Equal(granted, await CallToolAsync($"{name}.{scope}"));
        }

        await LogInAsync(url, scope: "send");
        Assert.Equal("send", await CallToolAsync($"{name}.send"));
    }

    [ThoroughFact]
    public async Task Login_fails_if_the_server_publishes_no_metadata()
    {
        await using var server = await fixture.Partner.StartOddAsync();
        var error = await Assert.ThrowsAsync<CommandException>(() => LogInAsync(server.Spec.Url));
        Assert.Contains("did not request a login", error.Message, StringComparison.Ordinal);
    }

    private Task<McpServersFixture.HttpServer> StartAsync(string path) =>
        McpServersFixture.HttpServer.StartAsync(fixture.Partner.Node("scoped-server.mjs"), PaidPair.FreePort(), path);

    private Task<string> CallToolAsync(string name) => fixture.InvokeAsync(fixture.Seller, name);

    private async Task<string> ImportAsync(McpServersFixture.HttpServer server)
    {
        var request = new
        {
            url = server.Spec.Url,
            name = $"server{server.Port}",
            tools = (string[])["*"],
            audience = "public",
        };
        await CallAsync(fixture.Seller, "bridge.registerMCPServer", request);
        return request.name;
    }

    private async Task LogInAsync(string url, string? scope = null)
    {
        using var client = ApiClient.ForDataDirectory(fixture.Seller.DataDirectory);
        using var timeout = new CancellationTokenSource(HangGuard.Timeout);
        await ToolsLoginCommand.LogInAsync(client, url, new(Scope: scope), link => _ = _browser.GetAsync(link), timeout.Token);
    }
}
