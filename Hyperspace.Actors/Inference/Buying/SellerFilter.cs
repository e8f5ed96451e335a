using Hyperspace.Actors.Guard;
using Hyperspace.Actors.Inference.Common;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Contracts.Inference;
using Hyperspace.Contracts.Money;

namespace Hyperspace.Actors.Inference.Buying;

/// <summary>Selects the sellers that may receive a request, or explains why there is none.</summary>
internal static class SellerFilter
{
    private const int MaxListedNames = 10;

    /// <summary>Returns whether the user's settings allow a seller.</summary>
    public static bool IsAllowed(ModelSeller seller, ModelOptions settings) =>
        (seller.Relation != SellerRelation.Stranger || settings.AllowsStrangers) && IsAffordable(seller, settings);

    /// <summary>Returns the sellers, or an error if there is none.</summary>
    /// <param name="known">All known offers.</param>
    /// <param name="job">The request.</param>
    /// <param name="pinned">The peer ID of the only acceptable seller, or null.</param>
    /// <param name="settings">The user's settings.</param>
    public static (List<ModelSeller> Sellers, ModelError? Error) Select(IReadOnlyList<ModelSeller> known, ModelJob job, string? pinned, ModelOptions settings)
    {
        if (pinned is not null && known.All(seller => seller.Id != pinned))
        {
            var message =
                $"No seller has the peer ID '{Truncation.ToLength(pinned, ModelOffer.MaxNameLength)}'. Run 'hyperspace models list --json' for the IDs.";
            return ([], new ModelError(404, "model_not_found", message));
        }

        var matching = known.Where(seller => (pinned is null || seller.Id == pinned) && Matches(seller.Offer, job)).ToList();
        var allowed = matching.FindAll(seller => IsAllowed(seller, settings));
        if (allowed.Count == 0)
        {
            return ([], Explain(known, matching, job, settings));
        }

        if (job is EmbeddingJob && allowed.Select(seller => seller.Offer.Name).Distinct().Count() > 1)
        {
            return ([], ModelError.Invalid($"Vectors of different models are not comparable. Name one of: {ListNames(allowed)}."));
        }

        return ProtectSecrets(allowed, job);
    }

    /// <summary>Returns whether a model has the features and the context size that a job needs, as far as its seller has announced them.</summary>
    public static bool CanServe(ModelOffer offer, ModelJob job) =>
        offer.Features.HasFlag(job.Needs) && (offer.ContextTokens == 0 || job is EmbeddingJob || job.EstimatedInputTokens < offer.ContextTokens);

    /// <summary>Excludes strangers if the request contains a secret.</summary>
    private static (List<ModelSeller> Sellers, ModelError? Error) ProtectSecrets(List<ModelSeller> sellers, ModelJob job)
    {
        if (!sellers.Exists(IsStranger) || Redactor.FindCredential(job.GetText()) is not { } kind)
        {
            return (sellers, null);
        }

        var trusted = sellers.FindAll(seller => !IsStranger(seller));
        if (trusted.Count > 0)
        {
            return (trusted, null);
        }

        var message =
            $"The request contains a secret ({kind}), and only strangers sell the model. Nothing was sent or paid. Remove the secret, or trust a seller.";
        return ([], new ModelError(403, "operation_denied", message));
    }

    // A named model is tried even without the announced features, so that the client receives the backend's own reason. Ollama adds ":latest" to names.
    private static bool Matches(ModelOffer offer, ModelJob job)
    {
        if (job.Model == ModelOffer.Auto)
        {
            return offer.Features.HasFlag(job.Needs);
        }

        return offer.Name == job.Model || offer.Name == $"{job.Model}:latest";
    }

    private static bool IsStranger(ModelSeller seller) => seller.Relation == SellerRelation.Stranger;

    private static bool IsAffordable(ModelSeller seller, ModelOptions settings) =>
        Math.Max(seller.Offer.Price.Input, seller.Offer.Price.Output) <= settings.MaxPriceMicro;

    private static ModelError Explain(IReadOnlyList<ModelSeller> known, List<ModelSeller> matching, ModelJob job, ModelOptions settings)
    {
        var model =
            job.Model == ModelOffer.Auto
                ? $"a model with the required features ({job.Needs})"
                : $"model '{Truncation.ToLength(job.Model, ModelOffer.MaxNameLength)}'";
        if (matching.Exists(seller => settings.AllowsStrangers || !IsStranger(seller)))
        {
            var limit = Amount.MicroUsdc(settings.MaxPriceMicro);
            return new(
                402,
                "price_too_high",
                $"Every seller of {model} charges more than {limit} per million tokens. Nothing was sent. Increase --model-max-price."
            );
        }

        if (matching.Count > 0)
        {
            return new(403, "operation_denied", $"Only strangers sell {model}. Nothing was sent. Trust a seller, or start the peer with --model-strangers.");
        }

        var available = known.Where(seller => IsAllowed(seller, settings)).ToList();
        var remedy =
            available.Count > 0 ? $"Available models: {ListNames(available)}." : "Run 'hyperspace models sell' on this peer or on a member of its circle.";
        return new(404, "model_not_found", $"No seller of {model} was found. {remedy}");
    }

    private static string ListNames(IEnumerable<ModelSeller> sellers) =>
        string.Join(", ", sellers.Select(seller => seller.Offer.Name).Distinct().Order(StringComparer.Ordinal).Take(MaxListedNames));
}
