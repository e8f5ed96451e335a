using System.Collections.Concurrent;
using System.Runtime.CompilerServices;
using Akka.Event;
using Hyperspace.Actors.Guard.Tokens;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Reputation;
using Hyperspace.Actors.Tools;
using Hyperspace.Actors.Tools.Inference.Common;
using Hyperspace.Actors.Tools.Inference.Selling;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Inference;
using Hyperspace.Contracts.Money;

namespace Hyperspace.Actors.Tools.Inference.Buying;

/// <summary>Routes each request to the best seller, and fails over to the next one until the first output. Later, text would repeat or change.</summary>
internal sealed class InferenceService(ToolsRuntime runtime, ModelHost host, ScopedTokens tokens, ITrust trust, TimeProvider time) : IInference
{
    private readonly ModelRouter _router = new(trust.GetReputation, time);
    private readonly ConcurrentDictionary<string, bool> _unpricedModels = new();

    public async Task<IReadOnlyList<ModelListing>> ListAsync(ProjectScope scope, CancellationToken cancellationToken)
    {
        var tools = await runtime.WaitAsync(cancellationToken).ConfigureAwait(false);
        var directory = new ModelDirectory(tools);
        await directory.SearchAsync(ModelOffer.Auto, cancellationToken).ConfigureAwait(false);
        return
        [
            .. directory
                .GetKnown(scope)
                .Where(seller => SellerFilter.IsAllowed(seller, tools.Services.Peer.Options.Models))
                .Select(s => new ModelListing(s.Offer.Name, s.Id, s.Relation, s.Offer.Price, s.Offer.Features, s.Offer.ContextTokens))
                .OrderBy(listing => listing.Model, StringComparer.Ordinal)
                .ThenBy(listing => (listing.Relation, listing.Price.Input + listing.Price.Output)),
        ];
    }

    public IAsyncEnumerable<ChatEvent> ChatAsync(ChatRequest request, InferenceOptions options, CancellationToken cancellationToken) =>
        RunAsync(new ChatJob(request), options, cancellationToken);

    public async Task<EmbeddingResult> EmbedAsync(EmbeddingRequest request, InferenceOptions options, CancellationToken cancellationToken)
    {
        var job = new EmbeddingJob(request);
        var model = request.Model;
        var vectors = new List<float[]>();
        var error = job.Validate();
        if (error is not null)
        {
            return new EmbeddingResult.Failed(error);
        }

        await foreach (var evt in RunAsync(job, options, cancellationToken).ConfigureAwait(false))
        {
            switch (evt)
            {
                case ChatEvent.Started started:
                    model = started.Model;
                    break;
                case EmbeddingVector vector:
                    vectors.Add(vector.Values);
                    break;
                case ChatEvent.Finished finished when vectors.TrueForAll(vector => vector.Length == vectors[0].Length):
                    return new EmbeddingResult.Completed(model, vectors, finished.Usage.Input) { CostMicro = finished.CostMicro };
                case ChatEvent.Failed failed:
                    error = failed.Error;
                    break;
            }
        }

        return new EmbeddingResult.Failed(error ?? ModelError.Unavailable("The seller returned vectors of different lengths."));
    }

    // Another seller rejects an invalid request too, unless its context is larger or it is this peer, which accepts larger requests.
    private static bool MayFailOver(ModelError error) => error.Status is not (400 or 422) || error.Code == ModelError.ContextLengthExceeded;

    // A rejection other than an outdated price would only be repeated.
    private static bool MayRetry(ModelError error) => error.Status is 502 or 503 || error.Code == "price_changed";

    private static async Task<(List<ModelSeller> Sellers, ModelError? Error)> FindSellersAsync(
        ToolComponents tools,
        ModelJob job,
        InferenceOptions options,
        CancellationToken cancellationToken
    )
    {
        var directory = new ModelDirectory(tools);
        var settings = tools.Services.Peer.Options.Models;
        var found = Select();
        if (found.Error is null)
        {
            // A stranger is never preferred to a trusted seller, so the index is not searched while there is one.
            if (found.Sellers.TrueForAll(seller => seller.Relation == SellerRelation.Stranger))
            {
                directory.Refresh(job.Model);
            }

            return found;
        }

        await directory.SearchAsync(job.Model, cancellationToken).ConfigureAwait(false);
        return Select();

        (List<ModelSeller> Sellers, ModelError? Error) Select() =>
            SellerFilter.Select([.. directory.GetKnown(options.Scope).Where(IsInAudience)], job, options.Seller, settings);

        bool IsInAudience(ModelSeller seller) =>
            seller.Relation == SellerRelation.Own || tools.Services.Peer.Directory.IsInAudience(seller.Id, options.Audience);
    }

    private async IAsyncEnumerable<ChatEvent> RunAsync(ModelJob job, InferenceOptions options, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var tools = await runtime.WaitAsync(cancellationToken).ConfigureAwait(false);
        var failures = new List<(ModelSeller Seller, ModelError Error, bool MayRetry)>();
        while (failures.Count < ModelRequestLimits.MaxAttempts)
        {
            var (sellers, notFound) = await FindSellersAsync(tools, job, options, cancellationToken).ConfigureAwait(false);
            if (ChooseSeller(sellers, job, failures) is not { } seller)
            {
                yield return new ChatEvent.Failed(notFound is null || failures.Count > 0 ? failures[^1].Error : notFound);
                yield break;
            }

            WarnIfUnpriced(seller, options, tools.System.Log);
            var call = new ModelCall(tools, tokens, options, seller, job);
            var started = time.GetTimestamp();
            TimeSpan? firstOutput = null;
            if (seller.Record is { } record && seller.Offer.Audience.IsPublic)
            {
                tools.Follower.OnUsed(record);
            }

            _router.AddLoad(seller, 1);
            try
            {
                var events = seller.Record is null ? call.RunOwnAsync(host, cancellationToken) : call.BuyAsync(cancellationToken);
                await foreach (var evt in events.ConfigureAwait(false))
                {
                    if (evt is ChatEvent.Failed { Error: var error })
                    {
                        if (!call.IsDenied && (error.Status >= 500 || error.Status is 402 or 429))
                        {
                            _router.OnFailed(seller);
                        }

                        if (firstOutput is null && !call.IsDenied && MayFailOver(error))
                        {
                            failures.Add((seller, error, MayRetry(error) && !call.IsSellerLost));
                            break;
                        }
                    }
                    else if (firstOutput is null)
                    {
                        firstOutput = time.GetElapsedTime(started);
                        yield return new ChatEvent.Started(seller.Offer.Name, seller.Id) { IgnoresToolChoice = seller.Offer.IgnoresToolChoice };
                    }

                    if (evt is ChatEvent.Finished finished)
                    {
                        _router.OnFinished(seller, job, firstOutput!.Value, time.GetElapsedTime(started) - firstOutput.Value, finished.Usage.Output);
                    }

                    yield return evt;
                    if (evt is not ChatEvent.Output)
                    {
                        yield break;
                    }
                }
            }
            finally
            {
                _router.AddLoad(seller, -1);
            }

            if (seller is { Record: { } outdated, Offer.Audience.IsPublic: true } && failures[^1].Error.Code is "price_changed" or "not_found")
            {
                await tools.Fetcher.FetchAsync(outdated.Peer, cancellationToken).ConfigureAwait(false);
            }
        }

        yield return new ChatEvent.Failed(failures[^1].Error);
    }

    // An own model can be a paid provider's, whose cost the peer cannot know.
    private void WarnIfUnpriced(ModelSeller seller, InferenceOptions options, ILoggingAdapter log)
    {
        var hasBudget = options.SessionId is not null || options.TokenId is not null;
        if (!hasBudget || seller is not { Relation: SellerRelation.Own, BudgetPrice.IsZero: true })
        {
            return;
        }

        if (_unpricedModels.TryAdd(seller.Offer.Name, true))
        {
            log.Warning(
                "Model '{0}' has no price, so money budgets do not limit it. Sell it with a price, or begin sessions with maxTokens.",
                seller.Offer.Name
            );
        }
    }

    /// <summary>Returns the best seller that was not tried yet, or else the best one whose only failure may be temporary.</summary>
    private ModelSeller? ChooseSeller(List<ModelSeller> sellers, ModelJob job, List<(ModelSeller Seller, ModelError Error, bool MayRetry)> failures)
    {
        var ranked = _router.Rank(sellers, job);
        return ranked.Find(seller => !failures.Exists(failure => failure.Seller.Key == seller.Key))
            ?? ranked.Find(seller => failures.FindAll(failure => failure.Seller.Key == seller.Key) is [{ MayRetry: true }]);
    }
}
