using System.Diagnostics;
using System.Text.Json.Nodes;
using Hyperspace.Client;
using Hyperspace.Host.Endpoints.Mcp;
using Hyperspace.Tests.Interop.Sdks;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;
using ModelContextProtocol.Client;
using ModelContextProtocol.Protocol;

namespace Hyperspace.Tests.Interop.Bridges;

/// <summary>Buys calls from FastMCP, the official Python MCP SDK and fasta2a, which <c>python_servers.py</c> runs.</summary>
[Nightly]
public sealed class PythonServerTests : RealTimeTest
{
    [ThoroughFact]
    public async Task Results_of_Python_servers_reach_the_next_step_and_a_model_as_plain_values()
    {
        var python = FrameworkAgent.FindProgram("python", "python-partners-1");
        var start = new ProcessStartInfo(python, ["-B", Repository.PathOf("Hyperspace.Tests/Interop/Bridges/python_servers.py")])
        {
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            Environment = { ["FASTMCP_CHECK_FOR_UPDATES"] = "off" },
        };
        using var servers = Process.Start(start)!;
        try
        {
            var (buyer, seller, _) = await Network.StartTradeAsync();
            var line = await servers.StandardOutput.ReadLineAsync().WaitAsync(HangGuard.Program);
            Assert.True(line is not null, "The Python servers did not start. Their error output precedes this message.");
            var urls = JsonNode.Parse(line)!;
            var card = new
            {
                agentCard = (string?)urls["agent"],
                price = Trading.Price,
                audience = "public",
            };
            var agent = (string)(await seller.CallAsync("bridge.announceA2AAgent", card))["toolId"]!;
            foreach (var name in (string[])["fastmcp", "official"])
            {
                var server = new
                {
                    name,
                    url = $"{urls[name]}/mcp",
                    tools = (string[])["*"],
                    price = Trading.Price,
                    audience = "public",
                };
                await seller.CallAsync("bridge.registerMCPServer", server);
                await AssertPlanAsync(buyer, $"{seller.Id}/{name}", agent);
                await AssertModelReadsListOnceAsync(buyer, $"{seller.Id}/{name}.cities");
                await AssertModelReadsImageOnceAsync(buyer, $"{seller.Id}/{name}");
            }

            Assert.Equal(16 * Trading.Price, (decimal)(await seller.CallAsync("ledger.income", new { by = "buyer" }))[0]!["owed"]!);
        }
        finally
        {
            servers.Kill();
        }
    }

    private static async Task AssertPlanAsync(TestPeer buyer, string server, string agent)
    {
        var plan = JsonNode.Parse(
            $$$"""
            {"steps": [
              {"id": "slot", "tool": "{{{server}}}.next_slot", "input": {} },
              {"id": "book", "tool": "{{{server}}}.book", "input": {"at": {"$from": "slot"} } },
              {"id": "echo", "tool": "{{{agent}}}", "input": {"$from": "book"} }
            ]}
            """
        );
        var task = await buyer.CallAsync(
            "recursive.run",
            new
            {
                task = "Book a time.",
                plan,
                budget = 0.1m,
            }
        );
        Assert.True((string?)task["status"] == "completed", task.ToJsonString());
        Assert.Equal(("Echo: Booked 10:00", 3 * Trading.Price), ((string?)task["output"], (decimal)task["spent"]!));
    }

    private static async Task AssertModelReadsListOnceAsync(TestPeer buyer, string tool)
    {
        var content = await CallAsModelAsync(buyer, tool);
        Assert.Equal(["""[{"name":"Oslo"},{"name":"Rome"}]""", "Cost: 0.001 USDC."], content.Cast<TextContentBlock>().Select(block => block.Text));
    }

    private static async Task AssertModelReadsImageOnceAsync(TestPeer buyer, string server)
    {
        const string PngInBase64 = "iVBORw0KGg";
        var content = await CallAsModelAsync(buyer, $"{server}.chart");
        var text = string.Concat(content.OfType<TextContentBlock>().Select(block => block.Text));
        Assert.Single(content.OfType<ImageContentBlock>());
        Assert.DoesNotContain(PngInBase64, text, StringComparison.Ordinal);
        Assert.Equal(1, text.AsSpan().Count("peak"));

        // A worker's model reads a step's output, and a later tool still receives the picture.
        var chart = $$"""{"id": "chart", "tool": "{{server}}.chart", "input": {} }""";
        var check = $$"""{"id": "check", "tool": "{{server}}.check", "input": {"picture": {"$from": "chart.0.data"}, "peak": {"$from": "chart.1.peak"} } }""";
        var drawn = await RunAsync(chart);
        Assert.DoesNotContain(PngInBase64, $"{drawn["output"]} {drawn["text"]}", StringComparison.Ordinal);
        Assert.Single(drawn["blocks"]!.AsArray(), block => block!.ToJsonString().Contains(PngInBase64, StringComparison.Ordinal));
        Assert.Equal("True 42", (string?)(await RunAsync($"{chart}, {check}"))["output"]);

        async Task<JsonNode> RunAsync(string steps)
        {
            var task = await buyer.CallAsync("recursive.run", JsonNode.Parse($$"""{"task": "Draw.", "budget": 0.1, "plan": {"steps": [{{steps}}]} }"""));
            Assert.True((string?)task["status"] == "completed", task.ToJsonString());
            return task;
        }
    }

    private static async Task<IList<ContentBlock>> CallAsModelAsync(TestPeer buyer, string tool)
    {
        var headers = new Dictionary<string, string>
        {
            ["Authorization"] = $"Bearer {PeerLocation.Read(buyer.DataDirectory)!.Token}",
            [McpEndpoint.RunHeader] = AgentRunCache.NewId(),
        };
        var transport = new HttpClientTransport(new() { Endpoint = new Uri(buyer.Process.Api, "mcp"), AdditionalHeaders = headers });
        await using var client = await McpClient.CreateAsync(transport);
        await buyer.DiscoverAsync(tool);
        await client.CallToolAsync("find_tools", new Dictionary<string, object?> { ["task"] = tool.Split('/')[1] });
        var result = await client.CallToolAsync("call_tool", new Dictionary<string, object?> { ["tool"] = tool, ["arguments"] = new JsonObject() });
        return result.Content;
    }
}
