using System.Text.Json;

namespace Hyperspace.Host.Endpoints.Mcp;

/// <summary>
/// Caches multi-part results, so that a request for a later part never runs or pays for the tool again. The oldest results are evicted first. This type is
/// thread-safe.
/// </summary>
/// <param name="maxResults">The maximum number of results.</param>
/// <param name="maxCharacters">The maximum size of all results and their arguments.</param>
internal sealed class LongResultCache(int maxResults = 256, long maxCharacters = 32 * 1024 * 1024)
{
    private readonly List<Entry> _entries = [];
    private readonly Lock _gate = new();

    /// <summary>Replaces the stored result of a call. A result with one part is not stored.</summary>
    public void Store(string runId, string toolId, JsonElement arguments, ResultParts result)
    {
        lock (_gate)
        {
            _entries.RemoveAll(entry => entry.Matches(runId, toolId, arguments));
            if (result.Count == 1)
            {
                return;
            }

            _entries.Add(new Entry(runId, toolId, arguments.Clone(), result, result.Size + arguments.GetRawText().Length));
            while (_entries.Count > maxResults || (_entries.Count > 1 && _entries.Sum(entry => entry.Size) > maxCharacters))
            {
                _entries.RemoveAt(0);
            }
        }
    }

    /// <summary>Returns the stored result of a call, or null if there is none. The order of the arguments is irrelevant.</summary>
    public ResultParts? Find(string runId, string toolId, JsonElement arguments)
    {
        lock (_gate)
        {
            return _entries.Find(entry => entry.Matches(runId, toolId, arguments))?.Result;
        }
    }

    private sealed record Entry(string RunId, string ToolId, JsonElement Arguments, ResultParts Result, long Size)
    {
        public bool Matches(string runId, string toolId, JsonElement arguments) =>
            RunId == runId && ToolId == toolId && JsonElement.DeepEquals(Arguments, arguments);
    }
}
