using System.Runtime.CompilerServices;
using System.Security.Cryptography;
using System.Text;
using Akka.Actor;
using Hyperspace.Actors.Transport;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Transport;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.ContentRouting;
using Hyperspace.Libp2p.Kademlia;
using Hyperspace.Tests.Libp2p.Switch;
using Microsoft.Extensions.Logging.Abstractions;

namespace Hyperspace.Tests.Transport;

public class DhtGuardianTests : LongTimeoutTestKit
{
    private static readonly TimeSpan Timeout = HangGuard.Timeout;
    private static readonly KademliaOptions Options = new() { Validators = new Dictionary<string, IRecordValidator> { ["v"] = new AnyValue() } };
    private static readonly byte[] Key = Encoding.ASCII.GetBytes("/v/name");
    private static readonly byte[] Multihash = [0x12, 0x20, .. SHA256.HashData("content"u8)];

    [Fact]
    public async Task Records_providers_and_peers_are_stored_and_found_through_the_actor()
    {
        await using var pair = await Pair.StartAsync();
        var dht = Dht(pair.Routing);
        dht.Tell(new DhtCommands.Put(Key, [1, 2, 3]));
        await ExpectMsgAsync<DhtStored>(m => Assert.Equal(1, m.Peers), Timeout);
        dht.Tell(new DhtCommands.Get(Key));
        await ExpectMsgAsync<DhtValue>(m => Assert.Equal([1, 2, 3], m.Value), Timeout);
        dht.Tell(new DhtCommands.Get(Encoding.ASCII.GetBytes("/v/other")));
        await ExpectMsgAsync<DhtValue>(m => Assert.Null(m.Value), Timeout);
        dht.Tell(new DhtCommands.Provide(Multihash));
        await ExpectMsgAsync<DhtProvided>(m => Assert.Equal(1, m.Peers), Timeout);
        dht.Tell(new DhtCommands.FindProviders(Multihash, 5));
        await ExpectMsgAsync<DhtProviders>(m => Assert.Equal([pair.Here.PeerId.ToString()], m.Peers.Select(p => p.PeerId)), Timeout);
        dht.Tell(new DhtCommands.FindPeer(pair.There.PeerId.ToString()));
        await ExpectMsgAsync<DhtPeer>(m => Assert.NotEmpty(m.Addresses), Timeout);
    }

    [Fact]
    public async Task Provider_records_and_values_survive_an_actor_restart()
    {
        await using var pair = await Pair.StartAsync();
        var dht = Dht(pair.Routing);
        dht.Tell(new DhtCommands.Provide(Multihash));
        await ExpectMsgAsync<DhtProvided>(Timeout);
        dht.Tell(new DhtCommands.Put(Key, [7]));
        await ExpectMsgAsync<DhtStored>(Timeout);

        Sys.ActorSelection("/user/dht/*").Tell(Kill.Instance);

        await AskUntilAsync<DhtProviders>(dht, new DhtCommands.FindProviders(Multihash, 5), m => m.Peers.Count == 1);
        await AskUntilAsync<DhtValue>(dht, new DhtCommands.Get(Key), m => m.Value is [7]);
        var providers = new List<PeerAddresses>();
        await foreach (var provider in pair.RoutingThere.FindProvidersAsync(Multihash, 5))
        {
            providers.Add(provider);
        }

        Assert.Equal([pair.Here.PeerId], providers.Select(p => p.Peer));
    }

    [Fact]
    public async Task Queries_over_the_limit_are_rejected_immediately_and_a_crash_fails_pending_queries()
    {
        var dht = Dht(new StuckRouting());
        var capacity = TransportLimits.MaxConcurrentDhtQueries + TransportLimits.MaxQueuedDhtQueries;
        for (var i = 0; i < capacity + 3; i++)
        {
            dht.Tell(new DhtCommands.Get(Key));
        }

        for (var i = 0; i < 3; i++)
        {
            await ExpectMsgAsync<Refusal>(m => Assert.Equal(ErrorCodes.RateLimited, m.Code), Timeout);
        }

        Sys.ActorSelection("/user/dht/*").Tell(Kill.Instance);
        for (var i = 0; i < capacity; i++)
        {
            await ExpectMsgAsync<Refusal>(m => Assert.Equal(ErrorCodes.Internal, m.Code), Timeout);
        }
    }

    [Fact]
    public async Task Failed_query_returns_a_refusal_and_the_actor_keeps_running()
    {
        await using var pair = await Pair.StartAsync();
        var dht = Dht(pair.Routing);
        dht.Tell(new DhtCommands.Put(Encoding.ASCII.GetBytes("/unknown/name"), [1]));
        await ExpectMsgAsync<Refusal>(m => Assert.Equal(ErrorCodes.InvalidParams, m.Code), Timeout);
        dht.Tell(new DhtCommands.Provide([1, 2, 3]));
        await ExpectMsgAsync<Refusal>(m => Assert.Equal(ErrorCodes.InvalidParams, m.Code), Timeout);
        dht.Tell(new DhtCommands.FindPeer("nobody"));
        await ExpectMsgAsync<Refusal>(m => Assert.Equal(ErrorCodes.InvalidParams, m.Code), Timeout);
        dht.Tell(new DhtCommands.Put(Key, [1]));
        await ExpectMsgAsync<DhtStored>(Timeout);
    }

    private IActorRef Dht(IContentRouting routing) => Sys.ActorOf(Props.Create(() => new DhtGuardian(routing, NullLoggerFactory.Instance)), "dht");

    private static Task AskUntilAsync<T>(IActorRef dht, object command, Func<T, bool> satisfied) =>
        Eventually.TrueAsync(async () => await dht.Ask<object>(command, Timeout) is T response && satisfied(response));

    private sealed class AnyValue : IRecordValidator
    {
        public bool IsValid(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value) => true;

        public int Select(ReadOnlySpan<byte> key, IReadOnlyList<ReadOnlyMemory<byte>> values) => 0;
    }

    /// <summary>Two connected peers that serve the DHT.</summary>
    private sealed class Pair(TestSwitch here, TestSwitch there) : IAsyncDisposable
    {
        public TestSwitch Here => here;

        public TestSwitch There => there;

        public KademliaService Routing { get; } = new(here.Switch, Options);

        public KademliaService RoutingThere { get; } = new(there.Switch, Options);

        public static async Task<Pair> StartAsync()
        {
            var pair = new Pair(await TestSwitch.StartAsync(), await TestSwitch.StartAsync());
            await pair.Here.Switch.DialAsync(pair.There.Address);
            await Eventually.TrueAsync(() => pair.Routing.RoutingTableSize == 1 && pair.RoutingThere.RoutingTableSize == 1);
            return pair;
        }

        public async ValueTask DisposeAsync()
        {
            await Routing.DisposeAsync();
            await RoutingThere.DisposeAsync();
            await here.DisposeAsync();
            await there.DisposeAsync();
        }
    }

    /// <summary>A DHT whose queries never complete unless they are canceled.</summary>
    private sealed class StuckRouting : IContentRouting
    {
        public int RoutingTableSize => 0;

        public async Task<int> ProvideAsync(ReadOnlyMemory<byte> multihash, CancellationToken cancellationToken = default)
        {
            await Task.Delay(System.Threading.Timeout.Infinite, cancellationToken);
            return 0;
        }

        public void Unprovide(ReadOnlyMemory<byte> multihash) { }

        public async IAsyncEnumerable<PeerAddresses> FindProvidersAsync(
            ReadOnlyMemory<byte> multihash,
            int limit,
            [EnumeratorCancellation] CancellationToken cancellationToken = default
        )
        {
            await Task.Delay(System.Threading.Timeout.Infinite, cancellationToken);
            yield break;
        }

        public async Task<int> PutValueAsync(ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value, CancellationToken cancellationToken = default)
        {
            await Task.Delay(System.Threading.Timeout.Infinite, cancellationToken);
            return 0;
        }

        public async Task<ReadOnlyMemory<byte>?> GetValueAsync(ReadOnlyMemory<byte> key, CancellationToken cancellationToken = default)
        {
            await Task.Delay(System.Threading.Timeout.Infinite, cancellationToken);
            return null;
        }

        public async IAsyncEnumerable<ReadOnlyMemory<byte>> SearchValueAsync(
            ReadOnlyMemory<byte> key,
            [EnumeratorCancellation] CancellationToken cancellationToken = default
        )
        {
            await Task.Delay(System.Threading.Timeout.Infinite, cancellationToken);
            yield break;
        }

        public async Task<PeerAddresses?> FindPeerAsync(PeerId peer, CancellationToken cancellationToken = default)
        {
            await Task.Delay(System.Threading.Timeout.Infinite, cancellationToken);
            return null;
        }
    }
}
