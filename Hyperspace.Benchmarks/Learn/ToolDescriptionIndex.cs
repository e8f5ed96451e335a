using Hyperspace.Actors.Matrix;
using Hyperspace.Actors.Matrix.Search;
using Hyperspace.Actors.Runtime.Search;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Matrix;

namespace Hyperspace.Benchmarks.Learn;

/// <summary>
/// An index of tool descriptions for simulated peers without actors. All peers know the same tools, so each query is searched once and the result is shared.
/// </summary>
internal sealed class ToolDescriptionIndex : IDisposable
{
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("hyperspace-learn-");
    private readonly MatrixStore _store;
    private readonly CapabilityIndex _index;
    private readonly Dictionary<string, DescriptionMatches> _queries = new(StringComparer.Ordinal);

    public ToolDescriptionIndex(ToolQueries data)
    {
        _store = new(null) { Vectors = SharedEmbedder.CreateStore(_folder.FullName) };
        _index = new CapabilityIndex(_store);
        foreach (var (tool, text) in data.Tools)
        {
            _index.Put(new Capability(LearnPeer.GetToolName(tool), "tool", LearnPeer.GetToolName(tool), text, [], ""), long.MaxValue);
        }

        _store.Vectors?.EmbedPendingAsync().GetAwaiter().GetResult();
    }

    /// <summary>Returns the tool descriptions that match a query.</summary>
    public DescriptionMatches Search(string query)
    {
        if (!_queries.TryGetValue(query, out var found))
        {
            _store.Vectors?.PrepareAsync(query, ProjectScope.Unrestricted, isExplicit: true, VectorKind.Capability).GetAwaiter().GetResult();
            _queries.Add(query, found = new DescriptionMatches(_index.SearchLexical(query), _index.SearchEmbedded(query), SearchTokenizer.GetTermSet(query)));
        }

        return found;
    }

    public void Dispose()
    {
        _store.Vectors?.Dispose();
        _store.Dispose();
        _folder.Delete(recursive: true);
    }
}

/// <summary>The matches and terms of a query.</summary>
internal sealed record DescriptionMatches(IReadOnlyList<Scored> Lexical, IReadOnlyList<Scored> Embedded, uint[] Terms);
