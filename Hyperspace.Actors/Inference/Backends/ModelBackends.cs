using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Models;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Inference;

namespace Hyperspace.Actors.Inference.Backends;

/// <summary>Finds model servers, identifies their software and lists their models.</summary>
internal static class ModelBackends
{
    private const string VersionPath = "/v1";

    // The statuses that HttpModelBackend.QueryAsync returns.
    private const int Unreachable = 0;
    private const int Ok = 200;
    private const int BadRequest = 400;
    private const int Unauthorized = 401;
    private const int Forbidden = 403;
    private const int TooManyRequests = 429;
    private const int NotImplemented = 501;
    private const int Loading = 503;

    // The default ports of Ollama, llama.cpp, vLLM and LM Studio.
    private static readonly int[] DefaultPorts = [11434, 8080, 8000, 1234];

    public static IModelBackend Create(BackendAddress address, TimeProvider time) => new HttpModelBackend(address, time);

    /// <summary>Returns the model servers on this machine's default ports.</summary>
    public static Task<IReadOnlyList<BackendAddress>> DetectAsync(TimeProvider time, CancellationToken cancellationToken) =>
        DetectAsync(DefaultPorts, time, cancellationToken);

    /// <summary>Returns the model servers on some loopback ports.</summary>
    public static async Task<IReadOnlyList<BackendAddress>> DetectAsync(IEnumerable<int> ports, TimeProvider time, CancellationToken cancellationToken)
    {
        var probes = ports.Select(port => IdentifyAsync(new Uri($"http://127.0.0.1:{port}"), apiKey: null, namesModels: false, time, cancellationToken));
        var results = await Task.WhenAll(probes).ConfigureAwait(false);
        return [.. results.Select(found => found.Value).OfType<BackendAddress>()];
    }

    /// <summary>Identifies the software at a URL, which may end with <c>/v1</c>. A server needs a list of models unless the user has named them.</summary>
    public static async Task<Reply<BackendAddress>> IdentifyAsync(
        Uri url,
        string? apiKey,
        bool namesModels,
        TimeProvider time,
        CancellationToken cancellationToken
    )
    {
        if (!IsValidUrl(url) || !IsValidKey(apiKey))
        {
            return new Refusal(
                ErrorCodes.InvalidParams,
                "Invalid backend: expected an http or https URL without a password or query, and a key of printable ASCII."
            );
        }

        var given = url.GetLeftPart(UriPartial.Path).TrimEnd('/');
        BackendResponse refused = default;
        foreach (var (baseUrl, kind, path, field) in CreateProbes(given))
        {
            var address = new BackendAddress(new Uri(baseUrl + "/"), kind, apiKey);
            using var backend = new HttpModelBackend(address, time);
            var response = await backend.QueryAsync(path, null, cancellationToken).ConfigureAwait(false);
            if (response.Status == Ok && response.Body.At(field).ValueKind != JsonValueKind.Undefined)
            {
                return address;
            }

            // llama.cpp lists its models without a key, even if it requires one for everything else.
            if (refused.Status is not (Unauthorized or Forbidden or Loading))
            {
                refused = response;
            }

            var needsKey = refused.Status == Unauthorized && apiKey is null;
            if (refused.Status is Unreachable or TooManyRequests || needsKey)
            {
                break;
            }
        }

        var unlisted = new Uri(url.AbsolutePath == "/" ? $"{given}{VersionPath}/" : $"{given}/");
        return namesModels && refused.Status is not (Unreachable or BadRequest or Unauthorized or Loading)
            ? new BackendAddress(unlisted, BackendKind.OpenAiCompatible, apiKey)
            : Unusable(given, refused);
    }

    /// <summary>Lists a server's models without loading any.</summary>
    public static async Task<Reply<IReadOnlyList<BackendModel>>> ListAsync(
        HttpModelBackend backend,
        BackendAddress address,
        CancellationToken cancellationToken
    )
    {
        var path = address.Kind == BackendKind.Ollama ? "api/tags" : "v1/models";
        var response = await backend.QueryAsync(path, null, cancellationToken).ConfigureAwait(false);
        if (response is not (Ok, var list, null))
        {
            return Unusable(address.ToString(), response);
        }

        if (address.Kind == BackendKind.Ollama)
        {
            return await ListOllamaAsync(backend, list, cancellationToken).ConfigureAwait(false);
        }

        if (address.Kind == BackendKind.LlamaCpp)
        {
            return await ListLlamaCppAsync(backend, list, cancellationToken).ConfigureAwait(false);
        }

        return await ListPagesAsync(backend, address, list, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Describes a model of which only the name is known.</summary>
    public static BackendModel Assume(string name) =>
        new(name, IsEmbeddingName(name) ? ModelFeatures.Embeddings : GetChatFeatures(properties: default), ContextTokens: 0, Slots: 0);

    private static bool IsEmbeddingName(string name) => name.Contains("embed", StringComparison.OrdinalIgnoreCase);

    private static bool IsValidUrl(Uri url) => url.IsAbsoluteUri && url.Scheme is "http" or "https" && url.UserInfo.Length == 0 && url.Query.Length == 0;

    private static bool IsValidKey(string? key) => key is null || key.All(c => c is > ' ' and <= '~');

    private static Probe[] CreateProbes(string given)
    {
        var root = given.EndsWith(VersionPath, StringComparison.Ordinal) ? given[..^VersionPath.Length] : given;
        return
        [
            new(root, BackendKind.LlamaCpp, "props", "total_slots"),
            new(root, BackendKind.Ollama, "api/version", "version"),
            new(root + VersionPath, BackendKind.OpenAiCompatible, "v1/models", "data"),
            new(given, BackendKind.OpenAiCompatible, "v1/models", "data"),
        ];
    }

    private static async Task<Reply<IReadOnlyList<BackendModel>>> ListPagesAsync(
        HttpModelBackend backend,
        BackendAddress address,
        JsonElement page,
        CancellationToken cancellationToken
    )
    {
        var models = ReadModels(page, properties: default, embeds: null);
        var names = models.Select(model => model.Name).ToHashSet();

        // Anthropic and OpenAI name the cursor differently. A server rejects the other name, or ignores it and repeats a page.
        var parameters = new Queue<string>(["after_id", "after"]);
        for (var count = 1; page.At("has_more").ValueKind == JsonValueKind.True && parameters.TryPeek(out var parameter); count++)
        {
            if (count >= BackendLimits.MaxListPages)
            {
                return new Refusal(ErrorCodes.TooLarge, $"The list of models at {address} exceeds {count} pages. Name a model with --model, and pass a key.");
            }

            var cursor = page.At("last_id").Text() ?? models.LastOrDefault()?.Name ?? "";
            var next = await backend.QueryAsync($"v1/models?{parameter}={Uri.EscapeDataString(cursor)}", null, cancellationToken).ConfigureAwait(false);
            var mayRejectName = next.Fault?.Kind == FaultKind.Parameter && parameters.Count > 1;
            if (next is not (Ok, _, null) && !mayRejectName)
            {
                return Unusable(address.ToString(), next);
            }

            var added = ReadModels(next.Body, properties: default, embeds: null).FindAll(model => !names.Contains(model.Name));
            models.AddRange(added);
            names.UnionWith(added.Select(model => model.Name));
            if (added.Count > 0 || (next.Fault is null && next.Body.At("has_more").ValueKind != JsonValueKind.True))
            {
                page = next.Body;
            }
            else
            {
                parameters.Dequeue();
            }
        }

        return models;
    }

    private static async Task<List<BackendModel>> ListOllamaAsync(HttpModelBackend backend, JsonElement list, CancellationToken cancellationToken)
    {
        // The context size that Ollama uses is known only while a model is loaded.
        var running = await backend.QueryAsync("api/ps", null, cancellationToken).ConfigureAwait(false);
        var loaded = running.Body.At("models").Items().ToLookup(model => model.At("name").Text());

        // A cloud model would send prompts to a third party, on the seller's account.
        var local = list.At("models").Items().Where(model => string.IsNullOrEmpty(model.At("remote_host").Text()));
        var models = new List<BackendModel>();
        foreach (var name in local.Select(model => model.At("name").Text()).OfType<string>())
        {
            var (_, shown, _) = await backend.QueryAsync("api/show", new JsonObject { ["model"] = name }, cancellationToken).ConfigureAwait(false);
            var features = shown.At("capabilities").Items().Aggregate(ModelFeatures.None, (all, capability) => all | ToFeature(capability.Text()));
            var contextTokens = (int)loaded[name].FirstOrDefault().At("context_length").Count();
            models.Add(new BackendModel(name, features, contextTokens, Slots: 0));
        }

        return models;
    }

    private static async Task<List<BackendModel>> ListLlamaCppAsync(HttpModelBackend backend, JsonElement list, CancellationToken cancellationToken)
    {
        var properties = await backend.QueryAsync("props", null, cancellationToken).ConfigureAwait(false);

        // llama.cpp does not announce embeddings. It rejects an empty input with 501 only if they are disabled.
        var embeddings = await backend.QueryAsync("v1/embeddings", new JsonObject { ["input"] = new JsonArray() }, cancellationToken).ConfigureAwait(false);
        return ReadModels(list, properties.Body, embeds: embeddings.Status != NotImplemented);
    }

    // If it is unknown whether the server computes embeddings, each model's name decides.
    private static List<BackendModel> ReadModels(JsonElement list, JsonElement properties, bool? embeds)
    {
        var models = new List<BackendModel>();
        foreach (var model in list.At("data").Items())
        {
            var name = model.At("id").Text() ?? "";
            var isEmbedding = embeds ?? IsEmbeddingName(name);
            var features = isEmbedding ? ModelFeatures.Embeddings : GetChatFeatures(properties);
            var context = Math.Max(properties.At("default_generation_settings").At("n_ctx").Count(), model.At("max_model_len").Count());
            models.Add(new(name, features, (int)context, (int)properties.At("total_slots").Count()));
        }

        return models;
    }

    // A feature is assumed unless the server denies it.
    private static ModelFeatures GetChatFeatures(JsonElement properties)
    {
        var features = ModelFeatures.Chat;
        if (properties.At("chat_template_caps").At("supports_tools").ValueKind != JsonValueKind.False)
        {
            features |= ModelFeatures.Tools;
        }

        if (properties.At("modalities").At("vision").ValueKind != JsonValueKind.False)
        {
            features |= ModelFeatures.Images;
        }

        return features;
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

    private static Refusal Unusable(string url, BackendResponse response) =>
        response switch
        {
            { Status: Unreachable } => new(ErrorCodes.PeerUnreachable, $"The model server at {url} is unreachable. Start it, or check the URL."),
            { Fault: { Kind: FaultKind.Account } fault } => new(
                ErrorCodes.OperationDenied,
                $"The model server at {url} rejected the request with status {response.Status}. Pass a valid backend key. The server's reason: {fault.Reason}"
            ),
            { Status: Loading } => new(ErrorCodes.PeerUnreachable, $"The model server at {url} is still loading. Try again when it is ready."),
            { Fault: { Kind: FaultKind.Busy } fault } => new(
                ErrorCodes.RateLimited,
                $"The model server at {url} stays busy for over {BackendLimits.MaxBusyWait.TotalSeconds} s. Try again later. Its reason: {fault.Reason}"
            ),
            _ => new(
                ErrorCodes.InvalidParams,
                $"The server at {url} lists no models (status {response.Status}). Check the URL and the key, or name a model with --model."
            ),
        };

    /// <summary>A request that identifies a kind of server if the response has the given field.</summary>
    private sealed record Probe(string BaseUrl, BackendKind Kind, string Path, string Field);
}
