using FsCheck.Xunit;
using Google.Protobuf;
using Hyperspace.Actors.Circles.Records;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Persistence.Sqlite;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p.Keys;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Circles;

public sealed class CircleRecordStoreTests
{
    private static readonly string Circle = new('a', 64);
    private static readonly KeyPair Ada = KeyPair.Generate();
    private static readonly KeyPair Bob = KeyPair.Generate();

    [Property(MaxTest = 30)]
    public void Latest_record_of_each_author_and_slot_wins_in_any_order(int seed)
    {
        SignedEnvelope[] winners = [Seal(Ada, 3, "a"), Seal(Ada, 1, "b"), Seal(Bob, 1, "a"), Seal(Ada, 4), Seal(Ada, 5)];
        SignedEnvelope[] all = [.. winners, .. winners, Seal(Ada, 1, "a"), Seal(Ada, 2, "a")];
        new Random(seed).Shuffle(all);
        using var store = new CircleRecordStore(SqliteFile.InMemory);

        Array.ForEach(all, record => store.Put(Circle, [record]));

        Assert.Equal(winners.Select(record => record.Id).Order(), ReadAll(store).Select(record => record.Id).Order());
        Assert.All(all, record => Assert.True(store.GetKnownIds(Circle).Contains(Convert.FromHexString(record.Id))));
    }

    [Fact]
    public void Member_that_floods_the_circle_evicts_only_its_own_records()
    {
        using var store = new CircleRecordStore(SqliteFile.InMemory, maxBytes: 10_000);
        var oldest = Seal(Ada, 1);

        store.Put(Circle, [oldest, .. Enumerable.Range(2, 200).Select(time => Seal(Bob, time))]);

        Assert.InRange(ReadAll(store).Sum(record => record.Bytes.Length), 5_000, 10_000);
        Assert.Contains(ReadAll(store), record => record.Id == oldest.Id);
    }

    [Fact]
    public async Task Feed_retries_a_failed_batch_and_resumes_from_its_saved_position()
    {
        using var store = new CircleRecordStore(SqliteFile.InMemory);
        var (time, delivered) = (new FakeTimeProvider(), new System.Collections.Concurrent.ConcurrentQueue<ulong>());
        async Task RunFeedAsync(int deliveries)
        {
            using var feed = new CircleRecordFeed(
                store,
                "consumer",
                ["test"],
                (records, _) =>
                {
                    delivered.Enqueue(records.Single().Time.WallMs);
                    return delivered.Count == 1 ? throw new IOException("The disk is full.") : Task.CompletedTask;
                },
                time,
                NullLogger.Instance
            );
            _ = feed.RunAsync();
            feed.Notify();
            await Eventually.TrueAsync(() =>
            {
                time.Advance(TimeSpan.FromSeconds(1));
                return delivered.Count == deliveries && store.GetPosition("consumer") == deliveries - 1;
            });
        }

        store.Put(Circle, [Seal(Ada, 1)]);
        await RunFeedAsync(deliveries: 2);
        store.Put(Circle, [Seal(Ada, 2)]);
        await RunFeedAsync(deliveries: 3);

        Assert.Equal([1ul, 1, 2], delivered.ToArray());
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

    [Fact]
    public async Task Record_that_always_fails_does_not_stall_the_feed_and_is_delivered_once_it_can_be()
    {
        using var store = new CircleRecordStore(SqliteFile.InMemory);
        var (time, delivered, poison) = (new FakeTimeProvider(), new System.Collections.Concurrent.ConcurrentQueue<ulong>(), 2UL);
        using var feed = new CircleRecordFeed(store, "consumer", ["test"], HandleAsync, time, NullLogger.Instance);
        _ = feed.RunAsync();
        store.Put(Circle, [Seal(Ada, 1), Seal(Ada, 2), Seal(Ada, 3)]);
        feed.Notify();
        await Eventually.TrueAsync(() => delivered.Count == 2);
        store.Put(Circle, [Seal(Ada, 4)]);
        feed.Notify();
        await Eventually.TrueAsync(() => delivered.Count == 3);
        Assert.Equal(1, store.GetPosition("consumer"));

        Volatile.Write(ref poison, 0);
        await Eventually.TrueAsync(() =>
        {
            time.Advance(TimeSpan.FromSeconds(1));
            return store.GetPosition("consumer") == 4;
        });
        Assert.Equal([1UL, 3UL, 4UL, 2UL], delivered.ToArray());

        Task HandleAsync(IReadOnlyList<SignedEnvelope> records, CancellationToken _)
        {
            var times = records.Select(record => record.Time.WallMs).ToList();
            (times.Contains(Volatile.Read(ref poison)) ? throw new InvalidDataException("Poison.") : times).ForEach(delivered.Enqueue);
            return Task.CompletedTask;
        }
    }

    [Fact]
    public void Only_a_record_that_was_just_signed_replaces_a_version_from_the_future()
    {
        using var store = new CircleRecordStore(SqliteFile.InMemory);
        store.Put(Circle, [Seal(Ada, int.MaxValue, "a")]);
        Assert.False(store.Put(Circle, [Seal(Ada, 1, "a")]));
        Assert.True(store.Put(Circle, [Seal(Ada, 2, "a")], isJustSigned: true));
        Assert.False(store.Put(Circle, [Seal(Ada, 1, "a")], isJustSigned: true));
    }

    private static IReadOnlyList<SignedEnvelope> ReadAll(CircleRecordStore store) => store.Read(["test"], 0, 1000).Records;

    private static SignedEnvelope Seal(KeyPair author, int time, string slot = "") =>
        SignedEnvelope.Seal(author, "test", new byte[8], new HybridTime((ulong)time, 0), null, Audience.ForCircle(Circle), slot);
}
