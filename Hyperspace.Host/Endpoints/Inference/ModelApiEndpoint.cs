using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Inference.Buying;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Contracts.Inference;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Common;
using Hyperspace.Host.Endpoints.Inference.Common;
using Hyperspace.Host.Endpoints.Inference.Forwarding;
using Hyperspace.Host.Endpoints.Inference.Translation;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Hosting;

namespace Hyperspace.Host.Endpoints.Inference;

/// <summary>Serves OpenAI's and Anthropic's model APIs under <c>/v1</c>. The caller has already authorized the request.</summary>
internal sealed class ModelApiEndpoint(
    IInference inference,
    IPeerDirectory directory,
    IHostApplicationLifetime lifetime,
    ChatGateway gateway,
    ModelProviders providers,
    GracefulStop stop
)
{
    /// <summary>The path below which the APIs are served.</summary>
    public const string BasePath = "/v1";

    /// <summary>The header that names the session whose budget and guards apply.</summary>
    public const string SessionHeader = "Hyperspace-Session";

    private const string ModelPath = "/v1/models/";

    private readonly BodyBudget _bodies = new();

    /// <summary>Sends an error in the shape of the API that was called.</summary>
    public static Task SendErrorAsync(HttpContext context, ModelError error)
    {
        var isAnthropic = context.Request.Path.StartsWithSegments("/v1/messages") || context.Request.Headers.ContainsKey("anthropic-version");
        return ChatResponder.SendErrorAsync(context, error, isAnthropic ? error.ToAnthropicJson() : error.ToOpenAiJson());
    }

    public async Task ServeAsync(HttpContext context)
    {
        // The application stops only after the requests have had their time to finish.
        using var ended = CancellationTokenSource.CreateLinkedTokenSource(context.RequestAborted, lifetime.ApplicationStopping);
        try
        {
            using var running = stop.ModelRequests.TryBegin() ?? throw new ModelRequestException(ChatResponder.Stopping);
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

        var route = ModelRoute.Parse(path);
        if (method != HttpMethods.Post || (route is null && path != "/v1/feedback"))
        {
            var message = $"{method} {path} is not supported. Use GET /v1/models, or POST /v1/chat/completions, /v1/responses, /v1/messages or /v1/embeddings.";
            throw new ModelRequestException(new ModelError(404, "not_found", message));
        }

        var options = GetOptions(context);
        using var buffer = new BufferedRequest(_bodies, options.Scope.Tenant ?? "");
        await buffer.ReadAsync(context, cancellationToken);
        using var document = ModelRequestBody.Parse(buffer.Bytes, mayForward: route is not null);
        if (route is null)
        {
            await SendAsync(context, await gateway.RateAsync(context, document.RootElement, options.Scope, cancellationToken));
            return;
        }

        var request = new GatewayRequest(context, route, buffer, document, options);
        if (await providers.FindAsync(request.Model, route.Api, options, cancellationToken) is { } model)
        {
            var mayFailOver = providers.HasAlternative(request.Model, route.Api, options) && !UsesStoredState(request);
            await (mayFailOver ? FailOverAsync(request, model, cancellationToken) : gateway.ServeAsync(request, model, cancellationToken));
            return;
        }

        document.Dispose();
        using var validated = ModelRequestBody.Parse(buffer.Bytes);
        await TranslateAsync(request with { Document = validated }, cancellationToken);
    }

    // A stored response binds the conversation's later turns to its provider.
    private static bool UsesStoredState(GatewayRequest request) =>
        (request.Route.Api == ModelRoute.Responses && request.Json.At("store").ValueKind != JsonValueKind.False)
        || new RequestScan(request.Json).Ids.ContainsValue(true);

    /// <summary>Tries the own providers, and then translation. If none takes the request, the client gets the first provider's own response.</summary>
    private async Task FailOverAsync(GatewayRequest request, SoldModel first, CancellationToken cancellationToken)
    {
        var others = providers.FindAlternativesAsync(first, request.Model, request.Route.Api, request.Options);
        request.Document.Dispose();
        if (await TryAsync(first))
        {
            return;
        }

        try
        {
            if (!await others.AnyAsync((other, _) => TryAsync(other), cancellationToken))
            {
                using var validated = ModelRequestBody.Parse(request.Buffer.Bytes);
                await TranslateAsync(request with { Document = validated }, cancellationToken);
            }
        }
        catch (ModelRequestException e) when (e.Error.Status < 500 && !request.Context.Response.HasStarted && !request.Buffer.Bytes.IsEmpty)
        {
            await ForwardAsync(first, mayFailOver: false);
        }

        async ValueTask<bool> TryAsync(SoldModel model) => !await providers.YieldsAsync(model) && await ForwardAsync(model, mayFailOver: true);

        async Task<bool> ForwardAsync(SoldModel model, bool mayFailOver)
        {
            using var document = ModelRequestBody.Parse(request.Buffer.Bytes, mayForward: true);
            return await gateway.ServeAsync(request with { Document = document, MayFailOver = mayFailOver }, model, cancellationToken);
        }
    }

    private Task TranslateAsync(GatewayRequest request, CancellationToken cancellationToken)
    {
        switch (request.Route)
        {
            case { IsTurn: true }:
                return gateway.ServeAsync(request, model: null, cancellationToken);
            case { Api: ModelRoute.Embeddings }:
                return EmbedAsync(request.Context, request.Json, request.Options, cancellationToken);
            case { Api: ModelRoute.Messages }:
                ModelFields.Messages.Check(request.Context, request.Json);
                return SendAsync(request.Context, new JsonObject { ["input_tokens"] = MessagesTranslator.Translate(request.Json).EstimatedInputTokens });
            default:
                var message = $"/v1/{request.Route.Path} needs a model of this peer whose provider has that endpoint. Run 'hyperspace models list'.";
                throw new ModelRequestException(new(404, "not_found", message));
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
