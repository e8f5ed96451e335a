using Akka.Actor;
using Akka.Event;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Indexing;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Reputation;
using Hyperspace.Contracts.Transport;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Reputation;

/// <summary>
/// Publishes this peer's ratings, and fetches the ratings of providers that this peer considers or uses. Ratings of the raters themselves are never
/// fetched, because a rater's weight depends only on its published outcomes.
/// </summary>
internal sealed partial class ReputationActor
{
    private const int MaxQueuedNotifications = 256;
    private static readonly TimeSpan BackgroundFetchTimeout = TimeSpan.FromMinutes(1);

    private readonly RatingFetchCache _fetches = new();
    private readonly RatingSubscriptions _subscriptions;
    private PublishedRatings _published = PublishedRatings.Empty;
    private IDisposable? _indexRatings;
    private int _queuedNotifications;
    private int _runningFetches;

    private void RegisterExchangeHandlers()
    {
        Command<Prefetch>(prefetch =>
        {
            Interlocked.Decrement(ref _queuedNotifications);
            FetchInBackground(prefetch.Providers);
        });
        Command<IndexStored>(stored =>
        {
            Interlocked.Decrement(ref _queuedNotifications);
            if (Ratings.ReadVerified(stored.Record, _time.GetUtcNow()) is { } rating && _fetches.Contains(Ratings.GetPayeeKey(rating.Ratee)))
            {
                OnRatings([rating], () => { });
            }
        });
        Command<Fetched>(OnFetched);
        Command<GossipReceived>(message =>
        {
            if (_subscriptions.AddMessage(message.Topic, message.Data.Length))
            {
                UpdateSubscriptions();
                OnRatings([Ratings.Topic.GetRecord(message, _time.GetUtcNow())], () => { });
            }
        });
        Command<GossipSubscribed>(_ => { });
        Command<GossipPublished>(_ => { });
        Command<Refusal>(refusal => Log.Warning("Gossip rejected a rating message: {0}", refusal.Message));
    }

    private void StartExchange()
    {
        var self = Self;
        _currentTrust.PrefetchRequested = providers => Notify(new Prefetch(providers));

        // An index peer receives new ratings anyway. In a small network, they therefore count immediately.
        _indexRatings = _index?.Observe(EnvelopeTypes.Rating, record => Notify(new IndexStored(record)));
        UpdateSubscriptions();
        foreach (var rating in _published.GetRecent(_time.GetUtcNow()).Where(r => Ratings.ReadVerified(r.Envelope, _time.GetUtcNow()) is not null))
        {
            PublishToIndex(rating.Envelope);
        }

        void Notify(object message)
        {
            if (Interlocked.Increment(ref _queuedNotifications) <= MaxQueuedNotifications)
            {
                self.Tell(message, ActorRefs.NoSender);
            }
            else
            {
                Interlocked.Decrement(ref _queuedNotifications);
            }
        }
    }

    /// <summary>
    /// Signs and publishes a rating. Returns false for a public rating that exceeds a publication limit or has timestamps that other peers would reject.
    /// </summary>
    private bool TryPublish(VerifiedReceipt receipt, double value, HybridTime time, RatingScope scope)
    {
        if (!receipt.Audience.IsPublic)
        {
            _ = _circleRecords?.PublishAsync(Ratings.Seal(_identity, receipt, value, time, scope));
            return true;
        }

        var now = _time.GetUtcNow();
        if (!_published.Allows(receipt.Payee, scope, now) || Ratings.ReadVerified(Ratings.Seal(_identity, receipt, value, time, scope), now) is not { } rating)
        {
            return false;
        }

        // Added before it is persisted, because the limits must cover the other ratings of the same write.
        _published = _published.Add(rating);
        PersistFor(ActorRefs.Nobody, new RatingPublished(rating.Envelope.Bytes.ToArray()), _ => SaveSnapshotEvery(EventsPerSnapshot, CreateSnapshot));
        PublishToIndex(rating.Envelope);
        _gossip.Tell(new GossipCommands.Publish(Topics.ReputationFor(receipt.Payee), rating.Envelope.Bytes.ToArray()));

        // Members never read each other's index keys, because that would disclose the circle.
        foreach (var circle in _directory?.Circles ?? [])
        {
            _ = _circleRecords?.PublishAsync(Ratings.Seal(_identity, receipt with { Audience = circle.Audience }, value, time, scope));
        }

        return true;
    }

    private void PublishToIndex(SignedEnvelope rating)
    {
        _index?.Publish(rating);
        _index?.Publish(Ratings.SealAuthorCopy(_identity, rating));
    }

    private void RecoverPublished(byte[] envelope) => _published = Ratings.Read(envelope, out _) is { } rating ? _published.Add(rating) : _published;

    private void OnProviderUsed(string provider)
    {
        if (provider == _state.Self || _state.GetAssignedWeight(provider) is not null)
        {
            return;
        }

        if (_subscriptions.AddCall(provider, _time.GetUtcNow()))
        {
            UpdateSubscriptions();
        }

        FetchInBackground([provider]);
    }

    private void UpdateSubscriptions()
    {
        var (join, leave) = _subscriptions.Update(_time.GetUtcNow());
        foreach (var topic in leave)
        {
            _gossip.Tell(new GossipCommands.Unsubscribe(topic));
        }

        foreach (var topic in join)
        {
            _gossip.Tell(new GossipCommands.Subscribe(topic));
        }
    }

    private void FetchInBackground(IEnumerable<string> providers) =>
        Fetch(providers.Select(Ratings.GetPayeeKey), ReputationLimits.RefreshInterval, ofAuthors: false, request: null);

    private void OnGet(ReputationCommands.Get get)
    {
        var request = new PendingGet(get.PeerId, Sender);
        var isPublic = PeerId.TryParse(get.PeerId, out _) && get.PeerId != _state.Self && _directory?.GetRelation(get.PeerId) != PeerRelation.Member;
        Fetch(isPublic ? [Ratings.GetPayeeKey(get.PeerId)] : [], ReputationLimits.MinFetchInterval, ofAuthors: false, request);
    }

    /// <summary>Reads the keys that are not cached, and then answers the request if there is one.</summary>
    private void Fetch(IEnumerable<IndexKey> keys, TimeSpan maxAge, bool ofAuthors, PendingGet? request)
    {
        if (
            _index is null
            || _runningFetches >= ReputationLimits.MaxConcurrentFetches
            || (request is null && _traffic?.IsExhausted == true)
            || _fetches.Begin(keys, maxAge, isBackground: request is null, _time.GetUtcNow()) is not { Count: > 0 } due
        )
        {
            Answer(request);
            return;
        }

        _runningFetches++;
        ReadAsync(_index, due, request is null ? BackgroundFetchTimeout : ReputationLimits.FetchTimeout)
            .PipeTo(
                Self,
                request?.ReplyTo,
                success: result => new Fetched(due, result, ofAuthors, request, Failure: null),
                failure: e => new Fetched(due, new IndexResult<SignedEnvelope>([], IsComplete: false), ofAuthors, request, e.Message)
            );
    }

    private async Task<IndexResult<SignedEnvelope>> ReadAsync(IIndex index, IReadOnlyList<IndexKey> keys, TimeSpan timeout)
    {
        using var deadline = new CancellationTokenSource(timeout, _time);
        return await index.GetAsync(new IndexQuery(keys, keys.Count * ReputationLimits.MaxFetchBytesPerKey), deadline.Token).ConfigureAwait(false);
    }

    private void OnFetched(Fetched fetched)
    {
        var now = _time.GetUtcNow();
        _runningFetches--;
        _fetches.End(fetched.Keys, fetched.Result.IsComplete, fetched.Request is null ? fetched.Result.Items.Sum(record => record.Bytes.Length) : 0, now);
        if (fetched.Failure is not null)
        {
            Log.Info("Failed to fetch ratings from the index: {0}", fetched.Failure);
        }

        var ratings = fetched.Result.Items.Select(record => Ratings.ReadVerified(record, now)).OfType<VerifiedRating>().ToList();

        // If a response had no room for another rating, free identities may have displaced those of trusted authors.
        var isTruncated =
            !fetched.OfAuthors
            && ratings
                .GroupBy(rating => rating.Ratee, StringComparer.Ordinal)
                .Any(ofPayee => ofPayee.Sum(rating => rating.Envelope.Bytes.Length) > ReputationLimits.MaxFetchBytesPerKey - Ratings.MaxBytes);
        OnRatings(ratings, () =>
            Fetch(isTruncated ? GetTrustedAuthors().Select(Ratings.GetAuthorKey) : [], ReputationLimits.RefreshInterval, ofAuthors: true, fetched.Request)
        );
    }

    private IEnumerable<string> GetTrustedAuthors() =>
        (_directory?.TrustedPeers ?? [])
            .Union(_state.Peers.Keys, StringComparer.Ordinal)
            .Where(peer => peer != _state.Self && _directory?.GetRelation(peer) != PeerRelation.Member && _currentTrust.GetEarnedWeight(peer) > 0)
            .OrderByDescending(_currentTrust.GetEarnedWeight)
            .Take(ReputationLimits.MaxFetchedAuthors);

    private void Answer(PendingGet? request)
    {
        if (request is not null)
        {
            UpdateTrust();
            request.ReplyTo.Tell(ReputationExplainer.Explain(_state, _currentTrust.Table, request.PeerId, _time.GetUtcNow()));
        }
    }

    private sealed record Prefetch(IReadOnlyList<string> Providers);

    private sealed record IndexStored(SignedEnvelope Record);

    private sealed record PendingGet(string PeerId, IActorRef ReplyTo);

    private sealed record Fetched(IReadOnlyList<IndexKey> Keys, IndexResult<SignedEnvelope> Result, bool OfAuthors, PendingGet? Request, string? Failure);
}
