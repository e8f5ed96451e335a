using Akka.Actor;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Matrix;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Definitions;
using Hyperspace.Actors.Tools.Registry;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tools;
using Hyperspace.Contracts.Transport;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Tools.Discovery;

/// <summary>Executes a <see cref="DiscoveryPlan"/> by querying each source of tools in turn. Each source gets a share of the timeout.</summary>
internal sealed class ToolDiscovery(
    PeerServices peer,
    ToolCatalog catalog,
    CapabilityStore store,
    CapabilityFetcher fetcher,
    IActorRef gossip,
    IActorRef? matrix
)
{
    private const int MaxProviders = 32;
    private const int MaxConcurrentFetches = 8;
    private const double DhtTimeShare = 0.6;
    private static readonly TimeSpan RankingTimeout = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan GossipTimeout = TimeSpan.FromSeconds(1);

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
        if (!plan.IsSatisfied)
        {
            await QueryTierAsync(DiscoveryTiers.Dht, GetRemainingTime() * DhtTimeShare, token => QueryDhtAsync(plan, token)).ConfigureAwait(false);
        }

        if (!plan.IsSatisfied)
        {
            var remaining = GetRemainingTime();
            await QueryTierAsync(DiscoveryTiers.Gossip, remaining < GossipTimeout ? remaining : GossipTimeout, token => QueryGossipAsync(plan, command, token))
                .ConfigureAwait(false);
        }

        var matches = await GetMatrixScoresAsync(plan.Query, cancellationToken).ConfigureAwait(false);
        var best = plan.GetBestMatches(matches);
        return new DiscoveryResult(best, tiers, best.Count > 0 ? null : plan.ExplainEmptyResult(matches, hasNoPeers: peer.Switch.ConnectedPeers.Count == 0));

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
        plan.Add(DiscoveryTiers.Registry, catalog.Self, catalog.State.Tools.Values.Concat(catalog.Local).Select(t => t.Definition));
        return Task.CompletedTask;
    }

    private async Task QueryDhtAsync(DiscoveryPlan plan, CancellationToken cancellationToken)
    {
        if (plan.MatchesAll)
        {
            AddCached(plan, DiscoveryTiers.Dht);
            return;
        }

        using var slots = new SemaphoreSlim(MaxConcurrentFetches);
        var providers = new HashSet<PeerId> { catalog.Self };
        var gate = new Lock();
        await Task.WhenAll(plan.GetRoutingTags().Select(QueryTagAsync)).ConfigureAwait(false);

        async Task QueryTagAsync(string tag)
        {
            await slots.WaitAsync(cancellationToken).ConfigureAwait(false);
            try
            {
                await foreach (
                    var provider in peer
                        .Routing.FindProvidersAsync(CapabilityRecords.GetProviderKey(tag), MaxProviders, cancellationToken)
                        .ConfigureAwait(false)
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
                    if (await fetcher.GetAsync(provider.Peer, DiscoveryTiers.Dht, cancellationToken).ConfigureAwait(false) is { } record)
                    {
                        lock (gate)
                        {
                            plan.Add(DiscoveryTiers.Dht, record.Peer, record.Tools);
                        }
                    }
                }
            }
            finally
            {
                slots.Release();
            }
        }
    }

    private async Task QueryGossipAsync(DiscoveryPlan plan, ToolCommands.Discover command, CancellationToken cancellationToken)
    {
        AddCached(plan, DiscoveryTiers.Gossip);
        if (plan.IsSatisfied)
        {
            return;
        }

        var query = CapabilityQueries.Seal(
            peer.Identity,
            command.Query ?? "",
            command.Capabilities.Select(c => c.Trim().ToLowerInvariant()).Where(ToolDefinitionValidation.IsValidCapability),
            peer.Clock.Next()
        );
        gossip.Tell(new GossipCommands.Publish(Topics.Capabilities, query.Bytes.ToArray()), ActorRefs.NoSender);
        while (!plan.IsSatisfied)
        {
            var nextChange = store.NextChange;
            AddCached(plan, DiscoveryTiers.Gossip);
            await nextChange.WaitAsync(cancellationToken).ConfigureAwait(false);
            AddCached(plan, DiscoveryTiers.Gossip);
        }
    }

    // When all tools are requested, each record is attributed to the tier that first found it.
    private void AddCached(DiscoveryPlan plan, string tier)
    {
        foreach (var known in store.Current.All.Where(k => !plan.MatchesAll || tier == DiscoveryTiers.Gossip || k.Tier == tier))
        {
            plan.Add(tier, known.Record.Peer, known.Record.Tools);
        }
    }
}
