using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Google.Protobuf;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Inference;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Inference.Common;

/// <summary>One vector of an embedding response. Embeddings are streamed like a chat, so that both share routing and payment.</summary>
internal sealed record EmbeddingVector(float[] Values) : ChatEvent.Output;

/// <summary>A request for a chat completion or for embeddings.</summary>
/// <param name="Model">The model's name, or <see cref="ModelOffer.Auto"/>.</param>
/// <param name="Needs">The features that a model needs.</param>
/// <param name="EstimatedInputTokens">An estimate of the input tokens.</param>
/// <param name="MaxInputTokens">The maximum number of input tokens that a buyer pays for.</param>
internal abstract record ModelJob(string Model, ModelFeatures Needs, long EstimatedInputTokens, long MaxInputTokens)
{
    /// <summary>Returns the job of an untrusted request, or the reason that the request is invalid.</summary>
    public static (ModelJob? Job, ModelError? Error) FromWire(ModelRequest wire)
    {
        if (wire.Embedding is { } embedding)
        {
            var job = new EmbeddingJob(new(wire.Model, embedding.Texts, embedding.Dimensions is > 0 and <= int.MaxValue ? (int)embedding.Dimensions : null));
            return job.Validate() is { } invalid ? (null, invalid) : (job, null);
        }

        try
        {
            if (StrictJson.ParseNode(wire.Chat.Span, new JsonDocumentOptions { AllowDuplicateProperties = false }) is not JsonObject json)
            {
                return (null, ModelError.Invalid("Invalid chat request: expected a JSON object."));
            }

            json["model"] = wire.Model;
            json["max_completion_tokens"] = wire.MaxTokens;
            return ChatRequest.TryCreate(json, out var request, out var error)
                ? (new ChatJob(request with { HasDefaultLimit = wire.HasDefaultLimit }), null)
                : (null, error);
        }
        catch (JsonException)
        {
            return (null, ModelError.Invalid("Invalid chat request: the body is not valid JSON."));
        }
    }

    /// <summary>Returns the highest usage that a model can report for this job.</summary>
    public TokenUsage GetMaxUsage(ModelOffer offer) => new(MaxInputTokens, 0, this is ChatJob chat ? offer.GetMaxTokens(chat.Request) : 0);

    /// <summary>Returns a usage whose counts are limited to <see cref="GetMaxUsage"/>.</summary>
    public TokenUsage Clamp(TokenUsage usage, ModelOffer offer)
    {
        var max = GetMaxUsage(offer);
        var input = Math.Clamp(usage.Input, 0, MaxInputTokens);
        return new(input, Math.Clamp(usage.CachedInput, 0, input), Math.Clamp(usage.Output, 0, max.Output));
    }

    /// <summary>Returns the usage of an unfinished job. The estimate replaces an input count that the backend has not reported yet.</summary>
    public TokenUsage Estimate(TokenUsage soFar) => soFar.Input > 0 ? soFar : soFar with { Input = EstimatedInputTokens };

    /// <summary>Returns the request for a seller's model, without a request ID and a payment.</summary>
    public abstract ModelRequest ToWire(ModelOffer offer);

    /// <summary>Returns the user's text.</summary>
    public abstract string GetText();
}

/// <summary>A request for a chat completion.</summary>
internal sealed record ChatJob(ChatRequest Request) : ModelJob(Request.Model, Request.Needs, Request.EstimatedInputTokens, Request.MaxInputTokens)
{
    public override ModelRequest ToWire(ModelOffer offer) =>
        new()
        {
            Model = offer.Name,
            Chat = UnsafeByteOperations.UnsafeWrap(Request.Body),
            MaxTokens = (uint)offer.GetMaxTokens(Request),
            HasDefaultLimit = Request.HasDefaultLimit,
        };

    public override string GetText() => Encoding.UTF8.GetString(Request.Body.Span);
}

/// <summary>A request for embeddings.</summary>
internal sealed record EmbeddingJob(EmbeddingRequest Request)
    : ModelJob(Request.Model, ModelFeatures.Embeddings, Count(Request, bytesPerToken: 4, markers: 1), Count(Request, bytesPerToken: 1, markers: 16))
{
    /// <summary>Returns the reason that the request is invalid, or null.</summary>
    public ModelError? Validate() =>
        Request.Inputs.Count is 0 or > ModelRequestLimits.MaxEmbeddingInputs || Request.Inputs.Any(string.IsNullOrEmpty)
            ? ModelError.Invalid($"Invalid input: expected 1 to {ModelRequestLimits.MaxEmbeddingInputs} non-empty strings.")
            : null;

    public override ModelRequest ToWire(ModelOffer offer) =>
        new()
        {
            Model = offer.Name,
            Embedding = new ModelEmbeddingInput { Texts = { Request.Inputs }, Dimensions = (uint)(Request.Dimensions ?? 0) },
        };

    public override string GetText() => string.Join('\n', Request.Inputs);

    private static long Count(EmbeddingRequest request, int bytesPerToken, int markers) =>
        request.Inputs.Sum(text => (long)(Encoding.UTF8.GetByteCount(text) / bytesPerToken) + markers);
}
