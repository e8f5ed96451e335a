using System.Collections.Immutable;
using System.Threading.Channels;
using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Network.Indexing;
using Hyperspace.Actors.Network.Replication;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Microsoft.Extensions.DependencyInjection;

namespace Hyperspace.Actors.Network.Records;

/// <summary>
/// The public half of the <see cref="RecordExchange"/>. It sends this peer's stored public records to the index and to gossip as their <see cref="RecordKind"/>
/// describes, and delivers other peers' public records about the subjects that features want. It stores nothing. This type is thread-safe.
/// </summary>
internal sealed class PublicExchange : IDisposable
{
    private const int BatchSize = 64;
    private static readonly TimeSpan PruneInterval = TimeSpan.FromMinutes(1);

    private readonly RecordStore _store;
    private readonly PublicNetwork _network;
    private readonly Dictionary<RecordKind, Route> _routes;
    private readonly ITimer _pruning;
    private readonly CancellationTokenSource _stopping = new();
    private ImmutableList<(IReadOnlyList<string> Types, Func<IReadOnlyList<SignedEnvelope>, CancellationToken, Task> Handler)> _subscribers = [];

    public PublicExchange(IEnumerable<RecordKind> kinds, RecordExchange records, RecordStore store, PublicNetwork network)
    {
        Records = records;
        _store = store;
        _network = network;
        _routes = kinds.ToDictionary(kind => kind, CreateRoute);
        _pruning = network.Time.CreateTimer(_ => Prune(), null, PruneInterval, PruneInterval);
        network.Directory.Changed += Prune;
        records.Published += record => Send(record, (route, entry) => route.Writer.Add(entry), toTopic: true);
    }

    /// <summary>The exchange through which records are published, and through which own and circle records arrive.</summary>
    public RecordExchange Records { get; }

    /// <inheritdoc cref="PublicNetwork.IndexProblem"/>
    public string? IndexProblem => _network.IndexProblem;

    /// <summary>Sends a short-lived public record immediately, without storing it. Its author signs a new one after a restart.</summary>
    public void Announce(SignedEnvelope record, bool toIndex = true, bool toTopic = true) =>
        Send(record, toIndex ? (_, _) => _network.Index.Publish(record) : null, toTopic);

    /// <summary>
    /// Reads some subjects in the background, unless they were read recently or a budget is spent. The task returns the records once the subscribers have
    /// them. It never fails, and does not have to be awaited.
    /// </summary>
    public Task<IReadOnlyList<SignedEnvelope>> WantAsync(RecordKind kind, params IEnumerable<string> subjects) =>
        _routes[kind].Reader!.ReadAsync(subjects, null);

    /// <summary>Like <see cref="WantAsync"/>, but for a request that waits. After the timeout, the result is empty and the read continues.</summary>
    /// <param name="kind">The kind.</param>
    /// <param name="subjects">The subjects.</param>
    /// <param name="maxAge">The age up to which an earlier read is sufficient.</param>
    /// <param name="timeout">The maximum time to wait.</param>
    public async Task<IReadOnlyList<SignedEnvelope>> FetchAsync(RecordKind kind, IEnumerable<string> subjects, TimeSpan maxAge, TimeSpan timeout)
    {
        using var deadline = new CancellationTokenSource(timeout, _network.Time);
        var read = _routes[kind].Reader!.ReadAsync(subjects, maxAge);
        await ((Task)read).WaitAsync(deadline.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return read.IsCompleted ? await read.ConfigureAwait(false) : [];
    }

    /// <summary>Follows a subject's gossip topic for <see cref="FollowRules.Duration"/> from now, while the budgets last.</summary>
    public void Follow(RecordKind kind, string subject) => _routes[kind].Topics!.Follow(subject);

    /// <summary>Reports that a subscriber has discarded a subject's records, so that the subject's next use reads them again.</summary>
    public void Invalidate(RecordKind kind, string subject) => _routes[kind].Reader!.Invalidate(subject);

    /// <summary>
    /// Delivers the valid public records of some types that arrive for wanted and followed subjects. Any peer can be the author, and calls can overlap. If the
    /// handler throws, a later read returns the records again.
    /// </summary>
    public IDisposable Subscribe(IReadOnlyList<string> types, Func<IReadOnlyList<SignedEnvelope>, CancellationToken, Task> handler)
    {
        ImmutableInterlocked.Update(ref _subscribers, list => list.Add((types, handler)));
        foreach (var type in types)
        {
            FindRoute(type)?.Reader?.Invalidate(null);
        }

        return new Releaser(() => ImmutableInterlocked.Update(ref _subscribers, list => list.Remove((types, handler))));
    }

    /// <summary>Republishes this peer's stored records, and then delivers arriving records until the token is canceled.</summary>
    public Task RunAsync(CancellationToken cancellationToken) => Task.WhenAll(_routes.Values.Select(route => RunAsync(route, cancellationToken)));

    /// <summary>Cancels all reads and publications.</summary>
    public Task StopAsync() => _stopping.CancelAsync();

    /// <inheritdoc/>
    public void Dispose()
    {
        _stopping.Cancel();
        _pruning.Dispose();
        _network.Directory.Changed -= Prune;
        foreach (var route in _routes.Values)
        {
            foreach (var observation in route.Observations)
            {
                observation.Dispose();
            }

            route.Writer.Dispose();
            route.Reader?.Dispose();
        }
    }

    private Route CreateRoute(RecordKind kind)
    {
        var writer = new IndexWriter(kind, _network, _stopping.Token);
        var inbox = Channel.CreateBounded<SignedEnvelope>(ExchangeLimits.MaxQueuedRecords);
        var reader = kind.Reads is null ? null : new IndexReader(kind, _network, writer, DeliverAsync, _stopping.Token);
        var topics = kind.Follows is null ? null : new TopicFollower(kind, _network, Receive, _stopping.Token);

        // In a small network, every peer stores every record, so new records take effect without a read.
        var observations = new List<IDisposable>();
        if (reader is not null || kind.DeliversAllSubjects)
        {
            foreach (var type in kind.Types)
            {
                observations.Add(_network.Index.Observe(type.EnvelopeType, Receive));
            }
        }

        return new Route(kind, writer, reader, topics, inbox, observations);

        void Receive(SignedEnvelope record) => inbox.Writer.TryWrite(record);
    }

    private Route? FindRoute(string type) => _routes.Values.FirstOrDefault(route => route.Kind.Types.Any(known => known.EnvelopeType == type));

    private void Prune()
    {
        foreach (var route in _routes.Values.ToList())
        {
            route.Topics?.Prune();
        }
    }

    private void Send(SignedEnvelope record, Action<Route, IndexEntry>? write, bool toTopic)
    {
        if (record.Audience.IsPublic && FindRoute(record.Type) is { } route)
        {
            _ = _network.TryAsync("publish", route.Kind, () =>
            {
                var entry = route.Kind.Place(record, _network.Now) ?? throw new InvalidDataException($"Record {record.Id} is invalid, too large or too old.");
                write?.Invoke(route, entry);
                if (!toTopic || entry.Placement.Topic is not { } topic)
                {
                    return Task.CompletedTask;
                }

                return _network.Gossip.PublishAsync(topic, record.Bytes, _stopping.Token);
            });
        }
    }

    private async Task RunAsync(Route route, CancellationToken stopping)
    {
        var stored = route.Kind.Types.SelectMany(type => _store.FindOwnPublic(type.EnvelopeType, ExchangeLimits.MaxRepublishedRecords));
        await _network.TryAsync("republish", route.Kind, () => Task.Run(Republish, stopping)).ConfigureAwait(false);
        while (await route.Inbox.WaitToReadAsync(stopping).ConfigureAwait(false))
        {
            var batch = new List<SignedEnvelope>();
            while (batch.Count < BatchSize && route.Inbox.TryRead(out var record))
            {
                batch.Add(record);
            }

            await _network.TryAsync("store", route.Kind, () => DeliverWantedAsync(batch)).ConfigureAwait(false);
        }

        void Republish() => route.Writer.AddBacklog(Place(stored));

        Task DeliverWantedAsync(List<SignedEnvelope> records)
        {
            var wanted = Place(records).Where(entry => route.Wants(entry.Placement.Subject));
            return DeliverAsync([.. wanted.Select(entry => entry.Envelope)]);
        }

        List<IndexEntry> Place(IEnumerable<SignedEnvelope> records) =>
            [.. records.DistinctBy(record => record.Id).Select(record => route.Kind.Place(record, _network.Now)).OfType<IndexEntry>()];
    }

    private async Task DeliverAsync(IReadOnlyList<SignedEnvelope> records)
    {
        foreach (var (types, handler) in _subscribers)
        {
            if (records.Where(record => types.Contains(record.Type)).ToList() is { Count: > 0 } matching)
            {
                await handler(matching, _stopping.Token).ConfigureAwait(false);
            }
        }
    }

    private sealed record Route(
        RecordKind Kind,
        IndexWriter Writer,
        IndexReader? Reader,
        TopicFollower? Topics,
        ChannelReader<SignedEnvelope> Inbox,
        List<IDisposable> Observations
    )
    {
        public bool Wants(string subject)
        {
            if (Kind.DeliversAllSubjects || (Reader is not null && Reader.Contains(subject)))
            {
                return true;
            }

            return Topics is not null && Topics.Contains(subject);
        }
    }
}

/// <summary>Connects the exchange to a peer's services and actors.</summary>
internal static class ExchangeExtensions
{
    private static readonly TimeSpan DeliveryTimeout = TimeSpan.FromSeconds(30);

    /// <summary>Registers the <see cref="PublicExchange"/> for some kinds, and their rules for the index.</summary>
    public static IServiceCollection AddPublicExchange(this IServiceCollection services, params IReadOnlyList<RecordKind> kinds)
    {
        foreach (var type in kinds.SelectMany(kind => kind.Types))
        {
            services.AddSingleton(type);
        }

        return services
            .AddSingleton(s => ActivatorUtilities.CreateInstance<PublicNetwork>(s, s.GetRequiredService<PeerOptions>().Learning))
            .AddSingleton(s => new PublicExchange(
                kinds,
                s.GetRequiredService<RecordExchange>(),
                s.GetRequiredService<RecordStore>(),
                s.GetRequiredService<PublicNetwork>()
            ));
    }

    /// <summary>Starts the exchange. Call this method after registering the actors that subscribe to it.</summary>
    public static AkkaConfigurationBuilder WithPublicExchange(this AkkaConfigurationBuilder builder) =>
        builder.WithActors(
            (system, _, resolver) =>
            {
                var exchange = resolver.GetService<PublicExchange>();
                var props = Supervision.RestartAfterStop(system, ActorProps.Create(() => new ExchangeActor(exchange)), "public", replyWhileStopped: null);
                var actor = system.StartChild(Component.Records, props, "exchange");
                CoordinatedShutdown
                    .Get(system)
                    .AddTask(CoordinatedShutdown.PhaseBeforeServiceUnbind, "stop-exchange", async () =>
                    {
                        system.Stop(actor);
                        await exchange.StopAsync().ConfigureAwait(false);
                        return Akka.Done.Instance;
                    });
            }
        );

    /// <summary>Sends a subscription's records to an actor, and waits for any reply.</summary>
    /// <exception cref="IOException">The actor refused the records, so the subscription must deliver them again.</exception>
    public static async Task DeliverAsync(this IActorRef actor, object records, CancellationToken cancellationToken)
    {
        if (await actor.AskAsync<object>(records, DeliveryTimeout, cancellationToken).ConfigureAwait(false) is Refusal refusal)
        {
            throw new IOException(refusal.Message);
        }
    }
}
