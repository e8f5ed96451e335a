using Hyperspace.Actors.Tools.Mcp;
using Hyperspace.Contracts.Tools;
using Hyperspace.Tests.Host;
using static Hyperspace.Tests.Interop.McpAccountFixture;

namespace Hyperspace.Tests.Interop.Bridges;

/// <summary>Tests that a login's tokens reach neither a log nor another destination.</summary>
public sealed class McpLoginGuardTests(PeerProcessFixture peer) : IClassFixture<PeerProcessFixture>
{
    [Theory]
    [InlineData("https://mcp.example/mcp", "https://auth.example/token", true)]
    [InlineData("https://mcp.example/mcp", "http://mcp.example/token", false)]
    [InlineData("https://mcp.example/mcp", "http://169.254.169.254/latest", false)]
    [InlineData("https://mcp.example/mcp", "https://localhost:8443/", false)]
    [InlineData("http://10.0.0.5/sse", "http://10.0.0.5/messages", true)]
    [InlineData("http://127.0.0.1:1/mcp", "http://localhost:2/token", true)]
    public void Server_can_refer_to_another_origin_only_over_HTTPS(string server, string target, bool isAllowed) =>
        Assert.Equal(isAllowed, McpDestinationHandler.IsAllowed(new Uri(server), new Uri(target)));

    [Fact]
    public async Task Request_from_a_remote_server_to_this_machine_is_not_sent()
    {
        using var http = new HttpClient(McpServerHandshake.CreateHttpHandler(new Uri("https://mcp.example/mcp")));
        var error = await Assert.ThrowsAsync<HttpRequestException>(() => http.GetAsync(peer.Api));
        Assert.StartsWith("The server referred to", error.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("http://example.org/mcp", """{"tokenType":"Bearer","accessToken":"a","obtainedAt":"2026-01-01T00:00:00Z"}""")]
    [InlineData("https://example.org/mcp", """{"accessToken":5}""")]
    public async Task Login_for_a_cleartext_URL_or_without_tokens_is_rejected(string url, string login)
    {
        var response = await TryCallAsync(peer, "bridge.storeMCPLogin", new { url, login = System.Text.Json.JsonElement.Parse(login) });
        Assert.Equal("INVALID_PARAMS", $"{response["error"]!["data"]!["code"]}");
    }

    [Fact]
    public void Logged_command_contains_no_token() =>
        Assert.DoesNotContain("s3cret", $"{new ToolCommands.StoreMcpLogin("https://a/?key=s3cret", "s3cret")}", StringComparison.Ordinal);
}
