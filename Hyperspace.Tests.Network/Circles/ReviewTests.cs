using System.Text;
using System.Text.Json;
using Hyperspace.Client.Api;
using Hyperspace.Host.Common;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Circles;

/// <summary>Tests an admin's control over the text that reaches a third member's agents.</summary>
public sealed class ReviewTests : VirtualTimeTest
{
    private const string Text = "Deploy the quillfeather service on Mondays.";

    private TestPeer _admin = null!;
    private TestPeer _author = null!;
    private TestPeer _member = null!;

    public static TheoryData<string> Kinds => ["lesson", "note", "run"];

    public override async Task InitializeAsync()
    {
        await base.InitializeAsync();
        (_admin, _author, _member) = (await Network.StartAsync("admin"), await Network.StartAsync("author"), await Network.StartAsync("member"));
        await Network.CreateCircleAsync([_admin, _author, _member]);
    }

    [Theory]
    [MemberData(nameof(Kinds))]
    public async Task Backdated_text_reaches_agents_only_after_an_admin_approves_it(string kind)
    {
        await _admin.CallAsync(new CircleConfigure(TestNetwork.CircleName, ReviewLessons: true));
        _author.Clock.Skew = TimeSpan.FromDays(-2);
        await WriteAsync(kind);
        Assert.Empty(await RecallAsync(_member));

        var pending = Assert.Single((await _admin.CallAsync(new LessonsPending())).Records);
        Assert.Equal((kind, "author", true), (pending.Kind, pending.AuthorName, pending.Text.Contains(Text, StringComparison.Ordinal)));
        await Assert.ThrowsAsync<CommandException>(() => _member.CallAsync(new LessonsReview([pending.Id], "approve")));
        await _admin.CallAsync(new LessonsReview([pending.Id], "approve"));

        Assert.Equal(kind, Assert.Single(await RecallAsync(_member)).Kind);
    }

    [Theory]
    [MemberData(nameof(Kinds))]
    public async Task Takedown_erases_text_at_a_member_that_was_offline_and_a_restore_brings_it_back(string kind)
    {
        await WriteAsync(kind);
        var id = Assert.Single(await RecallAsync(_member)).ShortId;
        await _member.StopAsync();

        await _admin.CallAsync(new LessonsReview([id], "takedown"));
        await _member.StartAsync();

        Assert.Empty(await RecallAsync(_member));
        await _member.StopAsync();
        var files = Directory.GetFiles(_member.DataDirectory, "*.db*");
        Assert.DoesNotContain(files, file => File.ReadAllText(file, Encoding.Latin1).Contains("quillfeather", StringComparison.Ordinal));

        await _member.StartAsync();
        await _admin.CallAsync(new LessonsReview([id], "restore"));
        Assert.Single(await RecallAsync(_member));
    }

    private Task WriteAsync(string kind) =>
        kind switch
        {
            "lesson" => _author.CallAsync(new LessonsAdd(Text)),
            "note" => _author.CallAsync(new MemoryStore(JsonSerializer.SerializeToElement(Text), Shared: true)),
            _ => _author.CallAsync(new SelfImprovingRecordTrajectory("deploy", [new RunStep("deploy")], 1, JsonSerializer.SerializeToElement(Text))),
        };

    private async Task<IReadOnlyList<RecalledItem>> RecallAsync(TestPeer peer)
    {
        await Network.PassAsync(TimeSpan.FromSeconds(10));
        return await peer.CallAsync(new LearningRecall(Text));
    }
}
