using System.Collections.Immutable;
using System.Runtime.CompilerServices;
using Akka.Event;
using Hyperspace.Actors.Inference.Common;
using Hyperspace.Actors.Inference.Hosting;
using Hyperspace.Actors.Inference.Providers;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Reputation;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Models;
using Hyperspace.Actors.Tools.Discovery;
using Hyperspace.Actors.Tools.Invocation;
using Hyperspace.Actors.Tools.Queueing;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Inference;

namespace Hyperspace.Actors.Inference.Buying;

/// <summary>
/// Sends each request to the best seller when it has a slot, and fails over to the next one until the first output. Later, text would repeat or change.
/// </summary>
internal sealed class InferenceService(
    ChargeServices charges,
    ModelDirectory directory,
    ModelHost host,
    CapabilityFetcher fetcher,
    CapabilityFollower follower,
    ITrust trust,
    TimeProvider time
) : IInference
{
    private readonly ModelRouter _router = new(trust.GetReputation);
    private readonly InvocationServices _calls = charges.Calls;
    private readonly OptionalParameters _optional = new();

    public async Task<IReadOnlyList<ModelListing>> ListAsync(ProjectScope scope, CancellationToken cancellationToken)
    {
        await _calls.Catalog.Loaded.WaitAsync(cancellationToken).ConfigureAwait(false);
        await directory.SearchAsync(ModelOffer.Auto, cancellationToken).ConfigureAwait(false);
        return
        [
            .. directory
                .GetKnown(scope)
                .Where(seller => SellerFilter.IsAllowed(seller, _calls.Peer.Options.Models))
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
    // ModelFaults.DivertsRequests is narrower, because it diverts later requests too: a 401 or 404 can concern a single request.
    private static bool MayFailOver(ModelError error) => error.Status is not (400 or 422) || error.Code == ModelError.ContextLengthExceeded;

    // A refused account, and a rejection other than an outdated price, would only be repeated.
    private static bool MayRetry(ModelError error) =>
        (error.Status is 502 or 503 && ProviderFault.From(error).Kind != FaultKind.Account) || error.Code == "price_changed";

    private async Task<(List<ModelSeller> Sellers, ModelError? Error)> FindSellersAsync(
        ModelJob job,
        InferenceOptions options,
        CancellationToken cancellationToken
    )
    {
        var settings = _calls.Peer.Options.Models;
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

        bool IsInAudience(ModelSeller seller) => seller.Relation == SellerRelation.Own || _calls.Peer.Directory.IsInAudience(seller.Id, options.Audience);
    }

    /// <summary>Streams a request's events until it ends or its session is canceled.</summary>
    private async IAsyncEnumerable<ChatEvent> RunAsync(ModelJob job, InferenceOptions options, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        await _calls.Catalog.Loaded.WaitAsync(cancellationToken).ConfigureAwait(false);
        var request = new Request(job, options);
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        using var link = _calls.Cancellations.Link(options.SessionId, stop);
        await using var events = TrySellersAsync(request, stop.Token).GetAsyncEnumerator(stop.Token);
        while (await ReadAsync().ConfigureAwait(false) is { } evt)
        {
            yield return evt;
        }

        async ValueTask<ChatEvent?> ReadAsync()
        {
            try
            {
                var hasNext = await events.MoveNextAsync().ConfigureAwait(false);
                return hasNext ? events.Current : null;
            }
            catch (OperationCanceledException) when (stop.IsCancellationRequested && !cancellationToken.IsCancellationRequested)
            {
                return new ChatEvent.Failed(ProviderCharge.CanceledError);
            }
        }
    }

    private async IAsyncEnumerable<ChatEvent> TrySellersAsync(Request request, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var (job, options) = request;
        while (
            request.Failures.Count < ModelRequestLimits.MaxAttempts
            && await WaitForSellerAsync(request, cancellationToken).ConfigureAwait(false) is var (seller, turn)
        )
        {
            var omitted = GetTrial(request, seller).Omitted;
            var call = new ModelCall(charges, options, seller, job is ChatJob chat && omitted.Count > 0 ? new ChatJob(chat.Request.Without(omitted)) : job);
            var publicRecord = seller.Offer.Audience.IsPublic ? seller.Record : null;
            _router.AddLoad(seller, 1);
            try
            {
                if (publicRecord is not null)
                {
                    follower.OnUsed(publicRecord);
                }

                await foreach (var evt in TryAsync(request, seller, call, turn, cancellationToken).ConfigureAwait(false))
                {
                    yield return evt;
                    if (evt is not (ChatEvent.Output or ChatEvent.Started))
                    {
                        yield break;
                    }
                }
            }
            finally
            {
                _router.AddLoad(seller, -1);
                turn.End(call.Deferral ?? (call.IsDenied ? TurnOutcome.Unused : TurnOutcome.Served));
            }

            if (publicRecord is not null && request.Error?.Code is "price_changed" or "not_found")
            {
                await fetcher.FetchAsync(publicRecord.Peer, cancellationToken).ConfigureAwait(false);
            }
        }

        // Waiting helps if any seller was only busy.
        yield return new ChatEvent.Failed(request.BusyError ?? request.Error!);
    }

    // A model can refuse a field only together with another one, or only with tools. An omission is therefore remembered for the same combination.
    private OptionalParameters.Trial GetTrial(Request request, ModelSeller seller)
    {
        if (!request.Trials.TryGetValue(seller.Key, out var trial))
        {
            var fields = (request.Job as ChatJob)?.Request.OptionalFields ?? ImmutableDictionary<string, string>.Empty;
            trial = _optional.Begin($"{seller.Key} {request.Job.Needs} {string.Concat(fields)}", fields);
            request.Trials[seller.Key] = trial;
        }

        return trial;
    }

    /// <summary>Streams the events of one attempt. Streams nothing if the request must wait again, omit a field or fail over.</summary>
    private async IAsyncEnumerable<ChatEvent> TryAsync(
        Request request,
        ModelSeller seller,
        ModelCall call,
        QueueTurn turn,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        var started = time.GetTimestamp();
        var trial = GetTrial(request, seller);
        TimeSpan? firstOutput = null;
        var events = seller.Record is null ? call.RunOwnAsync(host, cancellationToken) : call.BuyAsync(cancellationToken);
        await foreach (var evt in events.ConfigureAwait(false))
        {
            if (evt is ChatEvent.Failed { Error: var error })
            {
                request.Error = error;
                var fault = ProviderFault.From(error);
                if (firstOutput is null && (call.Deferral is not null || (!call.IsDenied && trial.TryOmit(fault))))
                {
                    yield break;
                }

                if (!call.IsDenied && fault.DivertsRequests())
                {
                    turn.End(TurnOutcome.Failed);
                }

                if (firstOutput is null && !call.IsDenied && MayFailOver(error))
                {
                    request.Failures = request.Failures.Add((seller, MayRetry(error) && !call.IsSellerLost));
                    request.BusyError ??= fault.Kind == FaultKind.Busy ? error : null;
                    yield break;
                }
            }
            else if (firstOutput is null)
            {
                firstOutput = time.GetElapsedTime(started);
                trial.Confirm();
                yield return new ChatEvent.Started(seller.Offer.Name, seller.Id)
                {
                    IgnoresToolChoice = seller.Offer.IgnoresToolChoice,
                    OmittedFields = trial.Omitted.ToArray(),
                };
            }

            if (evt is ChatEvent.Finished finished)
            {
                _router.OnFinished(seller, request.Job, firstOutput!.Value, time.GetElapsedTime(started) - firstOutput.Value, finished.Usage.Output);
            }

            yield return evt;
        }
    }

    /// <summary>Waits for a request's turn at a seller. Returns null, and sets the request's error, if no seller is left.</summary>
    private async Task<(ModelSeller Seller, QueueTurn Turn)?> WaitForSellerAsync(Request request, CancellationToken cancellationToken)
    {
        // The line can outlive this request, whose later failures must not affect its search.
        var terms = request with { };
        var (sellers, notFound) = await RankAsync(request, cancellationToken).ConfigureAwait(false);
        object line = (request.Job.Model, request.Options.Scope.Audience, string.Join('\n', ModelRouter.ToCandidates(sellers, request.Job)));
        while (sellers is [var best, ..])
        {
            var hasWaited = false;
            var work = new QueuedWork(line, request.Options.TokenId ?? request.Options.SessionId ?? "", ModelRouter.ToCandidates(sellers, request.Job))
            {
                IsRepeat = request.Error is not null,
                AbsenceTimeout = request.Failures.Count == 0 ? QueueLimits.RestartTimeout : TimeSpan.Zero,
                EndsAtStandstill = true,
                SearchAsync = SearchAsync,
                OnWaiting = (_, _) => hasWaited = true,
            };
            _router.AddLoad(best, 1);
            var entered = await _calls.Queue.EnterAsync(work, cancellationToken).ConfigureAwait(false);
            _router.AddLoad(best, -1);
            if (entered.Value is not { } turn)
            {
                cancellationToken.ThrowIfCancellationRequested();
                request.Error = entered.Refusal == CallQueue.Absent && request.Error is { Status: not 429 } cause ? cause : ModelError.From(entered.Refusal!);
                return null;
            }

            // The line may have found a seller that must not see this request, and prices and members change during a wait.
            (sellers, notFound) = hasWaited ? await RankAsync(request, CancellationToken.None).ConfigureAwait(false) : (sellers, notFound);
            if (sellers.Find(seller => seller.Target == turn.Provider.Target) is { } chosen)
            {
                return (chosen, turn);
            }

            turn.Dispose();
            line = new object();
        }

        request.Error ??= notFound;
        return null;

        async Task<Reply<IReadOnlyList<QueueCandidate>>> SearchAsync() =>
            ModelRouter.ToCandidates((await RankAsync(terms, CancellationToken.None).ConfigureAwait(false)).Sellers, request.Job);
    }

    /// <summary>Returns the sellers that were not tried yet, or else those whose only failure may be temporary, best first.</summary>
    private async Task<(List<ModelSeller> Sellers, ModelError? Error)> RankAsync(Request request, CancellationToken cancellationToken)
    {
        var (sellers, error) = await FindSellersAsync(request.Job, request.Options, cancellationToken).ConfigureAwait(false);
        var ranked = _router.Rank(sellers, request.Job);
        if (ranked.Count > 1)
        {
            // The best healthy seller sets the trust and the price up to which a request overflows.
            var health = await Task.WhenAll(ranked.Select(seller => _calls.Queue.GetHealthAsync(seller.Target))).ConfigureAwait(false);
            ranked = [.. ranked.Zip(health).OrderBy(one => (!SellerFilter.CanServe(one.First.Offer, request.Job), one.Second.Yields)).Select(one => one.First)];
        }

        var untried = ranked.FindAll(seller => !request.Failures.Exists(failure => failure.Seller.Key == seller.Key));
        return (untried.Count > 0 ? untried : ranked.FindAll(MayBeRetried), error);

        bool MayBeRetried(ModelSeller seller) => request.Failures.FindAll(failure => failure.Seller.Key == seller.Key) is [{ MayRetry: true }];
    }

    private sealed record Request(ModelJob Job, InferenceOptions Options)
    {
        public ImmutableList<(ModelSeller Seller, bool MayRetry)> Failures { get; set; } = [];

        /// <summary>The error of the latest attempt, or null before the first.</summary>
        public ModelError? Error { get; set; }

        /// <summary>The error of the first seller whose provider was busy, or null.</summary>
        public ModelError? BusyError { get; set; }

        /// <summary>The search for the optional fields that each seller's model refuses.</summary>
        public Dictionary<(string Seller, string Model), OptionalParameters.Trial> Trials { get; } = [];
    }
}
