using System.Net.Http.Json;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Tools.Registry;
using Hyperspace.Client.Api;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Inference;
using Hyperspace.Host.Api;
using Hyperspace.Host.Common;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Inference;

/// <summary>Tests agents that attach by their base URL: learning, money, tenants and erasure.</summary>
[ThoroughClass]
public sealed class GatewayTests : VirtualTimeTest
{
    private readonly HostedProvider _provider = new();
    private readonly Dictionary<string, string> _headers = [];
    private TestPeer _peer = null!;
    private string _key = "";
    private string[] _ignored = [];

    [Fact]
    public async Task Correction_improves_only_its_tenants_answers_and_the_token_pays_for_the_reflection()
    {
        await StartAsync();
        _headers["Hyperspace-Lessons"] = "true";

        Assert.Equal("recorded", $"{(await CorrectAsync(await AskAsync("My voucher fails.")))["status"]}");
        await Network.PassAsync(TimeSpan.FromMinutes(1));

        Assert.Contains(HostedProvider.Queue, $"{await AskAsync("Where is my voucher?")}");
        _headers["Hyperspace-On-Behalf-Of"] = $"{WorkCaller.Stranger}";
        Assert.DoesNotContain(HostedProvider.Queue, $"{await AskAsync("Where is my voucher?")}");
        _headers.Clear();
        Assert.Equal(_provider.Bill, await GetSpentAsync());
        await UseTokenAsync("rival");
        Assert.DoesNotContain(HostedProvider.Queue, $"{await AskAsync("Where is my voucher?")}");
    }

    [Fact]
    public async Task Correction_after_a_restart_is_read_without_another_request_and_with_the_runs_settings()
    {
        await StartAsync();
        var request = Request("My voucher fails.");
        request["reasoning"] = new JsonObject { ["effort"] = "low" };
        var response = await PostAsync("responses", request);
        await _peer.RestartAsync();

        await CorrectAsync(response);
        await Network.PassAsync(TimeSpan.FromMinutes(2));

        Assert.Contains("When the subject is a voucher", (await _peer.CallAsync(new PlaybookShow("shop"))).Instructions);
        Assert.All(_provider.Requests, sent => Assert.Equal("low", $"{sent["reasoning_effort"]}"));
        Assert.Equal(_provider.Bill, await GetSpentAsync());
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Middleware_behind_the_gateway_records_a_run_once_or_is_told_how(bool hasHeader)
    {
        const string Question = "My voucher fails.";
        const string Matches = "\n\n<lessons note=\"Added\">Be brief.</lessons>";
        await StartAsync();
        await _peer.CallAsync(new TokenRevoke("shop"));
        await UseTokenAsync("sdk", "remote");
        if (hasHeader)
        {
            _headers["Hyperspace-Record"] = "false";
        }

        var answer = $"{(await AskAsync(Question + Matches))["output"]![0]!["content"]![0]!["text"]}";
        Assert.Equal(hasHeader ? 0 : 1, (await ListRunsAsync()).Count);
        var guidance = await CallWithTokenAsync(new AgentStep("sdk", "m", [], Question, Run: new([], Answer: answer)));

        Assert.Equal(!hasHeader, guidance.Warnings.Any(warning => warning.Contains("Hyperspace-Record: false")));
        Assert.Equal(_provider.Bill, await GetSpentAsync());
    }

    [Fact]
    public async Task Run_of_a_middleware_never_reaches_the_gateways_model_of_the_same_name()
    {
        await StartAsync();
        await UseTokenAsync("sdk", "remote");
        await CallWithTokenAsync(new AgentStep("sdk", "m", [], "My voucher fails.", Run: new([], Answer: "billing")));

        var run = Assert.Single(await ListRunsAsync());
        await _peer.CallAsync(new LearningFeedback(run.RunId!, JsonElement.Parse("0"), JsonSerializer.SerializeToElement(HostedProvider.Queue), "reviewer"));
        await Network.PassAsync(TimeSpan.FromMinutes(2));

        Assert.Empty(_provider.Requests);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Revoked_or_spent_token_causes_no_reflection(bool isRevoked)
    {
        await StartAsync();
        await CorrectAsync(await AskAsync("My voucher fails."));

        await _peer.CallAsync<TokenInfo>(isRevoked ? new TokenRevoke("shop") : new TokenUpdate("shop", Limit: 0.0002m));
        await Network.PassAsync(TimeSpan.FromMinutes(2));

        Assert.Single(_provider.Requests);
        var progress = Assert.Single((await _peer.CallAsync(new PlaybookList())).Playbooks).Progress;
        Assert.Equal(1, progress.Unread);
        Assert.Equal(!isRevoked, progress.Summary.Contains("hyperspace token update"));
    }

    [Fact]
    public async Task Providers_usage_beyond_the_reservation_is_reported_and_spends_the_token()
    {
        await StartAsync();
        await _peer.CallAsync(new TokenUpdate("shop", Limit: 0.03m));

        Assert.Equal(36_835, (int)(await AskAsync("image"))["usage"]!["input_tokens"]!);

        Assert.Equal(_provider.Bill, await GetSpentAsync());
        Assert.Equal("budget_exceeded", GetError(await AskAsync("Hello")));
    }

    [Fact]
    public async Task Providers_usage_beyond_the_reservation_counts_in_the_session_and_the_daily_total()
    {
        await StartAsync();
        await UseTokenAsync("app", "remote");
        var session = new StateGet((await CallWithTokenAsync(new StateBegin(0.03m))).Id);
        _headers["Hyperspace-Session"] = session.SessionId;

        Assert.Null(GetError(await AskAsync("image")));
        await Network.PassAsync(TimeSpan.FromSeconds(1));
        await _peer.RestartAsync();

        Assert.Equal(_provider.Bill, (await CallWithTokenAsync(session)).Budget.Spent);
        Assert.Equal(_provider.Bill, (await _peer.CallAsync(new LedgerToday())).Spent);
        Assert.Equal("budget_exceeded", GetError(await AskAsync("Hello")));
    }

    [Fact]
    public async Task Canceled_session_stops_its_running_request()
    {
        await StartAsync();
        await UseTokenAsync("app", "remote");
        var session = (await CallWithTokenAsync(new StateBegin(0.5m))).Id;
        _headers["Hyperspace-Session"] = session;
        var reply = SendAsync("responses", Request("wait"));
        await Network.PassAsync(TimeSpan.FromSeconds(5));

        Assert.Equal(0, (await CallWithTokenAsync(new StateCancel(session))).RunningCalls);
        Assert.Contains("The session was canceled", $"{await Network.RunAsync(reply)}");
    }

    [Fact]
    public async Task Canceled_request_leaves_the_rest_of_the_session_to_a_burst()
    {
        const decimal Budget = 0.008m;
        await StartAsync();
        await UseTokenAsync("app", "remote");
        var session = new StateGet((await CallWithTokenAsync(new StateBegin(Budget))).Id);
        _headers["Hyperspace-Session"] = session.SessionId;

        using var cancel = new CancellationTokenSource(TimeSpan.FromSeconds(5), Network.Time);
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => Network.RunAsync(SendAsync("responses", Request("wait"), cancel.Token)));
        await Network.PassAsync(TimeSpan.FromSeconds(1));

        Assert.InRange((await CallWithTokenAsync(session)).Budget.Spent, 0.0005m, 0.001m);

        var replies = await Network.RunAsync(Task.WhenAll(Enumerable.Range(0, 8).Select(n => SendAsync("responses", Request($"Hello {n}")))));
        Assert.All(replies, reply => Assert.Null(GetError(reply)));
        Assert.All(_provider.Requests, sent => Assert.Null(sent["max_completion_tokens"]));
    }

    [Fact]
    public async Task Response_is_not_continued_as_another_user()
    {
        await StartAsync();
        var first = await AskAsync("Hello", "ada");
        var reference = JsonNode.Parse($$"""[{"type":"item_reference","id":"{{first["output"]![0]!["id"]}}"}]""")!;

        Assert.Contains("Invalid user", $"{await AskAsync("More", "staff", first)}");
        Assert.Contains("Invalid user", $"{await PostAsync("responses", Request(reference, "staff"))}");
        Assert.Null(GetError(await AskAsync("More", "ada", first)));
    }

    [Fact]
    public async Task Lower_output_limit_applies_and_a_required_call_needs_a_tool()
    {
        _peer = await Network.StartAsync("peer");
        var member = await Network.StartAsync("member");
        await Network.CreateCircleAsync([_peer, member]);
        await SellAsync(member, Audience.Public);
        await UseTokenAsync("shop");
        var chat = JsonNode.Parse("""{"model":"m","messages":[{"role":"user","content":"Hi"}],"max_tokens":5,"max_completion_tokens":500}""")!.AsObject();
        await PostAsync("chat/completions", chat);
        Assert.Equal(5, (int)Assert.Single(_provider.Requests)["max_completion_tokens"]!);

        var response = Request("Hi");
        response["tool_choice"] = "required";
        chat["tool_choice"] = "required";
        Assert.Contains("Invalid tool_choice", $"{await PostAsync("chat/completions", chat)}");
        Assert.Contains("Invalid tool_choice", $"{await PostAsync("responses", response)}");
    }

    [Theory]
    [InlineData(BackendKind.OpenAiCompatible, "metadata")]
    [InlineData(BackendKind.Ollama, "metadata tool_choice")]
    [InlineData(BackendKind.Ollama, "metadata tool_choice", true)]
    [Nightly]
    public async Task Fields_without_effect_at_the_backend_are_named(BackendKind kind, string expected, bool isAtMember = false)
    {
        const string Body = """{"model":"m","input":"Hi","metadata":{"a":"b"},"tools":[{"type":"function","name":"f"}],"tool_choice":"required"}""";
        _peer = await Network.StartAsync("peer");
        var member = await Network.StartAsync("member");
        await Network.CreateCircleAsync([_peer, member]);
        await SellAsync(isAtMember ? member : _peer, Audience.Public, kind: kind);
        await UseTokenAsync("shop");

        Assert.Null(GetError(await PostAsync("responses", JsonNode.Parse(Body)!.AsObject())));

        Assert.Equal(expected.Split(' '), _ignored);
    }

    [Theory]
    [AmountData(0.02, 10)]
    [AmountData(10, 0.04)]
    public async Task Concurrent_requests_pass_the_limit_and_the_daily_share_by_at_most_one_answer(decimal limit, decimal daily)
    {
        await StartAsync(daily);
        await _peer.CallAsync(new TokenUpdate("shop", limit));

        var replies = await Network.RunAsync(Task.WhenAll(Enumerable.Range(0, 12).Select(_ => SendAsync("responses", Request("think")))));

        Assert.Contains("budget_exceeded", replies.Select(GetError));
        Assert.InRange(_provider.Bill, 0.02m, 0.0281m);
        Assert.Equal(_provider.Bill, await GetSpentAsync());
    }

    [Fact]
    public async Task Operators_key_is_not_disclosed_or_used_without_a_price_and_a_canceled_request_counts_its_duration()
    {
        await StartAsync();
        Assert.Equal("Bearer ***", GetError(await AskAsync("leak")));

        using var cancel = new CancellationTokenSource(TimeSpan.FromSeconds(5), Network.Time);
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => Network.RunAsync(SendAsync("responses", Request("wait"), cancel.Token)));
        Assert.InRange(await GetSpentAsync(), 0.0005m, 0.001m);

        await SellAsync(_peer, Audience.Private, price: 0);
        Assert.Equal("operation_denied", GetError(await AskAsync("Hello")));
        _key = (await _peer.CallAsync(new TokenCreate("plain", "models"))).Secret;
        Assert.Equal("operation_denied", GetError(await AskAsync("Hello")));
    }

    [Fact]
    public async Task Sessions_budget_refuses_a_provider_without_a_price_unless_it_limits_tokens()
    {
        await StartAsync();
        await SellAsync(_peer, Audience.Private, price: 0);
        _key = _peer.Api.Address.Token;

        _headers["Hyperspace-Session"] = (await _peer.CallAsync(new StateBegin(1))).Id;
        Assert.Equal("operation_denied", GetError(await AskAsync("Hello")));
        _headers["Hyperspace-Session"] = (await _peer.CallAsync(new StateBegin(1, MaxTokens: 100_000))).Id;
        Assert.NotNull((await AskAsync("Hello"))["output"]);
    }

    [Fact]
    public async Task Members_model_counts_once_in_a_session_that_no_other_tenant_can_use_and_learns_no_user()
    {
        _peer = await Network.StartAsync("peer");
        var seller = await Network.StartAsync("seller");
        await Network.CreateCircleAsync([_peer, seller]);
        await SellAsync(seller, Audience.Public);
        await UseTokenAsync("shop", "remote");
        _headers["Hyperspace-Session"] = (await CallWithTokenAsync(new StateBegin(0.5m))).Id;

        Assert.Null(GetError(await AskAsync("Hello", "ada")));
        Assert.Equal(_provider.Bill, await GetSpentAsync());

        await UseTokenAsync("rival", "remote");
        Assert.NotNull(GetError(await AskAsync("Hello")));
        Assert.Null(Assert.Single(_provider.Requests)["user"]);
    }

    [Fact]
    public async Task Other_tenant_cannot_read_rate_end_or_erase_a_run_and_users_do_not_share_one()
    {
        await StartAsync();
        var own = _key;
        await AskAsync("call", "bob");
        var open = await AskAsync("call", "ada");
        await UseTokenAsync("rival", "remote");

        Assert.Equal("previous_response_not_found", GetError(await ReturnResultAsync(open)));
        Assert.Equal("waiting", $"{(await CorrectAsync(open))["status"]}");
        Assert.Equal(0, (await CallWithTokenAsync(new RunsErase("ada"))).Runs);
        await Assert.ThrowsAnyAsync<Exception>(() => CallWithTokenAsync(new RunsErase(Id: $"{open["id"]}")));
        _headers["Hyperspace-Task-Type"] = "shop";
        Assert.Equal("operation_denied", GetError(await AskAsync("Hello")));

        _key = own;
        await ReturnResultAsync(open);
        var run = Assert.Single(await ListRunsAsync());
        Assert.Equal(ResponseIds.ToRunId($"{open["id"]}"), run.RunId);
        Assert.True(run is { Steps: [{ Name: "find" }], Verdict: "unrated" });
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Erasure_reaches_stored_responses_open_runs_and_requests_in_flight(bool isAtMember)
    {
        _peer = await Network.StartAsync("peer");
        var member = await Network.StartAsync("member");
        await Network.CreateCircleAsync([_peer, member]);
        await SellAsync(_peer, Audience.Private);
        await UseTokenAsync("shop");
        var first = await AskAsync("Hello", "ada");
        List<JsonNode> erased = [first, first["output"]![0]!, await AskAsync("More", previous: first), await AskAsync("call", "ada")];
        var kept = await AskAsync("Hi", "bob");
        var inFlight = SendAsync("responses", Request("wait", "ada"));
        await Network.PassAsync(TimeSpan.FromSeconds(1));

        await (isAtMember ? member : _peer).CallAsync(new RunsErase("ada"));
        await Network.PassAsync(TimeSpan.FromSeconds(5));
        _provider.Released.SetResult();
        erased.Add(await Network.RunAsync(inFlight));

        Assert.Equal("Hi", $"{Assert.Single(await ListRunsAsync()).Input}");
        await _peer.CallAsync(new RunsErase(Id: $"{kept["id"]}"));
        foreach (var response in erased.Append(kept))
        {
            Assert.Equal("previous_response_not_found", GetError(await AskAsync("Repeat it.", previous: response)));
        }

        await _peer.RestartAsync();
        Assert.Empty(await ListRunsAsync());
    }

    [Fact]
    public async Task Abandoned_run_is_recorded_when_idle_or_at_a_stop_and_its_response_id_still_rates_it()
    {
        await StartAsync();
        await AskAsync("call");
        await Network.PassAsync(TimeSpan.FromMinutes(12));
        Assert.Single(await ListRunsAsync());

        var open = await AskAsync("call");
        await _peer.RestartAsync();

        Assert.Equal("recorded", (await _peer.CallAsync(new LearningFeedback($"{open["id"]}", JsonElement.Parse("1")))).Status);
    }

    [Fact]
    public async Task Request_is_answered_if_learning_fails_and_a_token_without_a_task_type_records_nothing()
    {
        await StartAsync();
        _peer.Disk.Fail(file: "runs.db");
        Assert.Contains("billing", $"{await AskAsync("Hello")}");

        // agent.step rejects this name.
        var request = Request("Hello");
        request["tools"] = new JsonArray(new JsonObject { ["type"] = "function", ["name"] = new string('a', 300) });
        Assert.Contains("billing", $"{await PostAsync("responses", request)}");
        Assert.Empty(await ListRunsAsync());

        _peer.Disk.Repair();
        _key = (await _peer.CallAsync(new TokenCreate("editor", "models"))).Secret;
        Assert.Equal("operation_denied", GetError(await CorrectAsync(await AskAsync("Private"))));
        Assert.DoesNotContain(await ListRunsAsync(), run => $"{run.Input}" == "Private");
        await Assert.ThrowsAnyAsync<Exception>(() => new TestCaller(_peer, "agent").CallAsync(new TokenCreate("escape", "models", TaskTypes: ["shop"])));
    }

    private static string? GetError(JsonNode reply) => (string?)reply["error"]?["code"];

    private static JsonObject Request(JsonNode input, string? user = null, JsonNode? previous = null) =>
        new()
        {
            ["model"] = "m",
            ["input"] = input,
            ["user"] = user,
            ["previous_response_id"] = (string?)previous?["id"],
        };

    private async Task StartAsync(decimal dailyLimit = 10)
    {
        _peer = await Network.StartAsync("peer", options => options with { DailyLimitMicro = (ulong)(dailyLimit * 1e6m) });
        await SellAsync(_peer, Audience.Private);
        await UseTokenAsync("shop");
    }

    private async Task SellAsync(TestPeer seller, Audience audience, ulong price = 1_000_000, BackendKind kind = BackendKind.OpenAiCompatible)
    {
        var url = new Uri((await Network.StartSiteAsync(_provider.Map)).Urls.First());
        var model = new SoldModel(new("m", default, ModelFeatures.Chat, 0), new(url, kind, HostedProvider.Key), 16);
        await seller.AskModelsAsync(new AddModels(new(url, [], new ModelPrice(price, price, price), new(audience)), [model]));
        await Network.PollAsync(() => _peer.CallAsync(new ModelsList()), models => models.Available.Count == 1);
    }

    private async Task UseTokenAsync(string tenant, string scope = "models") =>
        _key = (await _peer.CallAsPersonAsync(new TokenCreate(tenant, scope, TaskTypes: [tenant]))).Secret;

    private async Task<TResult> CallWithTokenAsync<TResult>(IRequest<TResult> request)
    {
        using var client = new ApiClient(_peer.CreateHttpClient(), _peer.Api.Address.Url, _key);
        return await Network.RunAsync(client.CallAsync(request));
    }

    private async Task<decimal> GetSpentAsync() =>
        Assert.Single(await Network.PollAsync(() => _peer.CallAsync(new TokenList()), tokens => tokens[0].Reserved == 0)).Spent;

    private async Task<IReadOnlyList<Run>> ListRunsAsync()
    {
        await Network.PassAsync(TimeSpan.FromSeconds(1));
        return await _peer.CallAsync(new RunsList());
    }

    private Task<JsonNode> AskAsync(string text, string? user = null, JsonNode? previous = null) => PostAsync("responses", Request(text, user, previous));

    private Task<JsonNode> ReturnResultAsync(JsonNode response) =>
        PostAsync("responses", Request(JsonNode.Parse("""[{"type":"function_call_output","call_id":"call_0","output":"Found."}]""")!, previous: response));

    private Task<JsonNode> CorrectAsync(JsonNode response) =>
        PostAsync(
            "feedback",
            new()
            {
                ["id"] = $"{response["id"]}",
                ["reward"] = false,
                ["by"] = "reviewer",
                ["correction"] = HostedProvider.Queue,
            }
        );

    private Task<JsonNode> PostAsync(string path, JsonObject body) => Network.RunAsync(SendAsync(path, body));

    private async Task<JsonNode> SendAsync(string path, JsonObject body, CancellationToken cancellationToken = default)
    {
        using var http = _peer.CreateHttpClient();
        http.DefaultRequestHeaders.Authorization = new("Bearer", _key);
        _headers.ToList().ForEach(header => http.DefaultRequestHeaders.Add(header.Key, header.Value));
        using var response = await http.PostAsJsonAsync($"v1/{path}", body, cancellationToken).ConfigureAwait(false);
        var text = await response.Content.ReadAsStringAsync(cancellationToken).ConfigureAwait(false);
        Assert.DoesNotContain(HostedProvider.Key, text);
        _ignored = response.Headers.TryGetValues("Hyperspace-Ignored", out var names) ? [.. names] : [];
        return JsonNode.Parse(text)!;
    }
}
