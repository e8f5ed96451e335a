using System.Text.Json.Nodes;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Recursive;

/// <summary>Tests which workers receive a task without a type.</summary>
public sealed class UntypedTaskTests : VirtualTimeTest
{
    private const string Translation = "Translate this text into French";
    private TestPeer _buyer = null!;
    private TestPeer _seller = null!;

    public override async Task InitializeAsync()
    {
        await base.InitializeAsync();
        (_buyer, _seller, _) = await Network.StartTradeAsync(areStrangers: true);
    }

    [Theory]
    [InlineData("An AI assistant that summarizes a text.")]
    [InlineData("AI assistant. Summarizes a text.")]
    [InlineData("A general-purpose summarizer.")]
    public async Task Strangers_summarizer_gets_a_translation_only_by_name_or_in_its_conversation(string description)
    {
        await using var worker = await ServeAsync(_seller, "summarize-text", description);
        var id = $"{_seller.Id}/task.summarize-text";
        Assert.Matches($"Nothing was sent or paid.*{id}.*taskType", (await RunAsync(Translation)).ToJsonString());
        Assert.Empty(worker.Tasks);

        await RunAsync(Translation, "worker", id);
        await RunAsync("Write a summary of this text", "conversationId", "c");
        await RunAsync(Translation, "conversationId", "c");
        Assert.Equal(3, worker.Tasks.Count);
    }

    [Theory]
    [InlineData("own")]
    [InlineData("trusted")]
    [InlineData("free")]
    public async Task Worker_needs_no_matching_description(string kind)
    {
        if (kind == "trusted")
        {
            await _buyer.TrustAsync(_seller.Id);
        }

        await using var other = kind == "trusted" ? null : await ServeAsync(_seller, "summarize", "Summarizes a text.");
        await using var worker = await ServeAsync(kind == "own" ? _buyer : _seller, "research", "Knows airships.", kind == "free" ? 0 : 0.001);
        Assert.Equal("research", (string?)(await RunAsync("Who built the Hindenburg?"))["output"]);
    }

    [Theory]
    [InlineData(false, "Answers questions.")]
    [InlineData(false, "A general-purpose agent built on Llama.")]
    [InlineData(true, "Answers questions.")]
    public async Task General_agent_gets_the_work_that_no_specialist_matches(bool isTrusted, string description)
    {
        if (isTrusted)
        {
            await _buyer.TrustAsync(_seller.Id);
        }

        await using var specialist = await ServeAsync(_seller, "summarize", "Summarizes a text.");
        await using var general = await ServeAsync(_seller, "oracle", description);
        Assert.Equal("oracle", (string?)(await RunAsync(Translation))["output"]);
        Assert.Equal("summarize", (string?)(await RunAsync("Summarize the minutes"))["output"]);
    }

    private Task<JsonNode> RunAsync(string task, string field = "audience", string value = "public") =>
        _buyer.CallAsync(
            "recursive.run",
            new JsonObject
            {
                ["task"] = task,
                ["budget"] = new JsonObject { ["max"] = 1 },
                ["audience"] = "public",
                [field] = value,
            }
        );

    private async Task<TaskAgent> ServeAsync(TestPeer peer, string type, string description, double price = 0.001)
    {
        var agent = await TaskAgent.ServeAsync(peer, type, (_, _) => Task.FromResult<JsonNode?>(type), price);
        var terms = new JsonObject
        {
            ["taskType"] = type,
            ["description"] = description,
            ["price"] = price,
            ["audience"] = "public",
        };
        await Network.RunAsync(agent.CallAsync("recursive.serve", terms));
        await Network.PollAsync(
            () => _buyer.CallAsync("tool.discover", new { query = description }),
            tools => tools.ToJsonString().Contains(description, StringComparison.Ordinal)
        );
        return agent;
    }
}
