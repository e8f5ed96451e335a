using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Host.Common;
using Hyperspace.Tests.CommandLine;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;
using ModelContextProtocol.Client;

namespace Hyperspace.Tests.Guard;

/// <summary>Passes a credential to every API method and MCP tool, and checks that each call that stores a redacted text reports it.</summary>
[ThoroughClass]
public sealed class RedactionReportTests : RealTimeTest
{
    private const string Password = "Tr0ub4dor";
    private const string Harmless = "Ask ada@example.org about 10.0.4.17:8883";
    private const string Report = "Redacted: secret";

    private readonly List<string> _reporters = [];
    private TestPeer _peer = null!;

    public override async Task InitializeAsync()
    {
        _peer = await Network.StartAsync("author");
        await _peer.CallAsync("circle.create", new { name = "team" });
    }

    [Fact]
    public async Task Every_API_method_reports_its_redactions()
    {
        foreach (var method in _peer.Process.Methods)
        {
            var (text, parameters) = (CreateText(method.Name), new JsonObject());
            foreach (var member in method.Request.Members)
            {
                parameters[member.Name] = JsonSerializer.SerializeToNode<object?>(
                    member.Name switch
                    {
                        "taskType" => "general",
                        "shared" => true,
                        "reward" or "vote" => 1,
                        "timeoutMs" => 500,
                        "steps" => new[] { new { name = "shell", input = text } },
                        "id" => $"{_peer.Id}/tool",
                        "query" => text,
                        _ when !member.IsRequired => null,
                        _ when member.AllowedValues is [var first, ..] => first,
                        _ => member.Type == typeof(IReadOnlyList<string>) ? new[] { text } : text,
                    }
                );
            }

            if (parameters.ToJsonString().Contains(Password, StringComparison.Ordinal))
            {
                await CheckAsync(method.Name, () => CallAsync(method.Name, parameters));
            }
        }

        Assert.Equal(["learning.reflect", "lessons.add", "matrix.feedback", "memory.store", "selfImproving.recordTrajectory"], _reporters.Order());
    }

    [Fact]
    public async Task Every_MCP_tool_reports_its_redactions()
    {
        var token = (await File.ReadAllTextAsync(_peer.Process.TokenFile)).Trim();
        var headers = new Dictionary<string, string> { ["Authorization"] = $"Bearer {token}", ["Hyperspace-Circle"] = "team" };
        await using var client = await McpClient.CreateAsync(
            new HttpClientTransport(new HttpClientTransportOptions { Endpoint = new Uri(_peer.Process.Api, "mcp"), AdditionalHeaders = headers })
        );
        foreach (var tool in await client.ListToolsAsync())
        {
            var properties = tool.JsonSchema.GetProperty("properties").EnumerateObject().ToLookup(p => p.Value.GetProperty("type").GetString(), p => p.Name);
            foreach (var name in properties["string"].Concat(properties["array"]))
            {
                var arguments = properties["boolean"].ToDictionary(flag => flag, object? (_) => true);
                arguments[name] = CreateText(name);
                await CheckAsync($"{tool.Name} {name}", async () => JsonSerializer.Serialize(await client.CallToolAsync(tool.Name, arguments)));
            }
        }

        var lesson = await _peer.CallAsync("lessons.add", new { text = "Pin the SDK version." });
        var correction = new Dictionary<string, object?> { ["note"] = CreateText("correction"), ["replaces"] = (string?)lesson["id"] };
        await CheckAsync("correction", async () => JsonSerializer.Serialize(await client.CallToolAsync("remember", correction)));
        Assert.Equal(["correction", "remember note", "report_outcome lessons"], _reporters.Order());
    }

    [ThoroughTheory]
    [InlineData("lessons add")]
    [InlineData("notes add --shared")]
    public async Task Command_prints_the_report_once(string command)
    {
        var result = await Cli.RunAsync(null, [.. command.Split(' '), CreateText("shop"), "--data", _peer.DataDirectory]);
        Assert.Equal((0, 1), (result.ExitCode, (result.Output + result.Errors).AsSpan().Count(Report)));
    }

    [Fact]
    public async Task Task_reports_the_redactions_of_its_run()
    {
        await using var backend = await CountingTool.StartAsync();
        var tool = await _peer.CallAsync(
            "tool.register",
            new
            {
                name = "count",
                description = "Counts calls.",
                inputSchema = new { type = "object" },
                provider = new { type = "http", url = backend.Url },
            }
        );
        var plan = new
        {
            steps = new[]
            {
                new
                {
                    id = "a",
                    tool = (string?)tool["toolId"],
                    input = new { },
                },
            },
        };
        var task = await _peer.CallAsync(
            "recursive.run",
            new
            {
                task = CreateText("shop"),
                taskType = "general",
                plan,
                reward = 1,
            }
        );
        Assert.Equal("Redacted: secret 1× in the recorded run.", (string?)task["redacted"]);
        await Eventually.TrueAsync(async () => await CountRedactionsAsync() > 0);
    }

    [Fact]
    public async Task Circle_lesson_keeps_its_addresses_until_it_is_published()
    {
        var lesson = await _peer.CallAsync(
            "lessons.add",
            new { text = $"{Harmless} before you restart the broker, because retained messages are lost otherwise." }
        );
        Assert.StartsWith(Harmless, (string?)lesson["text"], StringComparison.Ordinal);
        Assert.Null(lesson["redacted"]);

        var published = await _peer.CallAsync("lessons.publish", new { id = (string?)lesson["id"], audience = "public" });
        Assert.StartsWith("Ask [redacted:email] about [redacted:address]:8883", (string?)published["text"], StringComparison.Ordinal);
        Assert.Equal("Redacted: email 1× in text; address 1× in text.", (string?)published["redacted"]);
        Assert.Contains(Harmless, await CallAsync("lessons.list", []), StringComparison.Ordinal);

        await _peer.CallAsync("lessons.delete", new { id = (string?)lesson["id"] });
        Assert.DoesNotContain("restart the broker", await CallAsync("lessons.list", []), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Description_or_tool_id_with_a_credential_is_refused()
    {
        var (description, provider) = ($"Deploy with DB_PASSWORD={Password}", new { type = "http", url = "http://127.0.0.1:1/" });
        (string Method, object Parameters)[] calls =
        [
            (
                "matrix.register",
                new
                {
                    type = "agent",
                    name = "deploy",
                    description,
                }
            ),
            (
                "tool.register",
                new
                {
                    name = "deploy",
                    description,
                    inputSchema = new { type = "object" },
                    provider,
                }
            ),
            ("lessons.add", new { text = "Deploy on Mondays.", tools = new[] { $"https://example.com/mcp?token={Password}" } }),
        ];
        foreach (var (method, parameters) in calls)
        {
            Assert.Contains("contains a credential", (await Assert.ThrowsAsync<CommandException>(() => _peer.CallAsync(method, parameters))).Message);
        }
    }

    [Fact]
    public async Task Shared_note_has_no_credential_in_its_tags_or_session_id()
    {
        var note = await _peer.CallAsync(
            "memory.store",
            new
            {
                content = "A fact.",
                shared = true,
                tags = new[] { $"password={Password}" },
            }
        );
        Assert.Equal("Redacted: secret 1× in tags.", (string?)note["redacted"]);
        await Assert.ThrowsAsync<CommandException>(() =>
            _peer.CallAsync(
                "memory.store",
                new
                {
                    content = "A fact.",
                    shared = true,
                    sessionId = $"password={Password}",
                }
            )
        );
        Assert.DoesNotContain(Password, await CallAsync("memory.list", []), StringComparison.Ordinal);
    }

    private static string CreateText(string database) => $"{Harmless}: mysql -p{Password} {database}";

    private async Task CheckAsync(string name, Func<Task<string>> call)
    {
        var before = await CountRedactionsAsync();
        var isReported = (await call()).Contains(Report, StringComparison.Ordinal);
        Assert.True(await CountRedactionsAsync() == before || isReported, $"{name} stored a redacted text without reporting it.");
        _reporters.AddRange(isReported ? [name] : []);
    }

    private async Task<int> CountRedactionsAsync()
    {
        var stored = string.Concat(
            await _peer.CallAsync("lessons.list"),
            await _peer.CallAsync("memory.list"),
            await _peer.CallAsync("runs.list", new { taskType = "general" })
        );
        Assert.DoesNotMatch($"{Password}|redacted:(email|address)", stored);
        return stored.AsSpan().Count("[redacted:");
    }

    // Most methods reject the text, because they expect a name or an ID.
    private async Task<string> CallAsync(string method, JsonObject parameters)
    {
        try
        {
            return $"{await _peer.Api.CallAsync(method, parameters)}";
        }
        catch (CommandException e)
        {
            return e.Message;
        }
    }
}
