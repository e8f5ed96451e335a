using System.Text.Json;
using Hyperspace.Host.Endpoints.Inference.Common;
using Hyperspace.Host.Endpoints.Inference.Translation;
using Microsoft.AspNetCore.Http;

namespace Hyperspace.Tests.Inference;

public sealed class ModelFieldsTests
{
    [Theory]
    [InlineData("chat", """{ "web_search_options": {}, "audio": null }""", "web_search_options")]
    [InlineData("chat", """{ "messages": [{ "function_call": { "name": "f" } }] }""", "messages.function_call")]
    [InlineData("chat", """{ "é\n": 1 }""", "??")]
    [InlineData("responses", """{ "truncation": "auto", "background": false }""", "truncation=auto")]
    [InlineData("responses", """{ "tools": [{ "type": "web_search" }] }""", "tools.type=web_search")]
    [InlineData("responses", """{ "input": [{ "type": "configuration_update", "tools": { "add": [{ "reference": {} }] } }] }""", "input.tools.add.reference")]
    [InlineData("messages", """{ "inference_geo": "us" }""", "inference_geo")]
    [InlineData("messages", """{ "messages": [{ "content": [{ "type": "compaction" }] }] }""", "messages.content.type=compaction")]
    public void Unsupported_field_is_refused_or_reported_to_a_coding_agent(string api, string json, string field)
    {
        Assert.Contains($": {field}. ", Assert.Throws<ModelRequestException>(() => Check(api, json, "OpenAI/JS")).Message);
        Assert.Equal(field, Check(api, json, "claude-cli/2"));
    }

    [Fact]
    public void Cache_hint_is_reported_and_a_schema_is_not_inspected() =>
        Assert.Equal("tools.cache_control", Check("messages", """{ "tools": [{ "input_schema": { "any": 1 }, "cache_control": {} }] }""", "Anthropic/JS"));

    [Fact]
    public void Clients_bookkeeping_in_a_message_is_ignored() =>
        Assert.Equal("messages.provider_specific_fields", Check("chat", """{ "messages": [{ "provider_specific_fields": {} }] }""", "litellm"));

    private static string Check(string api, string json, string userAgent)
    {
        var context = new DefaultHttpContext();
        context.Request.Headers.UserAgent = userAgent;
        var fields = api switch
        {
            "chat" => ModelFields.Chat,
            "responses" => ModelFields.Responses,
            _ => ModelFields.Messages,
        };
        fields.Check(context, JsonElement.Parse(json));
        return context.Response.Headers[ModelFields.IgnoredHeader].ToString();
    }
}
