using System.Text.Json.Nodes;
using Hyperspace.Client.Api;

namespace Hyperspace.Tests.Inference;

/// <summary>Tests that a provider's opaque state returns to it through translation, and reaches no other conversation.</summary>
[ThoroughClass]
public sealed class ProviderStateTests : QuirkTest
{
    private const string Hello = """{"role":"user","content":"Hello"}""";
    private const string Call = """{"role":"assistant","tool_calls":[{"id":"c1","type":"function","function":{"name":"find","arguments":"{}"}}]}""";
    private const string Result = """{"role":"tool","tool_call_id":"c1","content":"Found"}""";

    private const string MessagesLoop = """
        "messages":[{"role":"user","content":"Hello"},{"role":"assistant","content":[{"type":"tool_use","id":"c1","name":"find","input":{}}]},
        {"role":"user","content":[{"type":"tool_result","tool_use_id":"c1","content":"Found"}]}]
        """;

    private const string ResponsesLoop = """
        "input":[{"role":"user","content":"Hello"},{"type":"function_call","call_id":"c1","name":"find","arguments":"{}"},
        {"type":"function_call_output","call_id":"c1","output":"Found"}]
        """;

    [Theory]
    [InlineData(true, false, Chat, Question, $"\"messages\":[{Hello},{Call},{Result}]")]
    [InlineData(true, true, Chat, Question, $"\"messages\":[{Hello},{Call},{Result}]")]
    [InlineData(true, true, "messages", Question, MessagesLoop)]
    [InlineData(false, false, "messages", Question, MessagesLoop)]
    [InlineData(true, false, "responses", "\"input\":\"Hello\"", ResponsesLoop)]
    [InlineData(false, true, "responses", "\"input\":\"A prompt that the client rewrites\"", ResponsesLoop)]
    [Nightly]
    public async Task Tool_loop_completes_although_the_client_drops_the_signature(bool isAtMember, bool isStream, string api, string first, string second)
    {
        await StartAsync(isAtMember);
        Provider.Respond = request => QuirkyProvider.CallWithSignature(request, "c1");

        Assert.Equal(api == Chat, (await PostAsync(api, first, isStream)).Text.Contains("""{"google":{"thought_signature":"Ej+Q/w=="}}"""));

        Assert.Contains("Signed", (await PostAsync(api, second, isStream)).Text);
    }

    [Theory]
    [InlineData(true, Chat, $"\"messages\":[{Hello},{Call},{Result}]")]
    [InlineData(false, "messages", MessagesLoop)]
    public async Task Reasoning_of_a_tool_call_returns_although_the_client_drops_it(bool isAtMember, string api, string second)
    {
        await StartAsync(isAtMember);
        Provider.Respond = _ =>
            QuirkyProvider.Answer(
                """{"reasoning_content":"I \"need\""}""",
                """{"reasoning_content":" it.","tool_calls":[{"id":"c1","function":{"name":"f"}}]}"""
            );

        await PostAsync(api, Question, isStream: true);
        await PostAsync(api, second, isStream: true);

        Assert.Equal("I \"need\" it.", (string?)Provider.Requests.Last()["messages"]![1]!["reasoning_content"]);
    }

    [Fact]
    public async Task Chat_client_that_returns_the_whole_message_survives_a_restart()
    {
        await StartAsync(isAtMember: true);
        Provider.Respond = request => QuirkyProvider.CallWithSignature(request, "c1");
        var message = (await PostAsync(Chat, Question)).ReadJson()["choices"]![0]!["message"];
        await Peer.RestartAsync();
        await Network.PassAsync(TimeSpan.FromSeconds(10));

        Assert.Contains("Signed", (await PostAsync(Chat, $"\"messages\":[{Hello},{message},{Result}]")).Text);
    }

    // Source: github.com/agno-agi/agno/issues/8794.
    [Fact]
    public async Task Reasoning_details_return_as_whole_signed_blocks_with_an_answer_that_has_no_call()
    {
        const string Whole = """
            [{"type":"reasoning.text","index":0,"text":"Let me think.","signature":"Et8B"},{"type":"reasoning.encrypted","index":0,"data":"AAEC"}]
            """;
        await StartAsync(isAtMember: true);
        Provider.Respond = _ =>
            QuirkyProvider.Answer(
                """{"reasoning_details":[{"type":"reasoning.text","index":0,"text":"Let me","signature":""}]}""",
                """{"reasoning_details":[{"type":"reasoning.text","index":0,"text":" think."}]}""",
                """{"reasoning_details":[{"type":"reasoning.text","index":0,"signature":"Et8B"},{"type":"reasoning.encrypted","index":0,"data":"AAEC"}]}""",
                """{"content":"Hi","reasoning_details":[],"extra_content":{"google":{"thought_signature":"x"}}}"""
            );

        await PostAsync("messages", Question);
        await PostAsync("messages", $$"""  "messages":[{{Hello}},{"role":"assistant","content":"Hi"},{{Hello}}]""");

        var returned = Provider.Requests.Last()["messages"]![1]!;
        Assert.True(JsonNode.DeepEquals(JsonNode.Parse(Whole), returned["reasoning_details"]), $"{returned}");
        Assert.Equal("x", $"{returned["extra_content"]!["google"]!["thought_signature"]}");
    }

    [Fact]
    public async Task State_reaches_no_other_user_or_token_and_is_erased_with_its_user()
    {
        const string Loop = $"\"messages\":[{Hello},{Call},{Result}]";
        await StartAsync(isAtMember: true);
        Provider.Respond = request => QuirkyProvider.CallWithSignature(request, "c1");
        await PostAsync(Chat, Question + ""","user":"ada" """);
        var own = Token;

        Assert.Contains("missing a thought_signature", (await PostAsync(Chat, Loop + ""","user":"bob" """)).Text);
        Token = (await Peer.CallAsync(new TokenCreate("rival", "models"))).Secret;
        Assert.Contains("missing a thought_signature", (await PostAsync(Chat, Loop + ""","user":"ada" """)).Text);
        Token = own;
        Assert.Contains("Signed", (await PostAsync(Chat, Loop + ""","user":"ada" """)).Text);

        await Peer.CallAsync(new RunsErase("ada"));
        Assert.Contains("missing a thought_signature", (await PostAsync(Chat, Loop + ""","user":"ada" """)).Text);
    }

    [Fact]
    public async Task Call_ID_that_repeats_gives_each_conversation_only_its_own_state()
    {
        await StartAsync(isAtMember: true);
        Provider.Respond = request =>
            QuirkyProvider.Answer($$$"""{"reasoning_opaque":"{{{request["messages"]![0]!["content"]}}}","tool_calls":[{"id":"c1","function":{"name":"f"}}]}""");
        await PostAsync(Chat, $"\"messages\":[{Ask("first")}]");
        await PostAsync(Chat, $"\"messages\":[{Ask("second")}]");

        foreach (var (prompt, expected) in new[] { ("first", "first"), ("second", "second"), ("unseen", null) })
        {
            await PostAsync(Chat, $"\"messages\":[{Ask(prompt)},{Call},{Result}]");
            Assert.Equal(expected, (string?)Provider.Requests.Last()["messages"]![1]!["reasoning_opaque"]);
        }

        static string Ask(string text) => $$"""{"role":"user","content":"{{text}}"}""";
    }

    [Fact]
    public async Task Seller_passes_only_an_assistants_state_and_omits_it_if_its_provider_refuses_it()
    {
        const string Fields = """ "content":"Hi","audio_url":"x","reasoning_details":[{"type":"reasoning.encrypted"}]""";
        await StartAsync(isAtMember: true);
        Provider.Respond = request =>
            $"{request}".Contains("reasoning_details") ? QuirkyProvider.Error(400, "'reasoning_details' is unsupported") : QuirkyProvider.Refuse(request);

        var response = await PostAsync(Chat, $$"""  "messages":[{"role":"user",{{Fields}}},{"role":"assistant",{{Fields}}},{{Hello}}]""");

        Assert.Equal(200, response.Status);
        Assert.Equal([2, 3, 2], Provider.Requests.First()["messages"]!.AsArray().Select(message => message!.AsObject().Count));
    }
}
