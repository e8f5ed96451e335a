using System.Diagnostics;
using System.Text.Json.Nodes;
using Hyperspace.Host.Process;
using Hyperspace.Tests.Host;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Recursive;

namespace Hyperspace.Tests.Interop.Bridges;

/// <summary>A peer that offers one tool to third-party MCP clients.</summary>
public sealed class McpClientsFixture : IAsyncLifetime
{
    public const string Folder = "agent-clients";

    public PeerProcessFixture Peer { get; } = new();

    internal CountingTool Tool { get; private set; } = null!;

    private string? SkipReason { get; set; }

    public async Task InitializeAsync()
    {
        if (!Thorough.IsEnabled)
        {
            return;
        }

        SkipReason = await NpmFolder.InstallAsync(Folder);
        await Peer.InitializeAsync();
        Tool = await CountingTool.StartAsync();
        await Peer.CallAsync(
            "tool.register",
            new JsonObject
            {
                ["name"] = "count",
                ["description"] = "Counts how often it served.",
                ["capabilities"] = new JsonArray("count"),
                ["inputSchema"] = new JsonObject { ["type"] = "object" },
                ["provider"] = new JsonObject { ["type"] = "http", ["url"] = Tool.Url.ToString() },
                ["audience"] = "public",
            }
        );
    }

    public async Task DisposeAsync()
    {
        if (Thorough.IsEnabled)
        {
            await Peer.DisposeAsync();
            await Tool.DisposeAsync();
        }
    }

    /// <summary>Runs a script from the client folder with node, and returns its exit code and output.</summary>
    internal async Task<(int ExitCode, string Output)> RunNodeAsync(string script, params string[] arguments)
    {
        Skip.If(SkipReason is not null, SkipReason);
        var start = new ProcessStartInfo("node", [script, .. arguments])
        {
            WorkingDirectory = NpmFolder.PathOf(Folder),
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        };
        using var process = Process.Start(start)!;
        using var deadline = new CancellationTokenSource(HangGuard.Program);
        var (output, errors) = (process.StandardOutput.ReadToEndAsync(deadline.Token), process.StandardError.ReadToEndAsync(deadline.Token));
        try
        {
            await process.WaitForExitAsync(deadline.Token);
        }
        catch (OperationCanceledException)
        {
            process.Kill(entireProcessTree: true);
            throw;
        }

        return (process.ExitCode, await output + (process.ExitCode == 0 ? "" : await errors));
    }
}

/// <summary>Runs unmodified MCP clients of both protocol generations through the full cycle: find, call, report and recall.</summary>
[Nightly]
public class McpClientsTests(McpClientsFixture partner) : IClassFixture<McpClientsFixture>
{
    private static readonly string Program = typeof(PeerProcess).Assembly.Location;

    [ThoroughTheory]
    [InlineData("client-stdio")]
    [InlineData("client-stdio-2026")]
    [InlineData("client-http-2026")]
    [InlineData("sdk-stdio")]
    [InlineData("sdk-http")]
    [InlineData("langchain")]
    [InlineData("ai-sdk")]
    [InlineData("openai-agents")]
    [Partner("MCP clients")]
    public async Task Client_completes_the_find_call_report_and_recall_cycle(string client)
    {
        var server = new JsonObject { ["command"] = "dotnet", ["args"] = new JsonArray(Program, "mcp", "--data", partner.Peer.DataDirectory) };
        var http = new JsonObject
        {
            ["url"] = new Uri(partner.Peer.Api, "mcp").ToString(),
            ["headers"] = new JsonObject { ["Authorization"] = $"Bearer {partner.Peer.Token}" },
        };
        var (exitCode, output) = await partner.RunNodeAsync("clients.mjs", client, server.ToJsonString(), http.ToJsonString(), "count how often it served");
        Assert.True(exitCode == 0, output);
        var steps = JsonNode.Parse(output.TrimEnd().Split('\n')[^1])!;
        Assert.Contains("count (free)", steps["found"]!.ToString(), StringComparison.Ordinal);
        Assert.StartsWith("served ", steps["called"]!.ToString(), StringComparison.Ordinal);
        Assert.Contains("count: ok", steps["status"]!.ToString(), StringComparison.Ordinal);
        Assert.Contains("a run of 1 call and 1 lesson", steps["reported"]!.ToString(), StringComparison.Ordinal);
        Assert.Contains($"Counting with {client} works.", steps["recalled"]!.ToString(), StringComparison.Ordinal);
    }

    [ThoroughFact]
    public async Task Tasks_extension_client_receives_a_result_and_answers_a_question()
    {
        await using var agent = await TaskAgent.ServeAsync(partner.Peer.Api, partner.Peer.Token, "shout", (_, task) => Task.FromResult(
                $"{task["answers"]!.AsArray().LastOrDefault()?["answer"] ?? task["task"]}" switch
                {
                    "wait" => null,
                    "ask" or "Which city? Rome" => JsonNode.Parse("""{"state":"input-required","taskId":"1","question":"Which city?"}"""),
                    var text => (JsonNode?)text.ToUpperInvariant(),
                }
            ));
        var server = new JsonObject { ["command"] = "dotnet", ["args"] = new JsonArray(Program, "mcp", "--data", partner.Peer.DataDirectory) };
        var (exitCode, output) = await partner.RunNodeAsync("tasks.mjs", server.ToJsonString(), "shout");
        Assert.True(exitCode == 0, output);
        Assert.Equal("""{"kind":"task","text":"HELLO","answered":"WHICH CITY? OSLO","cancelled":"cancelled"}""", output.TrimEnd().Split('\n')[^1]);
    }

    [ThoroughFact]
    [Partner("MCP Inspector")]
    public async Task Inspector_lists_and_calls_tools_with_one_process_per_call()
    {
        string[] server = ["--cli", "dotnet", Program, "mcp", "--data", partner.Peer.DataDirectory];
        const string Inspector = "node_modules/@modelcontextprotocol/inspector/clients/launcher/build/index.js";
        var (exitCode, output) = await partner.RunNodeAsync(Inspector, [.. server, "--method", "tools/list"]);
        Assert.True(exitCode == 0, output);
        Assert.Contains("find_tools", output, StringComparison.Ordinal);

        // The lessons are stored even though this process called no other tool.
        (exitCode, output) = await partner.RunNodeAsync(
            Inspector,
            [.. server, "--method", "tools/call", "--tool-name", "report_outcome", "--tool-arg", "task_type=inspecting", "score=1", "lessons=[\"Look twice.\"]"]
        );
        Assert.True(exitCode == 0, output);
        Assert.Contains("1 lesson", output, StringComparison.Ordinal);
    }
}
