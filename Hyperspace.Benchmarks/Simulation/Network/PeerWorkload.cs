using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Learning.Sharing;
using Hyperspace.Actors.Matrix;
using Hyperspace.Actors.Micropayments.Ledger;
using Hyperspace.Actors.Network.Indexing;
using Hyperspace.Actors.Network.Replication;
using Hyperspace.Actors.Network.Reputation;
using Hyperspace.Actors.Tools.Discovery;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Benchmarks.Simulation.Network;

/// <summary>
/// The index operations and calls that the product makes for a search, a paid call, a run and a price change. Intervals and sizes come from the product's
/// limits. Its daily budgets are not applied, so they can only lower a real peer's traffic.
/// </summary>
internal sealed class PeerWorkload(SimulatedInternet internet, IndexDriver index)
{
    private const int ToolsPerSeller = 10;
    private const int WordsPerTool = 16;
    private const int Vocabulary = 20_000;
    private const int HistoryBlockBytes = 4000;

    private static readonly TimeSpan Hour = TimeSpan.FromHours(1);

    private Random Random => internet.Random;

    /// <summary>Handles a new neighbor: adds a server to the routing table, and follows the record of a peer that stays connected.</summary>
    public void OnIdentified(SimulatedPeer peer, SimulatedPeer other)
    {
        if (other.IsServer)
        {
            internet.MarkSeen(peer, other);
            index.SyncNext(peer);
        }

        if (peer.Connections.GetValueOrDefault(other) == long.MaxValue)
        {
            internet.Call(peer, other, Purpose.Search, 0, other.Tools.Count > 0 ? WireSizes.CapabilityRecord : WireSizes.EmptyCapabilityRecord);
            TryStart(peer, ProviderIndex.GetKey(other.Self), 'c', DiscoveryLimits.FollowInterval);
        }
    }

    /// <summary>Starts a peer with a new identity and no state.</summary>
    public void Join(SimulatedPeer peer, SimulatedPeer bootstrap)
    {
        internet.MarkSeen(peer, bootstrap);
        index.Start(peer, isNew: true);
        if (peer.Tools.Count > 0)
        {
            Array.ForEach(CreateOffer(peer), entry => index.Publish(peer, entry, Purpose.Publishing));
            StartRenewals(peer, isNew: true);
        }
    }

    /// <summary>Gives a peer ten tools. Each name has a word that no other tool has, and all other words follow Zipf's law.</summary>
    public void CreateTools(SimulatedPeer seller) =>
        seller.Tools = [
            .. Enumerable
                .Range(0, ToolsPerSeller)
                .Select(i => new ToolDefinition(
                    $"{Spell(Vocabulary + (seller.Number * ToolsPerSeller) + i)}_{Spell(SampleZipf(Vocabulary))}",
                    string.Join(' ', Enumerable.Range(0, WordsPerTool).Select(_ => Spell(SampleZipf(Vocabulary)))),
                    [],
                    "{}",
                    default(Amount)
                )),
        ];

    /// <summary>Returns a seller's record, digest and term list.</summary>
    public IndexEntry[] CreateOffer(SimulatedPeer seller) => [CreateRecord(seller), CreateDigest(seller), CreateTermList(seller)];

    /// <summary>Returns the ratings and sums that a seller has after some weeks, when its keys are full. Each block stands for several small records.</summary>
    public IEnumerable<IndexEntry> CreateHistory(SimulatedPeer seller) =>
        CreateBlocks(Ratings.Kind.Types[0], GetRatingsKey(seller), WireSizes.Rating)
            .Concat(seller.Tools.SelectMany(tool => CreateBlocks(MatrixRecords.Kind.Types[0], GetSumsKey(seller, tool), WireSizes.Sums)));

    /// <summary>Renews a seller's digest and term list on the product's schedule.</summary>
    public void StartRenewals(SimulatedPeer seller, bool isNew)
    {
        Repeat(DiscoveryLimits.DigestInterval, CreateDigest);
        Repeat(DiscoveryLimits.TermListInterval, CreateTermList);

        void Repeat(TimeSpan interval, Func<SimulatedPeer, IndexEntry> create)
        {
            internet.Time.Schedule((long)(interval.TotalMilliseconds * (isNew ? 1 : Random.NextDouble())), Renew);

            void Renew()
            {
                if (seller.IsOnline)
                {
                    index.Publish(seller, create(seller), Purpose.Publishing);
                    internet.Time.Schedule((long)interval.TotalMilliseconds, Renew);
                }
            }
        }
    }

    /// <summary>Searches for a tool by its name and two words of its description, and reports whether the seller's live record arrived.</summary>
    public void Search(SimulatedPeer peer, SimulatedPeer seller, ToolDefinition tool, Action<bool> done)
    {
        var query = $"{tool.Name.Replace('_', ' ')} {string.Join(' ', tool.Description.Split(' ')[..2])}";
        var search = new SearchOperation(peer.Node, DiscoveryTerms.ForQuery(query, []), internet.Now);
        var wanted = ProviderIndex.GetKey(seller.Self);
        index.Run(peer, search, Purpose.Search, () =>
        {
            var ranked = DiscoveryTerms.RankProviders(search.Postings, (uint)peer.Number).Select(provider => provider.Key).ToList();
            List<IndexKey> keys = [.. ranked.Where(key => !IsRecent(peer, key, 'c')).Take(DiscoveryLimits.MaxProvidersPerRead)];
            var isCached = IsRecent(peer, wanted, 'c');
            var read = new GetOperation(peer.Node, ProviderIndex.CreateQuery(keys, []), internet.Now);
            index.Run(peer, read, Purpose.Search, () =>
            {
                List<SimulatedPeer> live = [.. read.Entries.GroupBy(e => e.Envelope.Author).Where(g => g.Count() == 2).Select(g => internet.Find(g.Key))];
                live.ForEach(provider => TryStart(peer, ProviderIndex.GetKey(provider.Self), 'c', DiscoveryLimits.RefreshInterval));
                done(isCached || live.Contains(seller));
                FetchEvidence(peer, [.. live.Prepend(seller).Distinct()], tool);
            });
        });
    }

    /// <summary>Makes a paid call, follows the seller, and publishes the rating, the sums and the settlement.</summary>
    public void Call(SimulatedPeer peer, SimulatedPeer seller, ToolDefinition tool)
    {
        internet.Call(peer, seller, Purpose.Calls, WireSizes.PaidRequest, WireSizes.PaidResponse, () =>
        {
            if (!seller.Followers.Contains(peer))
            {
                seller.Followers.Add(peer);
                internet.Call(peer, seller, Purpose.Calls, WireSizes.Contact, WireSizes.Digest);
            }

            if (TryStart(peer, GetRatingsKey(seller), 'p', ReputationLimits.AutomaticRatingInterval))
            {
                Publish(peer, Ratings.Kind.Types[0], new(GetRatingsKey(seller)), WireSizes.Rating, Purpose.Calls);
                Publish(peer, Ratings.Kind.Types[0], new(IndexKey.For("rater", $"{peer.Self}"), $"{seller.Number}"), WireSizes.Rating, Purpose.Calls);
                SimulatedInternet.Gossip(peer, p => p == seller || IsRecent(p, GetRatingsKey(seller), 's'), Purpose.Calls, WireSizes.Rating);
            }

            TryStart(peer, GetRatingsKey(seller), 's', ReputationLimits.FollowDuration);
            Publish(peer, MatrixRecords.Kind.Types[0], new(GetSumsKey(seller, tool)), WireSizes.Sums, Purpose.Calls);
            Settle(peer, seller);
            Settle(seller, peer);
        });
    }

    /// <summary>Reads the runs of a task type, and publishes an outline unless enough other authors have.</summary>
    public void Run(SimulatedPeer peer, int taskType)
    {
        var key = IndexKey.For("runs", $"type-{taskType}");
        var read = new GetOperation(peer.Node, new IndexQuery(TryStart(peer, key, 'g', Hour) ? [key] : [], RunExchangeLimits.MaxPullBytes / 2), internet.Now);
        TryStart(peer, key, 's', RunExchangeLimits.TopicIdleTimeout);
        SimulatedInternet.Gossip(peer, other => IsRecent(other, key, 's'), Purpose.Runs, WireSizes.Outline);
        index.Run(peer, read, Purpose.Runs, () =>
        {
            if (read.Entries.DistinctBy(entry => entry.Envelope.Author).Count() < ExchangeLimits.SaturationAuthors)
            {
                Publish(peer, TaskTypeRecords.Kind.Types[0], new(key, $"{internet.Time.Now}"), WireSizes.Outline, Purpose.Runs);
            }
        });
    }

    /// <summary>Publishes a new record and notifies the followers, which fetch it. Reports the delay of each follower, in milliseconds.</summary>
    public void ChangePrice(SimulatedPeer seller, Action<long> onVisible)
    {
        var changedAt = internet.Time.Now;
        index.Publish(seller, CreateRecord(seller), Purpose.Publishing);
        index.Publish(seller, CreateDigest(seller), Purpose.Publishing);
        foreach (var follower in seller.Followers.Where(follower => follower.IsOnline).TakeLast(DiscoveryLimits.MaxFollowers))
        {
            internet.Call(seller, follower, Purpose.Calls, WireSizes.Digest, 0, () =>
                internet.Call(follower, seller, Purpose.Calls, WireSizes.Contact, WireSizes.CapabilityRecord, () => onVisible(internet.Time.Now - changedAt))
            );
        }
    }

    /// <summary>Returns a rank below <paramref name="count"/>, with a probability that is inversely proportional to the rank.</summary>
    public int SampleZipf(int count) => (int)Math.Pow(count + 1, Random.NextDouble()) - 1;

    // Consonants only, so that no stemmer or stop word list changes a word. Rarer words are longer, as in English.
    private static string Spell(int rank) => (rank < 8 ? "zq" : Spell(rank / 8)) + "bcfkmpvw"[rank % 8];

    private static IndexKey GetRatingsKey(SimulatedPeer seller) => IndexKey.For("ratings", seller.Self.ToString());

    private static IndexKey GetSumsKey(SimulatedPeer seller, ToolDefinition tool) => MatrixRecords.GetKey($"{seller.Self}/{tool.Name}");

    private void FetchEvidence(SimulatedPeer peer, List<SimulatedPeer> providers, ToolDefinition best)
    {
        var ratings = providers.Take(ReputationLimits.MaxFetchedCandidates).Select(GetRatingsKey);
        Fetch([.. ratings.Where(key => TryStart(peer, key, 'g', ReputationLimits.RefreshInterval))], ReputationLimits.MaxFetchBytesPerKey);
        var sums = providers.Take(MatrixExchangeLimits.CandidatesPerSearch).Select((p, i) => GetSumsKey(p, i == 0 ? best : p.Tools[0]));
        Fetch([.. sums.Where(key => TryStart(peer, key, 'g', Hour))], MatrixExchangeLimits.MaxFetchBytes);

        void Fetch(List<IndexKey> keys, int bytesPerKey) =>
            index.Run(peer, new GetOperation(peer.Node, new IndexQuery(keys, keys.Count * bytesPerKey), internet.Now), Purpose.Search, () => { });
    }

    // A round lasts ten minutes, and its record covers all of its payments.
    private void Settle(SimulatedPeer peer, SimulatedPeer counterparty)
    {
        var (key, round) = (IndexKey.For("settlements", peer.Self.ToString()), TimeSpan.FromMinutes(10));
        if (TryStart(peer, key, 'p', round))
        {
            internet.Time.Schedule((long)round.TotalMilliseconds, () =>
            {
                var slot = internet.Time.Now / (long)round.TotalMilliseconds % SettlementLimits.IndexSlots;
                Publish(peer, SettlementRecords.Kind.Types[0], new(key, $"{slot}"), WireSizes.Settlement, Purpose.Calls);
                internet.Call(peer, counterparty, Purpose.Calls, WireSizes.Settlement, 0);
            });
        }
    }

    private void Publish(SimulatedPeer author, IndexKind kind, IndexPlacement placement, int bytes, Purpose purpose)
    {
        if (author.IsOnline)
        {
            index.Publish(author, internet.Records.Create(kind, author.Self, placement, bytes, internet.Now), purpose);
        }
    }

    private IEnumerable<IndexEntry> CreateBlocks(IndexKind kind, IndexKey key, int recordBytes) =>
        Enumerable
            .Range(0, kind.MaxRecordsPerKey * recordBytes / HistoryBlockBytes)
            .Select(i =>
                internet.Records.Create(kind, internet.Peers[Random.Next(internet.Peers.Count)].Self, new(key, $"{i}"), HistoryBlockBytes, internet.Now)
            );

    private IndexEntry CreateRecord(SimulatedPeer seller) =>
        internet.Records.Create(ProviderIndex.Records, seller.Self, new(ProviderIndex.GetKey(seller.Self)), WireSizes.CapabilityRecord, internet.Now);

    private IndexEntry CreateDigest(SimulatedPeer seller) =>
        internet.Records.Create(ProviderIndex.Digests, seller.Self, new(ProviderIndex.GetKey(seller.Self)) { Priority = 1 }, WireSizes.Digest, internet.Now);

    private IndexEntry CreateTermList(SimulatedPeer seller)
    {
        var terms = DiscoveryTerms.ForProvider(seller.Tools, []);
        var placement = new IndexPlacement(ProviderIndex.GetKey(seller.Self)) { Terms = terms };
        return internet.Records.Create(ProviderIndex.TermLists, seller.Self, placement, WireSizes.TermListOverhead + (4 * terms.Count), internet.Now);
    }

    private bool IsRecent(SimulatedPeer peer, IndexKey key, char action) => peer.NotBefore.GetValueOrDefault((key, action)) > internet.Time.Now;

    private bool TryStart(SimulatedPeer peer, IndexKey key, char action, TimeSpan interval)
    {
        var isDue = !IsRecent(peer, key, action);
        if (isDue)
        {
            peer.NotBefore[(key, action)] = internet.Time.Now + (long)interval.TotalMilliseconds;
        }

        return isDue;
    }
}
