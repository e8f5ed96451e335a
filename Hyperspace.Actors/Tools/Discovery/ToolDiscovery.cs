using Akka.Actor;
using Hyperspace.Actors.Access;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Matrix;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Registry;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tools;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Tools.Discovery;

/// <summary>Executes a <see cref="DiscoveryPlan"/> by querying each source of tools in turn. Each source gets a share of the timeout.</summary>
internal sealed class ToolDiscovery(PeerServices peer, ToolCatalog catalog, CapabilityStore store, CapabilityFetcher fetcher, IActorRef? matrix)
{
    private const int MaxProviders = 32;
    private const double DhtTimeShare = 0.6;
    private static readonly TimeSpan RankingTimeout = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan GossipTimeout = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan LimitedRecordAgeInSearch = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan LimitedRecordAge = TimeSpan.FromMinutes(10);

    /// <summary>Fetches the record of a peer that gossip does not reach, unless the stored record is recent.</summary>
    public void OnLimitedPeer(PeerId provider) => fetcher.Refresh(provider, LimitedRecordAge);

    /// <summary>Runs a discovery. Returns the result, or a refusal if the command is invalid.</summary>
    public async Task<Reply<DiscoveryResult>> RunAsync(ToolCommands.Discover command, CancellationToken cancellationToken)
    {
        var (plan, refusal) = DiscoveryPlan.Create(command, peer.Trust.GetReputation, peer.Trust.HasNegativeEvidence);
        if (plan is null)
        {
            return refusal!;
        }

        var tiers = new List<DiscoveryTier>();
        var started = peer.Time.GetTimestamp();
        await QueryTierAsync(DiscoveryTiers.Registry, command.Timeout, _ => QueryRegistryAsync(plan)).ConfigureAwait(false);
        if (peer.Directory.Circles.Count > 0)
        {
            await QueryTierAsync(DiscoveryTiers.Circle, command.Timeout, _ => QueryCirclesAsync(plan)).ConfigureAwait(false);
        }

        if (!plan.IsSatisfied)
        {
            await QueryTierAsync(DiscoveryTiers.Dht, GetRemainingTime() * DhtTimeShare, token => QueryDhtAsync(plan, token)).ConfigureAwait(false);
        }

        // This tier always runs. Otherwise, strangers could hide a trusted peer's tools by satisfying the plan or by using up the time.
        var gossipTime = TimeSpan.FromTicks(Math.Clamp(GetRemainingTime().Ticks, TimeSpan.TicksPerMillisecond, GossipTimeout.Ticks));
        await QueryTierAsync(DiscoveryTiers.Gossip, gossipTime, token => QueryGossipAsync(plan, token)).ConfigureAwait(false);

        var matches = await GetMatrixScoresAsync(plan.Query, cancellationToken).ConfigureAwait(false);
        var best = plan.GetBestMatches(matches);
        return new DiscoveryResult(
            best,
            tiers,
            best.Count > 0 ? null : plan.ExplainEmptyResult(matches, hasNoPeers: peer.Switch.ConnectedPeers.Count + peer.Switch.LimitedPeers.Count == 0)
        );

        TimeSpan GetRemainingTime() => command.Timeout - peer.Time.GetElapsedTime(started);

        async Task QueryTierAsync(string tier, TimeSpan time, Func<CancellationToken, Task> queryTier)
        {
            if (time <= TimeSpan.Zero)
            {
                return;
            }

            var (found, from) = (plan.FoundCount, peer.Time.GetTimestamp());
            using var timeout = new CancellationTokenSource(time, peer.Time);
            using var linked = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, cancellationToken);
            try
            {
                await queryTier(linked.Token).ConfigureAwait(false);
            }
            catch (OperationCanceledException) when (timeout.IsCancellationRequested)
            {
                // The plan already has the tools that the tier found before the timeout.
            }

            tiers.Add(new DiscoveryTier(tier, plan.FoundCount - found, peer.Time.GetElapsedTime(from)));
        }
    }

    // A busy matrix must not delay discovery. On timeout, rank by words only.
    private async Task<IReadOnlyDictionary<string, MatrixMessages.Match>?> GetMatrixScoresAsync(string? query, CancellationToken cancellationToken)
    {
        if (matrix is null || query is null)
        {
            return null;
        }

        try
        {
            return (await matrix.Ask<MatrixMessages.Scores>(new MatrixMessages.Score(query), RankingTimeout, cancellationToken).ConfigureAwait(false)).ById;
        }
        catch (AskTimeoutException)
        {
            return null;
        }
    }

    private Task QueryRegistryAsync(DiscoveryPlan plan)
    {
        Add(plan, DiscoveryTiers.Registry, catalog.Self, catalog.State.Tools.Values.Concat(catalog.Local).Select(t => t.Definition));
        return Task.CompletedTask;
    }

    private Task QueryCirclesAsync(DiscoveryPlan plan)
    {
        AddCircleRecords(plan);
        return Task.CompletedTask;
    }

    private async Task QueryDhtAsync(DiscoveryPlan plan, CancellationToken cancellationToken)
    {
        var providers = new HashSet<PeerId> { catalog.Self };
        var gate = new Lock();
        await Task.WhenAll(plan.GetBuckets().Select(QueryBucketAsync)).ConfigureAwait(false);
        if (!plan.IsSatisfied)
        {
            await QueryBucketAsync(ProviderBuckets.All).ConfigureAwait(false);
        }

        // A bucket also contains unrelated providers, so an unreachable provider must not delay the others.
        async Task QueryBucketAsync(string bucket)
        {
            var fetches = new List<Task>();
            try
            {
                await foreach (
                    var provider in peer.Routing.FindProvidersAsync(ProviderBuckets.GetKey(bucket), MaxProviders, cancellationToken).ConfigureAwait(false)
                )
                {
                    lock (gate)
                    {
                        if (providers.Count > MaxProviders || !providers.Add(provider.Peer))
                        {
                            continue;
                        }
                    }

                    peer.Switch.AddAddresses(provider.Peer, provider.Addresses);
                    fetches.Add(FetchAsync(provider.Peer));
                }
            }
            finally
            {
                await Task.WhenAll(fetches).ConfigureAwait(false);
            }
        }

        async Task FetchAsync(PeerId provider)
        {
            if (await fetcher.GetAsync(provider, cancellationToken).ConfigureAwait(false) is { } record)
            {
                lock (gate)
                {
                    Add(plan, DiscoveryTiers.Dht, record.Peer, record.Tools);
                }
            }
        }
    }

    // Nothing is published. A provider that has just connected or changed its tools sends its record unasked, so the search waits briefly for such records.
    private async Task QueryGossipAsync(DiscoveryPlan plan, CancellationToken cancellationToken)
    {
        var includeStrangers = !plan.IsSatisfied;
        var missing = peer.Switch.ConnectedPeers.Where(other => peer.Directory.IsTrusted(other.ToString()) && store.GetAndTouch(other) is null);

        // Gossip does not cross limited circuits, so these peers are asked directly. The loop below sees each record when it arrives.
        foreach (var other in peer.Switch.LimitedPeers.OrderByDescending(other => peer.Directory.IsTrusted(other.ToString())).Take(MaxProviders))
        {
            fetcher.Refresh(other, LimitedRecordAgeInSearch);
        }

        await ((Task)Task.WhenAll(missing.Select(other => fetcher.GetAsync(other, cancellationToken)))).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        while (true)
        {
            var nextChange = store.NextChange;
            AddCircleRecords(plan);
            foreach (var known in store.Current.All.Where(known => includeStrangers || peer.Directory.IsTrusted(known.Record.Peer.ToString())))
            {
                Add(plan, DiscoveryTiers.Gossip, known.Record.Peer, known.Record.Tools);
            }

            if (plan.IsSatisfied)
            {
                return;
            }

            // WaitAsync ignores the token if the next record has already arrived, which is always the case during a flood.
            cancellationToken.ThrowIfCancellationRequested();
            await nextChange.WaitAsync(cancellationToken).ConfigureAwait(false);
        }
    }

    private void AddCircleRecords(DiscoveryPlan plan)
    {
        foreach (var record in store.CircleRecords)
        {
            Add(plan, DiscoveryTiers.Circle, record.Peer, record.Tools);
        }
    }

    private void Add(DiscoveryPlan plan, string tier, PeerId provider, IEnumerable<ToolDefinition> tools) =>
        plan.Add(tier, provider, tools, peer.Directory.GetRelation(provider.ToString()));
}
