using System.Text.Json;
using Google.Protobuf;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Circles.Membership;
using Hyperspace.Actors.Network.Circles.Sync;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Records;

/// <summary>Tests that changes of roles, settings and clocks neither erase nor revive text. Ada and Lee are admins, and Carol is a member.</summary>
[ThoroughClass]
public sealed class CircleGuaranteeTests : VirtualTimeTest
{
    private const string Team = TestNetwork.CircleName;
    private TestPeer _ada = null!;
    private TestPeer _lee = null!;
    private TestPeer _carol = null!;

    public override async Task InitializeAsync()
    {
        await base.InitializeAsync();
        (_ada, _lee, _carol) = (await Network.StartAsync("ada"), await Network.StartAsync("lee"), await Network.StartAsync("carol"));
        await Network.CreateCircleAsync([_ada, _lee, _carol]);
        await _ada.CallAsync(new CirclePromote(Team, _lee.Id));
        await SettleAsync();
    }

    [Theory]
    [InlineData(false, false)]
    [InlineData(true, false)]
    [InlineData(true, true)]
    public async Task Takedowns_approvals_and_corrections_stay_when_their_admin_becomes_a_member(bool rejoins, bool isReviewed)
    {
        await _carol.CallAsync(new LessonsAdd("Good."));
        var (bad, old) = (await _carol.CallAsync(new LessonsAdd("Bad.")), await _carol.CallAsync(new LessonsAdd("Old.")));
        await SettleAsync();
        await _lee.CallAsync(new CircleConfigure(Team, ReviewLessons: isReviewed));
        await _lee.CallAsync(new LessonsAdd("New.", Replaces: old.Id));
        await Network.RunAsync(_lee.Get<CircleModeration>().RuleAsync(_lee.Get<IPeerDirectory>().Circles[0].Id, [bad.Id], restores: false));
        await ExpectAsync("Good.", "New.");

        if (rejoins)
        {
            await _lee.CallAsync(new CircleLeave(Team));
            await SettleAsync();
            await _lee.CallAsync(new CircleJoin((await _ada.CallAsync(new CircleInvite(Team))).Ticket));
        }
        else
        {
            await _ada.CallAsync(new CirclePromote(Team, _lee.Id, "member"));
        }

        await ExpectAsync("Good.", "New.");
    }

    [Fact]
    public async Task Starting_review_does_not_endorse_a_correction_that_nobody_seconded()
    {
        var old = await _ada.CallAsync(new LessonsAdd("Old."));
        await DefendAsync(old.Id);
        await _carol.CallAsync(new LessonsAdd("New.", Replaces: old.Id));

        await _lee.CallAsync(new CircleConfigure(Team, ReviewLessons: true));
        await ExpectAsync("Old.");

        await _ada.CallAsync(new CirclePromote(Team, _lee.Id, "member"));
        await ExpectAsync("Old.");
    }

    [Fact]
    public async Task Linked_device_cannot_second_a_correction_by_publishing_it()
    {
        var phone = await Network.StartAsync("phone");
        await phone.CallAsync(new CircleJoin((await _ada.CallAsync(new CircleInvite(Team, DeviceOf: _carol.Id))).Ticket));
        var old = await _ada.CallAsync(new LessonsAdd("Old."));
        await DefendAsync(old.Id);
        foreach (var device in new[] { _carol, phone })
        {
            var correction = await device.CallAsync(new LessonsAdd("New.", Replaces: old.Id, Audience: "private"));
            await device.CallAsync(new LessonsPublish(correction.Id, "public"));

            // This is what a read of the public index does with a member's records.
            _ada.Get<RecordStore>().Import(device.Get<RecordStore>().FindOwnPublic(EnvelopeTypes.Lesson, 1));
        }

        await ExpectAsync("Old.");
    }

    [Fact]
    public async Task Note_that_expired_by_a_fast_clock_returns_once_the_clock_is_right()
    {
        var expiresAt = _ada.Clock.GetUtcNow().AddDays(1);
        await _ada.CallAsync(new MemoryStore(JsonSerializer.SerializeToElement("Ferry"), ExpiresAt: expiresAt, Audience: Team));
        _carol.Clock.Skew = TimeSpan.FromDays(2);
        _carol.Get<RecordStore>().Prune();
        await SettleAsync();
        _carol.Clock.Skew = default;

        await Network.PassAsync(TimeSpan.FromMinutes(62));

        Assert.Single(await _carol.CallAsync(new MemoryRecall("ferry")));
    }

    [Theory]
    [InlineData("private")]
    [InlineData(Team)]
    public async Task Only_copy_of_a_note_survives_a_fast_clock_and_is_erased_30_days_after_it_expired(string audience)
    {
        await Task.WhenAll(_ada.StopAsync(), _lee.StopAsync());
        await _carol.CallAsync(new MemoryStore(JsonSerializer.SerializeToElement("Ferry"), ExpiresAt: _carol.Clock.GetUtcNow().AddDays(1), Audience: audience));
        foreach (var (days, listed, stored) in new[] { (2, 0, 1), (0, 1, 1), (32, 0, 0) })
        {
            _carol.Clock.Skew = TimeSpan.FromDays(days);
            await Network.PassAsync(TimeSpan.FromMinutes(3));
            _carol.Get<RecordStore>().Prune();
            Assert.Equal((listed, stored), ((await _carol.CallAsync(new MemoryList())).Count, _carol.Get<RecordStore>().List([EnvelopeTypes.Memory]).Count));
        }
    }

    [Fact]
    public async Task Forgotten_note_continues_a_list_after_a_restart()
    {
        foreach (var (index, audience) in new[] { "private", "private", Team }.Index())
        {
            await _ada.CallAsync(new MemoryStore(JsonSerializer.SerializeToElement($"Ferry {index}"), Audience: audience));
            await SettleAsync();
        }

        var ids = (await _ada.CallAsync(new MemoryList())).Select(note => note.Id).ToList();
        await _ada.CallAsync(new MemoryForget(ids[0]));
        await _ada.CallAsync(new MemoryForget(ids[1]));
        await _ada.RestartAsync();

        await Assert.AllAsync(ids[..2], async id => Assert.Equal(ids[2], Assert.Single(await _ada.CallAsync(new MemoryList(Before: id))).Id));
    }

    [Fact]
    public async Task Admin_that_left_while_offline_keeps_its_lessons_and_can_sign_nothing_more()
    {
        var (records, circle) = (_lee.Get<RecordExchange>(), _lee.Get<IPeerDirectory>().DefaultAudience);
        var lesson = await _lee.CallAsync(new LessonsAdd("Good."));
        await records.PublishAsync([.. Enumerable.Range(0, RecordLimits.MaxListedIds).Select(_ => records.Sign("test.filler", default, circle))]);
        await SettleAsync();
        await Task.WhenAll(_ada.StopAsync(), _carol.StopAsync());
        await _lee.CallAsync(new CircleLeave(Team));
        await _ada.StartAsync();
        await SettleAsync();

        var ruling = records.Sign(EnvelopeTypes.Ruling, new Contracts.Wire.Ruling { Slot = lesson.Id }.ToByteArray(), circle);
        Assert.Equal(2, _ada.Get<RecordStore>().Import([ruling, records.Sign(EnvelopeTypes.Lesson, default, circle)]).Rejected.Count);
        var newcomer = await Network.StartAsync("newcomer");
        await newcomer.JoinAsync(_ada);
        Assert.Equal(lesson.Id, Assert.Single((await newcomer.CallAsync(new LessonsList())).Lessons).Id);
    }

    [ThoroughFact]
    [Nightly]
    public async Task Peer_joins_a_circle_whose_log_exceeds_one_message()
    {
        await Task.WhenAll(_lee.StopAsync(), _carol.StopAsync());
        var log = _ada.Get<CurrentCircles>().State.Circles[0].Log;
        while (log.Count < 2500)
        {
            var entry = log.WithParents(
                new()
                {
                    Member = new() { Role = 9, Person = new('x', 1600) },
                }
            );
            log = log.Merge([_ada.Get<RecordExchange>().Sign(EnvelopeTypes.CircleEntry, entry.ToByteArray(), Contracts.Circles.Audience.Private)]);
        }

        await Network.RunAsync(
            _ada.Get<MembershipRpc>().AskAsync<CircleMessages.Done>(new CircleMessages.Merge(log.Id, _ada.Id, [.. log.Entries.Select(e => e.Envelope)]))
        );
        var newcomer = await Network.StartAsync("newcomer");
        await newcomer.JoinAsync(_ada);

        Assert.Equal(log.Count + 2, newcomer.Get<CurrentCircles>().State.Circles[0].Log.Count);
    }

    // After this vote, only a seconded or endorsed correction replaces the lesson.
    private async Task DefendAsync(string lessonId)
    {
        await SettleAsync();
        await _lee.CallAsync(new LessonsRate(lessonId, "helpful"));
    }

    private Task SettleAsync() => Network.PassAsync(TimeSpan.FromSeconds(10));

    private async Task ExpectAsync(params string[] texts)
    {
        await SettleAsync();
        Assert.Equal(texts, (await _ada.CallAsync(new LessonsList(Status: "active"))).Lessons.Select(lesson => lesson.Text).Order());
    }
}
