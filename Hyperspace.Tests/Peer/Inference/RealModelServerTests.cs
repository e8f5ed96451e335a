using System.ClientModel;
using System.Net.Http.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Inference.Backends;
using Hyperspace.Contracts.Inference;
using Hyperspace.Tests.Interop;
using Hyperspace.Tests.Network;
using OpenAI.Chat;

namespace Hyperspace.Tests.Inference;

/// <summary>Runs unmodified clients through two peers against real llama-server and Ollama.</summary>
[Nightly]
public sealed class RealModelServerTests : RealTimeTest
{
    private const string Clients = "agent-clients";
    private static readonly TinyModel Talker = new("talker", "<think>Let me see.</think> Hello there, wörld.");
    private static readonly TinyModel Caller = new(
        "caller",
        TinyModel.Call("weather", """{"city": "Paris"}""") + TinyModel.Call("weather", """{"city": "Rome"}""")
    );
    private static readonly TinyModel Endless = new("endless", " one two three") { IsEndless = true };
    private static readonly TinyModel Embedder = new("embedder", "x")
    {
        IsEmbedder = true,
        Seed = 1,
        ContextTokens = 256,
    };
    private readonly List<RealModelServer> _servers = [];
    private TestPeer _seller = null!;
    private TestPeer _buyer = null!;

    public override async Task InitializeAsync()
    {
        (_seller, _buyer) = (await Network.StartAsync("seller"), await Network.StartAsync("buyer"));
        await Network.CreateCircleAsync([_seller, _buyer]);
    }

    public override async Task DisposeAsync()
    {
        await base.DisposeAsync();
        _servers.ForEach(server => server.Dispose());
    }

    [ThoroughTheory]
    [InlineData(BackendKind.LlamaCpp)]
    [InlineData(BackendKind.Ollama)]
    [Partner("llama.cpp and Ollama")]
    public async Task Clients_receive_what_the_backend_returns_directly(BackendKind kind)
    {
        var reason = await NpmFolder.InstallAsync(Clients);
        Skip.If(reason is not null, reason);
        var backends = await SellAsync(kind, Talker, Caller, Endless, Embedder);
        await using var scripted = await ScriptedModelServer.StartAsync("broken");
        scripted.Override = "3 break";
        await _seller.SellModelsAsync(_buyer, scripted.Url);
        var (http, key) = await _buyer.CreateModelClientAsync();
        using var client = http;
        var report = await NpmFolder.RunScriptAsync(Clients, "compare.mjs", http.BaseAddress!.ToString().TrimEnd('/'), key, backends.ToJsonString());
        Assert.True(report["differences"]!.AsArray().Count == 0, report.ToJsonString());
        Assert.Equal(31, (int)report["compared"]!);

        var options = new OpenAI.OpenAIClientOptions { Endpoint = http.BaseAddress };
        ChatClient Connect(string model) => new(model, new ApiKeyCredential(key), options);
        var text = (await Connect("talker").CompleteChatAsync("Hi")).Value;
        Assert.Equal(((string)report["text"]!, ChatFinishReason.Stop), (text.Content[0].Text.Trim(), text.FinishReason));
        Assert.Equal((int)report["tokens"]!, text.Usage.TotalTokenCount);
        var tool = ChatTool.CreateFunctionTool(
            "weather",
            "",
            BinaryData.FromString("""{"type":"object","properties":{"city":{"type":"string","pattern":"^[A-Z]"}}}""")
        );
        var calls = await Connect("caller")
            .CompleteChatStreamingAsync(["Hi"], new() { Tools = { tool } })
            .SelectMany(update => update.ToolCallUpdates)
            .ToListAsync();
        Assert.Equal(
            ["Paris", "Rome"],
            calls
                .GroupBy(call => call.Index)
                .Select(call =>
                    (string?)
                        JsonNode.Parse(string.Concat(call.Select(c => c.FunctionArgumentsUpdate.IsEmpty ? "" : c.FunctionArgumentsUpdate.ToString())))!["city"]
                )
        );
        var cut = (await Connect("endless").CompleteChatAsync(["Hi"], new() { MaxOutputTokenCount = 7 })).Value;
        Assert.Equal((ChatFinishReason.Length, 7), (cut.FinishReason, cut.Usage.OutputTokenCount));
        await Assert.ThrowsAnyAsync<IOException>(() => Connect("broken").CompleteChatStreamingAsync("Hi").ToListAsync().AsTask());

        // The schema forbids the model's only answer. Its choices among the allowed tokens are random, and llama.cpp allows endless reasoning.
        Assert.Contains("two", cut.Content[0].Text, StringComparison.Ordinal);
        var format = ChatResponseFormat.CreateJsonSchemaFormat("answer", BinaryData.FromString("""{"const":"yes"}"""));
        var constrained = await Connect("endless").CompleteChatAsync(["Hi"], new() { ResponseFormat = format, MaxOutputTokenCount = 7 });
        Assert.DoesNotContain(constrained.Value.Content, part => part.Text.Contains("two", StringComparison.Ordinal));

        // A tool call that the token limit truncated does not end the conversation.
        var truncated = new AssistantChatMessage([ChatToolCall.CreateFunctionToolCall("1", "weather", BinaryData.FromString("""{"city": "Pa"""))]);
        var resumed = await Connect("caller").CompleteChatAsync(["Hi", truncated, new ToolChatMessage("1", "Invalid arguments")], new() { Tools = { tool } });
        Assert.Equal(TinyModel.AfterTool, resumed.Value.Content[0].Text.Trim());

        var detected = await ModelBackends.DetectAsync([1, _servers[0].Url.Port, scripted.Url.Port], TimeProvider.System, default);
        Assert.Equal([kind, BackendKind.OpenAiCompatible], detected.Select(backend => backend.Kind));

        // Neither a prompt nor an input is truncated silently.
        var tooLong = new string('x', 5000);
        using var prompt = await http.PostAsJsonAsync(
            "chat/completions",
            new { model = "talker", messages = new[] { new { role = "user", content = tooLong } } }
        );
        using var input = await http.PostAsJsonAsync("embeddings", new { model = "embedder", input = tooLong });
        foreach (var rejected in (HttpResponseMessage[])[prompt, input])
        {
            Assert.Equal(
                (400, ModelError.ContextLengthExceeded),
                ((int)rejected.StatusCode, (string?)JsonNode.Parse(await rejected.Content.ReadAsStringAsync())!["error"]!["code"])
            );
        }

        await TestModels.WaitForBooksAsync(_seller.Api, _buyer.Api, cost => cost > 0);
    }

    [ThoroughTheory]
    [InlineData(BackendKind.LlamaCpp)]
    [InlineData(BackendKind.Ollama)]
    public async Task Killed_backend_breaks_the_stream_and_costs_no_more_than_was_delivered(BackendKind kind)
    {
        await SellAsync(kind, Endless with { ContextTokens = 65_536 });
        var events = new List<ChatEvent>();
        await foreach (var evt in _buyer.Get<IInference>().ChatAsync(TestModels.Chat("endless", maxTokens: 60_000), new(), default))
        {
            events.Add(evt);
            if (events.Count == 600)
            {
                _servers[0].Kill();
            }
        }

        Assert.Equal(502, Assert.IsType<ChatEvent.Failed>(events[^1]).Error.Status);
        var delivered = TestModels.Price.GetCost(events.OfType<ChatEvent.Output>().Last().UsageSoFar).MicroUnits;
        await TestModels.WaitForBooksAsync(_seller.Api, _buyer.Api, cost => cost <= delivered && cost > delivered - (256 * 3));
    }

    [ThoroughTheory]
    [InlineData(CodingAgentKind.ClaudeCode)]
    [InlineData(CodingAgentKind.Codex)]
    public async Task Coding_agent_completes_a_turn_with_a_tool_call(CodingAgentKind kind)
    {
        using var agent = await CodingAgent.CreateAsync(kind);
        var isClaude = kind == CodingAgentKind.ClaudeCode;
        var call = isClaude ? TinyModel.Call("Bash", """{"command": "touch done"}""") : TinyModel.Call("exec_command", """{"cmd": "touch done"}""");
        await SellAsync(BackendKind.LlamaCpp, new TinyModel("coder", call) { ContextTokens = 65_536, IsTerse = true });
        var (http, key) = await _buyer.CreateModelClientAsync();
        using var client = http;
        agent.Variables["ANTHROPIC_API_KEY"] = agent.Variables["OPENAI_API_KEY"] = key;

        var result = await agent.RunAtAsync(
            http.BaseAddress!.GetLeftPart(UriPartial.Authority),
            isClaude
                ? ["-p", "Go", "--model", "coder", "--allowedTools", "Bash"]
                :
                [
                    "--config=model=coder",
                    "--config=model_providers.scripted.env_key=OPENAI_API_KEY",
                    "exec",
                    "--skip-git-repo-check",
                    "--sandbox=danger-full-access",
                    "Go",
                ]
        );
        Assert.True(result.ExitCode == 0 && result.Output.Contains(TinyModel.AfterTool, StringComparison.Ordinal), result.Output);
        Assert.True(File.Exists(Path.Combine(agent.Project, "done")), result.Output);
    }

    private async Task<RealModelServer> StartAsync(BackendKind kind, params TinyModel[] models)
    {
        _servers.Add(await RealModelServer.StartAsync(kind, models));
        return _servers[^1];
    }

    /// <summary>Sells models, and returns the URL of each model's backend.</summary>
    private async Task<JsonObject> SellAsync(BackendKind kind, params TinyModel[] models)
    {
        var urls = new JsonObject();
        foreach (var group in models.Chunk(kind == BackendKind.Ollama ? models.Length : 1))
        {
            var url = (await StartAsync(kind, group)).Url;
            await _seller.SellModelsAsync(_buyer, url);
            Array.ForEach(group, model => urls[model.Name] = $"{url}v1");
        }

        return urls;
    }
}
