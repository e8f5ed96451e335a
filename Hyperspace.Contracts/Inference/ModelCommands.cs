using Hyperspace.Contracts.Circles;

namespace Hyperspace.Contracts.Inference;

/// <summary>Commands for the actor that manages the models that this peer sells.</summary>
public static class ModelCommands
{
    /// <summary>
    /// Registers a backend's models, replacing any models with the same names. Replies with <see cref="SoldModels"/>, which lists the registered models, or
    /// with a <see cref="Refusal"/>.
    /// </summary>
    /// <param name="Backend">The backend's URL, or null to detect the servers on this machine's default ports.</param>
    /// <param name="Models">The names of the models to sell, or an empty list for all models.</param>
    /// <param name="Price">The price of each model, or null for no price. A model that has a price is not replaced by one without.</param>
    /// <param name="Audience">The peers that can use the models.</param>
    public sealed record Sell(Uri? Backend, IReadOnlyList<string> Models, ModelPrice? Price, OfferAudience Audience)
    {
        /// <summary>The backend's API key, or null.</summary>
        public string? ApiKey { get; init; }

        /// <summary>The maximum number of concurrent requests to the backend, or null to use the number that the backend reports.</summary>
        public int? Concurrency { get; init; }

        /// <summary>Returns only the command's name, because Akka logs a message that it cannot deliver.</summary>
        public override string ToString() => nameof(Sell);
    }

    /// <summary>Stops selling a model. Replies with <see cref="SoldModels"/>, which lists that model, or with a <see cref="Refusal"/>.</summary>
    public sealed record Remove(string Name);

    /// <summary>Lists the models that this peer sells. Replies with <see cref="SoldModels"/>.</summary>
    public sealed record List;
}

/// <summary>Models that this peer sells.</summary>
public sealed record SoldModels(IReadOnlyList<SoldModel> Models);
