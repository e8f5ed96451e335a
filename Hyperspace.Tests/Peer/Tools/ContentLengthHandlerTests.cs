using System.Net.Http.Json;
using Hyperspace.Actors.Tools.Mcp;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;

namespace Hyperspace.Tests.Tools;

public sealed class ContentLengthHandlerTests
{
    [Fact]
    public async Task Request_to_an_MCP_server_states_its_length_also_after_a_redirect()
    {
        await using var site = await LoopbackSite.StartAsync(app =>
        {
            app.MapPost("/old", () => Results.Redirect("/mcp", permanent: false, preserveMethod: true));
            app.MapPost("/mcp", (HttpRequest request) => $"{request.ContentLength}");
        });
        var server = new Uri($"{site.Urls.Single()}/old");
        using var http = new HttpClient(McpServerHandshake.CreateHttpHandler(server));
        using var response = await http.PostAsJsonAsync(server, new { id = 1 });
        Assert.Equal("8", await response.Content.ReadAsStringAsync());
    }
}
