using System.Net.Http.Headers;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Inference.Buying;
using Hyperspace.Actors.Inference.Providers;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Inference;
using Hyperspace.Host.Endpoints.Inference.Common;
using Hyperspace.Host.Endpoints.Inference.Translation;
using Hyperspace.Libp2p;

namespace Hyperspace.Host.Endpoints.Inference.Forwarding;

/// <summary>Sends a reflection to a provider in the API that the agent used, because the provider may offer the model in no other.</summary>
internal sealed class ProviderReflection(ModelProviders providers, TimeProvider time)
{
    /// <summary>Returns the answer, or null if no own provider speaks the API.</summary>
    /// <exception cref="ModelRequestException">The request was refused, or the provider returned an error.</exception>
    public async Task<(string Text, TokenUsage Usage)?> TrySendAsync(
        string modelName,
        ReflectionRequest reflection,
        ReflectionSettings settings,
        InferenceOptions options,
        CancellationToken stopping
    )
    {
        if (await providers.FindAsync(modelName, settings.Api, options, stopping) is not { } model)
        {
            return null;
        }

        var body = CreateBody(model.Offer.Name, reflection, settings);
        try
        {
            return await SendAsync();
        }
        catch (ModelRequestException e)
            when (e.Error.Status == 400 && e.Message.Contains("max_tokens", StringComparison.Ordinal) && settings.Api == ModelRoute.Chat)
        {
            // OpenAI's reasoning models reject max_tokens. Other servers ignore its successor, and would then have no limit.
            body.Remove("max_tokens");
            body["max_completion_tokens"] = reflection.MaxTokens;
            return await SendAsync();
        }

        async Task<(string Text, TokenUsage Usage)> SendAsync()
        {
            using var timeout = new TimedCancellation(ModelApiLimits.ProviderTimeout, time, stopping);
            var estimate = new UsageEstimate(reflection.Prompt!.Length / ModelJson.BytesPerToken, reflection.MaxTokens);
            var begun = await providers.BeginAsync(model, estimate, inputHash: null, options, timeout.Token);
            await using var charge = begun.Value ?? throw new ModelRequestException(ModelError.From(begun.Refusal!));
            return await ExchangeAsync(model, settings.Api, body, charge, timeout.Token);
        }
    }

    public static JsonObject CreateBody(string model, ReflectionRequest reflection, ReflectionSettings settings)
    {
        var isResponses = settings.Api == ModelRoute.Responses;
        var body = new JsonObject(settings.Retention.Select(field => KeyValuePair.Create(field.Key, ChatRequestBuilder.ToNode(field.Value))))
        {
            ["model"] = model,
            [isResponses ? "max_output_tokens" : "max_tokens"] = reflection.MaxTokens,
            [isResponses ? "input" : "messages"] = new JsonArray(new JsonObject { ["role"] = "user", ["content"] = reflection.Prompt }),
        };
        if (settings.Effort is { } effort)
        {
            body[isResponses ? "reasoning" : "reasoning_effort"] = isResponses ? new JsonObject { ["effort"] = effort } : effort;
        }

        return body;
    }

    private async Task<(string Text, TokenUsage Usage)> ExchangeAsync(
        SoldModel model,
        string api,
        JsonObject body,
        ProviderCharge charge,
        CancellationToken timeout
    )
    {
        using var request = new HttpRequestMessage(HttpMethod.Post, new Uri(model.Backend.Url, api));
        request.Content = new StringContent(body.ToJsonString(), new MediaTypeHeaderValue("application/json"));
        try
        {
            using var response = await providers.GetClient(model).SendAsync(request, timeout);
            await response.Content.LoadIntoBufferAsync(ModelApiLimits.MaxResponseBytes, timeout);
            var answer = new AnswerObserver(api);
            answer.ReadBody(await response.Content.ReadAsByteArrayAsync(timeout));
            charge.Seen = answer.Seen;
            if (answer.Reported is { } usage)
            {
                charge.Report(usage);
            }

            return response.IsSuccessStatusCode && answer is { IsComplete: true, HasFailed: false }
                ? (answer.Text, answer.Seen)
                : throw Fail((int)response.StatusCode, await response.Content.ReadAsStringAsync(timeout));
        }
        catch (HttpRequestException)
        {
            throw Fail(502, "The model provider is unreachable, or its response was interrupted.");
        }

        ModelRequestException Fail(int status, string reason)
        {
            charge.Fail(status);
            return new(new ModelError(status, "tool_failed", ResponseRelay.Conceal(reason, model.Backend.ApiKey)));
        }
    }
}
