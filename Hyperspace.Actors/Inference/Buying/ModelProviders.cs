using Hyperspace.Actors.Inference.Hosting;
using Hyperspace.Actors.Inference.Providers;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Tools.Queueing;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Inference;

namespace Hyperspace.Actors.Inference.Buying;

/// <summary>Admits the requests that the gateway forwards unchanged to the operator's own providers. This type is thread-safe.</summary>
public sealed class ModelProviders
{
    private readonly ChargeServices _charges;
    private readonly ModelDirectory _directory;
    private readonly ModelHost _host;
    private readonly InferenceService _inference;

    internal ModelProviders(ChargeServices charges, ModelDirectory directory, ModelHost host, InferenceService inference)
    {
        _charges = charges;
        _directory = directory;
        _host = host;
        _inference = inference;
    }

    /// <summary>The ID of this peer, which is the seller of these models.</summary>
    public string Seller => _charges.Calls.Catalog.Self.ToString();

    /// <summary>
    /// Returns the own model whose server speaks an API, or null if the request must be translated. <c>auto</c> selects the cheapest one, so that a
    /// conversation stays with the provider that holds its state.
    /// </summary>
    /// <param name="name">The requested model.</param>
    /// <param name="api">The API's path below the base URL, such as <c>responses</c>.</param>
    /// <param name="options">The request's scope and seller.</param>
    /// <param name="cancellationToken">Cancels the wait for the server's first answer.</param>
    public async ValueTask<SoldModel?> FindAsync(string name, string api, InferenceOptions options, CancellationToken cancellationToken)
    {
        await _charges.Calls.Catalog.Loaded.WaitAsync(cancellationToken).ConfigureAwait(false);
        var models = List(name, api, options);

        // Vectors of different models are not comparable, so the client must name one.
        if (GetNeeds(api) == ModelFeatures.Embeddings && models.Count > 1)
        {
            return null;
        }

        // Ollama and llama.cpp need translation, because they drop or ignore parts of a request silently.
        foreach (var model in models.TakeWhile(model => model.Backend.Kind == BackendKind.OpenAiCompatible))
        {
            if (await _host.GetBackend(model).SpeaksAsync(api, model.Offer.Name).WaitAsync(cancellationToken).ConfigureAwait(false))
            {
                return model;
            }
        }

        return null;
    }

    /// <summary>Returns the own models that can replace a failing one without translation, cheapest first.</summary>
    public IAsyncEnumerable<SoldModel> FindAlternativesAsync(SoldModel failing, string name, string api, InferenceOptions options) =>
        List(name, api, options)
            .Where(model => model.Offer.Name != failing.Offer.Name && model.Backend.Kind == BackendKind.OpenAiCompatible)
            .ToAsyncEnumerable()
            .Where(async (model, stop) => await _host.GetBackend(model).SpeaksAsync(api, model.Offer.Name).WaitAsync(stop).ConfigureAwait(false));

    /// <summary>Returns whether another own model, or a member's, fits a request for which <see cref="FindAsync"/> has found a model.</summary>
    public bool HasAlternative(string name, string api, InferenceOptions options)
    {
        var acceptsAny = name == ModelOffer.Auto && GetNeeds(api) == ModelFeatures.Chat;
        var sellers = options.Seller is null ? _directory.GetKnown(options.Scope) : [];
        return List(name, api, options).Count > 1
            || sellers.Any(seller => seller.Relation == SellerRelation.Circle && (acceptsAny || seller.Offer.Name == name));
    }

    /// <summary>Returns whether a model has just failed, so that its alternatives go first.</summary>
    public async Task<bool> YieldsAsync(SoldModel model) =>
        (await _charges.Calls.Queue.GetHealthAsync(new(Seller, model.Offer.Name, IsModel: true)).ConfigureAwait(false)).Yields;

    /// <summary>Returns the client for a model's server. It adds the API key to each request.</summary>
    public HttpMessageInvoker GetClient(SoldModel model) => _host.GetBackend(model).Invoker;

    /// <summary>Waits until the limits cover a request and the server has a slot. Send the request at once, and dispose the charge when it has ended.</summary>
    /// <param name="model">The model.</param>
    /// <param name="estimate">The request's size.</param>
    /// <param name="inputHash">A hash of the request, by which its session detects a loop.</param>
    /// <param name="options">The request's token and session.</param>
    /// <param name="cancellationToken">Cancels the wait, and ends the request's turn.</param>
    public async Task<Reply<ProviderCharge>> BeginAsync(
        SoldModel model,
        UsageEstimate estimate,
        string? inputHash,
        InferenceOptions options,
        CancellationToken cancellationToken
    )
    {
        var reservation = ModelCall.CreateReservation(_charges.Calls, options, $"{Seller}/{model.Offer.LedgerName}", inputHash);
        var charge = new ProviderCharge(_charges, options, model, estimate, reservation);

        // Money comes first, so that a tenant at its limit occupies no slot.
        var refusal = await charge.OpenAsync(cancellationToken).ConfigureAwait(false)
            ?? await TakeSlotAsync(model, charge, options, cancellationToken).ConfigureAwait(false);
        if (refusal is not null)
        {
            await charge.DisposeAsync().ConfigureAwait(false);
            return refusal;
        }

        charge.Start();
        return charge;
    }

    private static ModelFeatures GetNeeds(string api) => api == "embeddings" ? ModelFeatures.Embeddings : ModelFeatures.Chat;

    private List<SoldModel> List(string name, string api, InferenceOptions options) =>
        [
            .. _host
                .Models.Where(model => options.Scope.CanCall(model.Offer.Audience) && (options.Seller is null || options.Seller == Seller))
                .Where(model => name == ModelOffer.Auto ? model.Offer.Features.HasFlag(GetNeeds(api)) : model.Offer.Name == name)
                .OrderBy(model => model.Offer.Price.Input + model.Offer.Price.Output),
        ];

    private async Task<Refusal?> TakeSlotAsync(SoldModel model, ProviderCharge charge, InferenceOptions options, CancellationToken cancellationToken)
    {
        var target = new SlotTarget(Seller, model.Offer.Name, IsModel: true);
        for (var isRepeat = false; ; isRepeat = true)
        {
            var work = new QueuedWork(target, options.TokenId ?? options.SessionId ?? "", [new(target, Preference.Preferred)])
            {
                IsRepeat = isRepeat,
                EndsAtStandstill = true,
            };
            var entered = await _charges.Calls.Queue.EnterAsync(work, cancellationToken).ConfigureAwait(false);
            if (entered.Value is not { } turn)
            {
                return entered.Refusal;
            }

            // The queue knows only the slots of the model as it is sold now.
            if (_host.Find(model.Offer.Name) is not { } current || current.Backend.Url != model.Backend.Url)
            {
                turn.Dispose();
                return new(ErrorCodes.PeerUnreachable, $"Model '{model.Offer.Name}' was removed or moved while the request waited. Nothing was sent. Retry.");
            }

            if (_host.GetSlots(current).Take(target.Peer, isStranger: false).Value is { } slot)
            {
                charge.OnEnded = outcome =>
                {
                    slot.Dispose();
                    turn.End(outcome);
                };
                return null;
            }

            turn.End(TurnOutcome.Busy);
        }
    }
}
