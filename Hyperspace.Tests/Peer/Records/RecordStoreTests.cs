using System.Collections.Concurrent;
using FsCheck.Xunit;
using Google.Protobuf;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Runtime.Persistence.Sqlite;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p.Keys;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Records;

public sealed class RecordStoreTests : IDisposable
{
    private const string Lesson = EnvelopeTypes.Lesson;

    private static readonly string Circle = new('a', 64);
    private static readonly Audience Team = Audience.ForCircle(Circle);
    private static readonly KeyPair Ada = KeyPair.Generate();
    private static readonly KeyPair Bob = KeyPair.Generate();
    private static readonly CircleAuthors Both = new(Circle) { Writers = Ids(Ada, Bob), Admins = Ids(Ada) };

    private readonly FakeTimeProvider _time = new();
    private readonly RecordStore _store;
    private readonly RecordExchange _records;
    private readonly CircleModeration _moderation;
    private readonly RecordFeed _feed;
    private readonly Dictionary<string, SignedEnvelope> _view = [];
    private string? _poison;

    public RecordStoreTests()
    {
        _store = CreateStore();
        _records = new RecordExchange(_store, Ada, new HybridClock(_time), _time, NullLogger.Instance);
        _moderation = new CircleModeration(Ada.PeerId.ToString(), _store, _records);
        _feed = _records.Subscribe([Lesson], ApplyAsync);
    }

    public void Dispose()
    {
        _records.Dispose();
        _store.Dispose();
    }

    [Property(MaxTest = 30)]
    public void Latest_record_of_each_author_and_slot_wins_in_any_order(int seed)
    {
        var deleted = Seal(Ada, 9);
        SignedEnvelope[] winners = [Seal(Ada, 3, "a"), Seal(Ada, 1, "b"), Seal(Bob, 1, "a"), Seal(Ada, 4), Seal(Ada, 5, deleted.Id)];
        SignedEnvelope[] all = [.. winners, .. winners, deleted, Seal(Ada, 1, "a"), Seal(Ada, 2, "a")];
        new Random(seed).Shuffle(all);
        using var store = CreateStore();

        Array.ForEach(all, record => store.Import([record]));

        Assert.Equal(winners.Select(record => record.Id).Order(), store.List([Lesson]).Select(row => row.Id).Order());
    }

    [Fact]
    public async Task Flood_of_history_evicts_only_the_history_of_its_author()
    {
        var (run, lesson) = (Seal(Ada, 1, type: EnvelopeTypes.Trajectory), Seal(Bob, 1));

        _store.Import([run, lesson, .. Enumerable.Range(2, 200).Select(time => Seal(Bob, time, type: EnvelopeTypes.Trajectory))]);

        Assert.InRange(_store.List([EnvelopeTypes.Trajectory]).Count * run.Bytes.Length, 5_000, 10_000);
        Assert.NotNull(_store.Find(run.Id));
        await AssertViewAsync(lesson);
    }

    [Fact]
    public async Task Write_beyond_the_quota_is_refused_as_a_whole_until_a_deletion_makes_room()
    {
        SignedEnvelope Sign(int bytes) => _records.Sign(Lesson, new byte[bytes], Team);
        var (first, second) = (Sign(200_000), Sign(200_000));
        await _records.PublishAsync(first);

        Assert.Equal(ErrorCodes.TooLarge, (await _records.PublishAsync(Sign(1), second)).Refusal?.Code);
        await AssertViewAsync(first);

        await _records.PublishAsync(_records.SignDeletion(first), second);
        await AssertViewAsync(second);
    }

    [Fact]
    public async Task Private_deletion_stores_no_tombstone_but_a_circle_keeps_its_own()
    {
        SignedEnvelope[] records = [_records.Sign(Lesson, new byte[8], Audience.Private), _records.Sign(Lesson, new byte[8], Team)];
        await _records.PublishAsync(records);

        await _records.PublishAsync([.. records.Select(_records.SignDeletion)]);
        _store.DeletePrivateTombstones();

        await AssertViewAsync();
        Assert.Equal(Team, Assert.Single(_store.List([EnvelopeTypes.Tombstone])).Audience);
    }

    [Theory]
    [InlineData(EnvelopeTypes.Trajectory)]
    [InlineData(EnvelopeTypes.Feedback)]
    [InlineData(EnvelopeTypes.Holdout)]
    [InlineData(EnvelopeTypes.Outcomes)]
    public async Task Runs_and_feedback_use_no_quota_and_displace_no_lesson(string type)
    {
        var (first, second) = (_records.Sign(Lesson, new byte[140_000], Team), _records.Sign(Lesson, new byte[140_000], Team));
        await _records.PublishAsync(first);

        for (var i = 0; i < 100; i++)
        {
            Assert.False((await _records.PublishAsync(_records.Sign(type, new byte[4000], Team))).IsRefused);
        }

        await _records.PublishAsync(second);
        await AssertViewAsync(first, second);
    }

    [Fact]
    public void New_version_replaces_a_version_from_a_fast_clock_at_every_member()
    {
        var old = Seal(Ada, _time.GetUtcNow().AddYears(1).ToUnixTimeMilliseconds(), "a");
        _store.Import([old]);
        var next = _records.Sign(Lesson, default, Team, "a");
        using var member = CreateStore();

        member.Import([old, next]);

        Assert.Equal(next.Id, Assert.Single(member.FindBySlot("a")).Id);
    }

    [Fact]
    public async Task Removal_keeps_the_listed_records_and_excludes_backdated_ones_until_it_is_void()
    {
        SignedEnvelope[] listed = [.. Enumerable.Range(10, RecordLimits.MaxListedIds + 1).Select(time => Seal(Bob, time, $"slot{time}"))];
        _store.Import(listed);
        var list = (await _moderation.ListAcceptedAsync(Circle, Bob.PeerId.ToString())).Value!;
        var (backdated, overwrite) = (Seal(Bob, 1), Seal(Bob, 9999, "slot10"));
        _store.Import([backdated, overwrite]);

        _records.SetCircles([Both with { Writers = Ids(Ada), Former = [(Bob.PeerId.ToString(), list)] }]);
        _store.Import([listed[0], Seal(Bob, 2)]);
        await AssertViewAsync(listed);

        _records.SetCircles([Both]);
        await AssertViewAsync([backdated, overwrite, .. listed[1..]]);
    }

    [Fact]
    public async Task Records_of_a_former_author_are_accepted_in_one_batch_with_their_nested_lists()
    {
        SignedEnvelope List(RecordList list) => SignedEnvelope.Seal(Bob, EnvelopeTypes.RecordList, list.ToByteArray(), default, null, Team);
        var lesson = Seal(Bob, 1);
        var leaf = List(new() { Records = { ByteString.CopyFrom(Convert.FromHexString(lesson.Id)) } });
        var root = List(new() { Lists = { ByteString.CopyFrom(Convert.FromHexString(leaf.Id)) } });
        _records.SetCircles([Both with { Writers = Ids(Ada), Former = [(Bob.PeerId.ToString(), root.Id)] }]);

        Assert.Single(_store.Import([lesson, Seal(Bob, 2), leaf, root]).Rejected);
        await AssertViewAsync(lesson);
    }

    [Fact]
    public async Task Leaving_erases_the_records_of_others_and_a_later_deletion_reaches_the_circle_on_return()
    {
        var own = Seal(Ada, 1);
        _store.Import([own, Seal(Bob, 1)]);

        _records.SetCircles([]);
        await AssertViewAsync(own);
        Assert.Equal(Audience.PrivateTo(Circle), _view[own.Id].Audience);
        Assert.Single(_store.ListCircle(Circle));
        Assert.Empty(_store.ListServed(Circle));
        Assert.Equal(ErrorCodes.OperationDenied, (await _records.PublishAsync(Seal(Ada, 2))).Refusal?.Code);

        await _records.PublishAsync(_records.SignDeletion(_view[own.Id]));
        _records.SetCircles([Both]);
        _store.Import([own]);
        await AssertViewAsync();
        Assert.Single(_store.ListServed(Circle));
    }

    [Fact]
    public async Task Review_holds_back_backdated_records_and_later_versions_and_ignores_approvals_of_members()
    {
        var (before, backdated) = (Seal(Bob, 100), Seal(Bob, 1, "a"));
        _store.Import([before]);
        await _moderation.ApproveCurrentAsync(Circle);
        _records.SetCircles([Both with { IsReviewed = true }]);
        var approval = new RecordList { Approves = true, Records = { ByteString.CopyFrom(Convert.FromHexString(backdated.Id)) } };

        _store.Import([backdated, SignedEnvelope.Seal(Bob, EnvelopeTypes.RecordList, approval.ToByteArray(), default, null, Team)]);
        await AssertViewAsync(before);

        await _moderation.ApproveAsync(Circle, _moderation.ListPending([Circle], 10).Records.Select(record => record.Id));
        await AssertViewAsync(before, backdated);

        _store.Import([Seal(Bob, 2, "a")]);
        await AssertViewAsync(before);
    }

    [Fact]
    public async Task Takedown_erases_a_slot_and_keeps_it_out_until_it_is_restored()
    {
        var lesson = Seal(Bob, 1, "a");
        _store.Import([lesson]);

        await _moderation.RuleAsync(Circle, ["a"], restores: false);
        _store.Import([lesson, Seal(Bob, 2, "a")]);
        Assert.Empty(_store.ListSlot("a"));

        await _moderation.RuleAsync(Circle, ["a"], restores: true);
        _store.Import([lesson]);
        await AssertViewAsync(lesson);
    }

    [Fact]
    public async Task View_on_disk_receives_only_the_differences()
    {
        var (kept, added, gone) = (Seal(Bob, 1), Seal(Bob, 2), Seal(Bob, 3));
        _store.Import([kept, added]);
        var batches = new ConcurrentQueue<RecordChanges>();
        IReadOnlyDictionary<string, Audience> known = new Dictionary<string, Audience> { [kept.Id] = Team, [gone.Id] = Team };

        await _records.Subscribe([Lesson], (changes, ct) => Task.Run(() => batches.Enqueue(changes), ct), () => Task.FromResult(known)).WaitAsync();

        Assert.Equal(added.Id, Assert.Single(Assert.Single(batches).Added).Id);
        Assert.Equal([gone.Id], batches.Single().Removed.Except([added.Id]));
    }

    [Fact]
    public async Task Record_that_always_fails_does_not_stall_the_feed_and_is_delivered_once_it_can_be()
    {
        SignedEnvelope[] all = [Seal(Ada, 1), Seal(Ada, 2), Seal(Ada, 3)];
        _poison = all[0].Id;
        _store.Import(all);
        Assert.False(await _feed.WaitAsync());
        await AssertViewAsync(all[1..]);

        _poison = null;
        _time.Advance(TimeSpan.FromMinutes(1));

        await AssertViewAsync(all);
    }

    [Fact]
    public async Task Current_view_is_read_without_waiting_until_its_feed_stops()
    {
        var record = Seal(Ada, 1);
        _store.Import([record]);
        await AssertViewAsync([record]);
        await _feed.WaitAsync();

        Assert.All(Enumerable.Range(0, 100), _ => Assert.True(_feed.WaitAsync().IsCompleted));
        _feed.Dispose();
        Assert.False(await _feed.WaitAsync());
    }

    [Fact]
    public void Circle_record_is_rejected_on_public_paths_and_its_audience_cannot_be_removed()
    {
        var record = Seal(Ada, 1);
        var stripped = Envelope.Parser.ParseFrom(record.Bytes.Span);
        stripped.Audience = "";

        Assert.Null(SignedEnvelope.Open(record.Bytes, DateTimeOffset.UnixEpoch, out var reason));
        Assert.Equal("the envelope is not public", reason);
        Assert.Null(SignedEnvelope.OpenAsSigned(record.Bytes, out _));
        Assert.Null(SignedEnvelope.Open(stripped.ToByteArray(), DateTimeOffset.UnixEpoch, out reason));
        Assert.Equal("the signature does not match the author", reason);
    }

    [Fact]
    public void Record_that_expires_before_its_timestamp_is_rejected()
    {
        var record = SignedEnvelope.Seal(Ada, "test", new byte[8], new HybridTime(240_000, 0), TimeSpan.FromMinutes(1), Audience.ForCircle(Circle));
        var backdated = Envelope.Parser.ParseFrom(record.Bytes.Span);
        backdated.ExpiresMs = 120_000;

        Assert.Null(SignedEnvelope.OpenAnyAudience(backdated.ToByteArray(), DateTimeOffset.UnixEpoch, out var reason));
        Assert.Equal("the envelope has expired", reason);
    }

    private static HashSet<string> Ids(params KeyPair[] peers) => [.. peers.Select(peer => peer.PeerId.ToString())];

    private static SignedEnvelope Seal(KeyPair author, long time, string slot = "", string type = Lesson) =>
        SignedEnvelope.Seal(author, type, new byte[8], new HybridTime((ulong)time, 0), null, Team, slot);

    private RecordStore CreateStore()
    {
        var store = new RecordStore(SqliteFile.InMemory, Ada.PeerId.ToString(), _time) { MaxAuthorBytes = 300_000, MaxHistoryBytes = 10_000 };
        store.SetCircles([Both]);
        return store;
    }

    private Task ApplyAsync(RecordChanges changes, CancellationToken cancellationToken)
    {
        Assert.DoesNotContain(changes.Added, record => record.Id == _poison);
        lock (_view)
        {
            changes.Removed.ToList().ForEach(id => _view.Remove(id));
            changes.Added.ToList().ForEach(record => _view[record.Id] = record);
        }

        return Task.CompletedTask;
    }

    private async Task AssertViewAsync(params SignedEnvelope[] expected)
    {
        await _feed.WaitAsync();
        lock (_view)
        {
            Assert.Equal(expected.Select(record => record.Id).Order(), _view.Keys.Order());
        }
    }
}
