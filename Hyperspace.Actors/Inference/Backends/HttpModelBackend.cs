using System.Buffers;
using System.Collections.Concurrent;
using System.IO.Pipelines;
using System.Net;
using System.Net.Http.Headers;
using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Inference.Common;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Models;
using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Inference;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Inference.Backends;

/// <summary>The client of a model server. Microsoft.Extensions.AI is not used here, because it drops running token counts and unknown fields.</summary>
internal sealed class HttpModelBackend(BackendAddress address, TimeProvider time, HttpRunner.Connector? connect = null) : IModelBackend
{
    // A redirect could send the key to another host. Draining a response would keep the server generating for a buyer that has left.
    public HttpMessageInvoker Invoker { get; } =
        new(
            new BackendKeyHandler(
                address.ApiKey,
                new SocketsHttpHandler
                {
                    AutomaticDecompression = DecompressionMethods.All,
                    PooledConnectionLifetime = BackendLimits.IdleTimeout,
                    AllowAutoRedirect = false,
                    RequestHeaderEncodingSelector = (_, _) => System.Text.Encoding.UTF8,
                    UseCookies = false,
                    ConnectCallback = connect is null ? null : new(connect),
                    MaxResponseDrainSize = 0,
                    ResponseDrainTimeout = TimeSpan.Zero,
                    UseProxy = !address.Url.IsLoopback,
                    ConnectTimeout = BackendLimits.QueryTimeout,
                }
            )
        );

    // The models that reject max_tokens, such as OpenAI's reasoning models. Other servers ignore its successor, and would then have no limit.
    private readonly ConcurrentDictionary<string, bool> _needsCompletionLimit = new();
    private readonly ConcurrentDictionary<(string Api, string Model), (Lazy<Task<int>> Status, long AskedAt)> _probes = new();

    private bool IsOllama => address.Kind == BackendKind.Ollama;

    public Task<Reply<IReadOnlyList<BackendModel>>> ListAsync(CancellationToken cancellationToken) => ModelBackends.ListAsync(this, address, cancellationToken);

    /// <summary>
    /// Sends a GET request, or a POST request if there is a body. Returns the status, which is 0 if the server did not respond, and any JSON.
    /// </summary>
    public async Task<(int Status, JsonElement Body)> QueryAsync(string path, JsonObject? body, CancellationToken cancellationToken, TimeSpan? timeout = null)
    {
        using var timer = new CancellationTokenSource(timeout ?? BackendLimits.QueryTimeout, time);
        using var linked = CancellationTokenSource.CreateLinkedTokenSource(timer.Token, cancellationToken);
        try
        {
            using var response = await SendAsync(path, body, linked.Token).ConfigureAwait(false);
            return ((int)response.StatusCode, await ReadJsonAsync(response, linked.Token).ConfigureAwait(false));
        }
        catch (Exception e) when (IsBroken(e, cancellationToken))
        {
            return default;
        }
    }

    public async IAsyncEnumerable<ChatEvent> ChatAsync(ChatRequest request, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var (body, error) = ChatBodies.Create(request, address.Kind);
        var parser = new ChatStreamParser(request.EstimatedInputTokens);
        var events = new List<ChatEvent.Output>();
        using var idle = new TimedCancellation(BackendLimits.IdleTimeout, time, cancellationToken);
        HttpResponseMessage? response = null;
        PipeReader? reader = null;
        try
        {
            var hasMore = error is null;
            while (hasMore)
            {
                events.Clear();
                try
                {
                    response ??= await SendChatAsync(request.Model, body!, idle.Token).ConfigureAwait(false);
                    if (!response.IsSuccessStatusCode)
                    {
                        error = BackendErrors.From((int)response.StatusCode, await ReadJsonAsync(response, idle.Token).ConfigureAwait(false), address);
                        break;
                    }

                    reader ??= PipeReader.Create(await response.Content.ReadAsStreamAsync(idle.Token).ConfigureAwait(false));
                    var read = await reader.ReadAsync(idle.Token).ConfigureAwait(false);
                    var isOpen = ReadLines(reader, read, parser, events);
                    hasMore = isOpen && parser.Error is null;
                    idle.Restart(BackendLimits.IdleTimeout);
                }
                catch (Exception e) when (IsBroken(e, cancellationToken))
                {
                    error = BackendErrors.Broken;
                    hasMore = false;
                }

                foreach (var output in events)
                {
                    yield return output;
                }
            }
        }
        finally
        {
            await (reader?.CompleteAsync() ?? default).ConfigureAwait(false);
            response?.Dispose();
        }

        if (error is null && parser.Error is { } sent)
        {
            var status = sent.At("error").At("code").Count();
            error = BackendErrors.From(status > 0 ? (int)status : 500, sent, address);
        }

        yield return error is null ? parser.End() : new ChatEvent.Failed(error);
    }

    public async Task<EmbeddingResult> EmbedAsync(EmbeddingRequest request, CancellationToken cancellationToken)
    {
        var body = new JsonObject { ["model"] = request.Model, ["input"] = new JsonArray([.. request.Inputs.Select(text => (JsonNode)text)]) };
        if (IsOllama)
        {
            body["truncate"] = false;
        }
        else
        {
            body["encoding_format"] = "float";
        }

        if (request.Dimensions is { } dimensions)
        {
            body["dimensions"] = dimensions;
        }

        var path = IsOllama ? "api/embed" : "v1/embeddings";
        var (status, json) = await QueryAsync(path, body, cancellationToken, BackendLimits.IdleTimeout).ConfigureAwait(false);
        if (status != 200)
        {
            return new EmbeddingResult.Failed(status == 0 ? BackendErrors.Broken : BackendErrors.From(status, json, address));
        }

        var arrays = IsOllama
            ? json.At("embeddings").Items()
            : json.At("data").Items().OrderBy(item => item.At("index").Count()).Select(item => item.At("embedding"));
        var vectors = arrays.Select(array => array.Items().Select(ReadComponent).ToArray()).ToList();
        var error = ValidateVectors(vectors, request);
        var tokens = (IsOllama ? json.At("prompt_eval_count") : json.At("usage").At("prompt_tokens")).Count();
        return error is null ? new EmbeddingResult.Completed(request.Model, vectors, tokens) : new EmbeddingResult.Failed(error);
    }

    private static float ReadComponent(JsonElement value) => value.ValueKind == JsonValueKind.Number ? (float)value.GetDouble() : float.NaN;

    private static ModelError? ValidateVectors(List<float[]> vectors, EmbeddingRequest request)
    {
        if (vectors.Count != request.Inputs.Count || vectors.Exists(v => v.Length == 0 || v.Length != vectors[0].Length || !v.All(float.IsFinite)))
        {
            return BackendErrors.Broken;
        }

        if (request.Dimensions is { } wanted && wanted != vectors[0].Length)
        {
            return ModelError.Invalid($"The model returns {vectors[0].Length} dimensions, not {wanted}. Omit dimensions.");
        }

        return null;
    }

    public async Task<bool> SpeaksAsync(string api, string model)
    {
        if (api is not ("responses" or "messages"))
        {
            return true;
        }

        var probe = _probes.GetOrAdd((api, model), _ => (new(() => ProbeAsync(api, model)), time.GetTimestamp()));
        var status = await probe.Status.Value.ConfigureAwait(false);
        var isMissing = status is 403 or 404 or 405 or 501;
        var isInconclusive = status is 0 or 401 or 429 or > 501;
        if (isInconclusive || (isMissing && time.GetElapsedTime(probe.AskedAt) > ProviderLimits.ProbeInterval))
        {
            _probes.TryRemove((api, model), out _);
        }

        return !isMissing;
    }

    public void Dispose() => Invoker.Dispose();

    private static bool IsBroken(Exception e, CancellationToken caller)
    {
        return e is HttpRequestException or IOException or JsonException or ObjectDisposedException
            || (e is OperationCanceledException && !caller.IsCancellationRequested);
    }

    /// <summary>Parses the complete lines, so that a character that two reads split stays whole. Returns false at the end of the stream.</summary>
    private static bool ReadLines(PipeReader reader, ReadResult read, ChatStreamParser parser, List<ChatEvent.Output> events)
    {
        var lines = new SequenceReader<byte>(read.Buffer);
        while (parser.Error is null && lines.TryReadTo(out ReadOnlySequence<byte> line, (byte)'\n'))
        {
            parser.Read(line.IsSingleSegment ? line.First : line.ToArray(), events);
        }

        if (read.IsCompleted)
        {
            parser.Read(lines.UnreadSequence.ToArray(), events);
        }

        var remaining = lines.Remaining;
        reader.AdvanceTo(lines.Position, read.Buffer.End);
        if (remaining <= BackendLimits.MaxLineBytes)
        {
            return !read.IsCompleted;
        }

        throw new JsonException("A line of the stream is too long.");
    }

    // An error page from a proxy is no JSON, and its status is still useful.
    private static async Task<JsonElement> ReadJsonAsync(HttpResponseMessage response, CancellationToken cancellationToken)
    {
        await response.Content.LoadIntoBufferAsync(BackendLimits.MaxResponseBytes, cancellationToken).ConfigureAwait(false);
        try
        {
            using var document = StrictJson.Parse(await response.Content.ReadAsByteArrayAsync(cancellationToken).ConfigureAwait(false));
            return document.RootElement.Clone();
        }
        catch (JsonException)
        {
            return default;
        }
    }

    // A server that has the endpoint rejects a request without input, and bills nothing. Some servers answer any unknown path with status 200.
    private async Task<int> ProbeAsync(string api, string model)
    {
        var (status, body) = await QueryAsync($"v1/{api}", new JsonObject { ["model"] = model }, CancellationToken.None).ConfigureAwait(false);
        return status == 200 && body.At("error").Text() is not null ? 404 : status;
    }

    private async Task<HttpResponseMessage> SendChatAsync(string model, JsonObject body, CancellationToken cancellationToken)
    {
        if (_needsCompletionLimit.ContainsKey(model) && body.Remove("max_tokens", out var limit))
        {
            body["max_completion_tokens"] = limit;
        }

        var response = await SendAsync(IsOllama ? "api/chat" : "v1/chat/completions", body, cancellationToken).ConfigureAwait(false);
        var mayRejectLimit = response.StatusCode == HttpStatusCode.BadRequest && body.ContainsKey("max_tokens");
        var error = mayRejectLimit ? (await ReadJsonAsync(response, cancellationToken).ConfigureAwait(false)).At("error") : default;
        if (error.At("code").Text() != "unsupported_parameter" || error.At("param").Text() != "max_tokens")
        {
            return response;
        }

        response.Dispose();
        _needsCompletionLimit[model] = true;
        return await SendChatAsync(model, body, cancellationToken).ConfigureAwait(false);
    }

    private async Task<HttpResponseMessage> SendAsync(string path, JsonObject? body, CancellationToken cancellationToken)
    {
        // Only an OpenAI-compatible server has its API version in its URL, which need not be /v1.
        var relativePath = address.Kind == BackendKind.OpenAiCompatible ? path["v1/".Length..] : path;
        var method = body is null ? HttpMethod.Get : HttpMethod.Post;
        using var request = new HttpRequestMessage(method, new Uri(address.Url, relativePath));

        request.Content = body is null ? null : new StringContent(body.ToJsonString(), new MediaTypeHeaderValue("application/json"));

        // llama.cpp announces keep-alive but closes the connection after a stream, so a pooled connection could fail the next request.
        request.Headers.ConnectionClose = address.Kind == BackendKind.LlamaCpp;
        return await Invoker.SendAsync(request, cancellationToken).ConfigureAwait(false);
    }
}
