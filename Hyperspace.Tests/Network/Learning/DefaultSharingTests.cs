using System.Text.Json.Nodes;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;
using Hyperspace.Tests.Recursive;
using static Hyperspace.Tests.Learning.TriageDesk;

namespace Hyperspace.Tests.Learning;

/// <summary>Tests what members and strangers learn of a run or a task for which its user chose no audience.</summary>
public sealed class DefaultSharingTests : TaskLearningTest
{
    [Fact]
    public async Task Outline_names_no_task_type_that_is_not_public_already()
    {
        await Stranger.CallAsync(new LearningFollow(Topics.UntypedTaskType));

        var recorded = await Buyer.CallAsync(Record("layoffs-acme"));
        await Network.PassAsync(TimeSpan.FromMinutes(5));

        Assert.True(recorded.Outline && Stranger.Wiretap.HasReceived(Topics.UntypedTaskType));
        Assert.Single(await Member.CallAsync(new RunsList("layoffs-acme")));
        Assert.False(Stranger.Wiretap.HasReceived("layoffs"));
    }

    [Fact]
    public async Task Outline_names_a_built_in_tool_a_public_worker_and_a_followed_or_published_task_type()
    {
        string[] named = ["web-research", "translate", "followed", "published"];
        await using var worker = await ServeAsync(Stranger, "translate");
        await Buyer.DiscoverAsync($"{Stranger.Id}/task.translate");
        await Buyer.CallAsync(new LearningFollow("followed"));
        await Buyer.CallAsPersonAsync(new LessonsAdd("Quote the source.", "published", Audience: "public"));
        await Network.PassAsync(TimeSpan.FromSeconds(1));

        Assert.Equal(named, await Task.WhenAll(named.Select(PreviewAsync)));
        await Buyer.RestartAsync();
        await Network.PollAsync(() => PreviewAsync("followed"), taskType => taskType == "followed");

        async Task<string> PreviewAsync(string taskType) => (await Buyer.CallAsync(Record(taskType) with { Preview = true })).Preview!.Outline!.TaskType;
    }

    [Theory]
    [InlineData(null)]
    [InlineData(1.0)]
    public async Task Failed_task_reaches_the_circle_only_with_its_callers_reward(double? reward)
    {
        await using var worker = await TaskAgent.ServeAsync(Buyer, TaskType, RejectAsync);

        var task = await Buyer.CallAsync(new RecursiveRun("Summarize the sick note of the quokka.", TaskType, Reward: reward));
        await Network.PassAsync(TimeSpan.FromMinutes(1));

        Assert.Equal("failed", task.Status);
        Assert.Equal(reward is null ? 0 : 1, (await Member.CallAsync(new RunsList(TaskType))).Count);
        Assert.True(reward is not null || !(Member.Wiretap.HasReceived("quokka") || Stranger.Wiretap.HasReceived("quokka")));

        async Task<JsonNode?> RejectAsync(TaskAgent agent, JsonNode assigned)
        {
            await Buyer.Api.CallAsync(new RecursiveFail((string)assigned["taskId"]!, "The note is unreadable.", Rejected: true));
            return null;
        }
    }

    private static SelfImprovingRecordTrajectory Record(string taskType) => new(taskType, [new("plan")], 1, "Draft the list.", "Drafted.");
}
