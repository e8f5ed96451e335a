using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Tests.Inference;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;
using Hyperspace.Tests.Recursive;
using static Hyperspace.Tests.Inference.ModelClientContractTests;
using static Hyperspace.Tests.Learning.TriageDesk;

namespace Hyperspace.Tests.Learning;

/// <summary>Tests a person's job that lends its model to read the corrections of its tasks.</summary>
[ThoroughClass]
public sealed class JobReflectionTests : VirtualTimeTest
{
    private static readonly LearningBeginReflection Begin = new(TaskType, "table-model", Job: "week1");

    private readonly TriageDesk _desk = new();
    private int _questions;

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    [Nightly]
    public async Task Job_reads_all_corrections_without_a_timer_and_its_lessons_reach_the_circle(bool hasReflectionModel)
    {
        var provider = new ContractProvider(Network.Time) { Override = _ => ContractProvider.Error(400, "Your credit balance is too low.") };
        var peer = await StartWithMeshModelAsync(Network, provider, isOwn: false, reflects: hasReflectionModel);
        await RateAsync(peer, corrected: 140, accepted: 110);
        await Network.PassAsync(TimeSpan.FromSeconds(10));
        Assert.Equal(140, (await GetProgressAsync(peer)).Unread);

        // Each request reports 40 % of the day's tokens.
        await ReflectAsync(peer, _desk.Answer, tokens: 40_000);

        Assert.Equal(0, (await GetProgressAsync(peer)).Unread);
        await AwaitLessonsAsync(Network.Peers[1], 3);
    }

    [Fact]
    public async Task Failing_model_is_asked_a_bounded_number_of_times_and_a_repeat_ends_the_wait()
    {
        var peer = await Network.StartAsync("ada");
        await RateAsync(peer, corrected: 20);

        Assert.InRange(await ReflectAsync(peer, _ => "I cannot help."), 2, 25);
        Assert.Null((await peer.CallAsPersonAsync(Begin)).Id);
        Assert.Matches("(?s)20 unread.*next attempt is at .*playbook retry triage", (await GetProgressAsync(peer)).Summary);

        await ReflectAsync(peer, _desk.Answer);
        Assert.Equal(0, (await GetProgressAsync(peer)).Unread);
    }

    [Fact]
    public async Task Repeat_replaces_the_prompt_of_a_killed_job_and_another_job_waits_until_a_person_retries()
    {
        var peer = await Network.StartAsync("ada");
        await RateAsync(peer, corrected: 6);
        var lost = await peer.CallAsPersonAsync(Begin);
        var other = Begin with { Job = "week2", Retry = true };
        Assert.True(await peer.CallAsPersonAsync(other) is { Id: null, Busy: true });

        Assert.Equal(lost.Prompt, (await peer.CallAsPersonAsync(Begin)).Prompt);
        Assert.Equal(ErrorCodes.NotFound, await peer.CallAsync(new LearningEndReflection(lost.Id!, "{}")).ErrorCodeAsync());

        await peer.CallAsPersonAsync(new PlaybookRetry(TaskType));
        Assert.Equal(lost.Prompt, (await peer.CallAsPersonAsync(other)).Prompt);
    }

    [Fact]
    public async Task Job_waits_for_an_adapter_and_reads_neither_its_conversations_nor_recorded_runs()
    {
        var peer = await Network.StartAsync("ada");
        await _desk.WorkAsync(peer, 1, topic: "fees", suffix: " I am Quillmark.");
        var recorded = await peer.CallAsync(new SelfImprovingRecordTrajectory(TaskType, [new("route")], 0, "Question 1 about pins. I am Quillmark.", "x"));
        await peer.CallAsync(new LearningFeedback(recorded.TrajectoryId, false, "Use security.", "reviewer"));
        await RateAsync(peer, corrected: 3);
        var adapters = await peer.CallAsync(new LearningBeginReflection(TaskType, "model"));
        Assert.True((await peer.CallAsPersonAsync(Begin)).Busy);
        await peer.CallAsync(new LearningEndReflection(adapters.Id!, Status: 503));

        await ReflectAsync(peer, _desk.Answer);

        Assert.Equal(2, (await GetProgressAsync(peer)).Unread);
        Assert.DoesNotContain(_desk.Prompts, prompt => prompt.Contains("Quillmark", StringComparison.Ordinal));
    }

    [Fact]
    public async Task Status_knows_the_reflection_model_and_retry_ends_its_wait()
    {
        var provider = new ContractProvider(Network.Time) { Override = _ => new("I cannot help.") };
        var peer = await StartWithMeshModelAsync(Network, provider);
        await RateAsync(peer, corrected: 1);
        Assert.Contains("Next: Wait for the reflection model.", (await GetProgressAsync(peer)).Summary, StringComparison.Ordinal);
        await Network.PollAsync(() => GetProgressAsync(peer), progress => progress.Summary.Contains("playbook retry triage", StringComparison.Ordinal));
        provider.Override = _ => null;

        await peer.CallAsPersonAsync(new PlaybookRetry(TaskType));

        await AwaitLessonsAsync(peer, 1, TimeSpan.FromSeconds(30));
    }

    private async Task RateAsync(TestPeer peer, int corrected, int accepted = 0)
    {
        await using var worker = await TaskAgent.ServeAsync(peer, TaskType, (_, _) => Task.FromResult<System.Text.Json.Nodes.JsonNode?>("general"));
        List<RecursiveRate> ratings = [];
        for (var i = 0; i < corrected + accepted; i++)
        {
            var (topic, queue) = _desk.Conventions.ElementAt(i % _desk.Conventions.Count);
            var task = await peer.CallAsync(new RecursiveRun($"Question {_questions++} about {(i < corrected ? topic : "cards")}.", TaskType));
            ratings.Add(i < corrected ? new(task.TaskId, 0, null, $"Use {queue}.", "reviewer") : new(task.TaskId, 1, null, null, "reviewer"));
        }

        foreach (var rating in ratings)
        {
            await peer.CallAsync(rating);
        }
    }

    private static async Task<int> ReflectAsync(TestPeer peer, Func<string, string> answer, int? tokens = null)
    {
        var requests = 0;
        while (requests < 50 && await peer.CallAsPersonAsync(Begin with { Retry = requests == 0 }) is { Id: { } id, Prompt: { } prompt })
        {
            requests++;
            await peer.CallAsync(new LearningEndReflection(id, answer(prompt), tokens));
        }

        return requests;
    }
}
