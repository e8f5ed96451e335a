using System.Collections.Concurrent;
using System.Runtime.CompilerServices;
using System.Text.Json;
using Google.Protobuf;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Circles.Membership;
using Hyperspace.Actors.Network.Circles.Sync;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Network.Replication;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p.Rpc;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Circles;

/// <summary>Tests that a circle's members exchange only what has changed, and wait only for what a write promises. Ada is the admin.</summary>
public sealed class SyncCostTests : VirtualTimeTest
{
    private const string Team = TestNetwork.CircleName;
    private const string RecordType = "test.record";
    private TestPeer _ada = null!;
    private TestPeer _bob = null!;
    private Audience _circle = null!;

    public override async Task InitializeAsync()
    {
        await base.InitializeAsync();
        (_ada, _bob) = (await Network.StartAsync("ada"), await Network.StartAsync("bob"));
        await Network.CreateCircleAsync([_ada, _bob]);
        _circle = _ada.Get<IPeerDirectory>().DefaultAudience;
        await SettleAsync();
    }

    [Fact]
    public async Task Equal_members_need_one_call_although_records_were_replaced_and_a_ticket_needs_none()
    {
        await PublishAsync(300);
        await PublishAsync(1, slot: "count");
        await PublishAsync(1, slot: "count");
        await SettleAsync();
        ForgetCalls();

        await PullAsync();
        await _ada.CallAsync(new CircleInvite(Team));
        await SettleAsync();

        Assert.Equal(
            (1, 0, 0),
            (CountCalls(_bob, RpcMethods.CircleReconcile), CountCalls(_bob, RpcMethods.CircleGet), CountCalls(_ada, RpcMethods.CircleReconcile))
        );
    }

    [Theory]
    [InlineData(-4_000)]
    [InlineData(4_000)]
    public async Task Returning_member_receives_a_wrongly_dated_record_and_a_deletion(int days)
    {
        var deleted = (await PublishAsync(300))[100];
        await SettleAsync();
        await _bob.StopAsync();
        var time = new HybridTime((ulong)Network.Time.GetUtcNow().AddDays(days).ToUnixTimeMilliseconds(), 0);
        var misdated = SignedEnvelope.Seal(_ada.Get<PeerIdentity>().Keys, RecordType, default, time, null, _circle);
        await _ada.Get<RecordExchange>().PublishAsync(misdated, _ada.Get<RecordExchange>().SignDeletion(deleted));

        await _bob.StartAsync();
        await SettleAsync();

        Assert.Equal((true, false), (Has(_bob, misdated), Has(_bob, deleted)));
        AssertConverged();
    }

    [Fact]
    public async Task Records_that_collect_during_a_call_travel_in_one_call_and_are_stored_in_one_commit()
    {
        var commits = new ConcurrentQueue<int>();
        _bob.Get<RecordStore>().Committed += commit => commits.Enqueue(commit.Added.Count);
        await BlockQueueAsync();

        for (var i = 0; i < 50; i++)
        {
            await PublishAsync(1);
        }

        await ReleaseQueueAsync();
        Assert.Equal([1, 50], commits.Where(added => added > 0));
        Assert.Equal((2, 0), (CountCalls(_ada, RpcMethods.CirclePut), CountCalls(_bob, RpcMethods.CircleReconcile)));
    }

    [ThoroughFact]
    public async Task Overflow_is_repaired_by_a_sync_while_the_writes_continue()
    {
        await BlockQueueAsync();

        var overflowed = await PublishAsync(SyncLimits.MaxQueuedRecords - 1);
        overflowed.AddRange(await PublishAsync(20));

        // The queue never runs empty.
        Network.GetLink(_ada, _bob).Delay = TimeSpan.FromMilliseconds(250);
        Network.Heal();
        for (var i = 0; i < 100; i++)
        {
            await PublishAsync(1);
            await Network.PassAsync(TimeSpan.FromMilliseconds(300));
        }

        Assert.True(overflowed.TrueForAll(record => Has(_bob, record)));
        await SettleAsync();
        AssertConverged();
        Assert.InRange(CountCalls(_ada, RpcMethods.CirclePut), 2, 102);
    }

    [Theory]
    [InlineData("erased", true)]
    [InlineData("erased", false)]
    [InlineData("removed", true)]
    [InlineData("removed", false)]
    [InlineData("control", true)]
    [InlineData("control", false)]
    public async Task Waiting_record_never_arrives_after_its_erasure_or_the_removal_of_its_receiver(string change, bool isQueued)
    {
        var received = new ConcurrentQueue<string>();
        _bob.Get<RecordStore>().Committed += commit =>
            commit.Added.Concat(commit.Rejected).Concat(commit.Outdated).ToList().ForEach(row => received.Enqueue(row.Id));
        var link = Network.GetLink(_ada, _bob);
        if (isQueued)
        {
            await BlockQueueAsync();
        }
        else
        {
            // The call is lost with its connection, and would be repeated on the next one.
            link.Cut();
        }

        var secret = (await PublishAsync(1))[0];
        await Network.PassAsync(TimeSpan.FromMilliseconds(100));
        if (change == "erased")
        {
            await _ada.Get<RecordExchange>().PublishAsync(_ada.Get<RecordExchange>().SignDeletion(secret));
        }
        else if (change == "removed")
        {
            await _ada.CallAsync(new CircleRemove(Team, _bob.Id));
        }

        if (!isQueued)
        {
            await Network.PassAsync(TimeSpan.FromMilliseconds(100));
            link.Reset();
        }

        await ReleaseQueueAsync();
        Assert.Equal(change == "control", received.Contains(secret.Id));
    }

    [Fact]
    public async Task Frozen_member_delays_no_write_that_enough_others_confirm()
    {
        var (carol, frozen) = (await Network.StartAsync("carol"), await Network.StartAsync("frozen"));
        await carol.JoinAsync(_ada);
        await frozen.JoinAsync(_ada);
        await SettleAsync();
        Network.Partition(frozen);
        var started = Network.Time.GetTimestamp();

        var note = await _ada.CallAsync(new MemoryStore(JsonSerializer.SerializeToElement("Ferry"), Audience: Team));
        await _ada.CallAsync(new LessonsAdd("Book early."));
        await _ada.CallAsync(new SelfImprovingRecordTrajectory("travel", [new RunStep("book")], Reward: 1, Input: "Book a ferry."));

        Assert.InRange(Network.Time.GetElapsedTime(started), TimeSpan.Zero, TimeSpan.FromMilliseconds(500));
        Assert.Equal(3, note.Copies);
        await _ada.CallAsync(new CircleInvite(Team));
        Assert.InRange(Network.Time.GetElapsedTime(started), TimeSpan.Zero, TimeSpan.FromSeconds(2));
        Network.Heal();
        await SettleAsync();
        AssertConverged();
    }

    [Fact]
    public async Task Deletion_waits_for_a_slow_member_but_only_once_for_a_frozen_one()
    {
        var first = await _ada.CallAsync(new MemoryStore(JsonSerializer.SerializeToElement("Ferry"), Audience: Team));
        var second = await _ada.CallAsync(new MemoryStore(JsonSerializer.SerializeToElement("Train"), Audience: Team));
        Network.GetLink(_ada, _bob).Delay = TimeSpan.FromMilliseconds(500);

        await _ada.CallAsync(new Client.Api.MemoryForget(first.Id));
        Assert.Single(_bob.Get<RecordStore>().List([EnvelopeTypes.Memory]));

        await BlockQueueAsync();
        await Network.PassAsync(SyncLimits.ConfirmationTimeout);
        var started = Network.Time.GetTimestamp();
        await _ada.CallAsync(new Client.Api.MemoryForget(second.Id));
        Assert.InRange(Network.Time.GetElapsedTime(started), TimeSpan.Zero, TimeSpan.FromMilliseconds(500));
    }

    [Theory]
    [InlineData("midnight")]
    [InlineData("stop")]
    [InlineData("crash")]
    [InlineData("restore")]
    public async Task Showings_are_no_news_and_reach_a_teammate_exactly_once_in_the_end(string next)
    {
        _ada.Clock.Skew = TimeSpan.FromHours(23.9) - Network.Time.GetUtcNow().TimeOfDay;
        var lesson = await _bob.CallAsync(new LessonsAdd("Book early.", TaskType: "travel"));
        await SettleAsync();
        ForgetCalls();

        for (var i = 0; i < 3; i++)
        {
            await _ada.CallAsync(new LearningContext("travel"));
            await SettleAsync();
        }

        Assert.Equal((3L, 0L, 0), (await CountShownAsync(_ada), await CountShownAsync(_bob), CountCalls(_ada, RpcMethods.CirclePut)));
        if (next == "stop")
        {
            await _ada.StopAsync();
            Assert.Equal(3, await CountShownAsync(_bob));
            await _ada.StartAsync();
        }
        else if (next == "crash")
        {
            await _ada.KillAsync();
            await _ada.StartAsync();
        }
        else if (next == "restore")
        {
            var backup = await _ada.BackUpAsync();
            await _ada.StopAsync();
            await _ada.RestoreAsync(backup);
            await _ada.StartAsync();
        }

        await Network.PassAsync(TimeSpan.FromMinutes(7));
        Assert.Equal((3L, 3L), (await CountShownAsync(_ada), await CountShownAsync(_bob)));
        await _ada.RestartAsync();
        await SettleAsync();
        Assert.Equal((3L, 3L), (await CountShownAsync(_ada), await CountShownAsync(_bob)));
        Assert.Single(_bob.Get<RecordStore>().List([EnvelopeTypes.Usage]));

        async Task<long> CountShownAsync(TestPeer peer) => (await peer.CallAsync(new LessonsGet(lesson.Id))).Evidence!.Shown;
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Showings_arrive_before_a_membership_ends(bool isGuest)
    {
        var lesson = await _ada.CallAsync(new LessonsAdd("Book early.", TaskType: "travel"));
        var carol = await Network.StartAsync("carol");
        await carol.CallAsync(new CircleJoin((await _ada.CallAsync(new CircleInvite(Team, Role: "member", GuestSeconds: isGuest ? 100 : null))).Ticket));
        await carol.CallAsync(new LearningContext("travel"));

        await (isGuest ? Network.PassAsync(TimeSpan.FromSeconds(130)) : carol.CallAsync(new CircleLeave(Team)));

        Assert.Equal(1, (await _ada.CallAsync(new LessonsGet(lesson.Id))).Evidence!.Shown);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Erasure_of_a_run_reports_whether_a_member_has_received_it(bool isOnline)
    {
        var run = await _ada.CallAsync(new SelfImprovingRecordTrajectory("travel", [new RunStep("book")], Reward: 1, Input: "Book a ferry."));
        await (isOnline ? Task.CompletedTask : _bob.StopAsync());

        var erased = await _ada.CallAsync("runs.erase", new { id = run.TrajectoryId });

        Assert.Equal(!isOnline, (bool)erased["waiting"]!);
    }

    [Fact]
    public async Task Returning_member_catches_up_on_a_slow_link_and_receives_a_deletion_first()
    {
        var deleted = (await PublishAsync(1))[0];
        await SettleAsync();
        await _bob.StopAsync();
        var backlog = await PublishAsync(100, bytes: 2_000);
        await _ada.Get<RecordExchange>().PublishAsync(_ada.Get<RecordExchange>().SignDeletion(deleted));
        var types = new ConcurrentQueue<string>();
        Network.GetLink(_ada, _bob).BytesPerSecond = 8_000;

        await _bob.StartAsync();
        _bob.Get<RecordStore>().Committed += commit => commit.Added.FindAll(row => row.Author == _ada.Id).ForEach(row => types.Enqueue(row.Type));

        await Network.UntilAsync(() => backlog.TrueForAll(record => Has(_bob, record)));
        Assert.Equal(EnvelopeTypes.Tombstone, types.First());
    }

    [Fact]
    public async Task Member_that_never_finishes_a_sync_does_not_hold_up_the_others()
    {
        var mallory = await Network.StartAsync("mallory");
        await mallory.JoinAsync(_ada);
        await _bob.StopAsync();
        var missed = (await PublishAsync(1))[0];
        await SettleAsync();
        var cipher = CircleCipher.For(mallory.Get<CurrentCircles>().State.Circles[0].Log.Key!);
        mallory.Rpc.Replace(RpcMethods.CircleReconcile, (_, cancellationToken) => NeverAgreeAsync(cancellationToken));
        Network.GetLink(_ada, _bob).Delay = TimeSpan.FromMilliseconds(100);

        await _bob.StartAsync();

        await SettleAsync();
        Assert.False(Has(_bob, missed));
        await Network.UntilAsync(() => Has(_bob, missed), SyncLimits.TurnDuration);

        async IAsyncEnumerable<ReadOnlyMemory<byte>> NeverAgreeAsync([EnumeratorCancellation] CancellationToken cancellationToken)
        {
            await Task.Delay(TimeSpan.FromSeconds(1), Network.Time, cancellationToken);
            var ranges = new SetRanges { Ranges = { new SetRange { Fingerprint = ByteString.Empty } } };
            yield return cipher.Encrypt(RpcMethods.CircleReconcile + " reply", ranges.ToByteArray());
        }
    }

    [Fact]
    public async Task Members_whose_syncs_keep_failing_back_off()
    {
        _bob.Rpc.Replace(RpcMethods.CirclePut, (_, _) => throw new RpcException(RpcStatus.Unimplemented, "Unknown method."));
        foreach (var peer in Network.Peers)
        {
            peer.Rpc.Replace(RpcMethods.CircleReconcile, (_, _) => throw new RpcException(RpcStatus.Unimplemented, "Unknown method."));
        }

        Network.GetLink(_ada, _bob).Delay = TimeSpan.FromMilliseconds(10);
        ForgetCalls();
        for (var i = 0; i < 60; i++)
        {
            await PublishAsync(1);
            await Network.PassAsync(TimeSpan.FromSeconds(1));
        }

        Assert.All(Network.Peers, peer => Assert.InRange(CountCalls(peer, RpcMethods.CircleLog), 1, 7));
    }

    [ThoroughFact]
    public async Task Member_that_is_behind_fetches_first_but_its_deletion_does_not_wait()
    {
        var exchange = _bob.Get<RecordExchange>();
        var (deleted, stale) = (exchange.Sign(RecordType, default, _circle), exchange.Sign(RecordType, default, _circle));
        await exchange.PublishAsync(deleted);
        await PublishAsync(100);
        await SettleAsync();
        await _ada.StopAsync();
        await exchange.PublishAsync(stale, exchange.SignDeletion(deleted));
        await _bob.StopAsync();
        await _ada.StartAsync();
        await PublishAsync(1_000, bytes: 500);
        Network.GetLink(_ada, _bob).BytesPerSecond = 30_000;

        await _bob.StartAsync();

        await SettleAsync();
        Assert.Equal((false, false), (Has(_ada, deleted), Has(_ada, stale)));
        await Network.UntilAsync(() => Has(_ada, stale), TimeSpan.FromMinutes(2));
        await SettleAsync();
        AssertConverged();
    }

    [ThoroughFact]
    public async Task Expiry_starts_no_sync_and_a_record_returns_once_a_fast_clock_is_right()
    {
        var exchange = _ada.Get<RecordExchange>();
        var record = exchange.Sign(EnvelopeTypes.Trajectory, default, _circle, lifetime: TimeSpan.FromDays(1));
        await exchange.PublishAsync(record);
        await SettleAsync();
        ForgetCalls();

        _bob.Clock.Skew = TimeSpan.FromDays(2);
        await Network.PassAsync(TimeSpan.FromSeconds(40));
        Assert.Empty(_bob.Get<RecordStore>().ListSlot(record.Id));
        Assert.Equal(0, CountCalls(_bob, RpcMethods.CircleLog));
        await PullAsync();
        Assert.Equal(0, CountCalls(_bob, RpcMethods.CircleGet));

        _bob.Clock.Skew = default;
        await PullAsync();
        Assert.True(Has(_bob, record));
    }

    [Fact]
    public async Task Showings_of_a_private_lesson_stay_private_and_a_subject_has_its_published_hash()
    {
        await _ada.CallAsync(new LessonsAdd("Book late.", TaskType: "travel", Audience: "private"));
        await _ada.CallAsync(new LearningContext("travel"));
        var vector = Identity.GoldenKeys.Vectors["usageSubject"]!;
        _ada.Get<UsageLog>().Record(Contracts.Records.OutcomeKind.Reflection, $"{vector["subject"]}", _circle);

        await _ada.StopAsync();

        var store = _bob.Get<RecordStore>();
        var counts = store.Find(Assert.Single(store.List([EnvelopeTypes.Usage])).Id)!.TryParse(UsageCounts.Parser)!;
        Assert.Equal([$"{vector["hash"]}"], counts.Days.SelectMany(day => day.Subjects).Select(subject => $"{subject:x16}"));
    }

    [Fact]
    public async Task Newcomer_receives_a_leavers_lesson_although_the_power_failed_after_the_departure()
    {
        await _ada.StopAsync();
        _ada.Disk.TrackUnsyncedWrites();
        await _ada.StartAsync();
        await SettleAsync();
        var lesson = await _bob.CallAsync(new LessonsAdd("Book early."));
        await _bob.CallAsync(new CircleLeave(Team));
        await SettleAsync();

        await _ada.CutPowerAsync();
        await _ada.StartAsync();

        var newcomer = await Network.StartAsync("newcomer");
        await newcomer.JoinAsync(_ada);
        Assert.Equal(lesson.Id, Assert.Single((await newcomer.CallAsync(new LessonsList())).Lessons).Id);
    }

    private static int CountCalls(TestPeer peer, string method) => peer.Rpc.Calls.Count(call => call.Method == method);

    private static bool Has(TestPeer peer, SignedEnvelope record) => peer.Get<RecordStore>().Find(record.Id) is not null;

    private Task SettleAsync() => Network.PassAsync(TimeSpan.FromSeconds(10));

    private async Task PullAsync() =>
        Assert.Null(await Network.RunAsync(_bob.Get<CirclePuller>().PullAsync(_circle.CircleId!, _ada.PeerId, mayPostpone: true, default)));

    private void ForgetCalls() => Network.Peers.ToList().ForEach(peer => peer.Rpc.Calls.Clear());

    private async Task<List<SignedEnvelope>> PublishAsync(int count, string slot = "", int bytes = 0)
    {
        var exchange = _ada.Get<RecordExchange>();
        var records = Enumerable.Range(0, count).Select(_ => exchange.Sign(RecordType, new byte[bytes], _circle, slot)).ToList();
        Assert.False((await exchange.PublishAsync(records)).IsRefused);
        return records;
    }

    // Leaves one call pending, so that further records wait in the queue.
    private async Task BlockQueueAsync()
    {
        ForgetCalls();
        Network.GetLink(_ada, _bob).Cut();
        await PublishAsync(1);
        await Network.PassAsync(TimeSpan.FromMilliseconds(100));
    }

    private Task ReleaseQueueAsync()
    {
        Network.Heal();
        return SettleAsync();
    }

    // The store is compared too, because the served set only follows its commits.
    private void AssertConverged()
    {
        var served = Network.Peers.Select(peer => peer.Get<CircleRecords>().GetItems(_circle.CircleId!));
        var stored = Network.Peers.Select(peer =>
            ItemSet.Create(peer.Get<RecordStore>().ListServed(_circle.CircleId!).Select(row => SetItem.Create(row.Type, row.WallMs, row.Id)))
        );
        Assert.Single(served.Concat(stored).Select(set => set.GetFingerprint(0, set.Count)).Distinct());
    }
}
