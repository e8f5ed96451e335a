using System.Security.Cryptography;
using System.Text.Json;
using Hyperspace.Actors.Guard.Tokens;
using Hyperspace.Actors.Inference.Buying;
using Hyperspace.Actors.Inference.Providers;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Models;
using Hyperspace.Client.Agents;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Inference;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Common;
using Hyperspace.Host.Endpoints.Inference.Common;
using Hyperspace.Host.Endpoints.Inference.Forwarding;
using Hyperspace.Host.Endpoints.Inference.Translation;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Yarp.ReverseProxy.Forwarder;

namespace Hyperspace.Host.Endpoints.Inference;

/// <summary>Forwards requests to the operator's own providers, and observes a copy.</summary>
/// <remarks>
/// A request changes only in the key, the model <c>auto</c>, the lessons, other tenants' item IDs, and the request for usage.
/// The client receives the provider's status, headers and bytes.
/// The run and the provider's IDs are saved before the answer's end is sent, so that the client's next request finds them.
/// </remarks>
internal sealed partial class ProviderGateway(
    ModelProviders providers,
    ProviderIdStore ids,
    ScopedTokens tokens,
    IHttpForwarder proxy,
    TimeProvider time,
    IHostApplicationLifetime lifetime,
    ILogger<ProviderGateway> logger
)
{
    private readonly OptionalParameters _refused = new();

    /// <summary>Forwards a request. Returns false if it did not run and may go to another provider.</summary>
    /// <exception cref="ModelRequestException">The request was refused, or the provider did not respond.</exception>
    public async Task<bool> ForwardAsync(
        GatewayRequest request,
        SoldModel model,
        AttachedAgent? agent,
        RequestOrigin origin,
        CancellationToken cancellationToken
    )
    {
        var (context, route, _, _, options) = request;
        var objects = new ProviderObjects(ids, options.Scope, RequestScope.Caller.Grant, origin);
        var conversationId = RequestTranscript.FindId(request.Json.At("conversation"));
        var (priced, estimate) = await AdmitAsync(request, model, objects, conversationId, cancellationToken);
        var inputHash = options.SessionId is null ? null : Convert.ToHexStringLower(SHA256.HashData(request.Buffer.Bytes.Span));
        var (forwarded, run) = await PrepareAsync(request, model, agent, origin, objects.ForeignItems);
        var answer = new AnswerObserver(route.Api);
        var hasEnded = false;
        var hasCrashed = false;
        ModelError? error;
        try
        {
            var begun = await providers.BeginAsync(priced, estimate, inputHash, options, cancellationToken);
            await using var charge = begun.Value ?? throw new ModelRequestException(ModelError.From(begun.Refusal!));
            if (route.IsCount)
            {
                charge.Report(default);
            }

            context.Response.Headers[ChatResponder.SellerHeader] = providers.Seller;
            var exchange = new ProviderExchange(context, forwarded, answer, charge, time, () => EndAsync(isAnswered: true))
            {
                MayFailOver = request.MayFailOver,
            };
            error = await exchange.RunAsync(proxy, providers.GetClient(model), lifetime.ApplicationStopping);
            if (exchange.FailsOver)
            {
                // The next provider continues the run, as after a client's retry.
                hasCrashed = true;
                LogFailover(model.Offer.Name, exchange.FaultStatus ?? context.Response.StatusCode);
                context.Response.StatusCode = StatusCodes.Status200OK;
                return false;
            }

            // As in the middleware, a spent budget is no crash of the agent.
            hasCrashed = !cancellationToken.IsCancellationRequested && error?.Status != StatusCodes.Status402PaymentRequired;
            if (hasCrashed && error is not null)
            {
                LogBroken(model.Offer.Name, ResponseRelay.Conceal($"{context.GetForwarderErrorFeature()?.Exception?.Message}", model.Backend.ApiKey));
            }
        }
        finally
        {
            await (hasEnded ? Task.CompletedTask : EndAsync(isAnswered: false));
        }

        await (error is null ? Task.CompletedTask : BreakOffAsync(context, route, error));
        return true;

        Task EndAsync(bool isAnswered)
        {
            hasEnded = true;
            if (run is not null && !origin.IsErased && isAnswered)
            {
                agent!.Runs.Finish(run, answer.Text, answer.GetCalls(), route.Api == ModelRoute.Responses ? conversationId ?? answer.Id : null);
            }
            else if (run is not null && !origin.IsErased)
            {
                agent!.Runs.Fail(run, isCanceled: !hasCrashed);
            }

            return answer.Id is null ? Task.CompletedTask : objects.AddAsync(answer, run?.Id, estimate.Input);
        }
    }

    private async Task<(ForwardedRequest Request, TrackedRun? Run)> PrepareAsync(
        GatewayRequest request,
        SoldModel model,
        AttachedAgent? agent,
        RequestOrigin origin,
        List<JsonElement> foreignItems
    )
    {
        var (context, route, buffer, document, _) = request;
        var body = request.Json;
        var edits = new JsonSplices(buffer.Bytes);
        foreignItems.ForEach(item => edits.Remove(item, "id"));
        if (body.At("model").Text() != model.Offer.Name && !(route.Deployment is not null && route.IsDatedAzure(model.Backend.Url)))
        {
            edits.Set(body, "model", JsonSplices.Quote(model.Offer.Name));
        }

        var run = agent is null ? null : await agent.BeginAsync(request, model.Offer.Name, route.Api, body, edits, origin);
        List<List<ReadOnlyMemory<byte>>> bodies = [edits.ToSegments()];
        var isStream = body.IsTrue("stream");

        // The refusal of a client's own options says nothing about requests without them.
        var added = new Dictionary<string, string> { ["stream_options"] = body.At("stream_options").IsSet() ? "extended" : "added" };
        var trial = _refused.Begin($"{model.Backend} {route.Api} {model.Offer.Name}", added);
        if (isStream && trial.Omitted.Count == 0 && route.Api is ModelRoute.Chat or ModelRoute.Completions && !ChatCompletionsEncoder.IncludesUsage(body))
        {
            AskForUsage(edits, body);
            bodies.Insert(0, edits.ToSegments());
        }

        document.Dispose();
        var url = route.GetUrl(model.Backend.Url, context.Request.QueryString.Value);
        return (new(url, model.Backend.ApiKey, isStream, buffer, new(bodies)) { UsageTrial = trial }, run);
    }

    private static void AskForUsage(JsonSplices edits, JsonElement body)
    {
        if (body.At("stream_options") is { ValueKind: JsonValueKind.Object } options)
        {
            edits.Set(options, "include_usage", "true");
        }
        else
        {
            edits.Set(body, "stream_options", """{"include_usage":true}""");
        }
    }

    /// <summary>Checks what a request takes from the account. Returns its estimate, and the most expensive model that it names.</summary>
    private async Task<(SoldModel Priced, UsageEstimate Estimate)> AdmitAsync(
        GatewayRequest request,
        SoldModel model,
        ProviderObjects objects,
        string? conversationId,
        CancellationToken cancellationToken
    )
    {
        var scan = new RequestScan(request.Json);
        var estimate = scan.Estimate(request.Route, objects.Authorize(scan, conversationId, request.Json.At("previous_response_id").Text()));
        if (estimate.IgnoresCancellation && !request.Json.IsTrue("stream"))
        {
            throw ModelRequestException.Invalid("Invalid background: the peer fetches no stored response, so the answer would be lost. Set stream to true.");
        }

        var price = model.Offer.Price;
        foreach (var name in request.Options.TokenId is null ? [] : scan.OtherModels.Concat(request.Context.Request.Query["model"].OfType<string>()))
        {
            var other = name == ModelOffer.Auto ? null : await providers.FindAsync(name, ModelRoute.Chat, request.Options, cancellationToken);
            var its = other?.Offer.Price
                ?? throw new ModelRequestException(
                    new(
                        404,
                        "model_not_found",
                        $"The request also names the model '{Truncation.ToLength(name, ModelOffer.MaxNameLength)}', which has no price here. "
                            + "The operator can add it with 'hyperspace models sell'."
                    )
                );
            price = new(Math.Max(price.Input, its.Input), Math.Max(price.CachedInput, its.CachedInput), Math.Max(price.Output, its.Output));
        }

        await objects.ClaimAsync(tokens);
        return (model with { Offer = model.Offer with { Price = price } }, estimate);
    }

    // A response that ended normally would look like a whole answer.
    private async Task BreakOffAsync(HttpContext context, ModelRoute route, ModelError error)
    {
        if (!context.Response.HasStarted)
        {
            throw new ModelRequestException(error);
        }

        var json = route.Api == ModelRoute.Messages ? error.ToAnthropicJson() : error.ToOpenAiJson();
        await context.Response.WriteAsync($"\nevent: error\ndata: {json.ToJsonString()}\n\n", CancellationToken.None);
        await ChatResponder.AbortAsync(context, time);
    }

    [LoggerMessage(
        EventId = 4092,
        Level = LogLevel.Warning,
        Message = "The provider of the model '{Model}' is unreachable, or its response broke off: {Reason}"
    )]
    private partial void LogBroken(string model, string reason);

    [LoggerMessage(EventId = 4099, Level = LogLevel.Warning, Message = "The model '{Model}' failed with status {Status}. Trying another provider.")]
    private partial void LogFailover(string model, int status);
}
