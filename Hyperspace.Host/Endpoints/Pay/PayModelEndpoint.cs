using System.Text.Json.Nodes;
using Hyperspace.Actors.Inference.Sales;
using Hyperspace.Actors.Tools.Shop;
using Hyperspace.Contracts.Inference;
using Hyperspace.Host.Common;
using Hyperspace.Host.Endpoints.Inference.Common;
using Hyperspace.Host.Endpoints.Inference.Translation;
using Microsoft.AspNetCore.Http;

namespace Hyperspace.Host.Endpoints.Pay;

/// <summary>Serves OpenAI's chat completions API on the pay listener. Listing the models is free.</summary>
/// <param name="sales">The seller.</param>
/// <param name="time">The time provider.</param>
/// <param name="stopping">Fires when the server stops. A stopping server waits for open requests, and a response can take minutes.</param>
internal sealed class PayModelEndpoint(ModelSales sales, TimeProvider time, CancellationToken stopping)
{
    private const string EventStream = "text/event-stream";

    /// <summary>Serves a request under <c>/v1</c>. Returns a response for the caller to send, or null if the response has already been sent.</summary>
    public async Task<SaleResponse?> ServeAsync(HttpContext context)
    {
        try
        {
            switch (context.Request.Method, context.Request.Path.Value)
            {
                case ("GET", "/v1/models"):
                    JsonArray models = [.. sales.Offers.Select(Describe)];
                    await ChatResponder.SendJsonAsync(context, StatusCodes.Status200OK, new JsonObject { ["object"] = "list", ["data"] = models });
                    return null;
                case ("POST", "/v1/chat" or "/v1/chat/completions"):
                    return await ChatAsync(context);
                default:
                    throw new ModelRequestException(new ModelError(404, "not_found", "Not found. Use GET /v1/models or POST /v1/chat/completions."));
            }
        }
        catch (ModelRequestException e)
        {
            await SendErrorAsync(context, e.Error);
            return null;
        }
    }

    // mppx reads every response of its sse method as an event stream, whatever the status, so it would mistake a JSON error for an empty completion.
    private static Task SendErrorAsync(HttpContext context, ModelError error)
    {
        if (context.Request.Headers.Accept != EventStream || !context.Request.Headers.ContainsKey("Accept-Payment"))
        {
            return ChatResponder.SendJsonAsync(context, error.Status, error.ToOpenAiJson());
        }

        context.Response.StatusCode = error.Status;
        context.Response.ContentType = EventStream;
        return context.Response.WriteAsync($"data: {error.ToOpenAiJson().ToJsonString(JsonText.Plain)}\n\n");
    }

    private static JsonObject Describe(ModelOffer offer)
    {
        var entry = ModelListFormat.CreateEntry(offer.Name, "hyperspace", offer.ContextTokens);
        entry["price_per_million_tokens"] = new JsonObject
        {
            ["currency"] = "USDC",
            ["input"] = ChatEncoder.ToUsdc(offer.Price.Input),
            ["cached_input"] = ChatEncoder.ToUsdc(offer.Price.CachedInput),
            ["output"] = ChatEncoder.ToUsdc(offer.Price.Output),
        };
        return entry;
    }

    private async Task<SaleResponse?> ChatAsync(HttpContext context)
    {
        using var ended = CancellationTokenSource.CreateLinkedTokenSource(context.RequestAborted, stopping);
        var body = await ModelRequestBody.ReadAsync(context, PayLimits.MaxRequestBytes, context.RequestAborted);
        using var document = body.IsEmpty ? null : ModelRequestBody.Parse(body);
        var json = document?.RootElement;
        var headers = context.Request.Headers;
        var isStream = json?.IsTrue("stream") == true;
        ModelFields.Chat.Check(context, json ?? default);

        var chat = json is { } root ? ChatRequestBuilder.Validate(JsonObject.Create(root)!) : null;
        var ignoresChoice = chat is { ForcesToolChoice: true } && sales.Offers.Any(offer => offer.Name == chat.Model && offer.IgnoresToolChoice);
        ModelFields.Report(context, ignoresChoice ? ["tool_choice"] : []);
        var includeUsage = json is { } options && ChatCompletionsEncoder.IncludesUsage(options);

        // mppx sends this header when it reads the stream itself. An OpenAI client that only uses its fetch would mistake payment events for chunks.
        var order = chat is null ? null : new ChatOrder(chat, isStream, isStream && headers.Accept == EventStream, RespondAsync, context.RequestAborted);
        var request = new SaleRequest(context.Request.Path + context.Request.QueryString, body, name => PayServer.Values(headers[name]));
        var (response, error) = await sales.ServeAsync(request, order);
        if (error is not null)
        {
            throw new ModelRequestException(error);
        }

        return response;

        async Task RespondAsync(IAsyncEnumerable<ChatEvent> events, CancellationToken overdue)
        {
            await using var abort = overdue.Register(context.Abort);
            var encoder = new ChatCompletionsEncoder(chat.Model, Guid.NewGuid().ToString("N"), time.GetUtcNow(), includeUsage);
            var responder = new ChatResponder(context, encoder, time);
            await (isStream ? responder.StreamAsync(events, ended.Token) : responder.SendWholeAsync(events, ended.Token));
        }
    }
}
