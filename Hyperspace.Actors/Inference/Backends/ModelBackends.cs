using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Inference;

namespace Hyperspace.Actors.Inference.Backends;

/// <summary>Finds model servers, identifies their software and lists their models.</summary>
internal static class ModelBackends
{
    // The default ports of Ollama, llama.cpp, vLLM and LM Studio.
    private static readonly int[] DefaultPorts = [11434, 8080, 8000, 1234];

    public static IModelBackend Create(BackendAddress address, TimeProvider time) => new HttpModelBackend(address, time);

    /// <summary>Returns the model servers on this machine's default ports.</summary>
    public static Task<IReadOnlyList<BackendAddress>> DetectAsync(TimeProvider time, CancellationToken cancellationToken) =>
        DetectAsync(DefaultPorts, time, cancellationToken);

    /// <summary>Returns the model servers on some loopback ports.</summary>
    public static async Task<IReadOnlyList<BackendAddress>> DetectAsync(IEnumerable<int> ports, TimeProvider time, CancellationToken cancellationToken)
    {
        var probes = ports.Select(port => IdentifyAsync(new Uri($"http://127.0.0.1:{port}"), null, time, cancellationToken));
        return [.. (await Task.WhenAll(probes).ConfigureAwait(false)).Select(found => found.Value).OfType<BackendAddress>()];
    }

    /// <summary>Identifies the software at a URL, which may end with <c>/v1</c>.</summary>
    public static async Task<Reply<BackendAddress>> IdentifyAsync(Uri url, string? apiKey, TimeProvider time, CancellationToken cancellationToken)
    {
        if (
            !url.IsAbsoluteUri
            || url.Scheme is not ("http" or "https")
            || url.UserInfo.Length + url.Query.Length > 0
            || apiKey?.All(c => c is > ' ' and <= '~') == false
        )
        {
            return new Refusal(
                ErrorCodes.InvalidParams,
                "Invalid backend: expected an http or https URL without a password or query, and a key of printable ASCII."
            );
        }

        var given = url.GetLeftPart(UriPartial.Path).TrimEnd('/');
        var root = given.EndsWith("/v1", StringComparison.Ordinal) ? given[..^3] : given;
        var status = 0;
        foreach (
            var (baseUrl, kind, path, field) in ((string, BackendKind, string, string)[])
                [
                    (root, BackendKind.LlamaCpp, "props", "total_slots"),
                    (root, BackendKind.Ollama, "api/version", "version"),
                    (root + "/v1", BackendKind.OpenAiCompatible, "v1/models", "data"),
                    (given, BackendKind.OpenAiCompatible, "v1/models", "data"),
                ]
        )
        {
            var address = new BackendAddress(new Uri(baseUrl + "/"), kind, apiKey);
            using var backend = new HttpModelBackend(address, time);
            var response = await backend.QueryAsync(path, null, cancellationToken).ConfigureAwait(false);
            if (response.Status == 200 && response.Body.At(field).ValueKind != JsonValueKind.Undefined)
            {
                return address;
            }

            // llama.cpp lists its models without a key, even if it requires one for everything else.
            status = status is 401 or 403 or 503 ? status : response.Status;
            if (status == 0 || (status == 401 && apiKey is null))
            {
                break;
            }
        }

        return Unusable(given, status);
    }

    /// <summary>Lists a server's models without loading any.</summary>
    public static async Task<Reply<IReadOnlyList<BackendModel>>> ListAsync(
        HttpModelBackend backend,
        BackendAddress address,
        CancellationToken cancellationToken
    )
    {
        var (status, list) = await backend
            .QueryAsync(address.Kind == BackendKind.Ollama ? "api/tags" : "v1/models", null, cancellationToken)
            .ConfigureAwait(false);
        if (status != 200)
        {
            return Unusable(address.ToString(), status);
        }

        var models = new List<BackendModel>();
        if (address.Kind == BackendKind.Ollama)
        {
            // The context size that Ollama uses is known only while a model is loaded.
            var loaded = (await QueryAsync("api/ps").ConfigureAwait(false)).At("models").Items().ToLookup(model => model.At("name").Text());

            // A cloud model would send prompts to a third party, on the seller's account.
            var local = list.At("models").Items().Where(model => string.IsNullOrEmpty(model.At("remote_host").Text()));
            foreach (var name in local.Select(model => model.At("name").Text()).OfType<string>())
            {
                var shown = await QueryAsync("api/show", new JsonObject { ["model"] = name }).ConfigureAwait(false);
                var features = shown.At("capabilities").Items().Aggregate(ModelFeatures.None, (all, capability) => all | ToFeature(capability.Text()));
                models.Add(new(name, features, (int)loaded[name].FirstOrDefault().At("context_length").Count(), 0));
            }

            return models;
        }

        var properties = address.Kind == BackendKind.LlamaCpp ? await QueryAsync("props").ConfigureAwait(false) : default;

        // llama.cpp does not announce embeddings. It rejects an empty input with 501 only if they are disabled.
        bool? embeds =
            address.Kind == BackendKind.LlamaCpp
                ? (await backend.QueryAsync("v1/embeddings", new JsonObject { ["input"] = new JsonArray() }, cancellationToken).ConfigureAwait(false)).Status
                    != 501
                : null;
        foreach (var model in list.At("data").Items())
        {
            var name = model.At("id").Text() ?? "";
            var chatFeatures =
                ModelFeatures.Chat
                | (properties.At("chat_template_caps").At("supports_tools").ValueKind == JsonValueKind.False ? 0 : ModelFeatures.Tools)
                | (properties.At("modalities").At("vision").ValueKind == JsonValueKind.False ? 0 : ModelFeatures.Images);
            var features = embeds ?? name.Contains("embed", StringComparison.OrdinalIgnoreCase) ? ModelFeatures.Embeddings : chatFeatures;
            var context = Math.Max(properties.At("default_generation_settings").At("n_ctx").Count(), model.At("max_model_len").Count());
            models.Add(new(name, features, (int)context, (int)properties.At("total_slots").Count()));
        }

        return models;

        async Task<JsonElement> QueryAsync(string path, JsonObject? body = null) =>
            (await backend.QueryAsync(path, body, cancellationToken).ConfigureAwait(false)).Body;
    }

    private static ModelFeatures ToFeature(string? capability) =>
        capability switch
        {
            "completion" => ModelFeatures.Chat,
            "embedding" => ModelFeatures.Embeddings,
            "tools" => ModelFeatures.Tools,
            "vision" => ModelFeatures.Images,
            _ => ModelFeatures.None,
        };

    private static Refusal Unusable(string url, int status) =>
        status switch
        {
            0 => new(ErrorCodes.PeerUnreachable, $"The model server at {url} is unreachable. Start it, or check the URL."),
            401 or 403 => new(ErrorCodes.OperationDenied, $"The model server at {url} rejected the request with status {status}. Pass a valid backend key."),
            503 => new(ErrorCodes.PeerUnreachable, $"The model server at {url} is still loading. Try again when it is ready."),
            _ => new(ErrorCodes.InvalidParams, $"The server at {url} lists no models (status {status}). Pass the URL of an OpenAI-compatible server."),
        };
}
