using Hyperspace.Actors.Network.Reputation;
using Hyperspace.Actors.Runtime.Models;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Inference;

namespace Hyperspace.Tests.Inference;

/// <summary>Tests what clients and buyers learn of a provider's error, and what it costs.</summary>
[ThoroughClass]
public sealed class ProviderErrorTests : QuirkTest
{
    private const string EmptyAccount = "Your credit balance is too low to access the Anthropic API.";

    // Sources: the error guides of Anthropic, OpenAI, Azure and OpenRouter, and Ollama's llm/llama_server.go.
    private static readonly (int Status, string Body, FaultKind Kind, string Code, string Reason)[] Rows =
    [
        (400, """{"error":{"code":"invalid_request_error","message":"REASON"}}""", FaultKind.Size, "context_length_exceeded", "prompt is too long: 212000"),
        (400, """{"error":"REASON"}""", FaultKind.Size, "context_length_exceeded", "the prompt is longer than the context length"),
        (400, """{"error":{"message":"REASON"}}""", FaultKind.Account, "insufficient_quota", EmptyAccount),
        (429, """{"error":{"type":"insufficient_quota","message":"REASON"}}""", FaultKind.Account, "insufficient_quota", "You exceeded your current quota"),
        (403, $$$"""{"error":{"message":"REASON {{{QuirkyProvider.Key}}}"}}""", FaultKind.Account, "permission_denied", "Key disabled:"),
        (400, """{"error":{"code":"content_filter","message":"REASON"}}""", FaultKind.Content, "content_filter", "The response was filtered"),
        (400, """[{"error":{"code":400,"message":"REASON"}}]""", FaultKind.Parameter, "invalid_params", "Unknown name seed"),
        (529, """{"error":{"type":"overloaded_error","message":"REASON"}}""", FaultKind.Busy, "rate_limited", "Overloaded"),
        (500, """{"error":{"message":"REASON"}}""", FaultKind.Outage, "tool_failed", "Disk /srv/models is full"),
        (200, "{\n  \"error\": {\"code\": 402, \"message\": \"REASON\"}\n}", FaultKind.Account, "insufficient_quota", "Add more credits"),
        (200, """data: {"choices":[{"finish_reason":"error","error":{"code":429,"message":"REASON"}}]}""", FaultKind.Busy, "rate_limited", "Slow down"),
        (429, """{"error":{"message":"REASON"}}""", FaultKind.Busy, "rate_limited", "Rate limit reached in organization org-acme"),
        (429, """{"error":{"message":"REASON"}}""", FaultKind.Size, "context_length_exceeded", "Request too large for m in organization org-acme"),
        (413, """{"error":{"message":"REASON"}}""", FaultKind.Size, "context_length_exceeded", "Request too large for m in organization org_acme"),
        (403, """{"error":{"message":"REASON"}}""", FaultKind.Content, "content_filter", "The content policy of team acme forbids this"),
        (404, """[{"error":{"message":"REASON"}}]""", FaultKind.Parameter, "model_not_found", "projects/acme/models/m was not found"),
        (422, """{"detail":"REASON"}""", FaultKind.Parameter, "invalid_params", "Extra inputs are not permitted"),
    ];

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Error_keeps_its_kind_costs_nothing_and_hides_the_sellers_account_from_a_buyer(bool isAtMember)
    {
        await StartAsync(isAtMember);
        foreach (var (status, body, kind, code, reason) in Rows)
        {
            Provider.Requests.Clear();
            Provider.Respond = _ => (status, body.Replace("REASON", reason));

            var error = Assert.IsType<ChatEvent.Failed>(Assert.Single(await ChatAsync())).Error;

            Assert.Equal((kind, code), (ProviderFault.From(error.Status, error.Code, error.Message).Kind, error.Code));
            Assert.True(error.Message.Contains(reason) != (isAtMember && (kind == FaultKind.Account || status is not (400 or 422))), error.Message);
            Assert.DoesNotContain(QuirkyProvider.Key, error.Message);
            Assert.Equal(kind == FaultKind.Outage ? 2 : 1, Provider.Requests.Count);

            // The seller earns only these answers.
            Provider.Respond = request => QuirkyProvider.Refuse(request);
            Assert.IsType<ChatEvent.Finished>((await ChatAsync())[^1]);
        }

        var expected = isAtMember ? (ulong)(Rows.Length * QuirkyProvider.Tokens) : 0;
        await Network.PollAsync(() => Network.RunAsync(TestModels.GetBooksAsync(Member.Api)), books => books.Earned == expected);
    }

    [Theory]
    [InlineData(Chat, Question)]
    [InlineData("embeddings", "\"input\":\"Hello\"")]
    public async Task Buyer_sees_neither_the_words_nor_the_code_of_an_error_that_names_the_account(string api, string fields)
    {
        await StartAsync(isAtMember: true, api == Chat ? ModelFeatures.Chat : ModelFeatures.Embeddings);
        foreach (var (status, expected) in new[] { (404, 404), (413, 400), (501, 400), (429, 429) })
        {
            Provider.Respond = _ => QuirkyProvider.Error(status, "Not for organization acme", "acme_refused");

            var response = await PostAsync(api, fields);

            Assert.Equal(expected, response.Status);
            Assert.DoesNotContain("acme", response.Text);
        }
    }

    [Fact]
    public async Task Long_prompt_at_a_member_gives_the_code_and_the_words_by_which_clients_compact()
    {
        const string Reason = "prompt is too long: 212000 tokens > 200000 maximum";
        await StartAsync(isAtMember: true);
        Provider.Respond = _ => QuirkyProvider.Error(400, Reason, "invalid_request_error");

        Assert.Equal("context_length_exceeded", $"{(await PostAsync(Chat, Question)).ReadJson()["error"]!["code"]}");
        Assert.Equal(Reason, $"{(await PostAsync("messages", Question)).ReadJson()["error"]!["message"]}");
    }

    [Theory]
    [InlineData(Chat, Question, false)]
    [InlineData(Chat, Question, true)]
    [InlineData("messages", Question, true)]
    [InlineData("responses", "\"input\":\"Hello\"", false)]
    [InlineData("embeddings", "\"input\":\"Hello\"", false)]
    public async Task Busy_provider_of_a_member_sends_its_wait_and_costs_neither_money_nor_reputation(string api, string fields, bool isStream)
    {
        await StartAsync(isAtMember: true, api == "embeddings" ? ModelFeatures.Embeddings : ModelFeatures.Chat);
        var reputation = Peer.Get<ITrust>().GetReputation(Member.Id);
        Provider.RetryAfter = "7";
        Provider.Respond = _ => QuirkyProvider.Error(429, "Rate limit reached");

        var response = await PostAsync(api, fields, isStream);

        Assert.Equal((429, "7"), (response.Status, response.Headers["retry-after"]));
        Assert.Equal(0, await GetSpentTokensAsync());
        await Network.PassAsync(TimeSpan.FromSeconds(7));
        Assert.Equal(reputation, Peer.Get<ITrust>().GetReputation(Member.Id));
    }

    [Fact]
    public async Task Empty_account_of_a_member_tells_the_client_neither_to_wait_nor_to_pay()
    {
        await StartAsync(isAtMember: true);
        Provider.RetryAfter = "7";
        Provider.Respond = _ => QuirkyProvider.Error(429, "You exceeded your current quota", "insufficient_quota");

        var response = await PostAsync(Chat, Question);

        Assert.Equal((502, "false", false), (response.Status, response.Headers["x-should-retry"], response.Headers.ContainsKey("retry-after")));
    }

    [Theory]
    [InlineData(400, EmptyAccount, true)]
    [InlineData(200, "Rate limit exceeded", true)]
    [InlineData(400, "Invalid seed", false)]
    public async Task Forwarded_request_fails_over_only_for_a_fault_of_the_provider(int status, string reason, bool failsOver)
    {
        await StartAsync(isAtMember: false);
        await SellAsync(Member, new QuirkyProvider());
        Provider.Respond = _ => QuirkyProvider.Error(status, reason);

        var response = await PostAsync(Chat, Question);

        Assert.Equal(failsOver ? (200, Member.Id) : (status, Peer.Id), (response.Status, response.Headers["hyperspace-seller"]));
        Assert.Equal(!failsOver, response.Text == QuirkyProvider.Error(status, reason).Body);
        Assert.Equal(failsOver ? QuirkyProvider.Tokens : 0, await GetSpentTokensAsync());
    }

    [Fact]
    public async Task Forwarded_error_within_a_choice_arrives_unchanged_and_is_free()
    {
        const string Body = """{"choices":[{"message":{"content":""},"finish_reason":"error","error":{"code":502,"message":"Provider disconnected"}}]}""";
        await StartAsync(isAtMember: false);
        Provider.Respond = _ => (200, Body);

        Assert.Equal(Body, (await PostAsync(Chat, Question)).Text);
        Assert.Equal(0, await GetSpentTokensAsync());
    }

    [Fact]
    public async Task Busy_seller_is_reported_although_the_last_seller_has_an_empty_account()
    {
        await StartAsync(isAtMember: false);
        await SellAsync(Member, new QuirkyProvider { Respond = _ => QuirkyProvider.Error(400, EmptyAccount) });
        Provider.RetryAfter = "7";
        Provider.Respond = _ => QuirkyProvider.Error(429, "Rate limit reached");

        Assert.Equal(TimeSpan.FromSeconds(7), Assert.IsType<ChatEvent.Failed>(Assert.Single(await ChatAsync())).Error.RetryAfter);
    }

    private Task<List<ChatEvent>> ChatAsync() =>
        Network.RunAsync(
            Peer.Get<IInference>().ChatAsync(TestModels.Chat("m", maxTokens: 9), new() { Scope = ProjectScope.Unrestricted }, default).ToListAsync().AsTask()
        );
}
