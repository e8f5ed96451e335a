using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Inference;
using Microsoft.Extensions.AI;

namespace Hyperspace.Actors.Runtime.Models;

/// <summary>Adapts a mesh model to the embedding interface of Microsoft.Extensions.AI.</summary>
/// <param name="model">The model's name.</param>
/// <param name="getInference">Resolves the inference service, whose actors start after the components that use this client.</param>
internal sealed class MeshEmbedder(string model, Func<IInference> getInference) : IEmbeddingGenerator<string, Embedding<float>>
{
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
            var error = ((EmbeddingResult.Failed)result).Error;
            throw ProviderFault.From(error) is { Kind: FaultKind.Busy } busy
                ? new ProviderException(busy)
                : new ModelResponseException(DescribeRefusal(model, error, routing));
        }

        return [.. completed.Vectors.Select(vector => new Embedding<float>(vector))];
    }

    /// <inheritdoc/>
    public object? GetService(Type serviceType, object? serviceKey = null) => serviceKey is null && serviceType.IsInstanceOfType(this) ? this : null;

    /// <inheritdoc/>
    public void Dispose() { }

    /// <summary>Describes a failed request for the log. A seller writes the error's message and code, and they may quote the prompt.</summary>
    public static string DescribeRefusal(string model, ModelError error, InferenceOptions routing) =>
        error.Status switch
        {
            404 when routing.Audience.IsPrivate => $"the text is private, and this peer does not sell the mesh model '{model}' itself",
            404 when !routing.Audience.IsPublic => $"the text belongs to a circle, and no member sells the mesh model '{model}'",
            404 => $"no permitted peer sells the mesh model '{model}' (see 'hyperspace models list')",
            403 => $"a guard denied the request to the mesh model '{model}', or only strangers sell the model (see --model-strangers)",
            402 => $"the request to the mesh model '{model}' exceeds a spending or credit limit",
            _ => $"the mesh model '{model}' failed with status {error.Status}",
        };
}
