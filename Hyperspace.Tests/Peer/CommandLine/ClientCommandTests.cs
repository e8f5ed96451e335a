using System.Text.Json.Nodes;
using Hyperspace.Tests.Host;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;

namespace Hyperspace.Tests.CommandLine;

/// <summary>Tests the commands that call a running peer.</summary>
public sealed class ClientCommandTests(PeerProcessFixture peer) : IClassFixture<PeerProcessFixture>
{
    [Fact]
    public async Task Failed_tool_call_exits_with_code_1_and_prints_the_error()
    {
        var folder = Directory.CreateTempSubdirectory("hyperspace-docs-");
        var registered = await peer.CallAsync(
            "tool.register",
            new JsonObject
            {
                ["name"] = "read",
                ["description"] = "Reads a document.",
                ["capabilities"] = new JsonArray("docs"),
                ["inputSchema"] = JsonNode.Parse("""{"type":"object"}"""),
                ["provider"] = new JsonObject
                {
                    ["type"] = "builtin",
                    ["tool"] = "docs-read",
                    ["folder"] = folder.FullName,
                },
            }
        );
        var tool = registered["result"]!["toolId"]!.GetValue<string>();

        var cliResult = await Cli.RunAsync(null, "invoke", tool, """{"file":"missing.md"}""", "--data", peer.DataDirectory);
        Assert.Equal(1, cliResult.ExitCode);
        Assert.Contains("missing.md", cliResult.Errors, StringComparison.Ordinal);
        var json = await Cli.RunAsync(null, "invoke", tool, """{"file":"missing.md"}""", "--data", peer.DataDirectory, "--json");
        Assert.Equal(1, json.ExitCode);
        var result = JsonNode.Parse(json.Output)!;
        Assert.False(result["ok"]!.GetValue<bool>());
        Assert.NotEmpty(result["error"]!.GetValue<string>());
        folder.Delete(recursive: true);
    }

    [Fact]
    public async Task Fetched_image_is_saved_to_a_file_and_traced_as_text()
    {
        byte[] picture = [0x89, 0x50, 0x4e, 0x47, 0xff, 0x00];
        await using var site = await LoopbackSite.StartAsync(s => s.MapGet("/passwd.png", () => Results.Bytes(picture, "image/png", "../../evil.sh")));
        var folder = Directory.CreateTempSubdirectory("hyperspace-out-");
        var session = (await peer.CallAsync("state.begin", new JsonObject { ["budget"] = new JsonObject { ["max"] = 1 } }))["result"]![
            "id"
        ]!.GetValue<string>();
        var cliResult = await Cli.RunAsync(
            null,
            "fetch",
            site.Urls.First() + "/passwd.png",
            "--session",
            session,
            "--out",
            folder.FullName,
            "--data",
            peer.DataDirectory
        );
        Assert.True(cliResult.ExitCode == 0, cliResult.Errors);
        var saved = Assert.Single(folder.GetFileSystemInfos()).FullName;
        Assert.Equal("result-1.png", Path.GetFileName(saved));
        Assert.Contains($"saved {saved} (image/png, 6 bytes)", cliResult.Output, StringComparison.Ordinal);
        Assert.Equal(picture, await File.ReadAllBytesAsync(saved));
        var step = (await peer.CallAsync("state.get", new JsonObject { ["sessionId"] = session }))["result"]!["trace"]![0]!;
        Assert.Equal("[image/png, 6 bytes]", step["output"]!.GetValue<string>());
        folder.Delete(recursive: true);
    }

    [ThoroughFact]
    public async Task Empty_discovery_explains_why_and_an_empty_search_result_scores_zero()
    {
        var folder = Directory.CreateTempSubdirectory("hyperspace-docs-");
        var registered = await peer.CallAsync(
            "tool.register",
            new JsonObject
            {
                ["name"] = "find-pages",
                ["description"] = "Searches the pages of the handbook.",
                ["capabilities"] = new JsonArray("handbook"),
                ["inputSchema"] = JsonNode.Parse("""{"type":"object"}"""),
                ["price"] = 0.01,
                ["provider"] = new JsonObject
                {
                    ["type"] = "builtin",
                    ["tool"] = "docs-search",
                    ["folder"] = folder.FullName,
                },
            }
        );
        string[] common = ["--data", peer.DataDirectory];
        Assert.Contains("find-pages", (await Cli.RunAsync(null, ["discover", "handbook", .. common])).Output, StringComparison.Ordinal);
        var cliResult = await Cli.RunAsync(null, ["discover", "handbook", "--max-price", "0.001", .. common]);
        Assert.Equal(new CliResult(0, "1 tool matches, above --max-price 0.001 USDC." + Environment.NewLine, ""), cliResult);
        Assert.Contains("hyperspace doctor", (await Cli.RunAsync(null, ["discover", "kubernetes", .. common])).Output, StringComparison.Ordinal);

        // With --json, standard output is still the documented array.
        var json = await Cli.RunAsync(null, ["discover", "kubernetes", "--min-score", "0.5", "--json", .. common]);
        Assert.Equal(("[]" + Environment.NewLine, true), (json.Output, json.Errors.Contains("hyperspace doctor", StringComparison.Ordinal)));

        var invoked = await Cli.RunAsync(
            null,
            ["invoke", registered["result"]!["toolId"]!.GetValue<string>(), """{"query":"vouchers"}""", "--json", .. common]
        );
        Assert.Equal((true, 0.0), (JsonNode.Parse(invoked.Output)!["ok"]!.GetValue<bool>(), JsonNode.Parse(invoked.Output)!["score"]!.GetValue<double>()));
        folder.Delete(recursive: true);
    }

    [Fact]
    public async Task Long_ids_are_not_wrapped()
    {
        var status = await Cli.RunAsync(null, "status", "--data", peer.DataDirectory);
        Assert.Equal(0, status.ExitCode);
        Assert.Contains($"{peer.Address}", status.Output, StringComparison.Ordinal);
        await peer.CallAsync(
            "tool.register",
            new JsonObject
            {
                ["name"] = new string('n', 100),
                ["description"] = "Reads a page.",
                ["capabilities"] = new JsonArray("web"),
                ["inputSchema"] = JsonNode.Parse("""{"type":"object"}"""),
                ["provider"] = new JsonObject { ["type"] = "builtin", ["tool"] = "fetch-page" },
            }
        );
        Assert.Contains(new string('n', 100), (await Cli.RunAsync(null, "tools", "--data", peer.DataDirectory)).Output, StringComparison.Ordinal);
    }
}
