using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Contracts.Inference;

/// <summary>A model as its seller announces it.</summary>
/// <param name="Name">The backend's name for the model.</param>
/// <param name="Price">The price.</param>
/// <param name="Features">The features that the model supports.</param>
/// <param name="ContextTokens">The size of one request's context, or 0 if unknown.</param>
public sealed record ModelOffer(string Name, ModelPrice Price, ModelFeatures Features, int ContextTokens)
{
    /// <summary>The name with which a client lets the peer choose a model.</summary>
    public const string Auto = "auto";

    /// <summary>The maximum length of a model's name.</summary>
    public const int MaxNameLength = 200;

    /// <summary>The output limit of a request that sets none, if the context size is unknown.</summary>
    public const int DefaultMaxTokens = 8192;

    private const int MinDefaultOutputTokens = 1024;
    private const int MaxDefaultOutputTokens = 4 * DefaultMaxTokens;
    private const int PromptSafetyFactor = 2;

    /// <summary>The peers that can discover and use the model.</summary>
    public Audience Audience { get; init; } = Audience.Public;

    /// <summary>Whether the backend cannot force a tool call.</summary>
    public bool IgnoresToolChoice { get; init; }

    /// <summary>The name under which the ledger and the activity feed list the model's earnings.</summary>
    public string LedgerName => $"model:{Name}";

    /// <summary>Converts an untrusted descriptor, or returns null if it is invalid.</summary>
    public static ModelOffer? FromWire(ModelDescriptor wire, Audience audience) =>
        IsValidName(wire.Name) && ModelPrice.FromWire(wire.Prices) is { IsValid: true } price && wire.ContextTokens <= int.MaxValue
            ? new ModelOffer(wire.Name, price, (ModelFeatures)wire.Features, (int)wire.ContextTokens)
            {
                Audience = audience,
                IgnoresToolChoice = wire.IgnoresToolChoice,
            }
            : null;

    /// <summary>Converts the offer to its wire format, which omits the audience.</summary>
    public ModelDescriptor ToWire() =>
        new()
        {
            Name = Name,
            Prices = Price.ToWire(),
            Features = (uint)Features,
            ContextTokens = (uint)ContextTokens,
            IgnoresToolChoice = IgnoresToolChoice,
        };

    /// <summary>Returns whether a string is a valid model name: printable, without leading or trailing spaces, and not <see cref="Auto"/>.</summary>
    public static bool IsValidName(string name) => name.Length is > 0 and <= MaxNameLength && name != Auto && name == name.Trim() && !name.Any(char.IsControl);

    /// <summary>
    /// Returns the positive output limit to send to the backend. The default leaves room for the prompt, because vLLM rejects a higher limit.
    /// </summary>
    public int GetMaxTokens(ChatRequest request)
    {
        if (ContextTokens <= 0)
        {
            return request.MaxTokens ?? DefaultMaxTokens;
        }

        if (request.MaxTokens is { } limit)
        {
            return Math.Min(limit, ContextTokens);
        }

        var available = ContextTokens - (PromptSafetyFactor * request.EstimatedInputTokens);
        var min = Math.Min(ContextTokens, MinDefaultOutputTokens);
        var max = Math.Clamp(ContextTokens, MinDefaultOutputTokens, MaxDefaultOutputTokens);
        return (int)Math.Clamp(available, min, max);
    }
}

/// <summary>A model that this peer sells, with the settings that only the seller knows.</summary>
/// <param name="Offer">The announced part.</param>
/// <param name="Backend">The server that runs the model.</param>
/// <param name="Concurrency">The maximum number of requests that run on the backend at the same time.</param>
public sealed record SoldModel(ModelOffer Offer, BackendAddress Backend, int Concurrency)
{
    /// <summary>Returns the offer with the limitations of its backend.</summary>
    public ModelOffer Describe() => Offer with { IgnoresToolChoice = Backend.Kind == BackendKind.Ollama };
}
