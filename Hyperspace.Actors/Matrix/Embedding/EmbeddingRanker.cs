using System.Numerics.Tensors;
using System.Runtime.InteropServices;
using Hyperspace.Actors.Matrix.Search;

namespace Hyperspace.Actors.Matrix.Embedding;

/// <summary>
/// Ranks capabilities by the similarity of their embedding vectors to a query. The vectors of one embedding model are kept in memory and on disk, and vectors
/// from other models are ignored. This type is not thread-safe.
/// </summary>
internal sealed class EmbeddingRanker
{
    private readonly MatrixStore _store;
    private readonly string _model;
    private readonly Dictionary<string, float[]> _vectors = new(StringComparer.Ordinal);

    /// <summary>Deletes the embeddings of capabilities that no longer exist, then loads the remaining ones for the given model.</summary>
    public EmbeddingRanker(MatrixStore store, string model)
    {
        (_store, _model) = (store, model);
        store.Write("DELETE FROM embeddings WHERE id NOT IN (SELECT id FROM capabilities)");
        using var reader = store.Read("SELECT id, vector FROM embeddings WHERE model = $model", ("$model", model));
        while (reader.Read())
        {
            _vectors[reader.GetString(0)] = MemoryMarshal.Cast<byte, float>((byte[])reader[1]).ToArray();
        }
    }

    /// <summary>The number of capabilities that have a vector.</summary>
    public int Count => _vectors.Count;

    /// <summary>Returns whether a capability has a vector.</summary>
    public bool Contains(string id) => _vectors.ContainsKey(id);

    /// <summary>Stores a capability's vector, which must have unit length.</summary>
    /// <param name="id">The capability ID.</param>
    /// <param name="vector">The capability's embedding.</param>
    /// <param name="isPersistent">Whether to write the vector to disk. Otherwise the capability is embedded again after a restart.</param>
    public void Put(string id, float[] vector, bool isPersistent = true)
    {
        _vectors[id] = vector;
        if (!isPersistent)
        {
            return;
        }

        _store.Write(
            "INSERT OR REPLACE INTO embeddings VALUES ($id, $model, $vector)",
            ("$id", id),
            ("$model", _model),
            ("$vector", MemoryMarshal.AsBytes(vector.AsSpan()).ToArray())
        );
    }

    /// <summary>Removes the in-memory vector of a capability that was removed or changed. The capability index deletes the stored vector.</summary>
    public void Remove(string id) => _vectors.Remove(id);

    /// <summary>Returns the capabilities nearest to a query vector, best first. Scores are positive cosine similarities.</summary>
    public IReadOnlyList<Scored> Rank(float[] query, int limit = CapabilityIndex.MaxHits) =>
        [
            .. _vectors
                .Where(v => v.Value.Length == query.Length)
                .Select(v => new Scored(v.Key, TensorPrimitives.Dot<float>(query, v.Value)))
                .Where(s => s.Score > 0)
                .OrderByDescending(s => s.Score)
                .ThenBy(s => s.Capability, StringComparer.Ordinal)
                .Take(limit),
        ];
}
