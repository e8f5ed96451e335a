using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Matrix;
using Hyperspace.Actors.Matrix.Search;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Indexing;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Registry;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Tools;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Tools.Discovery;

/// <summary>
/// Executes a <see cref="DiscoveryPlan"/>. If a known tool matches well, the search returns immediately and is refreshed in the background. Otherwise, the
/// search waits until a good match arrives, or until the index peers and new neighbors have responded. If the match is a stranger's, the first search also
/// waits briefly for its competitors, and for their counts and ratings.
/// </summary>
internal sealed class ToolDiscovery(
    PeerServices peer,
    ToolCatalog catalog,
    CapabilityStore store,
    CapabilityFollower follower,
    ProviderSearch providers,
    IReadOnlyActorRegistry registry
)
{
    private const int NeighborHedgeDelays = 4;

    // One successful call of this peer, or four strangers' judgements.
    private const double MinEstablishedReputation = 0.66;

    // The matrix itself waits up to a second for the embedding model.
    private static readonly TimeSpan RankingTimeout = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan LoadTimeout = TimeSpan.FromSeconds(10);

    private readonly long _createdAt = peer.Time.GetTimestamp();
    private readonly AbridgedTools _abridged = new(peer, catalog);

    /// <summary>Returns a key that is equal for commands that can share a search. A search that began before this peer's tools changed is not shared.</summary>
    public object GetKey(ToolCommands.Discover command) =>
        (
            command with
            {
                Capabilities = [],
                Scope = ProjectScope.Unrestricted,
            },
            string.Join('\n', command.Capabilities),
            command.Scope.ToKey(),
            catalog.State.Tools
        );

    /// <summary>Runs a discovery. Returns the result, or a refusal if the command is invalid.</summary>
    public async Task<Reply<DiscoveryResult>> RunAsync(ToolCommands.Discover command, CancellationToken cancellationToken)
    {
        var (plan, refusal) = DiscoveryPlan.Create(command, peer.Trust.GetReputation, peer.Trust.HasNegativeEvidence);
        if (plan is null)
        {
            return refusal!;
        }

        var tiers = new List<DiscoveryTier>();
        var added = new HashSet<string>();
        var startedAt = peer.Time.GetTimestamp();
        var tierStart = startedAt;
        var foundBefore = 0;
        Add(DiscoveryTiers.Registry, catalog.Self, catalog.State.Tools.Values.Concat(catalog.Local).Select(t => t.Definition));
        EndTier(DiscoveryTiers.Registry);
        if (peer.Directory.Circles.Count > 0)
        {
            AddRecords(DiscoveryTiers.Circle, store.CircleRecords);
            EndTier(DiscoveryTiers.Circle);
        }

        var nextChange = store.NextChange;
        AddRecords(DiscoveryTiers.Gossip, store.LiveRecords);
        var matches = await GetMatrixScoresAsync(plan.Query, command.Scope, cancellationToken).ConfigureAwait(false);
        var best = plan.GetBestMatches(matches);
        var terms = plan.GetTerms();
        EndTier(DiscoveryTiers.Gossip);

        var isAnswered = IsAnswered(plan, best);
        var trusted = plan.IsSatisfiedBy([.. best.Where(tool => tool.IsTrusted)]) ? Task.CompletedTask : WaitForTrustedAsync();
        if (isAnswered)
        {
            providers.Refresh(terms);
        }

        // The evidence about the known contenders travels while the index names the others.
        var early = FetchContendersAsync();
        if (!isAnswered || !trusted.IsCompleted || nextChange.IsCompleted)
        {
            var responses = isAnswered ? trusted : Task.WhenAll(trusted, LookUpAsync(terms));
            await WaitForToolsAsync(responses).ConfigureAwait(false);
            if (plan.FoundCount > foundBefore)
            {
                matches = await GetMatrixScoresAsync(plan.Query, command.Scope, cancellationToken).ConfigureAwait(false);
                best = plan.GetBestMatches(matches);
            }

            EndTier(DiscoveryTiers.Dht);
        }

        if (best is [{ IsTrusted: false }, ..] && plan.GetContenders(matches).Count > 0)
        {
            // Another read may have brought the evidence since the last ranking, so an empty read does not confirm that ranking.
            await Task.WhenAll(early, FetchContendersAsync()).ConfigureAwait(false);
            plan.UpdateReputations();
            matches = await GetMatrixScoresAsync(plan.Query, command.Scope, cancellationToken).ConfigureAwait(false);
            best = plan.GetBestMatches(matches);
        }

        if (best.Count > 0)
        {
            return new DiscoveryResult(await _abridged.CompleteAsync(best, command.Query, cancellationToken).ConfigureAwait(false), tiers, null);
        }

        var hasNoPeers = peer.Switch.ConnectedPeers.Count + peer.Switch.LimitedPeers.Count == 0;
        return new DiscoveryResult(best, tiers, plan.ExplainEmptyResult(matches, hasNoPeers));

        Task FetchContendersAsync() =>
            FetchEvidenceAsync(plan.GetContenders(matches), command.Timeout - peer.Time.GetElapsedTime(startedAt), cancellationToken);

        async Task WaitForToolsAsync(Task responses)
        {
            using var timeout = new CancellationTokenSource(command.Timeout, peer.Time);
            using var linked = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, cancellationToken);
            var isComparing = false;
            while (true)
            {
                var isLast = responses.IsCompleted || linked.IsCancellationRequested;
                var change = store.NextChange;
                AddRecords(DiscoveryTiers.Circle, store.CircleRecords);
                AddRecords(DiscoveryTiers.Dht, store.LiveRecords);
                if (isLast)
                {
                    break;
                }

                var known = plan.GetBestMatches();
                if (trusted.IsCompleted && plan.FoundCount > foundBefore && IsConclusive(plan, known))
                {
                    break;
                }

                if (!isComparing && trusted.IsCompleted && plan.IsSatisfiedBy(known))
                {
                    isComparing = true;
                    responses = Task.WhenAny(responses, Task.Delay(MatrixExchangeLimits.ComparisonWait, peer.Time, linked.Token)).Unwrap();
                }

                await WaitForNextAsync(responses, change, trusted).WaitAsync(linked.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }

            cancellationToken.ThrowIfCancellationRequested();
            if (responses.IsFaulted)
            {
                await responses.ConfigureAwait(false);
            }
        }

        void AddRecords(string tier, IEnumerable<PeerCapabilities> records)
        {
            foreach (var record in records.Where(record => record.Tools.Count > 0))
            {
                if (added.Add(record.Id))
                {
                    Add(tier, record.Peer, record.Tools);
                }
            }
        }

        void Add(string tier, PeerId provider, IEnumerable<ToolDefinition> tools) =>
            plan.Add(
                tier,
                provider,
                tools.Where(tool => IsOffered(provider, tool, command)),
                peer.Directory.In(command.Scope).GetRelation(provider.ToString())
            );

        void EndTier(string tier)
        {
            tiers.Add(new DiscoveryTier(tier, plan.FoundCount - foundBefore, peer.Time.GetElapsedTime(tierStart)));
            tierStart = peer.Time.GetTimestamp();
            foundBefore = plan.FoundCount;
        }
    }

    private static bool IsOffered(PeerId provider, ToolDefinition tool, ToolCommands.Discover command) =>
        command.Scope.CanFind($"{provider}/{tool.Name}", tool.Audience) && (!tool.IsUnavailable || tool.Name == command.Query);

    private static Task WaitForNextAsync(Task responses, Task change, Task trusted) =>
        trusted.IsCompleted ? Task.WhenAny(responses, change) : Task.WhenAny(responses, change, trusted);

    // A weak match is enough if the network has just had nothing better.
    private bool IsAnswered(DiscoveryPlan plan, IReadOnlyList<DiscoveredTool> best) =>
        IsConclusive(plan, best) || (best.Count > 0 && providers.IsRecent(plan.GetTerms()));

    private bool IsConclusive(DiscoveryPlan plan, IReadOnlyList<DiscoveredTool> tools) =>
        plan.IsSatisfiedBy(providers.KnowsCompetitors(plan.GetTerms()) ? tools : [.. tools.Where(tool => IsEstablished(tool.PeerId))]);

    /// <summary>Loads the records of the providers that match a query. The caller does its own ranking.</summary>
    public async Task<ProvidersLoaded> LoadAsync(ToolCommands.LoadProviders command, CancellationToken cancellationToken)
    {
        var terms = DiscoveryTerms.ForQuery(command.Query, []);
        var words = new QueryRelevance(command.Query);
        var fitting = command.Known.Where(known => DiscoveredToolRanker.MatchesKeyTerms(words.Match(known.Name, known.Tags, known.Description))).ToList();
        if (providers.IsRecent(terms) || fitting.Exists(known => providers.KnowsCompetitors(terms) || IsEstablished(known.PeerId)))
        {
            providers.Refresh(terms);
            return new ProvidersLoaded(HasChanged: false);
        }

        var nextChange = store.NextChange;
        var timeout = fitting.Count > 0 ? MatrixExchangeLimits.ComparisonWait : LoadTimeout;
        await LookUpAsync(terms).WaitAsync(timeout, peer.Time, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return new ProvidersLoaded(nextChange.IsCompleted);
    }

    /// <summary>
    /// Loads the missing records of trusted peers. Also loads the records of the providers that match the given terms, unless those terms were looked up
    /// recently.
    /// </summary>
    /// <param name="terms">The terms, or an empty list to send nothing to the index.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    public async Task LoadAsync(IReadOnlyList<IndexKey> terms, CancellationToken cancellationToken)
    {
        var trusted = WaitForTrustedAsync();
        var lookup = providers.IsRecent(terms) ? Task.CompletedTask : LookUpAsync(terms);
        var loaded = Task.WhenAll(trusted, lookup);
        await loaded.WaitAsync(LoadTimeout, peer.Time, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    /// <inheritdoc cref="ProviderSearch.Refresh"/>
    public void Refresh(IReadOnlyList<IndexKey> terms) => providers.Refresh(terms);

    // Any other provider may be the worst of several, and merely the first whose record arrived.
    private bool IsEstablished(string provider) =>
        provider == catalog.Self.ToString() || peer.Directory.IsTrusted(provider) || peer.Trust.GetReputation(provider) >= MinEstablishedReputation;

    private async Task FetchEvidenceAsync(IReadOnlyList<string> contenders, TimeSpan timeout, CancellationToken cancellationToken)
    {
        if (!registry.TryGet<ActorKeys.Matrix>(out var matrix) || contenders.Count == 0 || timeout <= TimeSpan.Zero)
        {
            return;
        }

        try
        {
            await matrix.AskAsync<object>(new MatrixMessages.FetchEvidence(contenders), timeout, cancellationToken).ConfigureAwait(false);
        }
        catch (AskTimeoutException)
        {
            // The search ranks with the evidence that has arrived.
        }
    }

    private async Task LookUpAsync(IReadOnlyList<IndexKey> terms)
    {
        var startup = DiscoveryLimits.StartupWait - peer.Time.GetElapsedTime(_createdAt);
        if (startup > TimeSpan.Zero && (peer.Options.Bootstrap.Count > 0 || peer.Options.JoinsNetwork))
        {
            await follower.FirstNeighbor.WaitAsync(startup, peer.Time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        await Task.WhenAll(WaitForNeighborsAsync(_ => true), providers.LookUpAsync(terms)).ConfigureAwait(false);
    }

    // Strangers' cached tools must not hide the tools of a trusted peer whose record is missing.
    private Task WaitForTrustedAsync() =>
        Task.WhenAll(providers.ReadTrustedAsync(), WaitForNeighborsAsync(other => peer.Directory.IsTrusted(other.ToString()) && store.Find(other) is null));

    private Task WaitForNeighborsAsync(Func<PeerId, bool> includes)
    {
        var requests = follower.InFlight.Where(request => includes(request.Value) && !peer.Switch.IsUnresponsive(request.Value));
        return Task.WhenAll(requests.Select(request => WaitForResponseAsync(request.Value, request.Key)));
    }

    // An unresponsive neighbor delays a search by a few round trips at most.
    private async Task WaitForResponseAsync(PeerId neighbor, Task response)
    {
        var timeout = peer.Switch.GetHedgeDelay(neighbor) * NeighborHedgeDelays;
        await response.WaitAsync(timeout, peer.Time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    // A busy matrix must not delay discovery. On timeout, rank by words only.
    private async Task<IReadOnlyDictionary<string, MatrixMessages.Match>?> GetMatrixScoresAsync(
        string? query,
        ProjectScope scope,
        CancellationToken cancellationToken
    )
    {
        if (!registry.TryGet<ActorKeys.Matrix>(out var matrix) || query is null)
        {
            return null;
        }

        try
        {
            var request = new MatrixMessages.Score(query) { Scope = scope };
            var scores = await matrix.AskAsync<MatrixMessages.Scores>(request, RankingTimeout, cancellationToken).ConfigureAwait(false);
            return scores.ById;
        }
        catch (AskTimeoutException)
        {
            return null;
        }
    }
}
