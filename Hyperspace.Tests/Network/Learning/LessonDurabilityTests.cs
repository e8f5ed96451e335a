using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Client.Api;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Learning;

/// <summary>Tests that an acknowledged lesson is not lost, and that its delivery is reported truthfully.</summary>
[ThoroughClass]
public sealed class LessonDurabilityTests : VirtualTimeTest
{
    private TestPeer _ada = null!;
    private TestPeer _bob = null!;

    public override async Task InitializeAsync()
    {
        await base.InitializeAsync();
        (_ada, _bob) = (await Network.StartAsync("ada"), await Network.StartAsync("bob"));
        await Network.CreateCircleAsync([_ada, _bob]);
    }

    [ThoroughFact]
    public async Task Nine_thousand_lessons_without_a_tag_are_all_kept_and_one_more_changes_one_entry()
    {
        await _bob.StopAsync();
        foreach (var insights in Enumerable.Range(0, 9_000).Select(i => $"Restart host{i}x first.").Chunk(16))
        {
            await _ada.CallAsync("learning.reflect", new { outcome = "success", insights });
        }

        await _ada.RestartAsync();
        await _bob.StartAsync();
        await _bob.ConnectAsync(_ada);
        await Network.PollAsync(() => _bob.CallAsync(new LessonsList(Limit: 1)), page => page.Total == 9_000);
        Assert.Equal("Restart host0x first.", (await _bob.CallAsync(new LearningRecall("host0x")))[0].Text);
        Assert.Equal(9_000, (await _ada.CallAsync(new LessonsList(Limit: 1))).Total);

        var changes = new List<int>();
        _ada.Get<LessonCatalog>().Observe(change => changes.Add(change.Upserted.Count));
        await _ada.CallAsync(new LessonsAdd("One more."));
        Assert.Equal([9_000, 1], changes);
    }

    [Fact]
    public async Task Lesson_and_correction_from_after_a_backup_return_from_the_circle()
    {
        var old = await _bob.CallAsync(new LessonsAdd("Wait 30 s."));
        var backup = await _bob.BackUpAsync();
        await _bob.CallAsync(new LessonsAdd("Added."));
        await _bob.CallAsync(new LessonsAdd("Wait 60 s.", Replaces: old.Id));

        await _bob.StopAsync();
        await _bob.RestoreAsync(backup);
        await _bob.StartAsync();
        await _bob.ConnectAsync(_ada);

        await WaitForAsync(_bob, "Added.", "Wait 60 s.");
        await WaitForAsync(_ada, "Added.", "Wait 60 s.");
    }

    [Theory]
    [InlineData(10)]
    [InlineData(-120)]
    public async Task Member_with_a_wrong_clock_sends_receives_confirms_and_corrects_lessons(int minutes)
    {
        _bob.Clock.Skew = TimeSpan.FromMinutes(minutes);
        await _bob.RestartAsync();
        await _bob.ConnectAsync(_ada);
        var (adas, bobs) = (await _ada.CallAsync(new LessonsAdd("By Ada.")), await _bob.CallAsync(new LessonsAdd("By Bob.")));
        await WaitForAsync(_ada, "By Ada.", "By Bob.");
        await WaitForAsync(_bob, "By Ada.", "By Bob.");

        Assert.Equal(_ada.Id, (await _bob.CallAsync(new LessonsAdd(adas.Text))).Author);
        await _ada.CallAsync(new LessonsAdd("Corrected.", Replaces: bobs.Id));
        await WaitForAsync(_bob, "By Ada.", "Corrected.");
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Lesson_is_waiting_until_a_member_confirms_it(bool isConnectionOpen)
    {
        Assert.Equal("delivered", (await _ada.CallAsync(new LessonsAdd("First."))).Delivery);
        Assert.Equal("delivered", (await _ada.CallAsync(new LessonsAdd("First."))).Delivery);
        await (isConnectionOpen ? Task.CompletedTask : _bob.StopAsync());
        Network.Partition(_bob);

        Assert.Equal("waiting", (await _ada.CallAsync(new LessonsAdd("Second."))).Delivery);
        Assert.Equal("waiting", (await _ada.CallAsync(new LessonsAdd("Second."))).Delivery);
        Assert.Null((await _ada.CallAsync(new LessonsAdd("Mine.", Audience: "private"))).Delivery);

        Network.Heal();
        await (isConnectionOpen ? Task.CompletedTask : _bob.StartAsync());
        await WaitForAsync(_bob, "First.", "Second.");
    }

    [Fact]
    public async Task Leaving_removes_the_teams_lessons_and_makes_the_own_ones_private()
    {
        await _ada.CallAsync(new LessonsAdd("By Ada."));
        var own = await _bob.CallAsync(new LessonsAdd("By Bob."));

        await _bob.CallAsync(new CircleLeave(TestNetwork.CircleName));

        Assert.Equal([("By Bob.", "private")], (await _bob.CallInAllCirclesAsync(new LessonsList())).Lessons.Select(lesson => (lesson.Text, lesson.Audience)));
        await _bob.CallAsync(new LessonsDelete(own.Id));
        await WaitForAsync(_bob);
        await WaitForAsync(_ada, "By Ada.", "By Bob.");
    }

    [Fact]
    public async Task Lesson_that_a_linked_device_deletes_is_erased_by_the_device_that_wrote_it()
    {
        var laptop = await Network.StartAsync("laptop");
        await laptop.CallAsync(
            new CircleJoin((string)(await _ada.CallAsync("circle.invite", new { name = TestNetwork.CircleName, deviceOf = _bob.Id }))["ticket"]!)
        );
        var lesson = await _bob.CallAsync(new LessonsAdd("By Bob."));
        await WaitForAsync(laptop, "By Bob.");
        Assert.Empty((await laptop.CallAsync(new LessonsRate(lesson.Id, "helpful"))).Ratings);

        await laptop.CallAsync(new LessonsDelete(lesson.Id));

        await WaitForAsync(_ada);
        await Network.PassAsync(TimeSpan.FromMinutes(2));
        Assert.Empty(_ada.Get<Actors.Network.Records.RecordStore>().List([Contracts.EnvelopeTypes.Lesson]));
    }

    private Task<LessonPage> WaitForAsync(TestPeer peer, params string[] texts) =>
        Network.PollAsync(() => peer.CallAsync(new LessonsList(Status: "active")), page => page.Lessons.Select(l => l.Text).Order().SequenceEqual(texts));
}
