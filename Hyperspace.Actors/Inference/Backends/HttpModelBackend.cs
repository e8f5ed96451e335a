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

/// <summary>A model server's whole response.</summary>
/// <param name="Status">The HTTP status, or 0 if the server did not respond.</param>
/// <param name="Body">The JSON, if there is any.</param>
/// <param name="Fault">The error that the server sent, with any status, or null.</param>
internal readonly record struct BackendResponse(int Status, JsonElement Body, ProviderFault? Fault);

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

    private readonly OptionalParameters _refused = new();
    private readonly ConcurrentDictionary<string, int> _refusedLimits = new();
    private readonly ConcurrentDictionary<(string Api, string Model), (Lazy<Task<int>> Status, long AskedAt)> _probes = new();

    private bool IsOllama => address.Kind == BackendKind.Ollama;

    public Task<Reply<IReadOnlyList<BackendModel>>> ListAsync(CancellationToken cancellationToken) => ModelBackends.ListAsync(this, address, cancellationToken);

    /// <summary>Asks the server about itself or its models, with POST if there is a body. Waits while the server asks for that, within a limit.</summary>
    public async Task<BackendResponse> QueryAsync(string path, JsonObject? body, CancellationToken cancellationToken)
    {
        var started = time.GetTimestamp();
        while (true)
        {
            var response = await RequestAsync(path, body, BackendLimits.QueryTimeout, cancellationToken).ConfigureAwait(false);
            var wait = response.Fault?.RetryAfter is { } asked && asked > BackendLimits.MinBusyWait ? asked : BackendLimits.MinBusyWait;
            var isBusy = response.Fault is { Kind: FaultKind.Busy } and ({ Status: 429 } or { RetryAfter: not null });
            if (!isBusy || time.GetElapsedTime(started) + wait > BackendLimits.MaxBusyWait)
            {
                return response;
            }

            await Task.Delay(wait, time, cancellationToken).ConfigureAwait(false);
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
                    response ??= await SendChatAsync(new(body!, _refused, request.HasDefaultLimit ? _refusedLimits : null), parser, idle.Token)
                        .ConfigureAwait(false);
                    if (!response.IsSuccessStatusCode)
                    {
                        error = BackendErrors.From(await ReadFaultAsync(response, idle.Token).ConfigureAwait(false), address);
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
            var fault = ProviderFault.Read(200, sent, address.ApiKey) with { RetryAfter = ProviderFault.ReadRetryAfter(response!.Headers, time) };
            error = BackendErrors.From(fault, address);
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
        var attempts = new BackendRequest(body, _refused);
        BackendResponse response;
        do
        {
            response = await RequestAsync(path, attempts.Body, BackendLimits.IdleTimeout, cancellationToken).ConfigureAwait(false);
        } while (response.Fault is not null && attempts.TryAdapt(response.Fault));

        if (response is not (200, var json, null))
        {
            return new EmbeddingResult.Failed(response.Fault is null ? BackendErrors.Broken : BackendErrors.From(response.Fault, address));
        }

        attempts.Confirm();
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

        if (read.IsCompleted && parser.Error is null)
        {
            parser.ReadLast(lines.UnreadSequence.ToArray(), events);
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
        var request = new JsonObject { ["model"] = model };
        var (status, body, _) = await RequestAsync($"v1/{api}", request, BackendLimits.QueryTimeout, CancellationToken.None).ConfigureAwait(false);
        return status == 200 && body.At("error").Text() is not null ? 404 : status;
    }

    private async Task<ProviderFault> ReadFaultAsync(HttpResponseMessage response, CancellationToken cancellationToken)
    {
        await response.Content.LoadIntoBufferAsync(BackendLimits.MaxResponseBytes, cancellationToken).ConfigureAwait(false);
        var body = await response.Content.ReadAsByteArrayAsync(cancellationToken).ConfigureAwait(false);
        return ProviderFault.Read((int)response.StatusCode, body, address.ApiKey) with { RetryAfter = ProviderFault.ReadRetryAfter(response.Headers, time) };
    }

    private async Task<BackendResponse> RequestAsync(string path, JsonObject? body, TimeSpan timeout, CancellationToken cancellationToken)
    {
        using var limit = new TimedCancellation(timeout, time, cancellationToken);
        try
        {
            using var response = await SendAsync(path, body, limit.Token).ConfigureAwait(false);
            var json = await ReadJsonAsync(response, limit.Token).ConfigureAwait(false);
            var hasFailed = !response.IsSuccessStatusCode || ProviderFault.FindError(json) is not null;
            return new((int)response.StatusCode, json, hasFailed ? await ReadFaultAsync(response, limit.Token).ConfigureAwait(false) : null);
        }
        catch (Exception e) when (IsBroken(e, cancellationToken))
        {
            return default;
        }
    }

    private async Task<HttpResponseMessage> SendChatAsync(BackendRequest request, ChatStreamParser parser, CancellationToken cancellationToken)
    {
        while (true)
        {
            var response = await SendAsync(IsOllama ? "api/chat" : "v1/chat/completions", request.Body, cancellationToken).ConfigureAwait(false);
            if (response.IsSuccessStatusCode)
            {
                request.Confirm();
                parser.IsWhole = !request.IsStream;
                return response;
            }

            if (!request.TryAdapt(await ReadFaultAsync(response, cancellationToken).ConfigureAwait(false)))
            {
                return response;
            }

            response.Dispose();
        }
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
