using System.Text;
using System.Text.Json;
using Hyperspace.Actors.Inference.Backends;
using Hyperspace.Actors.Runtime.Models;
using Hyperspace.Contracts.Inference;
using Hyperspace.Host.Endpoints.Inference.Common;
using Hyperspace.Host.Endpoints.Inference.Forwarding;

namespace Hyperspace.Tests.Inference;

public sealed class ProviderReadingTests
{
    [Theory]
    [InlineData("""{"prompt_tokens":100,"completion_tokens":10,"total_tokens":110,"prompt_tokens_details":{"cached_tokens":90}}""", 40 + 90 + 100)]
    [InlineData("""{"prompt_tokens":10,"completion_tokens":10,"total_tokens":110,"cache_read_input_tokens":90}""", 40 + 90 + 100)]
    [InlineData("""{"input_tokens":10,"output_tokens":10,"cache_read_input_tokens":90,"cache_creation_input_tokens":20}""", 40 + 90 + 100 + 100)]
    [InlineData("""{"input_tokens":0,"cache_creation_input_tokens":20,"cache_creation":{"ephemeral_1h_input_tokens":20}}""", 160)]
    [InlineData("""{"prompt_tokens":10,"completion_tokens":10,"total_tokens":50}""", 40 + 400)]
    [InlineData("""{"input_tokens":10,"iterations":[{"input_tokens":500},{"input_tokens":10}]}""", 2040)]
    public void Usage_is_priced_with_its_cache_and_the_remainder_of_its_total(string usage, ulong micro) =>
        Assert.Equal(micro, new ModelPrice(4_000_000, 1_000_000, 10_000_000).GetCost(ProviderUsage.Read(JsonElement.Parse(usage))).MicroUnits);

    [Theory]
    [InlineData(
        ModelRoute.Messages,
        """
            data: {"type":"message_start","message":{"id":"a","usage":{"input_tokens":7,"output_tokens":1}}}
            data: {"index":1,"content_block":{"type":"tool_use","id":"c","name":"find","input":{}}}
            data: {"index":1,"delta":{"partial_json":"[1]"}}
            data: {broken
            """,
        """data: {"delta":{"stop_reason":"tool_use"},"usage":{"output_tokens":9}}"""
    )]
    [InlineData(
        ModelRoute.Responses,
        """
            data: {"type":"response.created","response":{"id":"a","metadata":{"file_id":"other"}}}
            data: {"type":"response.output_item.done","item":{"type":"function_call","call_id":"c","name":"find","arguments":"[1]"}}
            """,
        """data: {"type":"response.completed","response":{"output":[],"usage":{"input_tokens":7,"output_tokens":9}}}"""
    )]
    public void Stream_has_only_the_providers_IDs_and_a_final_usage_only_at_its_end(string api, string start, string end)
    {
        var answer = new AnswerObserver(api);
        answer.ReadBody(Encoding.UTF8.GetBytes(start));
        Assert.Null(answer.Reported);

        answer.ReadLine(Encoding.UTF8.GetBytes(end));

        Assert.Equal(new TokenUsage(7, 0, 9), answer.Reported);
        Assert.Equal(["a"], answer.Ids);
    }

    [Theory]
    [InlineData("""{"refusal":"No"}""")]
    [InlineData("""{"content":[{"type":"text","text":"No"}]}""")]
    public void Translation_keeps_an_answers_text(string delta)
    {
        List<ChatEvent.Output> events = [];
        new ChatStreamParser(1).Read(Encoding.UTF8.GetBytes($$"""data: {"choices":[{"delta":{{delta}}}]}"""), events);
        Assert.True(events is [ChatEvent.Text { Value: "No" }]);
    }

    [Theory]
    [InlineData("""{"client_metadata":{"thread_id":"x"},"tools":[{"headers":{"conversation_id":"x"}}]}""", false)]
    [InlineData("""{"messages":[{"content":[{"type":"tool_use","name":"open","input":{"file_id":"x"}}]}]}""", false)]
    [InlineData("""{"prompt":{"variables":{"variables":{"file_id":"x"}}}}""", true)]
    [InlineData("""{"prompt":{"variables":{"schema":{"file_id":"x"}}}}""", true)]
    [InlineData("""{"input":[{"type":"reasoning","id":"x","content":[ ]}]}""", true)]
    public void Only_a_field_that_the_provider_reads_names_a_stored_object(string request, bool isStored) =>
        Assert.Equal(isStored, new RequestScan(JsonElement.Parse(request)).Ids.GetValueOrDefault("x"));

    [Fact]
    public void Canceled_background_request_costs_no_more_than_its_limit_had_to_cover()
    {
        var scan = new RequestScan(JsonElement.Parse("""{"background":true,"max_output_tokens":2e9,"tools":[{"type":"mcp"}]}"""));
        var estimate = scan.Estimate(ModelRoute.Parse("/v1/responses")!, storedTokens: 0);

        Assert.Equal(estimate.Required, estimate.After(TimeSpan.Zero, seen: default));
        Assert.True(estimate.Held is { Input: > 100_000, Output: 128_000 });
    }

    [Fact]
    public async Task Body_beyond_a_tenants_share_waits_without_blocking_another_tenant()
    {
        var budget = new BodyBudget(maxBytes: 12);
        await budget.AcquireAsync("a", 6, default);
        var waiting = budget.AcquireAsync("a", 1, default);

        Assert.True(budget.AcquireAsync("b", 3, default).IsCompletedSuccessfully);
        Assert.False(waiting.IsCompleted);
        budget.Release("a", 6);
        await waiting;
    }
}
