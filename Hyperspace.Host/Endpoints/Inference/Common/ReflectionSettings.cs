using System.Text.Json;

namespace Hyperspace.Host.Endpoints.Inference.Common;

/// <summary>The choices of a request that its reflections keep. Runs store them as JSON.</summary>
/// <param name="Effort">The reasoning effort, or null.</param>
/// <param name="Seller">The pinned seller, or null.</param>
/// <param name="Retention">The fields that decide where and for how long a provider keeps the text.</param>
/// <param name="Api">The API in which the backend received the request.</param>
internal sealed record ReflectionSettings(string? Effort, string? Seller, Dictionary<string, JsonElement> Retention, string Api = ModelRoute.Chat)
{
    private static readonly string[] RetentionFields = ["store", "prompt_cache_retention", "inference_geo", "provider"];

    public static ReflectionSettings Read(string api, JsonElement body, string? seller)
    {
        var effort = api == ModelRoute.Responses ? body.At("reasoning").At("effort") : body.At("reasoning_effort");
        var retention = RetentionFields.Where(name => body.At(name).IsSet()).ToDictionary(name => name, name => body.At(name).Clone());
        return new(effort.IsSet() ? effort.Text() : null, seller, retention, api);
    }
}
