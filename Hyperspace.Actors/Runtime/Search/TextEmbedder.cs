using System.Numerics.Tensors;
using System.Text.RegularExpressions;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Models;
using Hyperspace.Actors.Runtime.Models.Embedding;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Inference;
using Microsoft.Extensions.AI;

namespace Hyperspace.Actors.Runtime.Search;

/// <summary>Runs the configured embedding model. This type is thread-safe.</summary>
/// <param name="model">The model.</param>
/// <param name="time">The clock for timeouts.</param>
/// <param name="getInference">Resolves the service that runs a mesh model.</param>
/// <param name="generator">A running instance of the model, or null to create one.</param>
internal sealed partial class TextEmbedder(
    IEmbeddingModel model,
    TimeProvider time,
    Func<IInference>? getInference = null,
    IEmbeddingGenerator<string, Embedding<float>>? generator = null
) : IDisposable
{
    /// <summary>The maximum length of an input string, in UTF-8 bytes. Many models reject inputs longer than about 500 tokens.</summary>
    public const int MaxTextLength = 2000;

    /// <summary>The maximum number of dimensions of a vector.</summary>
    public const int MaxDimensions = 8192;

    // Part of the protocol: members compare their models by this text's vector.
    private const string FingerprintText = "Each member of a circle can search its notes by their meaning.";

    private const int MaxResponseBytes = 4 << 20;
    private const double MaxForeignWordShare = 0.2;
    private static readonly TimeSpan RequestTimeout = TimeSpan.FromSeconds(30);

    // A server can load another model under the same name.
    private static readonly TimeSpan FingerprintLifetime = TimeSpan.FromSeconds(5);

    private readonly IEmbeddingGenerator<string, Embedding<float>> _generator = model switch
    {
        _ when generator is not null => generator,
        OnnxModel onnx => new OnnxEmbedder(onnx, time),
        ModelEndpoint endpoint => EmbeddingClients.CreateEmbeddingGenerator(endpoint, MaxResponseBytes, time),
        MeshModel mesh when getInference is not null => new MeshEmbedder(mesh.Name, getInference),
        _ => throw new ArgumentException($"Unsupported embedding model type: {model.GetType().Name}.", nameof(model)),
    };

    private float[][]? _fingerprint;
    private long _fingerprintedAt;

    /// <inheritdoc cref="IEmbeddingModel.GetVectorSpaceName"/>
    public string VectorSpaceName { get; } = model.GetVectorSpaceName();

    /// <summary>Whether the model is the one that ships with the peer.</summary>
    public bool IsDefault => OnnxModel.Default.Equals(model);

    /// <summary>Whether the model runs on this machine, so that texts never leave the machine.</summary>
    public bool IsLocal => model is OnnxModel or ModelEndpoint { Url.IsLoopback: true };

    /// <summary>Whether a request can cost money. A model on this machine indexes all lessons, and counts as free.</summary>
    public bool MayCost => !IsLocal && model is MeshModel or ModelEndpoint { IsBilled: true };

    /// <summary>Returns whether a caller may use the model. A token's limit counts a mesh model's price, but not a provider's bill.</summary>
    public bool Serves(ProjectScope scope) => scope.TokenId is null || model is MeshModel || !MayCost;

    /// <summary>Scales a vector to unit length. Returns null if the vector is empty, zero, not finite, or has too many dimensions.</summary>
    public static float[]? Normalize(ReadOnlySpan<float> vector)
    {
        var norm = vector.Length is 0 or > MaxDimensions ? 0 : TensorPrimitives.Norm(vector);
        return float.IsFinite(norm) && norm > 0 ? Array.ConvertAll(vector.ToArray(), value => value / norm) : null;
    }

    /// <summary>Returns the unit vectors of the texts that the model understands and may read.</summary>
    /// <param name="texts">The texts of one item. If the first text is not understood, the result is empty.</param>
    /// <param name="audience">The audience of the texts, which limits the sellers of a mesh model.</param>
    /// <param name="scope">The scope of the request that the texts come from.</param>
    /// <exception cref="Exception">The model request failed. <see cref="ModelHttp.DescribeFailure"/> returns the reason.</exception>
    public async Task<float[][]> EmbedAsync(IReadOnlyList<string> texts, Audience audience, ProjectScope scope)
    {
        if (!Understands(texts) || (model is MeshModel && audience.IsPrivate))
        {
            return [];
        }

        using var timeout = new CancellationTokenSource(RequestTimeout, time);
        var inputs = texts.Where(Understands).Select(text => Truncation.ToBytes(text, MaxTextLength));
        var embeddings = await new ModelRetries(Timeout.InfiniteTimeSpan, RequestTimeout, time)
            .RunAsync(attempt => _generator.GenerateAsync(inputs, new AudienceEmbeddingOptions(audience) { Scope = scope }, attempt), timeout.Token)
            .ConfigureAwait(false);
        return [.. embeddings.Take(texts.Count).Select(embedding => Normalize(embedding.Vector.Span)).OfType<float[]>()];
    }

    /// <summary>Returns the vector of a fixed text. It identifies the model, whereas two machines can give one name to different models.</summary>
    /// <exception cref="Exception">The model request failed. <see cref="ModelHttp.DescribeFailure"/> returns the reason.</exception>
    public async Task<float[][]> GetFingerprintAsync()
    {
        if (_fingerprint is null || (!IsDefault && time.GetElapsedTime(_fingerprintedAt) > FingerprintLifetime))
        {
            var vectors = await EmbedAsync([FingerprintText], Audience.Public, ProjectScope.Unrestricted).ConfigureAwait(false);
            _fingerprint = vectors.Length == 1 ? vectors : throw new ModelResponseException("it returned no vector");
            _fingerprintedAt = time.GetTimestamp();
        }

        return _fingerprint;
    }

    /// <summary>Returns whether the model can embed the texts of one item.</summary>
    public bool Understands(IReadOnlyList<string> texts) => texts.Count > 0 && Understands(texts[0]);

    /// <inheritdoc/>
    public void Dispose() => _generator.Dispose();

    // The default model knows only English, and finds any two texts in another language similar.
    private bool Understands(string text)
    {
        var foreignWords = IsDefault ? ForeignWord().Count(text) : 0;
        return foreignWords < MaxForeignWordShare * Word().Count(text);
    }

    [GeneratedRegex(@"\p{Lo}|[\p{L}-[\p{Lo}]]+")]
    private static partial Regex Word();

    [GeneratedRegex(
        @"\p{Lo}|[\p{L}-[a-zA-Z]][\p{L}-[\p{Lo}]]*|(?i:\b(?:der|die|das|de[mns]?|und|nicht|ist|mit|eine?n?|bitte|vor|auf|zu|les?|las?|un[ae]?|est|pas|pour|avec"
            + @"|dans|du|et|el|los|que|con|para|por|en|uma|il|di|che|het|een|niet|och|att|nie|yang|dan)\b)"
    )]
    private static partial Regex ForeignWord();
}
