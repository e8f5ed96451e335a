using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Contracts.Inference;
using Hyperspace.Host.Endpoints.Inference.Common;
using Hyperspace.Host.Endpoints.Inference.Translation;

namespace Hyperspace.Tests.Inference;

public class ModelTranslatorTests
{
    [Fact]
    public void Messages_tool_results_stay_adjacent_and_their_images_follow()
    {
        var request = MessagesTranslator.Translate(
            JsonElement.Parse(
                """
                { "model": "m", "max_tokens": 5, "tool_choice": { "type": "any" },
                  "system": [{ "type": "text", "text": "x-anthropic-billing-header: cch=1;" }, { "type": "text", "text": "Be brief." }],
                  "tools": [{ "name": "f", "input_schema": { "type": "object" } }, { "type": "web_search_20250305", "name": "web_search" }],
                  "messages": [
                    { "role": "assistant", "content": [{ "type": "thinking", "thinking": "Hm." },
                      { "type": "tool_use", "id": "a", "name": "f", "input": {"n":1234567890123456789} }, { "type": "tool_use", "id": "b", "name": "f" }] },
                    { "role": "user", "content": [
                      { "type": "tool_result", "tool_use_id": "a",
                        "content": [{ "type": "image", "source": { "type": "base64", "media_type": "image/png", "data": "AA" } }] },
                      { "type": "tool_result", "tool_use_id": "b", "content": "B" }] }] }
                """
            )
        );

        Assert.Equal(5, request.MaxTokens);
        AssertBody(
            """
            { "tool_choice": "required", "tools": [{ "type": "function", "function": { "name": "f", "parameters": { "type": "object" } } }],
              "messages": [
                { "role": "system", "content": "Be brief." },
                { "role": "assistant", "content": "", "reasoning_content": "Hm.", "tool_calls": [
                  { "id": "a", "type": "function", "function": { "name": "f", "arguments": "{\"n\":1234567890123456789}" } },
                  { "id": "b", "type": "function", "function": { "name": "f", "arguments": "{}" } }] },
                { "role": "tool", "content": "", "tool_call_id": "a" },
                { "role": "tool", "content": "B", "tool_call_id": "b" },
                { "role": "user", "content": [{ "type": "image_url", "image_url": { "url": "data:image/png;base64,AA" } }] }] }
            """,
            request
        );
    }

    [Fact]
    public void Responses_request_has_one_system_message_a_schema_and_no_hosted_tools() =>
        AssertBody(
            """
            { "response_format": { "type": "json_schema", "json_schema": { "name": "s", "schema": { "type": "object" } } },
              "messages": [{ "role": "system", "content": "A\n\nB" }, { "role": "user", "content": "C\n\nD" }] }
            """,
            TranslateResponses(
                """
                { "model": "m", "instructions": "A", "tools": [{ "type": "web_search" }], "tool_choice": "auto",
                  "text": { "format": { "type": "json_schema", "name": "s", "schema": { "type": "object" } } },
                  "input": [{ "role": "developer", "content": "B" }, { "role": "user", "content": "C" }, { "role": "developer", "content": "D" }] }
                """
            ).Chat
        );

    [Fact]
    public void Custom_tool_in_a_namespace_is_a_function_for_the_model_and_is_restored_for_the_client()
    {
        var store = new ResponseStore();
        var request = TranslateResponses(
            """{ "model": "m", "input": "Hi", "tools": [{ "type": "namespace", "name": "ns", "tools": [{ "type": "custom", "name": "patch" }] }] }"""
        );
        Assert.Equal("ns__patch", (string?)JsonNode.Parse(request.Chat.Body.Span)!["tools"]![0]!["function"]!["name"]);

        var item = Respond(request, store, new ChatEvent.ToolCall(0, "a", "ns__patch", """{"input":"x"}"""))["output"]![0]!;
        Assert.Equal("custom_tool_call ns patch x", $"{item["type"]} {item["namespace"]} {item["name"]} {item["input"]}");
        AssertBody(
            """
            { "messages": [{ "role": "user", "content": "Hi" }, { "role": "assistant", "content": "",
              "tool_calls": [{ "id": "a", "type": "function", "function": { "name": "ns__patch", "arguments": "{\"input\":\"x\"}" } }] }] }
            """,
            TranslateResponses("""{ "model": "m", "previous_response_id": "resp_1" }""", store).Chat
        );
    }

    [Theory]
    [InlineData("true", "key", true)]
    [InlineData("true", "other", false)]
    [InlineData("true", null, false)]
    [InlineData("false", "key", false)]
    public void Response_is_stored_only_for_its_key_and_only_if_allowed(string isStored, string? reader, bool isFound)
    {
        var store = new ResponseStore();
        var response = Respond(TranslateResponses($$"""{ "model": "m", "input": "Hi", "store": {{isStored}} }"""), store, new ChatEvent.Text("Hello"));
        Assert.All([response, response["output"]![0]!], stored => Assert.Equal(isFound, store.Find(reader, (string)stored["id"]!) is not null));
    }

    [Theory]
    [InlineData(2, 100)]
    [InlineData(100, 4)]
    public void Full_store_evicts_the_least_recently_used_entry(int maxEntries, int maxBytes)
    {
        var store = new ResponseStore(maxEntries, maxBytes);
        JsonElement[] items = [JsonElement.Parse("{}")];
        store.Add(null, "a", items);
        store.Add(null, "b", items);
        store.Find(null, "a");
        store.Add(null, "c", items);
        Assert.Equal("ac", string.Concat("abc".Where(id => store.Find(null, id.ToString()) is not null)));
    }

    [Theory]
    [InlineData("""{ "model": "m", "input": "Hi", "previous_response_id": "x" }""", "previous_response_not_found")]
    [InlineData("""{ "model": "m", "input": [{ "type": "item_reference", "id": "x" }] }""", "item_not_found")]
    [InlineData("""{ "model": "m", "input": "Hi", "background": true }""", "invalid_params")]
    [InlineData("""{ "model": "m", "input": "Hi", "tool_choice": { "type": "web_search" } }""", "invalid_params")]
    [InlineData("""{ "model": "m", "input": [{ "role": "user", "content": [{ "type": "input_file" }] }] }""", "invalid_params")]
    public void Responses_request_that_cannot_be_honored_is_rejected(string json, string code)
    {
        var error = Assert.Throws<ModelRequestException>(() => TranslateResponses(json)).Error;
        Assert.Equal((400, code), (error.Status, error.Code));
    }

    [Fact]
    public void Responses_request_without_input_names_that_field() =>
        Assert.StartsWith(
            "Invalid input",
            Assert.Throws<ModelRequestException>(() => TranslateResponses("""{ "model": "m" }""")).Message,
            StringComparison.Ordinal
        );

    [Fact]
    public void Context_between_a_call_and_its_result_follows_the_result_in_every_format()
    {
        const string Call = """
            { "role": "assistant", "content": "", "tool_calls": [{ "id": "a", "type": "function", "function": { "name": "f", "arguments": "{}" } }] }
            """;
        const string Result = """{ "role": "tool", "content": "A", "tool_call_id": "a" }""";
        const string Lesson = """{ "role": "user", "content": "Lesson" }""";
        const string Items = """
            { "type": "function_call", "call_id": "a", "name": "f", "arguments": "{}" }, { "role": "developer", "content": "Lesson" },
            { "type": "function_call_output", "call_id": "a", "output": "A" }
            """;
        const string Blocks = """
            { "role": "assistant", "content": [{ "type": "tool_use", "id": "a", "name": "f" }] },
            { "role": "user", "content": [{ "type": "text", "text": "Lesson" }, { "type": "tool_result", "tool_use_id": "a", "content": "A" }] }
            """;

        // Some backends reuse a call ID in every turn.
        static string Twice(string field, string turn) => $$"""{ "model": "m", "{{field}}": [{{turn}}, {{turn}}] }""";
        var expected = $$"""{ "messages": [{{Call}}, {{Result}}, {{Lesson}}, {{Call}}, {{Result}}, {{Lesson}}] }""";
        AssertBody(expected, TranslateResponses(Twice("input", Items)).Chat);
        AssertBody(expected, MessagesTranslator.Translate(JsonElement.Parse(Twice("messages", Blocks))));
        AssertBody(expected, ChatRequestBuilder.Validate(JsonNode.Parse(Twice("messages", $"{Call}, {Lesson}, {Result}"))!.AsObject()));
    }

    [Fact]
    public void Codex_tool_items_subagent_messages_and_repeated_outputs_are_translated() =>
        AssertBody(
            """
            { "tools": [{ "type": "function", "function": { "name": "f", "description": "New", "parameters": {} } }], "messages": [
              { "role": "user", "content": "Tidy up." },
              { "role": "assistant", "content": "", "tool_calls": [{ "id": "a", "type": "function", "function": { "name": "f", "arguments": "{}" } }] },
              { "role": "tool", "content": "1", "tool_call_id": "a" }, { "role": "user", "content": "Output of tool call a:\n\n2" }] }
            """,
            TranslateResponses(
                """
                { "model": "m", "input": [
                  { "type": "additional_tools", "tools": [{ "type": "function", "name": "f" }] },
                  { "type": "agent_message", "content": [{ "type": "encrypted_content", "encrypted_content": "Tidy up." }] },
                  { "type": "function_call", "call_id": "a", "namespace": "functions", "name": "f", "arguments": "{}" },
                  { "type": "function_call_output", "call_id": "a", "output": "1" }, { "type": "function_call_output", "call_id": "a", "output": "2" },
                  { "type": "additional_tools", "tools": [{ "type": "function", "name": "f", "description": "New", "parameters": {} }] }] }
                """
            ).Chat
        );

    [Theory]
    [InlineData("""{ "remove": [{ "type": "function", "name": "old" }], "add": [{ "definition": { "type": "function", "name": "f", "parameters": {} } }] }""")]
    [InlineData("""{ "replace": [{ "definition": { "type": "function", "name": "f", "parameters": {} } }] }""")]
    public void Configuration_update_changes_the_effort_the_format_and_the_tools(string change) =>
        AssertBody(
            """
            { "reasoning_effort": "high", "tools": [{ "type": "function", "function": { "name": "f", "parameters": {} } }],
              "messages": [{ "role": "system", "content": "A" }] }
            """,
            TranslateResponses(
                $$"""
                { "model": "m", "instructions": "A", "text": { "format": { "type": "json_object" } }, "tools": [{ "type": "function", "name": "old" }],
                  "input": [{ "type": "configuration_update", "reasoning": { "effort": "high" }, "text": { "format": { "type": "text" } } },
                    { "type": "configuration_update", "tools": {{change}} }] }
                """
            ).Chat
        );

    [Fact]
    public void Busy_token_evicts_only_its_own_responses()
    {
        var store = new ResponseStore(maxEntries: 3);
        store.Add("quiet", "a", []);
        Assert.All("bcde", id => store.Add("busy", $"{id}", []));
        Assert.NotNull(store.Find("quiet", "a"));
    }

    private static ResponsesRequest TranslateResponses(string json, ResponseStore? store = null) =>
        ResponsesTranslator.Translate(JsonElement.Parse(json), id => store?.Find("key", id));

    private static JsonObject Respond(ResponsesRequest request, ResponseStore store, ChatEvent.Output output)
    {
        var encoder = new ResponsesEncoder(request, "1", default, (id, items) => store.Add("key", id, items));
        encoder.Answer.Add(output);
        return encoder.CreateResponse(new ChatEvent.Finished("stop", default));
    }

    private static void AssertBody(string expected, ChatRequest request)
    {
        var actual = JsonNode.Parse(request.Body.Span)!;
        Assert.True(JsonNode.DeepEquals(JsonNode.Parse(expected), actual), actual.ToJsonString());
    }
}
