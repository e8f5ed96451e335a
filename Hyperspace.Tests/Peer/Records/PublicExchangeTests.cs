using System.Text;
using Hyperspace.Actors.Network.Indexing;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Network.Replication;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts.Circles;
using Hyperspace.Tests.Circles;
using Hyperspace.Tests.Identity;
using Hyperspace.Tests.Indexing;
using Hyperspace.Tests.Replication;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Records;

/// <summary>Tests the schedules, budgets and disclosure rules that all kinds of public records share. A test record's payload is its subject.</summary>
public sealed class PublicExchangeTests : IDisposable
{
    private const string Type = "test.record";
    private const int ReadsPerDay = 40;
    private static readonly TimeSpan Hour = TimeSpan.FromHours(1);
    private static readonly RecordKind Kind = new(
        new IndexKind(Type, (record, _) => new(GetKey(GetSubject(record))) { Subject = GetSubject(record), Topic = GetSubject(record) })
        {
            MaxAge = TimeSpan.FromDays(30),
            MaxRecordBytes = 256,
            MaxRecordsPerKey = 8,
        }
    )
    {
        GetPeer = subject => subject,
        Reads = new(subject => [GetKey(subject)], MaxBytes: 200, ReadsPerDay * ExchangeLimits.SmallNetworkRequestBytes) { MaxKnownIds = 8 },
        Follows = new(subject => subject, MaxTopics: 2, Hour, BytesPerTopic: 1000, BytesPerDay: 1100),
    };

    private readonly FakeTimeProvider _time = new();
    private readonly FakePeerDirectory _directory = new(others: PeerRelation.Stranger);
    private readonly SwitchableTrafficBudget _traffic = new();
    private readonly InMemoryIndex _index;
    private readonly FakePubSub _gossip;
    private readonly PublicExchange _exchange;

    public PublicExchangeTests()
    {
        (_index, _gossip) = (new InMemoryIndex(_time, [.. Kind.Types]), new FakePubSub(_time, Kind));
        _exchange = ExchangeFixture.Create(GoldenKeys.CreateIdentity(1).Keys, _index, _gossip, _directory, _traffic);
    }

    public void Dispose() => _exchange.Dispose();

    [Fact]
    public async Task Only_public_records_of_a_registered_kind_leave_the_peer()
    {
        var (circle, open) = (_directory.AddCircle("team", "member").Audience, Sign("open"));
        var note = _exchange.Records.Sign("test.note", "note"u8.ToArray(), Audience.Public);
        await _exchange.Records.PublishAsync(Sign("mine", Audience.Private), Sign("ours", circle), note, open);
        Assert.Equal((open.Id, "open"), (Assert.Single(_index.Published).Id, Assert.Single(_gossip.Published).Topic));
    }

    [Fact]
    public async Task Subject_in_constant_use_is_published_about_hourly_and_does_not_delay_another()
    {
        for (var step = 0; step < 24 * 6; step++)
        {
            await _exchange.Records.PublishAsync(Sign("busy"));
            _time.Advance(Hour / 6);
        }

        Assert.InRange(_index.Published.Count, 24, 40);
        await _exchange.Records.PublishAsync(Sign("new"));
        Assert.Equal("new", GetSubject(_index.Published.Last()));
    }

    [Fact]
    public async Task Records_beyond_the_daily_budget_wait_until_it_refills()
    {
        using var exchange = ExchangeFixture.Create(GoldenKeys.CreateIdentity(1).Keys, _index, _gossip, options: new() { TrafficBudgetFactor = 0.01 });
        await exchange.Records.PublishAsync([.. Enumerable.Range(0, 15).Select(i => Sign($"s{i}"))]);
        Assert.Equal(10, _index.Published.Count);
        _time.Advance(TimeSpan.FromDays(1));
        Assert.Equal(15, _index.Published.Count);
    }

    [Fact]
    public async Task Exception_in_a_delayed_publication_is_reported_and_does_not_escape_the_timer()
    {
        var isBroken = false;
        var type = new IndexKind(Type, (record, _) => isBroken ? throw new NotSupportedException() : new(GetKey("a")) { Subject = GetSubject(record) })
        {
            MaxAge = TimeSpan.FromDays(30),
            MaxRecordBytes = 256,
            MaxRecordsPerKey = 8,
        };
        var kind = new RecordKind(type) { PublishDelay = Hour };
        using var exchange = ExchangeFixture.Create(GoldenKeys.CreateIdentity(1).Keys, _index, new FakePubSub(_time, kind));
        await exchange.Records.PublishAsync(Sign("a"));
        isBroken = true;
        _time.Advance(Hour);
        Assert.NotNull(exchange.IndexProblem);

        isBroken = false;
        await exchange.Records.PublishAsync(Sign("b"));
        _time.Advance(Hour);
        Assert.Equal("b", GetSubject(Assert.Single(_index.Published)));
        Assert.Null(exchange.IndexProblem);
    }

    [Fact]
    public async Task Reads_and_topics_never_name_a_member_and_a_topic_is_left_when_its_peer_joins()
    {
        _directory.AddCircle("team", "member");
        await _exchange.WantAsync(Kind, "member", "stranger");
        await _exchange.FetchAsync(Kind, ["member"], TimeSpan.Zero, Hour);
        _exchange.Follow(Kind, "member");
        _exchange.Follow(Kind, "stranger");
        Assert.Equal([GetKey("stranger")], Assert.Single(_index.Queries).Keys);
        Assert.Equal(["stranger"], _gossip.Topics);

        _directory.Set("stranger", PeerRelation.Member);
        Assert.Empty(_gossip.Topics);
    }

    [Fact]
    public async Task Refreshes_get_half_of_the_budget_first_reads_get_all_and_requests_are_not_limited()
    {
        for (var i = 0; i < 2 * ReadsPerDay; i++)
        {
            await _exchange.WantAsync(Kind, $"s{i}");
        }

        Assert.Equal(ReadsPerDay, _index.Queries.Count);
        _index.Queries.Clear();
        await _exchange.FetchAsync(Kind, ["requested"], Hour, Hour);
        _time.Advance(2 * Hour);
        await _exchange.WantAsync(Kind, "s0", "new");
        _time.Advance(24 * Hour);
        await _exchange.WantAsync(Kind, "s1");
        Assert.Equal([GetKey("requested"), GetKey("new"), GetKey("s1")], _index.Queries.SelectMany(query => query.Keys));
    }

    [Fact]
    public async Task Records_that_a_subscriber_fails_to_store_are_read_again_after_a_growing_backoff()
    {
        var attempts = 0;
        using var subscription = _exchange.Subscribe([Type], (_, _) => ++attempts <= 3 ? throw new IOException("The disk is full.") : Task.CompletedTask);
        _index.Publish(Sign("a"));
        foreach (var (i, seconds) in ((int[])[1, 2, 4, 3600]).Index())
        {
            await _exchange.WantAsync(Kind, "a");
            _time.Advance(TimeSpan.FromMilliseconds((seconds * 1000) - 1));
            await _exchange.WantAsync(Kind, "a");
            Assert.Equal((i + 1, i + 1), (attempts, _index.Queries.Count));
            _time.Advance(TimeSpan.FromMilliseconds(1));
        }
    }

    [Fact]
    public async Task Burst_of_subjects_is_read_once_in_a_few_concurrent_batches()
    {
        var (available, subjects) = (new TaskCompletionSource(), Enumerable.Range(0, 20).Select(i => $"s{i}").ToList());
        _index.Available = available.Task;
        var reads = Task.WhenAll(_exchange.WantAsync(Kind, subjects), _exchange.WantAsync(Kind, subjects));
        Assert.Equal(ExchangeLimits.MaxBackgroundReads, _index.Queries.Count);
        available.SetResult();
        await reads;
        Assert.Equal([8, 8, 4], _index.Queries.Select(query => query.Keys.Count));
    }

    [Fact]
    public async Task Spent_traffic_budget_stops_topics_and_background_reads_only()
    {
        _traffic.IsExhausted = true;
        _exchange.Follow(Kind, "a");
        await _exchange.WantAsync(Kind, "a");
        await _exchange.FetchAsync(Kind, ["b"], Hour, Hour);
        Assert.Equal([GetKey("b")], Assert.Single(_index.Queries).Keys);
        Assert.Empty(_gossip.Topics);
    }

    [Fact]
    public void Most_recently_used_topics_are_followed_until_their_own_or_the_shared_budget_is_spent()
    {
        foreach (var subject in (string[])["a", "b", "c"])
        {
            _exchange.Follow(Kind, subject);
            _time.Advance(TimeSpan.FromSeconds(1));
        }

        Assert.Equal(["b", "c"], _gossip.Topics);
        Enumerable.Range(0, 10).ToList().ForEach(_ => _gossip.Deliver("b", Sign("b").Bytes));
        _exchange.Follow(Kind, "b");
        Assert.Equal(["c"], _gossip.Topics);
        _gossip.Deliver("c", Sign("c").Bytes);
        Assert.Empty(_gossip.Topics);
    }

    private static IndexKey GetKey(string subject) => IndexKey.For("test", subject);

    private static string GetSubject(SignedEnvelope record) => Encoding.UTF8.GetString(record.Payload.Span);

    private SignedEnvelope Sign(string subject, Audience? audience = null) =>
        _exchange.Records.Sign(Type, Encoding.UTF8.GetBytes(subject), audience ?? Audience.Public, subject);
}
