using System.Collections.Concurrent;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Models;
using Hyperspace.Actors.Runtime.Models.Embedding;
using Hyperspace.Actors.Runtime.Search;
using Microsoft.Extensions.AI;
using Microsoft.Extensions.Logging.Abstractions;

namespace Hyperspace.Benchmarks.Learn;

/// <summary>The default embedding model, loaded once for all peers of the process. Each text is embedded once.</summary>
internal sealed class SharedEmbedder() : DelegatingEmbeddingGenerator<string, Embedding<float>>(new OnnxEmbedder(OnnxModel.Default, TimeProvider.System))
{
    private static readonly SharedEmbedder Instance = new();
    private readonly ConcurrentDictionary<string, Embedding<float>> _known = [];

    /// <summary>Whether the peers have a model. Otherwise they match only words.</summary>
    public static bool IsEnabled { get; set; }

    /// <summary>Creates a peer's embeddings, or returns null if the peers have no model.</summary>
    public static VectorStore? CreateStore(string directory) =>
        IsEnabled
            ? new(
                new TextEmbedder(OnnxModel.Default, TimeProvider.System, generator: Instance),
                new() { DataDirectory = directory },
                TimeProvider.System,
                NullLogger.Instance
            )
            : null;

    public override async Task<GeneratedEmbeddings<Embedding<float>>> GenerateAsync(
        IEnumerable<string> values,
        EmbeddingGenerationOptions? options = null,
        CancellationToken cancellationToken = default
    )
    {
        GeneratedEmbeddings<Embedding<float>> all = [];
        foreach (var text in values)
        {
            all.Add(_known[text] = _known.GetValueOrDefault(text) ?? (await base.GenerateAsync([text], options, cancellationToken))[0]);
        }

        return all;
    }

    // The other peers still use the model.
    protected override void Dispose(bool disposing) => base.Dispose(disposing: false);
}
