using System.Text.Json.Nodes;
using Hyperspace.Actors.Tools.Mcp;
using Hyperspace.Actors.Tools.Mcp.Sandbox;
using Hyperspace.Client.Api;
using Hyperspace.Contracts.Tools;
using Hyperspace.Host.Api.Health;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;

namespace Hyperspace.Tests.Doctor;

/// <summary>Tests how <c>hyperspace doctor</c> reports unusable MCP servers.</summary>
public sealed class McpDiagnosisTests : IAsyncDisposable
{
    private readonly McpServerPool _servers = new(TimeProvider.System, new McpSandbox(Path.Combine(Path.GetTempPath(), "unused")));
    private string _token = "Bearer good-token";

    public ValueTask DisposeAsync() => _servers.DisposeAsync();

    [Fact]
    public async Task Token_that_expires_while_connected_is_reported_without_its_value()
    {
        await using var site = await LoopbackSite.StartAsync(s => s.MapPost("/mcp", ServeAsync));
        var spec = new McpServerSpec(site.Urls.First() + "/mcp", [], new Dictionary<string, string>())
        {
            Headers = new Dictionary<string, string> { ["Authorization"] = _token },
        };
        _servers.Add(spec);
        Assert.Null(await FindAsync(spec));

        _token = "Bearer another-token";
        var finding = await FindAsync(spec);
        Assert.Equal("MCP server 'mail' rejected the configured credentials. The token has probably expired.", finding!.Problem);
        Assert.Contains("new token", finding.Remedy, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Server_command_that_fails_to_start_is_reported()
    {
        var spec = new McpServerSpec("stdio:///no/such/command", [], new Dictionary<string, string>());
        _servers.Add(spec);
        var finding = await FindAsync(spec);
        Assert.StartsWith("MCP server 'mail' and its tools are unavailable: ", finding!.Problem, StringComparison.Ordinal);
        Assert.Contains("/no/such/command", finding.Problem, StringComparison.Ordinal);
    }

    [Fact]
    public void Server_without_an_available_sandbox_is_a_warning_with_the_reason()
    {
        var finding = PeerDiagnosis.ToFinding(new McpServerStatus("mail") { MissingSandboxReason = "Install it." })!;
        Assert.Equal(("warning", "Install it."), (finding.Severity, finding.Remedy));
    }

    private async Task<Finding?> FindAsync(McpServerSpec spec) => PeerDiagnosis.ToFinding(await _servers.CheckAsync(spec.Key, "mail"));

    /// <summary>Implements the minimum of MCP that a client needs to list tools.</summary>
    private async Task<IResult> ServeAsync(HttpRequest request)
    {
        if (request.Headers.Authorization != _token)
        {
            return Results.StatusCode(StatusCodes.Status401Unauthorized);
        }

        var call = JsonNode.Parse(await new StreamReader(request.Body).ReadToEndAsync())!;
        var result = call["method"]!.GetValue<string>() switch
        {
            "initialize" => """{"protocolVersion":"2025-06-18","capabilities":{"tools":{}},"serverInfo":{"name":"mail","version":"1"}}""",
            "tools/list" => """{"tools":[{"name":"send","inputSchema":{"type":"object"}}]}""",
            _ => null,
        };
        return result is null
            ? Results.StatusCode(StatusCodes.Status202Accepted)
            : Results.Text($$"""{"jsonrpc":"2.0","id":{{call["id"]!.ToJsonString()}},"result":{{result}}}""", "application/json");
    }
}
