using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Contracts.Inference;
using Hyperspace.Host.Api.JsonRpc;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Hosting;

namespace Hyperspace.Host.Endpoints.Inference;

/// <summary>Serves OpenAI's and Anthropic's model APIs under <c>/v1</c>. The caller has already authorized the request.</summary>
internal sealed class ModelApiEndpoint(IInference inference, IPeerDirectory directory, IHostApplicationLifetime lifetime, ChatGateway gateway)
{
    /// <summary>The path below which the APIs are served.</summary>
    public const string BasePath = "/v1";

    /// <summary>The header that names the session whose budget and guards apply.</summary>
    public const string SessionHeader = "Hyperspace-Session";

    private const string ModelPath = "/v1/models/";

    /// <summary>Sends an error in the shape of the API that was called.</summary>
    public static Task SendErrorAsync(HttpContext context, ModelError error)
    {
        var isAnthropic = context.Request.Path.StartsWithSegments("/v1/messages") || context.Request.Headers.ContainsKey("anthropic-version");
        return ChatResponder.SendJsonAsync(context, error.Status, isAnthropic ? error.ToAnthropicJson() : error.ToOpenAiJson());
    }

    public async Task ServeAsync(HttpContext context)
    {
        // A stopping server waits for open requests, and a response can take minutes.
        using var ended = CancellationTokenSource.CreateLinkedTokenSource(context.RequestAborted, lifetime.ApplicationStopping);
        try
        {
            await RouteAsync(context, ended.Token);
        }
        catch (ModelRequestException e)
        {
            await SendErrorAsync(context, e.Error);
        }
        catch (OperationCanceledException) when (ended.IsCancellationRequested)
        {
            await SendErrorAsync(context, ChatResponder.Stopping);
        }
    }

    private static Task SendAsync(HttpContext context, JsonObject body) => ChatResponder.SendJsonAsync(context, StatusCodes.Status200OK, body);

    private InferenceOptions GetOptions(HttpContext context)
    {
        string? GetHeader(string name) => context.Request.Headers[name].ToString() is { Length: > 0 } value ? value : null;
        return new InferenceOptions
        {
            Scope = directory.GetRequestScope(),
            SessionId = GetHeader(SessionHeader),
            Seller = GetHeader(ChatResponder.SellerHeader),
            TokenId = RequestScope.Caller.TokenId,
        };
    }

    private async Task RouteAsync(HttpContext context, CancellationToken cancellationToken)
    {
        var method = context.Request.Method;
        var path = context.Request.Path.Value!.TrimEnd('/');
        if (method == HttpMethods.Get && $"{path}/".StartsWith(ModelPath, StringComparison.Ordinal))
        {
            var listings = await inference.ListAsync(directory.GetRequestScope(), cancellationToken);
            await SendAsync(context, Describe(listings, path));
            return;
        }

        if (
            method != HttpMethods.Post
            || path is not ("/v1/chat/completions" or "/v1/responses" or "/v1/messages" or "/v1/messages/count_tokens" or "/v1/embeddings" or "/v1/feedback")
        )
        {
            var message = $"{method} {path} is not supported. Use GET /v1/models, or POST /v1/chat/completions, /v1/responses, /v1/messages or /v1/embeddings.";
            throw new ModelRequestException(new ModelError(404, "not_found", message));
        }

        using var document = ModelRequestBody.Parse(await ModelRequestBody.ReadAsync(context, ChatRequest.MaxBytes, cancellationToken));
        var body = document.RootElement;
        var options = GetOptions(context);
        switch (path)
        {
            case "/v1/embeddings":
                await EmbedAsync(context, body, options, cancellationToken);
                break;
            case "/v1/messages/count_tokens":
                ModelFields.Messages.Check(context, body);
                await SendAsync(context, new JsonObject { ["input_tokens"] = MessagesTranslator.Translate(body).EstimatedInputTokens });
                break;
            case "/v1/feedback":
                await SendAsync(context, await gateway.RateAsync(context, body, options.Scope, cancellationToken));
                break;
            default:
                await gateway.ChatAsync(context, path, body, options, cancellationToken);
                break;
        }
    }

    private static JsonObject Describe(IReadOnlyList<ModelListing> listings, string path)
    {
        if (path.Length < ModelPath.Length)
        {
            return ModelListFormat.CreateList(listings);
        }

        // Kestrel decodes every escape in a path except that of a slash, which is common in model names.
        var name = path[ModelPath.Length..].Replace("%2F", "/", StringComparison.OrdinalIgnoreCase);
        return ModelListFormat.CreateEntries(listings).FirstOrDefault(entry => (string?)entry["id"] == name)
            ?? throw new ModelRequestException(new ModelError(404, "model_not_found", $"No seller offers the model '{name}'. See GET /v1/models."));
    }

    private async Task EmbedAsync(HttpContext context, JsonElement body, InferenceOptions options, CancellationToken cancellationToken)
    {
        ModelFields.Embeddings.Check(context, body);
        var (request, isBase64) = EmbeddingsFormat.Read(body);
        var result = await inference.EmbedAsync(request, options, cancellationToken);
        if (result is not EmbeddingResult.Completed completed)
        {
            throw new ModelRequestException(((EmbeddingResult.Failed)result).Error);
        }

        await SendAsync(context, EmbeddingsFormat.CreateResponse(completed, isBase64));
    }
}
