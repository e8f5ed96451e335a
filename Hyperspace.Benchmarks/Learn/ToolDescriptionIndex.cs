using Hyperspace.Actors.Matrix;
using Hyperspace.Actors.Matrix.Search;
using Hyperspace.Actors.Search;
using Hyperspace.Contracts.Matrix;

namespace Hyperspace.Benchmarks.Learn;

/// <summary>
/// An index of tool descriptions for simulated peers without actors. All peers know the same tools, so each query is searched once and the result is shared.
/// </summary>
internal sealed class ToolDescriptionIndex : IDisposable
{
    private readonly MatrixStore _store = new(null);
    private readonly CapabilityIndex _index;
    private readonly Dictionary<string, DescriptionMatches> _queries = new(StringComparer.Ordinal);

    public ToolDescriptionIndex(ToolQueries data)
    {
        _index = new CapabilityIndex(_store);
        foreach (var (tool, text) in data.Tools)
        {
            _index.Put(new Capability(LearnPeer.GetToolName(tool), "tool", LearnPeer.GetToolName(tool), text, [], ""), long.MaxValue);
        }
    }

    /// <summary>Returns the tool descriptions that match a query.</summary>
    public DescriptionMatches Search(string query)
    {
        if (!_queries.TryGetValue(query, out var found))
        {
            _queries.Add(query, found = new DescriptionMatches(_index.SearchLexical(query), SearchTokenizer.GetTermSet(query)));
        }

        return found;
    }

    public void Dispose() => _store.Dispose();
}

/// <summary>The word matches and terms of a query.</summary>
internal sealed record DescriptionMatches(IReadOnlyList<Scored> Lexical, uint[] Terms);
