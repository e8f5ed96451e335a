using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Guard.Tokens;
using Hyperspace.Actors.Inference.Providers;
using Hyperspace.Actors.Tools.Registry;
using Hyperspace.Client.Api;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Inference;
using Hyperspace.Host.Common;
using Hyperspace.Host.Endpoints.Inference.Common;
using Hyperspace.Host.Endpoints.Inference.Forwarding;
using Hyperspace.Tests.Network;
using Microsoft.AspNetCore.Http;

namespace Hyperspace.Tests.Inference;

/// <summary>Tests requests that are forwarded to the peer's own provider. One token costs one micro-USDC.</summary>
[ThoroughClass]
public sealed class ForwardingTests : VirtualTimeTest
{
    private const string Chat = "chat/completions";
    private const string Question = """ "messages":[{"role":"user","content":"My voucher fails."}]""";
    private const string Input = """ "input":"My voucher fails." """;
    private const string Chunk = """data: {"id":"c1","choices":[{"delta":{"content":"Hi"}}]}""" + "\n\n";
    private const string Finish = """data: {"id":"c1","choices":[{"delta":{},"finish_reason":"stop"}]}""" + "\n\n";

    private readonly NativeProvider _provider = new();
    private TestPeer _peer = null!;
    private string _key = "";

    [Theory]
    [InlineData(Chat)]
    [InlineData("responses")]
    [InlineData("messages?beta=true")]
    [InlineData("messages/count_tokens")]
    [InlineData("embeddings")]
    public async Task Unknown_fields_the_status_and_the_headers_pass_unchanged_without_either_key(string path)
    {
        const string Fields = """ "novel" : 1.50, "messages":[7,{"role":"user","content":"cut \ud83d"},{"role":"tool"}], "input":[[1,2]], "tools":{} """;
        await StartAsync();
        _provider.Respond = (http, _) =>
        {
            http.Response.StatusCode = 429;
            http.Response.Headers.RetryAfter = "7";
            http.Response.Headers["Debug"] = HostedProvider.Key;
            return http.Response.WriteAsync($"<p>{HostedProvider.Key} is busy");
        };

        using var response = await Network.RunAsync(SendAsync(path, Fields));

        var sent = Assert.Single(_provider.Requests);
        Assert.Equal(($"/{path}", $$"""{"model":"m",{{Fields}}}"""), (sent.Path, sent.Body));
        Assert.Equal(("new", $"Bearer {HostedProvider.Key}"), (sent.Headers["anthropic-beta"], sent.Headers["authorization"]));
        Assert.DoesNotContain(_key, string.Concat(sent.Headers.Values));
        Assert.Equal((429, "7", "<p>*** is busy"), ((int)response.StatusCode, $"{response.Headers.RetryAfter}", await response.Content.ReadAsStringAsync()));
        Assert.DoesNotContain(HostedProvider.Key, $"{response.Headers}");
        Assert.Equal(0, await GetSpentAsync());
    }

    [Theory]
    [InlineData(Chat, Question)]
    [InlineData("messages", Question)]
    [InlineData("responses", Input)]
    public async Task Providers_ID_rates_its_run_after_a_restart_and_the_same_API_reflects(string api, string fields)
    {
        await StartAsync();
        _provider.Respond = (http, body) =>
        {
            var request = JsonNode.Parse(body)!;
            var prompt = (request["messages"] ?? request["input"]) is JsonArray messages ? $"{messages[^1]!["content"]}" : "";
            return http.Response.WriteAsync(NativeProvider.Answer(http, HostedProvider.Answer(request, prompt)));
        };
        var id = GetId(await AskAsync(api, $"{fields},\"store\":false"));
        await _peer.RestartAsync();

        await _peer.CallAsync(new LearningFeedback(id, JsonElement.Parse("0"), HostedProvider.Queue, "reviewer"));
        await Network.PassAsync(TimeSpan.FromMinutes(2));

        Assert.All(_provider.Requests, sent => Assert.True(sent.Path == $"/{api}" && sent.Body.Contains("\"store\":false")));
        Assert.Contains(HostedProvider.Queue, await AskAsync(api, fields));
        Assert.Equal(_provider.Requests.Count * 0.00011m, await GetSpentAsync());
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Request_for_usage_is_invisible_also_if_the_provider_rejects_it(bool isRejected)
    {
        const string Usage = """data: {"choices":[],"usage":{"prompt_tokens":500,"completion_tokens":5}}""" + "\n\n";
        await StartAsync();
        _provider.Respond = (http, body) =>
        {
            var usage = body.Contains("include_usage") ? Usage : "";
            http.Response.StatusCode = isRejected && usage.Length > 0 ? 422 : 200;
            return http.Response.WriteAsync(http.Response.StatusCode == 200 ? $"{Chunk}{Finish}{usage}data: [DONE]\n\n" : "Unknown field stream_options");
        };

        Assert.Equal($"{Chunk}{Finish}data: [DONE]\n\n", await AskAsync(Chat, $"{Question},\"stream\":true"));
        Assert.InRange(await GetSpentAsync(), isRejected ? 0.00002m : 0.000505m, 0.000505m);
    }

    [Fact]
    public async Task Results_continue_their_run_although_a_user_message_follows_them()
    {
        const string Call = """{"role":"assistant","tool_calls":[{"id":"call_0","function":{"name":"find","arguments":"{}"}}]}""";
        await StartAsync();
        _provider.Respond = (http, _) =>
            http.Response.WriteAsync(_provider.Requests.Count < 3 ? $$"""{"choices":[{"message":{{Call}}}]}""" : NativeProvider.Answer(http, "Done"));
        var messages = """{"role":"user","content":"Find it."}""";

        foreach (var result in (string[])["Error executing tool: closed", "Found", ""])
        {
            await AskAsync(Chat, $"\"messages\":[{messages}]");
            messages += $$""",{{Call}},{"role":"tool","tool_call_id":"call_0","content":"{{result}}"},{"role":"user","content":"Go on."}""";
        }

        await _peer.RestartAsync();
        Assert.True(await _peer.CallAsync(new RunsList()) is [{ Steps: [{ Error: "closed" }, { Error: null }] }]);
    }

    [Theory]
    [InlineData(
        "messages",
        Question,
        """
            data: {"index":1,"content_block":{"type":"tool_use","id":"toolu_0123456789abcdef","name":"find","input":{}}}
            data: {"index":1,"delta":{"partial_json":"[1]"}}
            data: {"delta":{"stop_reason":"tool_use"}}
            """,
        """ "messages":[{"role":"user","content":[{"tool_use_id":"toolu_0123456789abcdef","content":"closed","is_error":true}]}]"""
    )]
    [InlineData(
        "responses",
        Input,
        """
            data: {"type":"response.output_item.done","item":{"type":"function_call","call_id":"c","name":"find","arguments":"[1]"}}
            data: {"type":"response.completed","response":{"id":"resp_1","output":[]}}
            """,
        """ "previous_response_id":"resp_1","input":[{"type":"function_call_output","call_id":"c","output":"Error: closed"}]"""
    )]
    public async Task Streamed_call_and_its_result_are_one_step(string api, string question, string events, string result)
    {
        await StartAsync();
        _provider.Respond = (http, _) => http.Response.WriteAsync(_provider.Requests.Count == 1 ? events : NativeProvider.Answer(http, "Done"));

        await AskAsync(api, $"{question},\"stream\":true");
        await AskAsync(api, result);

        await _peer.RestartAsync();
        var step = Assert.Single(Assert.Single(await _peer.CallAsync(new RunsList())).Steps);
        Assert.Equal(("find", "[1]", "closed"), (step.Name, $"{step.Input}", step.Error));
    }

    [Fact]
    public async Task Tenant_reaches_only_its_own_and_its_granted_objects_also_after_a_restart()
    {
        await StartAsync();
        var first = JsonNode.Parse(await AskAsync("responses", Input))!;
        var own = _key;
        await UseTokenAsync("uploader", "provider:file-*");
        GetId(await AskAsync("responses", """ "input":[{"role":"user","content":[{"file_id":"file-1"}]}]"""));
        await _peer.RestartAsync();
        await UseTokenAsync("rival", "provider:file-*");
        string[] references =
        [
            $"\"previous_response_id\":\"{first["id"]}\"",
            $$""" "input":[{"type":"reasoning","id":"{{first["output"]![0]!["id"]}}"}]""",
            """ "input":[{"id":"item_of_the_operator"}]""",
            """ "input":[{"role":"user","content":[{"file_id":"file-1"}]}]""",
            """ "conversation":{"id":"conv_1"}""",
            """ "tools":[{"vector_store_ids":["vs_1"]}]""",
            """ "models":["unpriced"]""",
        ];

        foreach (var reference in references)
        {
            Assert.Contains("not_found", await AskAsync("responses", reference));
        }

        Assert.Contains("not_found", await AskAsync($"responses/{first["id"]}/cancel", Input));
        Assert.Equal(2, _provider.Requests.Count);
        _key = own;
        GetId(await AskAsync("responses", $"{references[0]},{references[1]}"));
    }

    [Fact]
    public async Task Only_one_of_two_concurrent_tenants_claims_an_object()
    {
        await StartAsync();
        var claims = Array.ConvertAll(["shop", "rival"], (string tenant) =>
        {
            var scope = new ProjectScope(Audience.Private) { TaskTypes = [tenant] };
            var objects = new ProviderObjects(_peer.Get<ProviderIdStore>(), scope, new([tenant], ["provider:*"]), new(scope.Audience, tenant, user: null));
            objects.Authorize(new(JsonElement.Parse("""{"file_id":"file-1"}""")), conversationId: null, previousId: "");
            return objects;
        });

        await Network.RunAsync(claims[0].ClaimAsync(_peer.Get<ScopedTokens>()));
        await Assert.ThrowsAsync<ModelRequestException>(() => Network.RunAsync(claims[1].ClaimAsync(_peer.Get<ScopedTokens>())));
    }

    [Fact]
    public async Task Tenant_hands_a_conversation_to_its_other_task_type_and_a_narrower_token_cannot_read_it()
    {
        await StartAsync();
        var narrow = _key;
        _key = (await _peer.CallAsPersonAsync(new TokenCreate("desk-first", "models", TaskTypes: ["desk", "shop"]))).Secret;
        var first = await AskAsync("responses", $"{Input},\"user\":\"ada\"");
        var second = (await _peer.CallAsPersonAsync(new TokenCreate("shop-first", "models", TaskTypes: ["shop", "desk"]))).Secret;
        _key = second;
        var reasoning = $$""" "input":[{"type":"reasoning","id":"{{JsonNode.Parse(first)!["output"]![0]!["id"]}}"}]""";
        var previous = $"\"previous_response_id\":\"{GetId(await AskAsync("responses", reasoning))}\"";

        _key = narrow;
        Assert.Contains("not_found", await AskAsync("responses", previous));
        _key = second;
        GetId(await AskAsync("responses", previous));
        await _peer.CallAsync(new RunsErase("ada", TaskType: "shop"));
        Assert.Contains("not_found", await AskAsync("responses", previous));
    }

    [Fact]
    public async Task Item_with_content_is_forwarded_without_another_tenants_ID()
    {
        await StartAsync();
        var id = $"\"{JsonNode.Parse(await AskAsync("responses", Input))!["output"]![0]!["id"]}\"";
        await UseTokenAsync("titles");

        GetId(await AskAsync("responses", $$""" "input":[{ "id":{{id}} ,"role":"assistant","content":"A"},{"role":"user","content":"B", "id":{{id}}}]"""));
        Assert.Contains("""[{"role":"assistant","content":"A"},{"role":"user","content":"B"}]""", _provider.Requests.Last().Body);
        foreach (var field in (string[])["ID", "approval_request_id"])
        {
            Assert.Contains("not_found", await AskAsync("responses", $$""" "input":[{"id":{{id}},"{{field}}":{{id}},"role":"user","content":"A"}]"""));
        }
    }

    [Fact]
    public async Task Wildcard_does_not_reach_a_file_that_was_granted_by_name()
    {
        const string File = """ "input":[{"role":"user","content":[{"file_id":"file-1"}]}]""";
        await StartAsync();
        await UseTokenAsync("owner", "provider:file-1");
        var owner = _key;
        await UseTokenAsync("rival", "provider:file-*");
        Assert.Contains("not_found", await AskAsync("responses", File));

        (var rival, _key) = (_key, owner);
        GetId(await AskAsync("responses", File));
        await _peer.CallAsPersonAsync(new TokenRevoke("owner"));
        _key = rival;
        Assert.Contains("not_found", await AskAsync("responses", File));
    }

    [Theory]
    [InlineData(""" "input":[{"role":"user","content":[{"file_id":"x-1"}]}]""")]
    [InlineData(""" "input":"Hi","conversation":"x-1" """)]
    public async Task Grant_by_name_ends_an_earlier_claim_of_a_wildcard(string reference)
    {
        await StartAsync();
        await UseTokenAsync("rival", "provider:x-*");
        var rival = _key;
        GetId(await AskAsync("responses", reference));
        GetId(await AskAsync("responses", reference));
        await UseTokenAsync("owner", "provider:x-1");
        var owner = _key;

        _key = rival;
        Assert.Contains("not_found", await AskAsync("responses", reference));
        Assert.Contains("not_found", await AskAsync("responses", """ "input":"Hi","Conversation":"x-1" """));
        _key = owner;
        GetId(await AskAsync("responses", reference));
        await _peer.CallAsPersonAsync(new TokenRevoke("owner"));
        _key = rival;
        Assert.Contains("not_found", await AskAsync("responses", reference));
    }

    [Fact]
    public async Task Stopped_answer_is_charged_beyond_an_output_limit_that_the_provider_ignored()
    {
        await StartAsync();
        _provider.Respond = async (http, _) =>
        {
            await http.Response.WriteAsync(string.Concat(Enumerable.Repeat(Chunk, 2000)));
            await Task.Delay(Timeout.Infinite, http.RequestAborted);
        };
        using var cancel = new CancellationTokenSource(TimeSpan.FromSeconds(5), Network.Time);

        await Assert.ThrowsAnyAsync<OperationCanceledException>(() =>
            Network.RunAsync(SendAsync(Chat, $"{Question},\"stream\":true,\"max_tokens\":1", cancel.Token))
        );
        Assert.InRange(await GetSpentAsync(), 0.002m, 0.0021m);
    }

    [Theory]
    [InlineData("")]
    [InlineData(Chunk + "data: ")]
    public void Message_beside_an_empty_delta_is_read_once(string earlier)
    {
        var answer = new AnswerObserver(ModelRoute.Chat);
        answer.ReadBody(
            System.Text.Encoding.UTF8.GetBytes(earlier + """{"choices":[{"message":{"content":"Hi"},"delta":{"role":"assistant","content":""}}]}""")
        );
        Assert.Equal("Hi", answer.Text);
    }

    [Fact]
    public async Task Key_is_masked_with_the_escapes_of_JSON()
    {
        await StartAsync("made/up+key=");
        _provider.Respond = (http, _) => http.Response.WriteAsync("""["made\/up+key=","made/up\u002Bkey=","made/up+key=","made/up+key\u003d"]""");

        Assert.Equal("""["***","***","***","***"]""", await AskAsync(Chat, Question));
    }

    [Fact]
    public async Task Continued_response_keeps_its_user_and_an_erasure_ends_it()
    {
        await StartAsync();
        var first = GetId(await AskAsync("responses", $"{Input},\"user\":\"ada\""));
        await _peer.RestartAsync();
        var second = GetId(await AskAsync("responses", $"{Input},\"previous_response_id\":\"{first}\""));

        Assert.Equal(2, (await _peer.CallAsync(new RunsErase("ada"))).Runs);
        Assert.Contains("not_found", await AskAsync("responses", $"{Input},\"previous_response_id\":\"{second}\""));
    }

    [Theory]
    [InlineData(10, 32)]
    [InlineData(30_000, 4)]
    public async Task Burst_waits_for_reservations_and_passes_the_limit_by_at_most_one_answer(int outputTokens, int answered)
    {
        await StartAsync();
        _provider.Respond = async (http, _) =>
        {
            await Task.Delay(TimeSpan.FromSeconds(1), Network.Time);
            await http.Response.WriteAsync(NativeProvider.Answer(http, "Hi", outputTokens));
        };

        var responses = await Network.RunAsync(Task.WhenAll(Enumerable.Range(0, 32).Select(_ => SendAsync(Chat, $"{Question},\"max_tokens\":30000"))));

        Assert.Equal(answered, responses.Count(response => response.IsSuccessStatusCode));
        Assert.Equal(answered * (100 + outputTokens) / 1e6m, await GetSpentAsync());
    }

    [Fact]
    public async Task Canceled_request_counts_the_output_of_its_duration()
    {
        await StartAsync();
        _provider.Respond = (http, _) => Task.Delay(Timeout.Infinite, http.RequestAborted);
        using var cancel = new CancellationTokenSource(TimeSpan.FromSeconds(10), Network.Time);

        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => Network.RunAsync(SendAsync(Chat, $"{Question},\"max_tokens\":90000", cancel.Token)));

        Assert.InRange(await GetSpentAsync(), 0.0012m, 0.0018m);
    }

    [Fact]
    public async Task Endless_requests_are_stopped_near_the_limit_except_for_one()
    {
        await StartAsync();
        _provider.Respond = async (http, _) =>
        {
            await Task.Delay(TimeSpan.FromSeconds(200), Network.Time, http.RequestAborted);
            await http.Response.WriteAsync(NativeProvider.Answer(http, "Hi", 30_000));
        };

        var sending = Task.WhenAll(Enumerable.Range(0, 32).Select(_ => SendAsync(Chat, Question)));
        await Network.PassAsync(TimeSpan.FromSeconds(210));

        Assert.Single(await Network.RunAsync(sending), response => (int)response.StatusCode != 402);
        Assert.InRange(await GetSpentAsync(), 0.1m, 0.125m + 0.0301m);
    }

    [Fact]
    public async Task Stream_finishes_during_a_graceful_stop()
    {
        await StartAsync();
        _provider.Respond = async (http, _) =>
        {
            await http.Response.WriteAsync(Chunk);
            _peer.Get<GracefulStop>().Begin();
            await Task.Delay(TimeSpan.FromSeconds(20), Network.Time);
            await http.Response.WriteAsync(Finish);
        };

        Assert.Equal(Chunk + Finish, await AskAsync(Chat, $"{Question},\"stream\":true"));
    }

    [Fact]
    [Nightly]
    public async Task Large_playbook_keeps_the_prompts_prefix_and_each_turn_has_its_lesson()
    {
        await StartAsync();
        for (var n = 0; n < 60; n++)
        {
            var filler = string.Join(' ', Enumerable.Range(0, 25).Select(word => $"item{n}x{word}"));
            await _peer.CallAsPersonAsync(new LessonsAdd($"When the supplier is firm{n}z, for {filler}: Answer account{n}z", "shop", Convention: true));
        }

        var messages = """{"role":"system","content":"Code invoices."}""";
        var prefix = "";
        foreach (var n in Enumerable.Range(0, 10).Select(turn => 59 - (6 * turn)))
        {
            messages += $$""",{"role":"user","content":"An invoice of firm{{n}}z"}""";
            await AskAsync(Chat, $"\"messages\":[{messages}]");
            var sent = _provider.Requests.Last().Body;
            Assert.StartsWith(prefix, sent);
            Assert.Contains($"account{n}z", sent);
            prefix = sent[..^2];
            messages += """,{"role":"assistant","content":"billing"}""";
        }

        Assert.Contains("</lessons>", prefix);
    }

    private static string GetId(string response) => (string?)JsonNode.Parse(response)!["id"] ?? throw new InvalidOperationException(response);

    private async Task StartAsync(string providerKey = HostedProvider.Key)
    {
        _peer = await Network.StartAsync("peer");
        var url = new Uri((await Network.StartSiteAsync(_provider.Map)).Urls.First());
        var model = new SoldModel(new("m", default, ModelFeatures.Chat, 0), new(url, BackendKind.OpenAiCompatible, providerKey), 64);
        await _peer.AskModelsAsync(new AddModels(new(url, [], new ModelPrice(1_000_000, 1_000_000, 1_000_000), new(Audience.Private)), [model]));
        await UseTokenAsync("shop");
    }

    private async Task UseTokenAsync(string tenant, params string[] tools) =>
        _key = (await _peer.CallAsPersonAsync(new TokenCreate(tenant, "models", Limit: 0.1m, TaskTypes: [tenant], Tools: tools))).Secret;

    private async Task<decimal> GetSpentAsync() =>
        Assert.Single(await Network.PollAsync(() => _peer.CallAsync(new TokenList()), tokens => tokens[0].Reserved == 0)).Spent;

    private async Task<string> AskAsync(string path, string fields)
    {
        using var response = await Network.RunAsync(SendAsync(path, fields));
        return await response.Content.ReadAsStringAsync();
    }

    private async Task<HttpResponseMessage> SendAsync(string path, string fields, CancellationToken cancellationToken = default)
    {
        using var http = _peer.CreateHttpClient();
        http.DefaultRequestHeaders.Authorization = new("Bearer", _key);
        http.DefaultRequestHeaders.Add("x-api-key", _key);
        http.DefaultRequestHeaders.Add("anthropic-beta", "new");
        http.DefaultRequestHeaders.Add("Hyperspace-Lessons", "true");
        using var body = new StringContent($$"""{"model":"m",{{fields}}}""");
        return await http.PostAsync($"v1/{path}", body, cancellationToken).ConfigureAwait(false);
    }
}
