using System.Text.Json.Nodes;
using Hyperspace.Host.Common;
using Hyperspace.Tests.Clusters;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Learning;

/// <summary>Tests the methods that change lessons, between whole peers.</summary>
public class LessonEditingApiTests : VirtualTimeTest
{
    [Fact]
    public async Task Lessons_are_rated_corrected_reviewed_and_deleted_across_a_circle()
    {
        var admin = await Network.StartAsync("admin");
        var member = await Network.StartAsync("member");
        await Network.CreateCircleAsync([admin, member]);
        using var directories = new TemporaryDirectories();
        var folder = Directory.CreateDirectory(Path.Combine(directories.Next(), "billing", ".git")).Parent!.FullName;

        var add = new
        {
            text = "Wait\n30 s.",
            taskType = "acme",
            tools = new[] { "peer/ledger" },
            folder,
        };
        var old = (string)(await member.CallAsync("lessons.add", add))["id"]!;
        await WaitForAsync(admin, "Wait 30 s. active");
        var rated = await admin.CallAsync("lessons.rate", new { id = old[..8], rating = "wrong" });
        Assert.Equal(("billing", "admin", 1), ((string)rated["project"]!, (string)rated["ratings"]![0]!["name"]!, (int)rated["ratings"]![0]!["wrong"]!));
        Assert.DoesNotContain("acme", (await member.CallAsync("node.info")).ToJsonString(), StringComparison.Ordinal);

        var review = new { name = TestNetwork.CircleName, reviewLessons = true };
        Assert.Contains("not an admin", (await Assert.ThrowsAsync<CommandException>(() => member.CallAsync("circle.configure", review))).Message);
        await admin.CallAsync("circle.configure", review);
        await Network.UntilAsync(async () => (bool)(await member.CallAsync("circle.list"))[0]!["reviewLessons"]!);
        var correction = await member.CallAsync("lessons.add", new { text = "Wait 60 s.", replaces = old });
        Assert.Equal("acme team peer/ledger", $"{correction["taskType"]} {correction["audience"]} {correction["tools"]![0]}");
        await WaitForAsync(admin, "Wait 30 s. disputed");
        await WaitForAsync(member, "Wait 30 s. replaced", "Wait 60 s. awaits-review");
        var playbook = await admin.CallAsync("learning.context", new { taskType = "acme" });
        Assert.Equal(old, (string)Assert.Single(playbook["bullets"]!.AsArray())!["id"]!);

        // Once the team has the correction, the author retracts the old text.
        var id = (string)correction["id"]!;
        await admin.CallAsPersonAsync(new Hyperspace.Client.Api.LessonsReview([id!.ToString()], "approve"));
        await Network.PassAsync(TimeSpan.FromMinutes(1));
        await WaitForAsync(admin, "Wait 60 s. active");
        await WaitForAsync(member, "Wait 30 s. replaced", "Wait 60 s. active");

        await admin.CallAsync("circle.configure", review with { reviewLessons = false });
        await member.CallAsync("lessons.add", new { text = "Retry once." });
        Assert.Empty((await admin.CallAsync("lessons.delete", new { id }))["audiences"]!.AsArray());
        await admin.RestartAsync();
        await admin.ConnectAsync(member);
        await WaitForAsync(admin, "Retry once. active");

        await member.CallAsync("lessons.delete", new { id });
        await WaitForAsync(member, "Retry once. active");

        await admin.CallAsync("lessons.add", new { text = "Retry once." });
        Assert.Equal(1, (int)(await admin.CallAsync("learning.recall", new { query = "retry once" }))[0]!["confirmations"]!);
    }

    private Task<string> WaitForAsync(TestPeer peer, params string[] expected) =>
        Network.PollAsync(async () => Describe(await peer.CallAsync("lessons.list")), lessons => lessons == string.Join(", ", expected));

    private static string Describe(JsonNode page) =>
        string.Join(
            ", ",
            page["lessons"]!.AsArray().Select(lesson => $"{lesson!["text"]} {lesson["reason"] ?? lesson["status"]}").Order(StringComparer.Ordinal)
        );
}
