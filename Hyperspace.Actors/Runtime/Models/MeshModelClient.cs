using System.Runtime.CompilerServices;
using System.Text.Json.Nodes;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Inference;
using Microsoft.Extensions.AI;

namespace Hyperspace.Actors.Runtime.Models;

/// <summary>
/// Adapts a mesh model to the Microsoft.Extensions.AI interfaces. It supports what the peer's own callers use: text messages, a temperature, an output limit
/// and JSON output. A failed request throws <see cref="ModelResponseException"/>.
/// </summary>
/// <param name="model">The model's name.</param>
/// <param name="getInference">
/// Resolves the inference service on the first request. Resolution is deferred because the service's actors start after the components that use this
/// client.
/// </param>
internal sealed class MeshModelClient(string model, Func<IInference> getInference) : IChatClient, IEmbeddingGenerator<string, Embedding<float>>
{
    /// <inheritdoc/>
    public Task<ChatResponse> GetResponseAsync(IEnumerable<ChatMessage> messages, ChatOptions? options = null, CancellationToken cancellationToken = default) =>
        GetStreamingResponseAsync(messages, options, cancellationToken).ToChatResponseAsync(cancellationToken);

    /// <inheritdoc/>
    public async IAsyncEnumerable<ChatResponseUpdate> GetStreamingResponseAsync(
        IEnumerable<ChatMessage> messages,
        ChatOptions? options = null,
        [EnumeratorCancellation] CancellationToken cancellationToken = default
    )
    {
        var limits = options as AudienceChatOptions;
        var routing = new InferenceOptions
        {
            Audience = limits?.Audience ?? Audience.Public,
            TokenId = limits?.TokenId,
            Scope = ProjectScope.Unrestricted,
        };
        var length = 0;
        await foreach (var next in getInference().ChatAsync(CreateRequest(messages, options), routing, cancellationToken).ConfigureAwait(false))
        {
            switch (next)
            {
                case ChatEvent.Text text:
                    length += text.Value.Length;
                    if (length > ModelHttp.MaxResponseBytes)
                    {
                        throw new ModelResponseException("the response is too large");
                    }

                    yield return new ChatResponseUpdate(ChatRole.Assistant, text.Value);
                    break;
                case ChatEvent.Failed failed:
                    throw ToException(failed.Error, routing);
            }
        }
    }

    /// <inheritdoc/>
    public async Task<GeneratedEmbeddings<Embedding<float>>> GenerateAsync(
        IEnumerable<string> values,
        EmbeddingGenerationOptions? options = null,
        CancellationToken cancellationToken = default
    )
    {
        var routing = options is AudienceEmbeddingOptions limits
            ? new InferenceOptions
            {
                Audience = limits.Audience,
                Scope = limits.Scope,
                TokenId = limits.Scope.TokenId,
            }
            : new() { Scope = ProjectScope.Unrestricted };
        var result = await getInference().EmbedAsync(new EmbeddingRequest(model, [.. values]), routing, cancellationToken).ConfigureAwait(false);
        if (result is not EmbeddingResult.Completed completed)
        {
            throw ToException(((EmbeddingResult.Failed)result).Error, routing);
        }

        return [.. completed.Vectors.Select(vector => new Embedding<float>(vector))];
    }

    /// <inheritdoc/>
    public object? GetService(Type serviceType, object? serviceKey = null) => serviceKey is null && serviceType.IsInstanceOfType(this) ? this : null;

    /// <inheritdoc/>
    public void Dispose() { }

    private ChatRequest CreateRequest(IEnumerable<ChatMessage> messages, ChatOptions? options)
    {
        var json = new JsonObject
        {
            ["model"] = model,
            ["messages"] = new JsonArray([.. messages.Select(message => new JsonObject { ["role"] = message.Role.Value, ["content"] = message.Text })]),
            ["temperature"] = options?.Temperature,
            ["max_tokens"] = options?.MaxOutputTokens,
            ["response_format"] = options?.ResponseFormat is ChatResponseFormatJson ? new JsonObject { ["type"] = "json_object" } : null,
        };
        if (!ChatRequest.TryCreate(json, out var request, out var error))
        {
            throw new ModelResponseException(error.Message);
        }

        return request;
    }

    // The reason is logged. A seller writes the error's message and code, and they may quote the prompt.
    private ModelResponseException ToException(ModelError error, InferenceOptions routing) =>
        new(
            error.Status switch
            {
                404 when routing.Audience.IsPrivate => $"the text is private, and this peer does not sell the mesh model '{model}' itself",
                404 when !routing.Audience.IsPublic => $"the text belongs to a circle, and no member sells the mesh model '{model}'",
                404 => $"no permitted peer sells the mesh model '{model}' (see 'hyperspace models list')",
                403 => $"a guard denied the request to the mesh model '{model}', or only strangers sell the model (see --model-strangers)",
                402 => $"the request to the mesh model '{model}' exceeds a spending or credit limit",
                _ => $"the mesh model '{model}' failed with status {error.Status}",
            }
        );
}
