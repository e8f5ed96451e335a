using System.Net;
using System.Net.Http.Json;
using System.Text.Json.Nodes;
using Google.Protobuf;
using Hyperspace.Actors.Inference.Common;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Transport;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Tools.Discovery;
using Hyperspace.Actors.Tools.Queueing;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Inference;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Tests.Network;
using Hyperspace.Tests.Tools.Invocation;
using Dto = Hyperspace.Client.Api;

namespace Hyperspace.Tests.Inference;

/// <summary>Tests routing, payment and failures between real peers, with a scripted backend.</summary>
[ThoroughClass]
public sealed class ModelPaymentTests() : RealTimeTest(usesTcp: true)
{
    private const ulong PromptCost = ScriptedModelServer.InputTokens;
    private const ulong PerToken = 3;
    private ScriptedModelServer _backend = null!;
    private TestPeer _seller = null!;
    private TestPeer _buyer = null!;

    public override async Task InitializeAsync()
    {
        _backend = await ScriptedModelServer.StartAsync("m", "other");
        (_seller, _buyer) = (await Network.StartAsync("seller"), await Network.StartAsync("buyer"));
        await Network.CreateCircleAsync([_seller, _buyer]);
        await _seller.SellModelsAsync(_buyer, _backend.Url, concurrency: 8);
    }

    public override async Task DisposeAsync()
    {
        await base.DisposeAsync();
        await _backend.DisposeAsync();
    }

    [Fact]
    public async Task Charge_equals_usage_times_the_price_of_each_model()
    {
        // Tokens that were never sent are still usage, and characters that the backend splits arrive whole.
        var requests = Enumerable.Range(0, 8).Select(n => ChatAsync(n % 2 == 0 ? "700 stop" : "1 hidden"));
        var results = await Task.WhenAll(requests);
        Assert.Equal(string.Concat(Enumerable.Repeat(ScriptedModelServer.Token, 700)), string.Concat(results[0].OfType<ChatEvent.Text>().Select(t => t.Value)));
        Assert.Equal([PromptCost + 2100, PromptCost + 3003], results.Select(events => Assert.IsType<ChatEvent.Finished>(events[^1]).CostMicro).Distinct());

        // A second model's price leaves the first alone, and cached tokens are charged once.
        await _seller.AskModelsAsync(new ModelCommands.Sell(_backend.Url, ["other"], new ModelPrice(10_000_000, 1_000_000, 0), new(Audience.Public)));
        Assert.Equal((12 * 10) + 8UL, Assert.IsType<ChatEvent.Finished>((await ChatAsync("5 stop", model: "other"))[^1]).CostMicro);
        Assert.Equal(PromptCost + 15, Assert.IsType<ChatEvent.Finished>((await ChatAsync("5 stop"))[^1]).CostMicro);
        await WaitForBooksAsync(cost => cost == (9 * PromptCost) + (4 * 5103) + 128 + 15);
        Assert.Contains("model:other", (await _seller.CallAsync("ledger.income")).ToJsonString(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Impossible_usage_is_charged_only_up_to_the_hard_bounds()
    {
        var request = TestModels.Chat("m", "1 inflate", maxTokens: 50);
        var finished = Assert.IsType<ChatEvent.Finished>(await _buyer.Get<IInference>().ChatAsync(request, new(), default).LastAsync());
        Assert.Equal((ulong)request.MaxInputTokens + (50 * PerToken), finished.CostMicro);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(300)]
    public async Task Canceling_stops_the_backend_and_charges_the_estimate(int tokens)
    {
        using var cancel = new CancellationTokenSource();
        var (request, received) = (TestModels.Chat("m", $"{tokens} hang"), 0);
        var reading = _buyer
            .Get<IInference>()
            .ChatAsync(request, new(), cancel.Token)
            .CountAsync(e => e is ChatEvent.Text && Interlocked.Increment(ref received) > 0);
        await Eventually.TrueAsync(() => _backend.Hanging == 1 && Volatile.Read(ref received) == tokens);
        await cancel.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(reading.AsTask);
        await Eventually.TrueAsync(() => _backend.Hanging == 0);

        await ChatAsync("1 stop");
        await WaitForBooksAsync(cost => cost == PromptCost + PerToken + (tokens == 0 ? 0 : (ulong)request.EstimatedInputTokens + (300 * PerToken)));
    }

    [Fact]
    public async Task Backend_errors_reach_the_client_unpaid_and_a_broken_stream_is_aborted()
    {
        using var http = (await _buyer.CreateModelClientAsync()).Http;
        foreach (var (sent, expected) in new[] { (400, 400), (429, 429), (401, 502) })
        {
            using var response = await PostAsync(http, $"0 {sent}");
            Assert.Equal(expected, (int)response.StatusCode);
            Assert.Equal(sent == 400, (await response.Content.ReadAsStringAsync()).Contains("backend's reason", StringComparison.Ordinal));
        }

        using var broken = await PostAsync(http, "5 break");
        using var reader = new StreamReader(await broken.Content.ReadAsStreamAsync());
        var lines = new List<string>();
        await Assert.ThrowsAnyAsync<IOException>(async () =>
        {
            while (await reader.ReadLineAsync() is { } line)
            {
                lines.Add(line);
            }
        });
        Assert.StartsWith("data: {\"error\"", lines.Last(line => line.Length > 0), StringComparison.Ordinal);
        await ChatAsync("1 stop");
        await WaitForBooksAsync(cost => cost == PromptCost + PerToken);
    }

    [Fact]
    public async Task Key_and_session_limits_stop_a_stream_without_being_exceeded()
    {
        using var http = (await _buyer.CreateModelClientAsync(limitMicro: 2000)).Http;
        using var limited = await PostAsync(http, "5000 stop", stream: false);
        Assert.Equal(HttpStatusCode.PaymentRequired, limited.StatusCode);
        var spent = await WaitForBooksAsync(cost => cost is > 1000 and <= 2000);

        var session = (await _buyer.CallAsync("state.begin", new { budget = new { max = 0.003m } }))["id"]!.ToString();
        var events = await ChatAsync("5000 stop", options: new() { SessionId = session });
        Assert.Equal("budget_exceeded", Assert.IsType<ChatEvent.Failed>(events[^1]).Error.Code);
        var total = await WaitForBooksAsync(cost => cost - spent is > 2900 and <= 3000);
        var state = await Eventually.PollAsync(() => _buyer.CallAsync("state.get", new { sessionId = session }), s => s["trace"]!.AsArray().Count == 1);
        Assert.Equal(total - spent, (ulong)(state["budget"]!["spent"]!.GetValue<decimal>() * 1_000_000));
        Assert.Equal(
            "budget_exceeded",
            Assert.IsType<ChatEvent.Failed>(Assert.Single(await ChatAsync("1 stop", options: new() { SessionId = session }))).Error.Code
        );
    }

    [Fact]
    public async Task Own_priced_model_counts_against_sessions_and_keys_but_not_in_the_ledger()
    {
        var session = await _seller.CallAsync(new Dto.StateBegin(0.005m));
        var options = new InferenceOptions { SessionId = session.Id };
        Assert.IsType<ChatEvent.Finished>((await ChatAsync("1000 stop", options: options, buyer: _seller))[^1]);
        Assert.Equal((PromptCost + 3000) / 1e6m, (await _seller.CallAsync(new Dto.StateGet(session.Id))).Budget.Spent);
        Assert.Equal("budget_exceeded", Assert.IsType<ChatEvent.Failed>((await ChatAsync("1000 stop", options: options, buyer: _seller))[^1]).Error.Code);
        Assert.IsType<ChatEvent.Failed>(Assert.Single(await ChatAsync("1 stop", options: options, buyer: _seller)));
        Assert.Equal(0.005m, (await _seller.CallAsync(new Dto.StateGet(session.Id))).Budget.Spent);

        using var http = (await _seller.CreateModelClientAsync(limitMicro: 5000)).Http;
        using var first = await PostAsync(http, "1000 stop", stream: false);
        using var second = await PostAsync(http, "1000 stop", stream: false);
        using var third = await PostAsync(http, "1000 stop", stream: false);

        // A forwarded answer is never shortened, so the last one can pass the limit.
        Assert.Equal([HttpStatusCode.OK, HttpStatusCode.OK, HttpStatusCode.PaymentRequired], [first.StatusCode, second.StatusCode, third.StatusCode]);
        Assert.Equal(0, (await _seller.CallAsync(new Dto.LedgerToday())).Spent);
    }

    [Fact]
    public async Task Token_limit_of_a_session_rejects_the_next_request_to_any_model()
    {
        foreach (var peer in new[] { _seller, _buyer })
        {
            var options = new InferenceOptions { SessionId = (await peer.CallAsync(new Dto.StateBegin(1, MaxTokens: 100))).Id };
            Assert.IsType<ChatEvent.Finished>((await ChatAsync("90 stop", options: options, buyer: peer))[^1]);
            Assert.Contains(
                "110 of its 100 tokens",
                Assert.IsType<ChatEvent.Failed>(Assert.Single(await ChatAsync("1 stop", options: options, buyer: peer))).Error.Message
            );
        }
    }

    [Fact]
    public async Task Request_fails_over_before_the_first_token_only_and_a_lone_seller_is_retried()
    {
        await ChatAsync("0 500");
        Assert.Equal(2, _backend.Requests.Count);
        Assert.IsType<ChatEvent.Finished>((await ChatAsync("1 stop"))[^1]);

        await using var own = await ScriptedModelServer.StartAsync("m");
        await _buyer.SellModelsAsync(_buyer, own.Url);
        own.Override = "0 500";
        Assert.Equal(_seller.Id, Assert.IsType<ChatEvent.Started>((await ChatAsync("1 stop"))[0]).Seller);
        Assert.Single(own.Requests);

        Assert.IsType<ChatEvent.Failed>((await ChatAsync("3 break"))[^1]);
        Assert.Single(own.Requests);
    }

    [Fact]
    public async Task Seller_stores_the_caller_and_tokens_of_a_free_request_but_no_prompt()
    {
        await _seller.SellModelsAsync(_buyer, _backend.Url, default(ModelPrice));
        await Eventually.PollAsync(
            () => _buyer.Get<IInference>().ListAsync(ProjectScope.Unrestricted, default),
            listed => listed.Count == 2 && listed.All(model => model.Price.IsZero)
        );
        await ChatAsync("3 stop");
        var call = Assert.Single((await _seller.CallAsync("tool.calls", new { tool = "model:m" })).AsArray())!;
        Assert.Equal($"{_buyer.Id} {PromptCost} 3 0", $"{call["caller"]} {call["inputTokens"]} {call["outputTokens"]} {call["earned"]}");
        Assert.Equal("", $"{call["arguments"]}");
    }

    [Fact]
    public async Task Burst_waits_at_the_buyer_for_the_only_slot()
    {
        await _seller.AskModelsAsync(new ModelCommands.Sell(_backend.Url, [], default(ModelPrice), new(Audience.Public)) { Concurrency = 1 });
        await Eventually.PollAsync(
            () => _buyer.Get<IInference>().ListAsync(ProjectScope.Unrestricted, default),
            listed => listed.Count == 2 && listed.All(model => model.Price.IsZero)
        );
        using var cancel = new CancellationTokenSource();
        _ = _buyer.Get<IInference>().ChatAsync(TestModels.Chat("m", "0 hang"), new(), cancel.Token).FirstAsync().AsTask();
        await Eventually.TrueAsync(() => _backend.Hanging == 1);
        var burst = Task.WhenAll(Enumerable.Range(0, 100).Select(_ => ChatAsync("1 stop")));
        await Eventually.TrueAsync(() => _seller.Get<NetworkProtocols>().Rpc.InboundCalls > QueueLimits.MaxSlotRequests);
        Assert.Single(_backend.Requests);
        await cancel.CancelAsync();
        Assert.All(await burst, events => Assert.IsType<ChatEvent.Finished>(events[^1]));
        await Eventually.TrueAsync(() => _backend.Hanging == 0);
    }

    [Fact]
    public async Task Strangers_receive_prompts_only_if_allowed_and_never_see_a_circle_model()
    {
        await _seller.AskModelsAsync(
            new ModelCommands.Sell(_backend.Url, ["other"], default(ModelPrice), new(_seller.Get<IPeerDirectory>().Circles[0].Audience))
        );
        var (cautious, open) = (
            await Network.StartAsync("cautious"),
            await Network.StartAsync("open", o => o with { Models = new ModelOptions { AllowsStrangers = true } })
        );
        await cautious.ConnectAsync(_seller);
        await Eventually.PollAsync(() => ChatAsync("1 stop", buyer: cautious), events => events is [ChatEvent.Failed { Error.Status: 403 }]);
        Assert.Empty(_backend.Requests);

        // The seller is not a neighbor, so it is found through the index.
        await open.ConnectAsync(cautious);
        await Eventually.PollAsync(() => ChatAsync("600 stop", buyer: open), events => events[^1] is ChatEvent.Finished);
        Assert.Equal(["m"], (await open.Get<IInference>().ListAsync(ProjectScope.Unrestricted, default)).Select(listing => listing.Model));
        await TestModels.WaitForBooksAsync(_seller.Api, open.Api, cost => cost == PromptCost + 1800);
    }

    [Fact]
    public async Task Hostile_buyer_can_neither_reuse_a_voucher_nor_avoid_the_charge_by_asking_first()
    {
        await using var buyer = await HostilePeer.StartAsync();
        await buyer.DialAsync(_seller.Process.Listen[0]);
        var (seller, terms) = (PeerId.Parse(_seller.Id), CapabilityRecords.GetPaymentTerms(_seller.Get<PeerIdentity>(), _seller.Get<PeerOptions>()));
        var voucher = buyer.Sign((await buyer.OpenAsync(seller, terms, depositMicro: 10_000)).Terms, 1000);
        var chat = new ChatJob(TestModels.Chat("m", "10 hang"));
        byte[] CreateRequest(string id) =>
            new ModelRequest(chat.ToWire(new ModelOffer("m", default, default, 0)))
            {
                RequestId = id,
                Agreed = TestModels.Price.ToWire(),
                Voucher = voucher,
                LimitMicro = 1000,
            }.ToByteArray();

        await using var first = buyer.StreamAsync(seller, RpcMethods.ModelRequest, CreateRequest("first")).GetAsyncEnumerator();
        for (var n = 0; n < 10; n++)
        {
            Assert.True(await first.MoveNextAsync());
        }

        var second = ModelFrame.Parser.ParseFrom((await buyer.CallAsync(seller, RpcMethods.ModelRequest, CreateRequest("second"))).Span);
        Assert.Equal("payment_insufficient", second.Ended.Failure.Code);
        var status = await buyer.CallAsync(
            seller,
            RpcMethods.ChannelStatus,
            new ChannelQuery { ChannelId = voucher.ChannelId, RequestId = "first" }.ToByteArray()
        );
        Assert.Equal((ulong)chat.EstimatedInputTokens + (10 * PerToken), ChannelStanding.Parser.ParseFrom(status.Span).RequestMicro);
    }

    [Fact]
    public async Task Backend_receives_only_allowed_fields_and_no_changing_billing_header()
    {
        using var http = (await _buyer.CreateModelClientAsync()).Http;
        var messages = new[] { new { role = "user", content = "1 stop" } };
        var system = new[] { new { type = "text", text = "x-anthropic-billing-header: cch=123;" }, new { type = "text", text = "Be brief." } };
        using var anthropic = await http.PostAsJsonAsync(
            "messages",
            new
            {
                model = "m",
                max_tokens = 9,
                system,
                messages,
            }
        );
        var usage = JsonNode.Parse(await anthropic.Content.ReadAsStringAsync())!["usage"]!;
        Assert.Equal((12, 8), ((int)usage["input_tokens"]!, (int)usage["cache_read_input_tokens"]!));
        Assert.DoesNotContain("billing", _backend.Requests.Last().ToJsonString(), StringComparison.Ordinal);

        using var chat = await http.PostAsJsonAsync(
            "chat/completions",
            new
            {
                model = "auto",
                user = "ada",
                temperature = 0,
                messages,
            }
        );
        Assert.Equal(
            ["max_tokens", "messages", "model", "stream", "stream_options", "temperature"],
            _backend.Requests.Last().AsObject().Select(f => f.Key).Order()
        );

        Assert.Equal(["user"], chat.Headers.GetValues("Hyperspace-Ignored"));
        using var unknown = await http.PostAsJsonAsync(
            "chat/completions",
            new
            {
                model = "m",
                n_predict = -1,
                messages,
            }
        );
        Assert.Equal(HttpStatusCode.BadRequest, unknown.StatusCode);

        var image = new[] { new { type = "image_url", image_url = new { url = "http://127.0.0.1:9/a.png" } } };
        using var fetch = await http.PostAsJsonAsync("chat/completions", new { model = "m", messages = new[] { new { role = "user", content = image } } });
        Assert.Equal((HttpStatusCode.BadRequest, 2), (fetch.StatusCode, _backend.Requests.Count));
    }

    private static Task<HttpResponseMessage> PostAsync(HttpClient http, string script, bool stream = true)
    {
        var body = JsonContent.Create(
            new
            {
                model = "m",
                stream,
                messages = new[] { new { role = "user", content = script } },
            }
        );
        return http.SendAsync(new HttpRequestMessage(HttpMethod.Post, "chat/completions") { Content = body }, HttpCompletionOption.ResponseHeadersRead);
    }

    private async Task<List<ChatEvent>> ChatAsync(string script, string model = "m", InferenceOptions? options = null, TestPeer? buyer = null) =>
        await (buyer ?? _buyer).Get<IInference>().ChatAsync(TestModels.Chat(model, script), options ?? new(), default).ToListAsync();

    private Task<ulong> WaitForBooksAsync(Func<ulong, bool> isExpected) => TestModels.WaitForBooksAsync(_seller.Api, _buyer.Api, isExpected);
}
