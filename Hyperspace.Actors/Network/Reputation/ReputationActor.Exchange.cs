using Akka.Actor;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Reputation;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Network.Reputation;

/// <summary>
/// Signs this peer's ratings, and requests the ratings of providers that this peer considers or uses. Ratings of the raters themselves are never
/// requested, because a rater's weight depends only on its published outcomes.
/// </summary>
internal sealed partial class ReputationActor
{
    private static readonly TimeSpan AuthorsTimeout = TimeSpan.FromSeconds(30);
    private PublishedRatings _published = PublishedRatings.Empty;
    private RecordFeed? _storedRatings;
    private IDisposable? _publicRatings;

    private void StartExchange()
    {
        var self = Self;
        _storedRatings = _exchange.Records.Subscribe([EnvelopeTypes.Rating], self.DeliverAsync);
        _publicRatings = _exchange.Subscribe([EnvelopeTypes.Rating], (records, token) => self.DeliverAsync(new MergeRatings(records), token));
        _currentTrust.RatingsReader = providers => ReadCandidatesAsync(self, providers);
    }

    private void OnRecordsChanged(RecordChanges changes)
    {
        if (changes.Removed.Count > 0)
        {
            _state = _state.WithoutRecords(changes.Removed.ToHashSet().Contains);
        }

        var added = changes.Added.Where(record => !Ratings.IsAuthorCopy(record)).Select(Ratings.ReadVerified).OfType<VerifiedRating>();
        foreach (var rating in added)
        {
            if (rating.Rater == _state.Self)
            {
                if (rating.Envelope.Audience.IsPublic)
                {
                    _published = _published.Add(rating);
                }
            }
            else if (_state.Decide(rating, _time.GetUtcNow()) is { } accepted)
            {
                _state = _state.Apply(accepted);
            }
        }

        ScheduleTrustUpdate();
        Sender.Tell(Akka.Done.Instance);
    }

    /// <summary>Signs and publishes a rating. Returns false if it is refused, exceeds a publication limit, or has dates that the public would reject.</summary>
    private async Task<bool> TryPublishAsync(SignedReceipt receipt, double value, HybridTime time, RatingScope scope)
    {
        List<SignedEnvelope> records = [Ratings.Seal(_identity, receipt, value, time, scope)];
        if (receipt.Audience.IsPublic)
        {
            if (!_published.Allows(receipt.Payee, scope, _time.GetUtcNow()))
            {
                return false;
            }

            if (Ratings.Read(records[0].Bytes, _time.GetUtcNow(), out _) is not { } rating)
            {
                return false;
            }

            // Members never read each other's index keys, because that would disclose the circle.
            var circles = _directory.Circles.Select(circle => circle.Audience).Where(_exchange.Records.CanWrite);
            records.Add(Ratings.SealAuthorCopy(_identity, rating.Envelope));
            records.AddRange(circles.Select(circle => Ratings.Seal(_identity, receipt with { Audience = circle }, value, time, scope)));
            _published = _published.Add(rating);
        }

        var reply = await _exchange.Records.PublishAsync(records).ConfigureAwait(false);
        return !reply.IsRefused;
    }

    private void OnGet(ReputationCommands.Get get)
    {
        // After a start, both views are still loading. The peer's start sends this request, so the first trust table includes them too.
        var stored = Task.WhenAll(_storedRatings!.WaitAsync(), _outcomes.WaitAsync());
        var fetched = ReadAsync(Self, PeerId.TryParse(get.PeerId, out _) ? [get.PeerId] : [], isRequested: true);
        Task.WhenAll(stored, fetched).PipeTo(Self, Sender, () => new Explain(get.PeerId));
    }

    private void OnGetTrustedAuthors()
    {
        var authors = _directory
            .TrustedPeers.Union(_state.Peers.Keys, StringComparer.Ordinal)
            .Where(peer => _directory.GetRelation(peer) != PeerRelation.Member && _currentTrust.GetEarnedWeight(peer) > 0)
            .OrderByDescending(_currentTrust.GetEarnedWeight)
            .Take(ReputationLimits.MaxFetchedAuthors);
        Sender.Tell(new TrustedAuthors([.. authors]));
    }

    // Runs outside the actor, and therefore must not read its state.
    private async Task<bool> ReadCandidatesAsync(IActorRef self, IReadOnlyList<string> providers)
    {
        if (!await ReadAsync(self, providers, isRequested: false).ConfigureAwait(false))
        {
            return false;
        }

        // The request updates the trust table without the usual delay.
        await self.AskAsync<object>(new ReputationCommands.GetReputations([]), AuthorsTimeout).ConfigureAwait(false);
        return true;
    }

    // Runs outside the actor. Returns whether any rating arrived.
    private async Task<bool> ReadAsync(IActorRef self, IReadOnlyList<string> payees, bool isRequested)
    {
        var records = await ReadSubjectsAsync(payees, ReputationLimits.MinFetchInterval).ConfigureAwait(false);

        // If a response had no room for another rating, free identities may have displaced those of trusted authors.
        var sizes = records.AggregateBy(record => Ratings.ReadVerified(record)!.Ratee, 0, (bytes, record) => bytes + record.Bytes.Length);
        if (sizes.Any(size => size.Value > ReputationLimits.MaxFetchBytesPerKey - Ratings.MaxBytes))
        {
            var authors = await self.AskAsync<TrustedAuthors>(new GetTrustedAuthors(), AuthorsTimeout).ConfigureAwait(false);
            await ReadSubjectsAsync(authors.PeerIds.Select(author => Ratings.ByAuthor + author), ReputationLimits.RefreshInterval).ConfigureAwait(false);
        }

        return records.Count > 0;

        Task<IReadOnlyList<SignedEnvelope>> ReadSubjectsAsync(IEnumerable<string> subjects, TimeSpan maxAge) =>
            isRequested ? _exchange.FetchAsync(Ratings.Kind, subjects, maxAge, ReputationLimits.FetchTimeout) : _exchange.WantAsync(Ratings.Kind, subjects);
    }

    private sealed record Explain(string PeerId);

    private sealed record GetTrustedAuthors;

    private sealed record TrustedAuthors(IReadOnlyList<string> PeerIds);
}
