using System.Collections.Concurrent;
using System.Threading.Channels;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Indexing;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Runtime.Persistence.Sqlite;
using Hyperspace.Contracts.Transport;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Keys;
using Hyperspace.Libp2p.PubSub;
using Hyperspace.Tests.Circles;
using Hyperspace.Tests.Learning;
using Hyperspace.Tests.Replication;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Logging.Abstractions;

namespace Hyperspace.Tests.Records;

/// <summary>Creates the real record exchange for tests that run without a whole peer.</summary>
internal static class ExchangeFixture
{
    /// <summary>Adds both halves of the exchange. The members of the directory's circles may write.</summary>
    public static IServiceCollection AddExchange(this IServiceCollection services, FakePubSub gossip)
    {
        services.TryAddSingleton<ITrafficBudget, SwitchableTrafficBudget>();
        services.TryAddSingleton<ISwitch>(s => new LoopbackNetwork().Join(s.GetRequiredService<PeerIdentity>().PeerId));
        var create = services.AddRecords().Last(service => service.ServiceType == typeof(RecordExchange)).ImplementationFactory!;
        return services
            .AddSingleton(s => Follow((RecordExchange)create(s), s.GetRequiredService<IPeerDirectory>(), s.GetRequiredService<PeerIdentity>().PeerId))
            .AddSingleton<IGossip>(gossip)
            .AddPublicExchange(gossip.Kinds);
    }

    public static PublicExchange Create(
        KeyPair keys,
        IIndex index,
        FakePubSub gossip,
        IPeerDirectory? directory = null,
        ITrafficBudget? traffic = null,
        LearningOptions? options = null
    )
    {
        var (time, network) = (gossip.Time, new LoopbackNetwork().Join(keys.PeerId));
        var store = new RecordStore(SqliteFile.InMemory, keys.PeerId.ToString(), time);
        var records = Follow(
            new RecordExchange(store, keys, new HybridClock(time), time, NullLogger.Instance),
            directory ??= new FakePeerDirectory(),
            keys.PeerId
        );
        traffic ??= new SwitchableTrafficBudget();
        return new(gossip.Kinds, records, store, new(index, gossip, network, directory, traffic, options ?? new(), time, NullLogger<PublicExchange>.Instance));
    }

    public static Validation Validate(this RecordKind kind, string topic, ReadOnlyMemory<byte> data, DateTimeOffset now) =>
        kind.Validate(new PubSubMessage(topic, null!, null!, 1, data, default), now);

    private static RecordExchange Follow(RecordExchange records, IPeerDirectory directory, PeerId self)
    {
        directory.Changed += Update;
        Update();
        return records;

        void Update() => records.SetCircles(directory.Circles.Select(c => new CircleAuthors(c.Id) { Writers = c.Members.Append(self.ToString()).ToHashSet() }));
    }
}

/// <summary>Gossip without a network. It lists the peer's calls as <see cref="GossipCommands"/>, and validates the messages that a test delivers.</summary>
internal sealed class FakePubSub(TimeProvider time, params IReadOnlyList<RecordKind> kinds) : IGossip
{
    private readonly ConcurrentDictionary<string, Action<GossipReceived>> _handlers = new();
    private readonly Channel<object> _calls = Channel.CreateUnbounded<object>();

    public TimeProvider Time => time;

    public IReadOnlyList<RecordKind> Kinds => kinds;

    public ConcurrentQueue<GossipCommands.Publish> Published { get; } = new();

    public IReadOnlyCollection<string> Topics => [.. _handlers.Keys.Order(StringComparer.Ordinal)];

    /// <summary>Waits for the next call of a type, and skips the others.</summary>
    public Task<T> NextAsync<T>() => _calls.Reader.ReadAllAsync().OfType<T>().FirstAsync().AsTask().WaitAsync(HangGuard.Timeout);

    public void Deliver(string topic, ReadOnlyMemory<byte> data)
    {
        var message = new PubSubMessage(topic, null!, null!, 1, data, default);
        if (kinds.Any(kind => kind.Validate(message, time.GetUtcNow()) == Validation.Accept))
        {
            _handlers.GetValueOrDefault(topic)?.Invoke(new(topic, "", data.ToArray()) { Record = message.ValidatorData });
        }
    }

    public IDisposable Subscribe(string topic, Action<GossipReceived> handler)
    {
        _handlers[topic] = handler;
        _calls.Writer.TryWrite(new GossipCommands.Subscribe(topic));
        return new Releaser(() =>
        {
            _handlers.TryRemove(topic, out _);
            _calls.Writer.TryWrite(new GossipCommands.Unsubscribe(topic));
        });
    }

    public Task PublishAsync(string topic, ReadOnlyMemory<byte> data, CancellationToken cancellationToken = default)
    {
        var call = new GossipCommands.Publish(topic, data.ToArray());
        Published.Enqueue(call);
        _calls.Writer.TryWrite(call);
        return Task.CompletedTask;
    }
}
