using Hyperspace.Actors.Network.Indexing;
using Hyperspace.Actors.Network.Replication;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Contracts.Circles;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Tools.Discovery;

/// <summary>Looks up search terms in the index, and loads the records of the best providers into the store. This type is thread-safe.</summary>
/// <param name="peer">The peer's services.</param>
/// <param name="store">The store of records.</param>
/// <param name="fetcher">Reads records from the index.</param>
/// <param name="isFollowed">Returns whether a provider reports its changes to this peer.</param>
/// <param name="traffic">The budget for background traffic.</param>
/// <param name="salt">A random number that breaks ties between providers.</param>
internal sealed class ProviderSearch(
    PeerServices peer,
    CapabilityStore store,
    CapabilityFetcher fetcher,
    Func<PeerId, bool> isFollowed,
    ITrafficBudget traffic,
    uint salt
)
{
    private const int MaxRememberedQueries = 1024;
    private const int MaxConcurrentLookups = 64;

    private readonly Lock _gate = new();
    private readonly Dictionary<string, Task> _inFlight = [];
    private readonly Dictionary<string, DateTimeOffset> _searched = [];
    private readonly HashSet<string> _uncontested = [];
    private readonly ExchangeBudget _refreshes = new(DiscoveryLimits.MaxRefreshesPerDay);
    private Dictionary<PeerId, DateTimeOffset> _trustedReads = [];

    /// <summary>Returns whether a lookup of the same terms completed within <see cref="DiscoveryLimits.RefreshInterval"/>.</summary>
    public bool IsRecent(IReadOnlyList<IndexKey> terms)
    {
        lock (_gate)
        {
            return _searched.TryGetValue(GetName(terms), out var at) && (peer.Time.GetUtcNow() - at).Duration() < DiscoveryLimits.RefreshInterval;
        }
    }

    /// <summary>
    /// Returns whether the competing providers of some terms are known. That is the case after a lookup of any age, or if the first responses of a running
    /// lookup name a single provider.
    /// </summary>
    public bool KnowsCompetitors(IReadOnlyList<IndexKey> terms)
    {
        var name = GetName(terms);
        lock (_gate)
        {
            return terms.Count == 0 || _searched.ContainsKey(name) || _uncontested.Contains(name);
        }
    }

    /// <summary>Starts a lookup in the background, unless the same lookup is recent or a budget is spent.</summary>
    public void Refresh(IReadOnlyList<IndexKey> terms)
    {
        if (terms.Count == 0 || IsRecent(terms) || traffic.IsExhausted || !HasNeighbors)
        {
            return;
        }

        lock (_gate)
        {
            var now = peer.Time.GetUtcNow();
            if (!_inFlight.ContainsKey(GetName(terms)) && _refreshes.Covers(1, now))
            {
                _refreshes.Spend(1, now);
                LookUpAsync(terms).LogFailure(peer.Log, "look up providers");
            }
        }
    }

    /// <summary>Looks up some terms. The task completes when the index peers have responded. Concurrent lookups of the same terms are shared.</summary>
    public Task LookUpAsync(IReadOnlyList<IndexKey> terms)
    {
        var name = GetName(terms);
        lock (_gate)
        {
            if (_inFlight.TryGetValue(name, out var lookup))
            {
                return lookup;
            }

            if (terms.Count == 0 || _inFlight.Count >= MaxConcurrentLookups)
            {
                return Task.CompletedTask;
            }

            lookup = Task.Run(() => RunAsync(name, terms));
            _inFlight[name] = lookup;
            return lookup;
        }
    }

    /// <summary>
    /// Reads the records of individually trusted peers that are neither connected nor cached. Otherwise, a search could return a stranger's cached tool and
    /// miss a trusted peer's tool. Each peer is read at most once per <see cref="DiscoveryLimits.FollowInterval"/>.
    /// </summary>
    public Task ReadTrustedAsync()
    {
        if (!HasNeighbors)
        {
            return Task.CompletedTask;
        }

        var now = peer.Time.GetUtcNow();
        var connected = peer.Switch.ConnectedPeers;
        var missing = GetTrusted().Where(other => !connected.Contains(other) && !HasLiveRecord(other, now)).ToList();
        lock (_gate)
        {
            _trustedReads = _trustedReads.Where(read => (now - read.Value).Duration() < DiscoveryLimits.FollowInterval).ToDictionary();
            missing = [.. missing.Where(other => !_trustedReads.ContainsKey(other)).Take(DiscoveryLimits.MaxTrustedReads - _trustedReads.Count)];
            foreach (var other in missing)
            {
                _trustedReads[other] = now;
            }
        }

        return missing.Count == 0 ? Task.CompletedTask : fetcher.ReadIndexAsync([.. missing.Select(ProviderIndex.GetKey)]);
    }

    private bool HasNeighbors => peer.Switch.ConnectedPeers.Count + peer.Switch.LimitedPeers.Count > 0;

    private bool HasLiveRecord(PeerId other, DateTimeOffset now) => store.Find(other)?.Record.LiveUntil > now;

    private static string GetName(IReadOnlyList<IndexKey> terms) => string.Join(' ', terms.Select(term => term.Value));

    private IEnumerable<PeerId> GetTrusted() => Parse(peer.Directory.TrustedPeers.Where(id => peer.Directory.GetRelation(id) == PeerRelation.Trusted));

    private static IEnumerable<PeerId> Parse(IEnumerable<string> ids) => ids.Select(id => PeerId.TryParse(id, out var other) ? other : null).OfType<PeerId>();

    private async Task RunAsync(string name, IReadOnlyList<IndexKey> terms)
    {
        var isComplete = false;
        try
        {
            var hasNeighbors = HasNeighbors;
            isComplete = await LoadAsync(terms).ConfigureAwait(false) && hasNeighbors;
        }
        finally
        {
            lock (_gate)
            {
                _inFlight.Remove(name);
                _uncontested.Remove(name);
                if (isComplete)
                {
                    _searched[name] = peer.Time.GetUtcNow();
                }

                if (_searched.Count > MaxRememberedQueries)
                {
                    _searched.Remove(_searched.MinBy(query => query.Value).Key);
                }
            }
        }
    }

    private async Task<bool> LoadAsync(IReadOnlyList<IndexKey> terms)
    {
        var self = ProviderIndex.GetKey(peer.Identity.PeerId);
        (IndexKey Key, Task<IndexResult<PeerCapabilities>> Read)? early = null;
        var postings = await peer.Index.SearchAsync(terms, ReadSoleProvider, CancellationToken.None).ConfigureAwait(false);
        var trusted = GetTrusted().Concat(Parse(peer.Directory.Circles.SelectMany(circle => circle.Members))).Select(ProviderIndex.GetKey).ToHashSet();
        var cached = store.Current.All.ToLookup(known => known.Record.Key);
        var candidates = DiscoveryTerms
            .RankProviders(postings.Items, salt)
            .Where(provider => provider.Key != early?.Key && IsMissing(provider, cached[provider.Key]))
            .Select(provider => provider.Key)
            .OrderByDescending(trusted.Contains);

        // Postings outlive their providers, and index peers can invent them.
        var isComplete = postings.IsComplete;
        foreach (var keys in candidates.Chunk(DiscoveryLimits.MaxProvidersPerRead).Take(DiscoveryLimits.MaxReadsPerSearch))
        {
            var records = await fetcher.ReadIndexAsync(keys).ConfigureAwait(false);
            isComplete &= records.IsComplete;
            if (records.Items.Count > 0)
            {
                break;
            }
        }

        if (early is { } started)
        {
            var earlyRecords = await started.Read.ConfigureAwait(false);
            isComplete &= earlyRecords.IsComplete;
        }

        return isComplete;

        // The slower index peers may need new connections, so a provider that alone matches is read without waiting for them.
        void ReadSoleProvider(IReadOnlyCollection<TermPosting> partial)
        {
            NoteCompetition(GetName(terms), partial.DistinctBy(posting => posting.Key).Count());
            if (early is not null || DiscoveryTerms.RankProviders(partial, salt) is not [var best, ..])
            {
                return;
            }

            var hasUniqueTerm = best.Any(term => partial.Count(posting => posting.Term == term) == 1);
            if (hasUniqueTerm && IsMissing(best, store.Current.All.Where(known => known.Record.Key == best.Key)))
            {
                early = (best.Key, fetcher.ReadIndexAsync([best.Key]));
            }
        }

        bool IsMissing(IGrouping<IndexKey, IndexKey> provider, IEnumerable<CachedCapabilities> records) =>
            provider.Key != self && !records.Any(known => IsCurrent(known, provider));
    }

    private void NoteCompetition(string name, int providerCount)
    {
        lock (_gate)
        {
            _uncontested.Remove(name);
            if (providerCount == 1 && _inFlight.ContainsKey(name))
            {
                _uncontested.Add(name);
            }
        }
    }

    private bool IsCurrent(CachedCapabilities known, IEnumerable<IndexKey> matched)
    {
        if (known.Record.LiveUntil <= peer.Time.GetUtcNow())
        {
            return false;
        }

        var isFresh = (peer.Time.GetUtcNow() - known.ReceivedAt).Duration() < DiscoveryLimits.RefreshInterval;
        if (!isFresh && !isFollowed(known.Record.Peer))
        {
            return false;
        }

        // A posting for a term that the cached record lacks shows that the provider has changed.
        var knownTerms = DiscoveryTerms.ForProvider(known.Record.Tools, known.Record.Described, known.Record.Models);
        return !matched.Except(knownTerms).Any();
    }
}
