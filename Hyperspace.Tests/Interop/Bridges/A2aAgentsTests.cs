using System.Net.ServerSentEvents;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Tools.Mcp;
using Hyperspace.Host.Common;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Interop.Bridges;

/// <summary>Runs the agents in <c>Interop/js/a2a</c>, which are built on the official A2A SDKs, in a separate process.</summary>
public sealed class A2aAgentsFixture : IAsyncLifetime
{
    private string? _missing;
    private McpServersFixture.HttpServer? _server;

    /// <summary>The base URL of the agents.</summary>
    public string Url
    {
        get
        {
            Skip.If(_missing is not null, _missing);
            return $"http://127.0.0.1:{_server!.Port}";
        }
    }

    public async Task InitializeAsync()
    {
        _missing = await NpmFolder.InstallAsync("a2a");
        if (_missing is null)
        {
            var script = Path.Combine(NpmFolder.PathOf("a2a"), "agents.mjs");
            var node = new McpServerSpec("stdio://node", [script], new Dictionary<string, string>());
            _server = await McpServersFixture.HttpServer.StartAsync(node, PaidPair.FreePort(), "");
        }
    }

    /// <summary>Runs the official client against an agent, given only the agent's card, and returns the client's report.</summary>
    public static Task<JsonNode> RunClientAsync(string cardUrl, string token, string binding, string text) =>
        NpmFolder.RunScriptAsync("a2a", "client.mjs", cardUrl, token, binding, text);

    public async Task DisposeAsync()
    {
        if (_server is not null)
        {
            await _server.DisposeAsync();
        }
    }
}

/// <summary>Tests unmodified A2A agents that are announced on one peer and are discovered, called and paid through another.</summary>
[Nightly]
public sealed class A2aAgentsTests(A2aAgentsFixture partner) : RealTimeTest, IClassFixture<A2aAgentsFixture>
{
    private TestPeer _payer = null!;
    private TestPeer _payee = null!;

    public override async Task InitializeAsync() => (_payer, _payee, _) = await Network.StartTradeAsync();

    [ThoroughTheory]
    [InlineData("streamed", null)]
    [InlineData("asked for", """{"streaming":false}""")]
    [InlineData("HTTP+JSON", null)]
    [InlineData("0.3", null)]
    [InlineData("1.1 first", null)]
    [Partner("A2A servers")]
    public async Task Agent_is_called_and_paid_by_another_peer(string way, string? capabilities)
    {
        using var http = new HttpClient();
        var card = JsonNode.Parse(await http.GetStringAsync(partner.Url + (way == "0.3" ? "/old-card.json" : "/.well-known/agent-card.json")))!;
        card["name"] = $"Agent {way}";
        card["capabilities"] = capabilities is null ? card["capabilities"]!.DeepClone() : JsonNode.Parse(capabilities);
        if (way == "HTTP+JSON")
        {
            card["supportedInterfaces"]!.AsArray().RemoveAt(0);
        }
        else if (way == "1.1 first")
        {
            var newer = JsonNode.Parse($$"""{"url":"{{partner.Url}}/newer","protocolBinding":"JSONRPC","protocolVersion":"1.1"}""");
            card["supportedInterfaces"]!.AsArray().Insert(0, newer);
        }

        var id = await AnnounceAsync(card.DeepClone());
        var hello = await CallAsync(id, new { message = "hello Ada", data = new { seats = 2 } });
        Assert.Equal(("Hello, Ada.", 2), (hello["content"]!.GetValue<string>(), hello["structured"]!["seats"]!.GetValue<int>()));
        Assert.Equal(0.002m, hello["cost"]!.GetValue<decimal>());

        var report = await CallAsync(id, new { message = "report" });
        Assert.StartsWith("They fly.\n# Zeppelins\n[image zeppelin.png image/png, ", report["content"]!.GetValue<string>(), StringComparison.Ordinal);
        Assert.Equal(2, report["structured"]!["pages"]!.GetValue<int>());
        Assert.Equal(["text", "resource", "image"], report["blocks"]!.AsArray().Select(b => b!["type"]!.GetValue<string>()));

        Assert.Equal("The total is 1250 EUR.", (await CallAsync(id, new { message = "total" }))["content"]!.GetValue<string>());

        // The agent replies only in status updates.
        Assert.Equal("The total is 1250 EUR.", (string?)(await CallAsync(id, new { message = "narrate The| to|tal| is 1|2|50 EUR." }))["content"]);
        Assert.Equal("Step 1\n250 EUR", (string?)(await CallAsync(id, new { message = "narrate Step 1|250 EUR" }))["content"]);

        var pdf = new
        {
            name = "a.pdf",
            mimeType = "application/pdf",
            data = "JVBERv8A",
        };
        var file = (await CallAsync(id, new { message = "echo", files = new[] { pdf } }))["blocks"]![1]!;
        Assert.Equal(
            pdf,
            new
            {
                name = (string)file["name"]!,
                mimeType = (string)file["resource"]!["mimeType"]!,
                data = (string)file["resource"]!["blob"]!,
            }
        );

        var question = await CallAsync(id, new { message = "ask" });
        Assert.StartsWith("Which city?\n", question["content"]!.GetValue<string>(), StringComparison.Ordinal);
        Assert.Equal("input-required", question["structured"]!["state"]!.GetValue<string>());
        Assert.Equal(
            "Oslo it is.",
            (await CallAsync(id, new { message = "Oslo", taskId = question["structured"]!["taskId"]!.GetValue<string>() }))["content"]!.GetValue<string>()
        );

        var failed = await CallAsync(id, new { message = "fail" });
        Assert.StartsWith("TOOL_FAILED: The archive is closed.", failed["error"]!.GetValue<string>(), StringComparison.Ordinal);
        Assert.Equal((0, 0.002m), (failed["cost"]!.GetValue<decimal>(), failed["refunded"]!.GetValue<decimal>()));
    }

    /// <summary>Regression test: the card declared A2A 1.0, but the official client could not use the features that it advertised.</summary>
    [ThoroughTheory]
    [InlineData("JSONRPC", true)]
    [InlineData("HTTP+JSON", true)]
    [InlineData("JSONRPC", false)]
    [Partner("A2A client")]
    public async Task Official_client_completes_a_task_using_only_the_agent_card(string binding, bool isAnnouncedByAnother)
    {
        var id = await AnnounceAsync(partner.Url);
        var card = $"{_payer.Process.Api}{(isAnnouncedByAnother ? $"a2a/{id}/" : "")}.well-known/agent-card.json";
        var seen = await A2aAgentsFixture.RunClientAsync(card, _payer.Api.Address.Token, binding, "hello Ada");
        Assert.Equal(isAnnouncedByAnother ? "Zeppelin Researcher" : "Hyperspace", seen["card"]!.GetValue<string>());
        Assert.Equal("""["TASK_STATE_COMPLETED","Hello, Ada."]""", seen["done"]!.ToJsonString());
        Assert.Equal(0.002m, seen["spent"]!.GetValue<decimal>());
        Assert.Equal("""["Hello, Ada."]""", seen["got"]!.ToJsonString());
        Assert.Equal("[true]", seen["listed"]!.ToJsonString());
        Assert.Equal("""["task","artifactUpdate","statusUpdate"]""", seen["events"]!.ToJsonString());
        Assert.Equal(
            ("TASK_STATE_CANCELED", "statusUpdate", 1),
            (seen["canceled"]!.GetValue<string>(), seen["last"]!.GetValue<string>(), seen["hooks"]!.GetValue<int>())
        );
        Assert.Equal("""[["for-you","Bearer secret","task"],["for-you","Bearer secret","statusUpdate"]]""", seen["told"]!.ToJsonString());
        Assert.Equal("""["TaskNotFoundError","TaskNotCancelableError","UnsupportedOperationError"]""", seen["errors"]!.ToJsonString());
    }

    [ThoroughFact]
    public async Task Official_client_exchanges_files_and_answers_a_question_in_one_live_task()
    {
        var id = await AnnounceAsync(partner.Url);
        var seen = await NpmFolder.RunScriptAsync(
            "a2a",
            "parts-client.mjs",
            $"{_payer.Process.Api}a2a/{id}/.well-known/agent-card.json",
            _payer.Api.Address.Token
        );
        var expected = JsonNode.Parse(
            """
            {
              "echoed": [
                { "text": "echo" },
                { "raw": "JVBERv8A", "filename": "report.pdf", "mediaType": "application/pdf" },
                { "url": "https://example.org/a.csv", "filename": "a.csv", "mediaType": "text/csv" },
                { "data": { "seats": 2 } }
              ],
              "asked": ["INPUT_REQUIRED", "Which city?"],
              "listed": [true],
              "subscribed": ["INPUT_REQUIRED", "COMPLETED"],
              "answered": [true, "COMPLETED", { "text": "Oslo it is." }],
              "resent": [{ "text": "Oslo it is." }],
              "canceled": ["INPUT_REQUIRED", "CANCELED"]
            }
            """
        )!;
        Assert.Equal(expected.ToJsonString(), seen.ToJsonString());
    }

    [ThoroughFact]
    public async Task Client_of_version_0_3_completes_a_task()
    {
        var id = await AnnounceAsync(partner.Url);
        var seen = await NpmFolder.RunScriptAsync(
            "a2a",
            "old-client.mjs",
            $"{_payer.Process.Api}a2a/{id}/.well-known/agent-card.json",
            _payer.Api.Address.Token,
            "hello Ada"
        );
        var expected = JsonNode.Parse(
            """
            {
              "done": ["task", "completed", ["text", "Hello, Ada."], ["data", { "seats": 2 }]],
              "got": [true, "message", "user", ["text", "data"]],
              "events": [["task", "working"], ["artifact-update", "text"], ["status-update", true]],
              "hooks": [2, ["Bearer"], 1],
              "canceled": ["working", "canceled"],
              "last": ["status-update", "canceled"],
              "told": [["for-you", "Bearer secret", "task", "working"], ["for-you", "Bearer secret", "task", "canceled"]],
              "errors": ["TaskNotFoundJSONRPCError", "TaskNotCancelableJSONRPCError", "UnsupportedOperationJSONRPCError"]
            }
            """
        )!;
        Assert.Equal(expected.ToJsonString(), seen.ToJsonString());
    }

    [ThoroughFact]
    public async Task Agent_question_is_a_thread_event_that_a_command_can_answer()
    {
        var id = await AnnounceAsync(partner.Url);
        using var client = new HttpClient { BaseAddress = new Uri(_payer.Process.Api, $"agent-protocol/threads/{Guid.NewGuid()}/") };
        client.DefaultRequestHeaders.Authorization = new("Bearer", _payer.Api.Address.Token);
        var begun = await CommandAsync("run.start", new JsonObject { ["assistantId"] = id, ["input"] = "ask" });
        Assert.NotNull(begun["result"]!["runId"]);
        using var request = new HttpRequestMessage(HttpMethod.Post, "stream")
        {
            Content = new StringContent("""{"channels":["input","messages","lifecycle"]}"""),
        };
        using var response = await client.SendAsync(request, HttpCompletionOption.ResponseHeadersRead);
        var events = SseParser.Create(await response.Content.ReadAsStreamAsync()).EnumerateAsync().GetAsyncEnumerator();
        var asked = await UntilAsync("input.requested");
        Assert.Equal("Which city?", asked["payload"]!.GetValue<string>());
        Assert.Equal("interrupted", (await UntilAsync("lifecycle"))["event"]!.GetValue<string>());
        Assert.Equal("invalid_argument", (await AnswerAsync("another"))["error"]!.GetValue<string>());
        Assert.Equal("success", (await AnswerAsync(asked["interruptId"]!.GetValue<string>()))["type"]!.GetValue<string>());
        while ((await UntilAsync("messages"))["delta"]?["text"]?.GetValue<string>() != "Paris it is.") { }

        Task<JsonNode> AnswerAsync(string interruptId) =>
            CommandAsync(
                "input.respond",
                new JsonObject
                {
                    ["namespace"] = new JsonArray(),
                    ["interruptId"] = interruptId,
                    ["response"] = "Paris",
                }
            );

        async Task<JsonNode> CommandAsync(string method, JsonObject parameters)
        {
            var command = new JsonObject
            {
                ["id"] = 1,
                ["method"] = method,
                ["params"] = parameters,
            };
            using var answer = await client.PostAsync("commands", new StringContent(command.ToJsonString()));
            return JsonNode.Parse(await answer.Content.ReadAsStringAsync())!;
        }

        async Task<JsonNode> UntilAsync(string method)
        {
            while (await events.MoveNextAsync())
            {
                if (events.Current.EventType == method)
                {
                    return JsonNode.Parse(events.Current.Data)!["params"]!["data"]!;
                }
            }

            throw new InvalidOperationException($"The stream ended before {method}.");
        }
    }

    [ThoroughFact]
    public async Task Agent_Protocol_client_holds_a_conversation_with_an_agent_in_a_thread()
    {
        var id = await AnnounceAsync(partner.Url);
        using var client = new HttpClient { BaseAddress = new Uri(_payer.Process.Api, "agent-protocol/") };
        client.DefaultRequestHeaders.Authorization = new("Bearer", _payer.Api.Address.Token);
        var agent = JsonNode.Parse(await client.GetStringAsync($"agents/{Uri.EscapeDataString(id)}"))!;
        Assert.Equal(id, agent["agent_id"]!.GetValue<string>());
        var thread = Guid.NewGuid();
        Assert.Equal(("success", "Which city?"), await SayAsync("ask"));
        Assert.Equal(("success", "Paris it is."), await SayAsync("Paris"));

        async Task<(string, string)> SayAsync(string text)
        {
            var body = new JsonObject
            {
                ["thread_id"] = thread.ToString(),
                ["if_not_exists"] = "create",
                ["agent_id"] = id,
                ["input"] = text,
            };
            using var response = await client.PostAsync("runs/wait", new StringContent(body.ToJsonString()));
            var result = JsonNode.Parse(await response.Content.ReadAsStringAsync())!;
            return (result["run"]!["status"]!.GetValue<string>(), result["messages"]!.AsArray()[^1]!["content"]!.GetValue<string>());
        }
    }

    [ThoroughFact]
    public async Task Task_fails_with_the_price_when_the_agent_exceeds_the_message_budget()
    {
        var card = new JsonObject
        {
            ["name"] = "dear",
            ["description"] = "Knows zeppelins.",
            ["url"] = $"{partner.Url}/rpc",
            ["protocolVersion"] = "1.0",
        };
        var id = await AnnounceAsync(card, price: 5);
        using var client = new HttpClient { BaseAddress = _payer.Process.Api };
        client.DefaultRequestHeaders.Authorization = new("Bearer", _payer.Api.Address.Token);
        using var response = await client.PostAsync($"a2a/{id}/message:send", new StringContent("""{"message":{"parts":[{"text":"hello"}]}}"""));
        var status = JsonNode.Parse(await response.Content.ReadAsStringAsync())!["task"]!["status"]!;
        Assert.Equal("TASK_STATE_FAILED", status["state"]!.GetValue<string>());
        Assert.Contains("5 USDC", status["message"]!["parts"]![0]!["text"]!.GetValue<string>(), StringComparison.Ordinal);
    }

    [ThoroughFact]
    public async Task Timed_out_call_cancels_the_agents_task()
    {
        var id = await AnnounceAsync(partner.Url);
        var session = (await _payee.CallAsync("state.begin", new JsonObject { ["budget"] = new JsonObject { ["max"] = 1 } }))!["id"]!.GetValue<string>();

        // The first call may time out before the agent has returned its task id.
        await Network.UntilAsync(async () =>
        {
            var error = await Assert.ThrowsAsync<CommandException>(() =>
                _payee.CallAsync(
                    "tool.invoke",
                    new JsonObject
                    {
                        ["toolId"] = id,
                        ["sessionId"] = session,
                        ["params"] = new JsonObject { ["message"] = "wait" },
                        ["timeoutMs"] = 500,
                    }
                )
            );
            Assert.Contains("timed out after 500 ms", error.Message, StringComparison.Ordinal);
            return (await CallAsync(id, new { message = "cancelled" }))["structured"]!["cancelled"]!.GetValue<int>() > 0;
        });
    }

    [ThoroughFact]
    public async Task Agent_without_an_address_is_discoverable_but_not_callable()
    {
        var announced = (
            await _payee.CallAsync(
                "bridge.announceA2AAgent",
                JsonNode.Parse("""{"audience":"public","agentCard":{"name":"xylographer","skills":[{"name":"Woodcuts"}]}}""")!.AsObject()
            )
        )!;
        Assert.Contains("supportedInterfaces", announced["note"]!.GetValue<string>(), StringComparison.Ordinal);
        var id = announced["toolId"]!.GetValue<string>();
        await Network.UntilAsync(async () => await Finds("tool.discover") && await Finds("matrix.search"));
        var card = (await _payer.CallAsync("bridge.agentCard", new JsonObject { ["toolId"] = id }))!;
        Assert.Equal((_payee.Id, "Woodcuts"), (card["provider"]!.GetValue<string>(), card["card"]!["skills"]![0]!["name"]!.GetValue<string>()));
        var error = await Assert.ThrowsAsync<CommandException>(() => CallAsync(id, new { message = "hello" }));
        Assert.Contains("is discoverable but not callable", error.Message, StringComparison.Ordinal);

        async Task<bool> Finds(string method) =>
            (await _payer.CallAsync(method, new JsonObject { ["query"] = "woodcuts" }))!.AsArray().Any(found => found!["id"]!.GetValue<string>() == id);
    }

    [ThoroughFact]
    public async Task Plan_answers_the_question_of_an_agent_and_returns_its_files()
    {
        var id = await AnnounceAsync(partner.Url);
        var plan = $$"""{"steps":[{"id":"city","tool":"{{id}}","input":"ask"},{"id":"report","tool":"{{id}}","input":"report","after":["city"]}]}""";
        var run = new JsonObject
        {
            ["task"] = "x",
            ["budget"] = 1,
            ["plan"] = JsonNode.Parse(plan),
        };
        var asking = (await _payer.CallAsync("recursive.run", run))!;
        Assert.Equal("Which city?", asking["questions"]![0]!["text"]!.GetValue<string>());

        var answer = new JsonObject { ["taskId"] = asking["taskId"]!.DeepClone(), ["input"] = "Oslo" };
        var done = (await _payer.CallAsync("recursive.answer", answer))!;
        Assert.Equal(
            ("Oslo it is.", 2),
            (done["steps"]![0]!["output"]!.GetValue<string>(), done["output"]!["$parts"]![3]!["content"]!["pages"]!.GetValue<int>())
        );
        Assert.Equal(["report.md", "zeppelin.png"], done["files"]!.AsArray().Select(b => b!["name"]!.GetValue<string>()));
    }

    private async Task<string> AnnounceAsync(JsonNode card, decimal price = 0.002m)
    {
        var announced = await _payee.CallAsync(
            "bridge.announceA2AAgent",
            new JsonObject
            {
                ["agentCard"] = card,
                ["price"] = price,
                ["audience"] = "public",
            }
        );
        Assert.Null(announced!["note"]);
        var id = announced["toolId"]!.GetValue<string>();
        await Network.UntilAsync(async () =>
            (await _payer.CallAsync("tool.discover", new JsonObject { ["query"] = "zeppelins", ["limit"] = 50 }))!
                .AsArray()
                .Any(t => t!["id"]!.GetValue<string>() == id)
        );
        return id;
    }

    private async Task<JsonNode> CallAsync(string id, object parameters) =>
        (
            await _payer.CallAsync(
                "tool.invoke",
                new JsonObject
                {
                    ["toolId"] = id,
                    ["sessionId"] = (await _payer.BeginAsync(_payee)).Id,
                    ["params"] = System.Text.Json.JsonSerializer.SerializeToNode(parameters),
                }
            )
        )!;
}
