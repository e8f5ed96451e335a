using System.Net.Http.Json;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Host.Endpoints.Mcp;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using ModelContextProtocol.Protocol;

namespace Hyperspace.Tests.Host.Mcp;

/// <summary>Tests that a client receives only the blocks of its protocol revision.</summary>
public sealed class RevisionFilterTests(PeerProcessFixture peer) : IClassFixture<PeerProcessFixture>
{
    [Theory]
    [InlineData(null, "text")]
    [InlineData("2024-11-05", "text")]
    [InlineData("2025-03-26", "text")]
    [InlineData("2025-06-18", "resource_link")]
    public async Task File_is_a_link_only_in_revisions_that_have_links(string? revision, string type)
    {
        await using var site = await LoopbackSite.StartAsync(app => app.MapPost("/", () => Results.Bytes([0xFF, 0], "audio/wav")));
        await peer.CallAsync(
            "tool.register",
            new()
            {
                ["name"] = "sound",
                ["description"] = "Returns a sound.",
                ["inputSchema"] = new JsonObject { ["type"] = "object" },
                ["provider"] = new JsonObject { ["type"] = "http", ["url"] = site.Urls.Single() },
            }
        );
        var call = new { name = "call_tool", arguments = new { tool = $"{peer.PeerId}/sound" } };
        using var request = new HttpRequestMessage(HttpMethod.Post, "mcp");
        request.Content = JsonContent.Create(
            new
            {
                jsonrpc = "2.0",
                id = 1,
                method = "tools/call",
                @params = call,
            }
        );
        request.Headers.Accept.ParseAdd("application/json, text/event-stream");
        if (revision is not null)
        {
            request.Headers.Add("MCP-Protocol-Version", revision);
        }

        using var response = await peer.Http.SendAsync(request);
        var body = await response.Content.ReadAsStringAsync();
        var blocks = JsonElement.Parse(body[body.IndexOf('{', StringComparison.Ordinal)..]).GetProperty("result").GetProperty("content").EnumerateArray();
        var link = Assert.Single(blocks, block => block.GetRawText().Contains("hyperspace://file/", StringComparison.Ordinal));
        Assert.Equal(type, link.GetProperty("type").GetString());
        Assert.All(blocks.Except([link]), block => Assert.Equal("text", block.GetProperty("type").GetString()));
    }

    [Fact]
    public void Strangers_link_is_named_once_and_the_original_result_is_unchanged()
    {
        var uri = $"hyperspace://file/{new string('a', 64)}";
        var result = new ResultParts([ShownFiles.CreateLink(uri)], isStranger: true, isError: true).Get(1, _ => "");
        var filtered = RevisionFilter.Apply(result, "2025-03-26");
        Assert.Contains(uri, Assert.IsType<TextContentBlock>(Assert.Single(filtered.Content)).Text, StringComparison.Ordinal);
        Assert.True(filtered.IsError);
        Assert.IsType<ResourceLinkBlock>(result.Content[^1]);
    }
}
