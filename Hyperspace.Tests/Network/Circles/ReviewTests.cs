using System.Text;
using System.Text.Json;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Circles.Sync;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Host.Common;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Circles;

/// <summary>Tests an admin's control over the text that reaches a third member's agents.</summary>
[ThoroughClass]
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
        await Assert.ThrowsAsync<CommandException>(() => _member.CallAsPersonAsync(new LessonsReview([pending.Id], "approve")));
        await _admin.CallAsPersonAsync(new LessonsReview([pending.Id], "approve"));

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
        await _admin.CallAsPersonAsync(new LessonsReview([id], "restore"));
        Assert.Single(await RecallAsync(_member));
    }

    [Fact]
    public async Task Author_serves_a_restored_record_before_it_asks_members_to_fetch_it()
    {
        await WriteAsync("run");
        var id = Assert.Single(await RecallAsync(_member)).ShortId;
        await _admin.CallAsync(new LessonsReview([id], "takedown"));
        Assert.Empty(await RecallAsync(_member));
        var (circleId, records) = (_author.Get<IPeerDirectory>().DefaultAudience.CircleId!, _author.Get<CircleRecords>());
        var before = records.GetItems(circleId).Count;
        var served = new TaskCompletionSource<int>(TaskCreationOptions.RunContinuationsAsynchronously);
        _author.Get<CirclePuller>().SyncNeeded += (_, _) => served.TrySetResult(records.GetItems(circleId).Count);

        await _admin.CallAsPersonAsync(new LessonsReview([id], "restore"));

        // The ruling and the run.
        Assert.Equal(before + 2, await Network.RunAsync(served.Task));
    }

    [Fact]
    public async Task Descriptions_need_an_approval_that_outlasts_a_restart_and_their_takedown_spares_other_members()
    {
        async Task ExpectAsync(params string[] names)
        {
            await Network.PassAsync(TimeSpan.FromSeconds(30));
            Assert.Equal(names, (await _member.CallAsync(new MatrixSearch(Text, ["agent"]))).Select(hit => hit.Name).Order());
        }

        await _admin.CallAsync(new CircleConfigure(TestNetwork.CircleName, ReviewLessons: true));
        await _admin.CallAsync(new MatrixRegister("agent", "admins", Text, Audience: TestNetwork.CircleName));
        await _author.CallAsync(new MatrixRegister("agent", "shared", Text + " Be quick.", Audience: TestNetwork.CircleName));
        await _author.CallAsync(new MatrixRegister("agent", "published", Text + " Take care.", Audience: "public"));
        await ExpectAsync("admins");

        var pending = Assert.Single((await _admin.CallAsync(new LessonsPending())).Records);
        Assert.Equal(("tools", true), (pending.Kind, pending.Text.Contains(Text, StringComparison.Ordinal)));
        await _admin.CallAsPersonAsync(new LessonsReview([pending.Id], "approve"));
        await _author.RestartAsync();
        await ExpectAsync("admins", "published", "shared");

        await _admin.CallAsPersonAsync(new LessonsReview([pending.Id], "takedown"));
        await ExpectAsync("admins");
    }

    [Fact]
    public async Task Takedown_of_a_decoy_spares_the_lesson_whose_slot_it_claims()
    {
        var (lesson, records) = (await _admin.CallAsync(new LessonsAdd(Text)), _author.Get<RecordExchange>());
        await _admin.CallAsync(new CircleConfigure(TestNetwork.CircleName, ReviewLessons: true));
        await records.PublishAsync(records.Sign(EnvelopeTypes.Lesson, default, _author.Get<IPeerDirectory>().DefaultAudience, lesson.Id));
        var pending = await Network.PollAsync(() => _admin.CallAsync(new LessonsPending()), page => page.Total == 1);

        await _admin.CallAsPersonAsync(new LessonsReview([pending.Records[0].Id], "takedown"));

        Assert.Single(await RecallAsync(_member));
        Assert.Empty((await _admin.CallAsync(new LessonsPending())).Records);
    }

    [Theory]
    [InlineData("note")]
    [InlineData("run")]
    public async Task Public_text_of_an_author_is_not_trusted_while_a_takedown_lasts(string kind)
    {
        bool IsTrusted() => _member.Get<IPeerDirectory>().IsTrusted(_author.Id, Contracts.Circles.Audience.Public);
        await WriteAsync(kind);
        var id = Assert.Single(await RecallAsync(_member)).ShortId;
        await _admin.CallAsync(new LessonsReview([id], "takedown"));
        await _member.RestartAsync();
        await WriteAsync(kind, "public");

        Assert.Empty(await RecallAsync(_member));
        Assert.False(IsTrusted());
        await _admin.CallAsPersonAsync(new LessonsReview([id], "restore"));
        Assert.NotEmpty(await RecallAsync(_member));
        Assert.True(IsTrusted());
    }

    private Task WriteAsync(string kind, string audience = TestNetwork.CircleName) =>
        kind switch
        {
            "lesson" => _author.CallAsync(new LessonsAdd(Text)),
            "note" => _author.CallAsync(new MemoryStore(JsonSerializer.SerializeToElement(Text), Audience: audience)),
            _ => _author.CallAsync(
                new SelfImprovingRecordTrajectory("deploy", [new RunStep("deploy")], 1, JsonSerializer.SerializeToElement(Text), Audience: audience)
            ),
        };

    private async Task<IReadOnlyList<RecalledItem>> RecallAsync(TestPeer peer)
    {
        await Network.PassAsync(TimeSpan.FromSeconds(10));
        return await peer.CallAsync(new LearningRecall(Text));
    }
}
