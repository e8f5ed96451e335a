using System.Text;
using FsCheck;
using FsCheck.Fluent;
using FsCheck.Xunit;
using Hyperspace.Libp2p.ContentRouting;
using Hyperspace.Libp2p.Kademlia;

namespace Hyperspace.Tests.Libp2p.Kademlia;

public class ValueStoreTests
{
    private static readonly DhtKey Self = DhtKey.From("self"u8);
    private static readonly TimeSpan Ttl = TimeSpan.FromHours(48);

    [Property(MaxTest = 100)]
    public Property Record_store_stays_within_its_count_and_size_limits() => Prop.ForAll(Gen.Choose(0, 500).ArrayOf(80).ToArbitrary(), numbers =>
        {
            var store = new ValueStore(Self, new(10, 100, 10, 100, Ttl));
            foreach (var n in numbers)
            {
                var kept = store.Put(Key(n), new byte[n % 20], DhtTestPeers.Number(n % 3), DhtTestPeers.Start);
                Assert.Equal(kept, store.Get(Key(n), DhtTestPeers.Start) is not null);
                Assert.True(store.Count <= 10 && store.Bytes <= 100);
            }

            var held = numbers.Where(n => store.Get(Key(n), DhtTestPeers.Start) is not null).Distinct().ToList();
            return held.Count == store.Count && held.Sum(n => Key(n).Length + (n % 20)) == store.Bytes;
        });

    [Fact]
    public void Local_records_are_never_evicted_and_never_expire()
    {
        var store = new ValueStore(Self, new(3, 1000, 3, 1000, Ttl));
        store.Put(Key(1), "own"u8, null, DhtTestPeers.Start);
        for (var i = 2; i < 50; i++)
        {
            store.Put(Key(i), "other"u8, DhtTestPeers.Number(1), DhtTestPeers.Start);
        }

        store.Put(Key(1), "newer"u8, DhtTestPeers.Number(1), DhtTestPeers.Start);
        store.Expire(DhtTestPeers.Start + Ttl);
        Assert.Equal(1, store.Count);
        Assert.Equal("newer", Encoding.UTF8.GetString(store.Get(Key(1), DhtTestPeers.Start + Ttl)!.Value.Value.Span));
        Assert.Equal(0, store.Bytes);
    }

    [Fact]
    public void Record_expires_after_its_TTL()
    {
        var store = new ValueStore(Self, new(3, 1000, 3, 1000, Ttl));
        store.Put(Key(1), "v"u8, DhtTestPeers.Number(1), DhtTestPeers.Start);
        Assert.NotNull(store.Get(Key(1), DhtTestPeers.Start + Ttl - TimeSpan.FromTicks(1)));
        Assert.Null(store.Get(Key(1), DhtTestPeers.Start + Ttl));
        store.Expire(DhtTestPeers.Start + Ttl);
        Assert.Equal((0, 0), (store.Count, store.Bytes));
    }

    [Fact]
    public void Value_flood_evicts_only_the_records_of_the_flooding_peer()
    {
        var store = new ValueStore(Self, new(1000, 100_000, 5, 200, Ttl));
        store.Put(Key(1000), "honest"u8, DhtTestPeers.Number(1), DhtTestPeers.Start);
        for (var i = 0; i < 500; i++)
        {
            store.Put(Key(i), new byte[i % 100], DhtTestPeers.Number(2), DhtTestPeers.Start);
            Assert.True(store.Count <= 6 && store.Bytes <= 200 + "k1000honest".Length);
        }

        Assert.NotNull(store.Get(Key(1000), DhtTestPeers.Start));

        // When another peer puts the same key, the record counts toward that peer's quota.
        store.Put(Key(1000), "again"u8, DhtTestPeers.Number(3), DhtTestPeers.Start);
        store.Expire(DhtTestPeers.Start + Ttl);
        Assert.Equal((0, 0), (store.Count, store.Bytes));
    }

    [Fact]
    public void Provider_expires_one_TTL_after_its_last_announcement()
    {
        var store = new ProviderStore(Self, 10, 10, 10, Ttl);
        store.Add(Key(1), Provider(1), DhtTestPeers.Start);
        store.Add(Key(1), Provider(2), DhtTestPeers.Start);
        store.Add(Key(1), Provider(1), DhtTestPeers.Start.AddHours(22));
        Assert.Equal([DhtTestPeers.Number(1), DhtTestPeers.Number(2)], store.Get(Key(1), DhtTestPeers.Start.AddHours(23)).Select(p => p.Peer));
        Assert.Equal([DhtTestPeers.Number(1)], store.Get(Key(1), DhtTestPeers.Start.AddHours(48)).Select(p => p.Peer));
        store.Expire(DhtTestPeers.Start.AddHours(70));
        Assert.Equal(0, store.Count);
    }

    [Property(MaxTest = 100)]
    public Property Provider_store_stays_within_its_limits(int seed)
    {
        var random = new Random(seed);
        var store = new ProviderStore(Self, maxKeys: 8, maxProvidersPerKey: 3, maxKeysPerProvider: 4, Ttl);
        for (var i = 0; i < 200; i++)
        {
            store.Add(Key(random.Next(30)), Provider(random.Next(10)), DhtTestPeers.Start.AddSeconds(i));
            if (random.Next(20) == 0)
            {
                store.Expire(DhtTestPeers.Start.AddSeconds(i) + Ttl - TimeSpan.FromSeconds(random.Next(30)));
            }
        }

        var held = Enumerable.Range(0, 30).Select(k => store.Get(Key(k), DhtTestPeers.Start.AddSeconds(200))).Where(p => p.Count > 0).ToList();
        return (
            held.Count == store.Count
            && store.Count <= 8
            && held.All(p => p.Count <= 3)
            && held.SelectMany(p => p).GroupBy(p => p.Peer).All(g => g.Count() <= 4)
        ).ToProperty();
    }

    private static byte[] Key(int n) => Encoding.UTF8.GetBytes($"k{n}");

    private static PeerAddresses Provider(int n) => new(DhtTestPeers.Number(n), DhtTestPeers.AddressOf(DhtTestPeers.Number(n)));
}
