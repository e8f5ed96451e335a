using Hyperspace.Contracts.Inference;

namespace Hyperspace.Tests.Inference;

/// <summary>Tests fields that the peer has added or translated, and that a provider refuses.</summary>
[ThoroughClass]
public sealed class OptionalFieldTests : QuirkTest
{
    private const string Effort = Question + """, "temperature":0.5, "output_config":{"effort":"high"}""";

    [Theory]
    [InlineData(false, true, "messages", Effort)]
    [InlineData(true, true, "messages", Effort)]
    [InlineData(false, false, "messages", Question + """, "temperature":0.5, "thinking":{"type":"disabled"}""")]
    [InlineData(true, false, "responses", """ "input":"Hello", "temperature":0.5, "reasoning":{"effort":"low"}""")]
    [InlineData(false, true, "responses", """ "input":"Hello", "temperature":0.5, "reasoning":{"effort":"low"}""")]
    public async Task Refused_effort_is_omitted_named_remembered_and_free(bool isAtMember, bool isStream, string api, string fields)
    {
        await StartAsync(isAtMember);
        Provider.Respond = request => QuirkyProvider.Refuse(request, "reasoning_effort");

        Response[] responses = [await PostAsync(api, fields, isStream), await PostAsync(api, fields, isStream)];

        Assert.All(responses, response => Assert.Equal((200, "reasoning_effort", true), (response.Status, response.Ignored, response.Text.Contains("Hi"))));
        Assert.Equal([true, false, false], Provider.Requests.Select(request => request.ContainsKey("reasoning_effort")));
        Assert.All(Provider.Requests, request => Assert.Equal(0.5, (double)request["temperature"]!));
        Assert.Equal(2 * QuirkyProvider.Tokens, await GetSpentTokensAsync());
    }

    [Theory]
    [InlineData(false, Chat, Question + """, "reasoning_effort":"low" """, "supplied: reasoning_effort")]
    [InlineData(true, Chat, Question + """, "reasoning_effort":"low" """, "supplied: reasoning_effort")]
    [InlineData(true, "messages", Question + """, "stop_sequences":["x"] """, "supplied: stop")]
    [InlineData(true, "messages", Question + """, "temperature":"hot" """, "Invalid temperature")]
    [Nightly]
    public async Task Clients_own_required_or_malformed_field_gets_its_error(bool isAtMember, string api, string fields, string reason)
    {
        await StartAsync(isAtMember);
        Provider.Respond = request => QuirkyProvider.Refuse(request, "reasoning_effort", "stop");

        var response = await PostAsync(api, fields);

        Assert.Equal(400, response.Status);
        Assert.Contains(reason, response.Text);
    }

    [Fact]
    public async Task Refusal_for_another_reason_omits_nothing_later()
    {
        await StartAsync(isAtMember: true);
        Provider.Respond = _ => QuirkyProvider.Error(400, "Invalid schema");
        Assert.Contains("Invalid schema", (await PostAsync("messages", Effort)).Text);

        Provider.Respond = request => QuirkyProvider.Refuse(request);

        Assert.Null((await PostAsync("messages", Effort)).Ignored);
        Assert.Equal("high", $"{Provider.Requests.Last()["reasoning_effort"]}");
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Refused_request_for_usage_is_omitted_and_remembered(bool isAtMember)
    {
        await StartAsync(isAtMember);
        Provider.Respond = request => QuirkyProvider.Refuse(request, "stream_options");

        Assert.Contains("Hi", (await PostAsync(Chat, Question, isStream: true)).Text);
        Assert.Contains("Hi", (await PostAsync(Chat, Question, isStream: true)).Text);

        Assert.Equal([true, false, false], Provider.Requests.Select(request => request.ContainsKey("stream_options")));
    }

    [Theory]
    [InlineData("Unsupported parameter: 'max_tokens' is not supported with this model. Use 'max_completion_tokens' instead.", 200)]
    [InlineData("Invalid max_tokens value, the valid range of max_tokens is [1, 8]", 400)]
    public async Task Sellers_limit_is_renamed_only_if_the_provider_asks_for_that(string reason, int expected)
    {
        await StartAsync(isAtMember: true);
        Provider.Respond = request => request.ContainsKey("max_tokens") ? QuirkyProvider.Error(400, reason) : QuirkyProvider.Refuse(request);

        Assert.Equal(expected, (await PostAsync(Chat, Question + """, "max_tokens":9""")).Status);

        Assert.Equal(9, (int?)Provider.Requests.Last()[expected == 200 ? "max_completion_tokens" : "max_tokens"]);
    }

    // Sources: the errors of OpenAI, Groq and vLLM.
    [Theory]
    [InlineData("max_tokens is too large. This model supports at most 4096 completion tokens.", 4096, "8192 4096 4096")]
    [InlineData("`max_tokens` must be less than or equal to `1024`", 1024, "8192 4096 2048 1024 1024")]
    [InlineData("This model's maximum context length is 4096 tokens.", 4086, "8192 4096 2048 8192 4096 2048")]
    public async Task Added_limit_is_halved_at_no_charge_and_only_a_models_cap_is_remembered(string reason, int cap, string limits)
    {
        await StartAsync(isAtMember: true);
        Provider.Respond = request => (int)request["max_tokens"]! > cap ? QuirkyProvider.Error(400, reason) : QuirkyProvider.Refuse(request);

        Assert.Contains("Hi", (await PostAsync(Chat, Question)).Text);
        Assert.Contains("Hi", (await PostAsync("responses", "\"input\":\"Hello\"")).Text);

        Assert.Equal(limits, string.Join(' ', Provider.Requests.Select(request => request["max_tokens"])));
        Assert.Contains(reason[..9], (await PostAsync(Chat, Question + """, "max_tokens":8192""")).Text);
        Assert.Equal(2 * QuirkyProvider.Tokens, await GetSpentTokensAsync());
    }

    [Fact]
    public async Task Added_limit_that_is_always_refused_ends_with_the_reason_and_is_not_remembered()
    {
        await StartAsync(isAtMember: true);
        Provider.Respond = _ => QuirkyProvider.Error(400, "Invalid schema for the tool max_tokens");
        Assert.Contains("Invalid schema", (await PostAsync(Chat, Question)).Text);

        Provider.Respond = request => QuirkyProvider.Refuse(request);
        await PostAsync(Chat, Question);

        Assert.Equal([8192, 4096, 2048, 1024, 8192], Provider.Requests.Select(request => (int)request["max_tokens"]!));
    }

    [Theory]
    [InlineData(true, Chat, "\n")]
    [InlineData(true, Chat, "")]
    [InlineData(false, "messages", "\n")]
    [Nightly]
    public async Task Refused_stream_is_remembered_and_the_whole_answer_arrives(bool isAtMember, string api, string newLine)
    {
        const string Whole = """
            {"choices": [{"finish_reason": "tool_calls", "message": {"content": "Hi", "reasoning_content": "Hmm", "tool_calls": [
                {"id": "", "function": {"name": "first", "arguments": "{}"}, "extra_content": "Signed"},
                {"id": "", "function": {"name": "second", "arguments": "{}"}}]}}],
              "usage": {"prompt_tokens": 10, "completion_tokens": 3000}
            }
            """;
        await StartAsync(isAtMember);
        Provider.Respond = request =>
            (bool)request["stream"]! || request.ContainsKey("stream_options")
                ? QuirkyProvider.Error(400, "Your organization must be verified to stream this model.", "unsupported_value")
                : (200, Whole.ReplaceLineEndings(newLine));

        foreach (var isStream in new[] { false, true })
        {
            var text = (await PostAsync(api, Question, isStream)).Text;
            Assert.All(["Hi", "Hmm", "first", "second"], part => Assert.Contains($"\"{part}\"", text));
            Assert.Equal(api == Chat, text.Contains("Signed"));
        }

        Assert.Equal([true, false, false], Provider.Requests.Select(request => (bool)request["stream"]!));
        Assert.Equal(2 * 3010, await GetSpentTokensAsync());
    }

    [Fact]
    public async Task Stream_stays_after_a_refusal_of_another_combination_or_of_an_upstream_server()
    {
        await StartAsync(isAtMember: true);
        Provider.Respond = request =>
            (bool)request["stream"]!
                ? QuirkyProvider.Error(400, request.ContainsKey("response_format") ? "JSON mode does not support streaming" : "The upstream server refused")
                : (200, """{"choices":[{"finish_reason":"stop","message":{"content":"{}"}}]}""");

        Assert.Equal(200, (await PostAsync(Chat, Question + """, "response_format":{"type":"json_object"}""")).Status);
        Assert.Equal(400, (await PostAsync(Chat, Question)).Status);
    }

    [Fact]
    public async Task Refused_encoding_of_embeddings_is_omitted()
    {
        await StartAsync(isAtMember: true, ModelFeatures.Embeddings);
        Provider.Respond = request =>
            request.ContainsKey("encoding_format") ? QuirkyProvider.Refuse(request, "encoding_format") : (200, """{"data":[{"embedding":[0.5]}]}""");

        Assert.Contains("[0.5]", (await PostAsync("embeddings", "\"input\":\"Hello\"")).Text);
    }
}
