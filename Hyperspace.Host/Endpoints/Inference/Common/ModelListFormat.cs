using System.Text.Json.Nodes;
using Hyperspace.Contracts.Inference;

namespace Hyperspace.Host.Endpoints.Inference.Common;

/// <summary>Describes models with the fields of both OpenAI's and Anthropic's models APIs.</summary>
internal static class ModelListFormat
{
    /// <summary>Returns one entry per model, based on the model's preferred seller. The list ends with the model <c>auto</c>.</summary>
    public static IEnumerable<JsonObject> CreateEntries(IEnumerable<ModelListing> listings) =>
        listings
            .DistinctBy(listing => listing.Model)
            .Select(listing => CreateEntry(listing.Model, listing.Seller, listing.ContextTokens))
            .Append(CreateEntry(ModelOffer.Auto, "hyperspace", 0));

    /// <summary>Returns all models as a single page.</summary>
    public static JsonObject CreateList(IEnumerable<ModelListing> listings)
    {
        JsonArray data = [.. CreateEntries(listings)];
        return new JsonObject
        {
            ["object"] = "list",
            ["data"] = data,
            ["has_more"] = false,
            ["first_id"] = (string?)data[0]!["id"],
            ["last_id"] = ModelOffer.Auto,
        };
    }

    public static JsonObject CreateEntry(string model, string owner, int contextTokens) =>
        new()
        {
            ["id"] = model,
            ["object"] = "model",
            ["created"] = 0,
            ["owned_by"] = owner,
            ["type"] = "model",
            ["display_name"] = model,
            ["created_at"] = "1970-01-01T00:00:00Z",
            ["max_input_tokens"] = contextTokens > 0 ? contextTokens : null,
        };
}
