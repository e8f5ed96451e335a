using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Learning;

public class GeneratedLessonsTests : VirtualTimeTest
{
    private const string Generated = "Use crm.customer_profile; runs without it failed.";

    [Fact]
    public async Task Generated_lesson_is_withheld_once_a_reported_lesson_names_its_tool()
    {
        var peer = await Network.StartNeighborAsync("peer");
        foreach (var (tool, reward) in new[] { ("crm.customer_profile", 1), ("guess", 0) })
        {
            var steps = new[] { new { name = tool } };
            await peer.CallAsync(
                "selfImproving.recordTrajectory",
                new
                {
                    taskType = "crm",
                    input = "find the address",
                    steps,
                    reward,
                }
            );
        }

        await Network.PollAsync(RecallAsync, text => text.Contains(Generated));
        Assert.Contains(Generated, await GetContextAsync(), StringComparison.Ordinal);

        await peer.CallAsync("lessons.add", new { text = "customer_profile returns stale data.", taskType = "billing" });
        Assert.Contains("stale data", await RecallAsync(), StringComparison.Ordinal);
        Assert.DoesNotContain(Generated, await RecallAsync(), StringComparison.Ordinal);

        await peer.CallAsync("lessons.add", new { text = "Never trust customer_profile.", taskType = "crm" });
        Assert.DoesNotContain(Generated, await GetContextAsync(), StringComparison.Ordinal);

        async Task<string> RecallAsync() => (await peer.CallAsync("learning.recall", new { query = "crm customer_profile" }))!.ToJsonString();

        async Task<string> GetContextAsync() => (await peer.CallAsync("learning.context", new { taskType = "crm" }))!.ToJsonString();
    }
}
