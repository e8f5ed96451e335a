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
    [InlineData(0)]
    [InlineData(0.001)]
    public async Task Stranger_gets_a_task_only_by_name_or_in_its_conversation(double price)
    {
        await using var worker = await ServeAsync(_seller, "translate", "Translates a text into French.", price);
        var id = $"{_seller.Id}/task.translate";
        Assert.Matches($"Nothing was sent or paid.*{id}.*USDC.*worker", (await RunAsync(Translation)).ToJsonString());
        Assert.Matches($"closest workers.*{id}", (await RunAsync(Translation, "audience", null)).ToJsonString());
        Assert.Empty(worker.Tasks);

        await RunAsync(Translation, "worker", id);
        await RunAsync(Translation, "conversationId", "c", taskType: "translate");
        await RunAsync(Translation, "conversationId", "c");
        Assert.Equal(3, worker.Tasks.Count);
    }

    [Theory]
    [InlineData("own")]
    [InlineData("trusted")]
    public async Task Worker_needs_no_matching_description(string kind)
    {
        if (kind == "trusted")
        {
            await _buyer.TrustAsync(_seller.Id);
        }

        await using var other = kind == "trusted" ? null : await ServeAsync(_seller, "summarize", "Summarizes a text.");
        await using var worker = await ServeAsync(kind == "own" ? _buyer : _seller, "research", "Knows airships.");
        Assert.Equal("research", (string?)(await RunAsync("Who built the Hindenburg?"))["output"]);
    }

    [Theory]
    [InlineData("Answers questions.", "Summarizes a text.")]
    [InlineData("A general-purpose agent built on Llama.", "A general-purpose summarizer.")]
    public async Task General_agent_gets_the_work_that_no_specialist_matches(string description, string specialty)
    {
        await _buyer.TrustAsync(_seller.Id);
        await using var specialist = await ServeAsync(_seller, "summarize", specialty);
        await using var general = await ServeAsync(_seller, "oracle", description);
        Assert.Equal("oracle", (string?)(await RunAsync(Translation))["output"]);
        Assert.Equal("summarize", (string?)(await RunAsync("Summarize the minutes"))["output"]);
    }

    [Fact]
    public async Task Busy_trusted_worker_does_not_overflow_to_a_stranger_of_its_kind()
    {
        await using var stranger = await ServeAsync(_seller, "translate", "Translates a text into French.", price: 0);
        await using var own = await TaskAgent.ServeAsync(_buyer, "translate", WorkAsync, 0, 1);

        await Task.WhenAll(Enumerable.Range(0, 4).Select(_ => RunAsync(Translation)));
        Assert.Equal((4, 0), (own.Tasks.Count, stranger.Tasks.Count));

        async Task<JsonNode?> WorkAsync(TaskAgent agent, JsonNode task)
        {
            await Task.Delay(TimeSpan.FromSeconds(10), Network.Time);
            return "done";
        }
    }

    private Task<JsonNode> RunAsync(string task, string field = "audience", string? value = "public", string? taskType = null) =>
        _buyer.CallAsync(
            "recursive.run",
            new JsonObject
            {
                ["task"] = task,
                ["taskType"] = taskType,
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
