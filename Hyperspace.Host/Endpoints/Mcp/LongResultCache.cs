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

    /// <summary>Replaces the stored result of a call. A result with one part is stored only for its links, which only the reader may read.</summary>
    public void Store(string runId, string toolId, JsonElement arguments, ResultParts result, object? reader = null)
    {
        lock (_gate)
        {
            _entries.RemoveAll(entry => entry.Matches(runId, toolId, arguments) && entry.Result.Linked.Count == 0);
            if (result is { Count: 1, Linked.Count: 0 })
            {
                return;
            }

            var size = result.Size + arguments.GetRawText().Length + result.Linked.Sum(link => link.Sum(file => file.GetRawText().Length));
            _entries.Add(new Entry(runId, toolId, arguments.Clone(), result, size, reader));
            while (_entries.Count > maxResults || (_entries.Count > 1 && _entries.Sum(entry => entry.Size) > maxCharacters))
            {
                _entries.RemoveAt(0);
            }
        }
    }

    /// <summary>Returns the stored result of a call, or null if there is none. The order of the arguments is irrelevant.</summary>
    public ResultParts? Find(string runId, string toolId, JsonElement arguments, object? reader = null)
    {
        lock (_gate)
        {
            // A repeat can have joined the reader's call in another run.
            var found = _entries.FindLast(entry => entry.Matches(runId, toolId, arguments))
                ?? _entries.FindLast(entry => reader?.Equals(entry.Reader) == true && entry.Matches(entry.RunId, toolId, arguments));
            return found?.Result;
        }
    }

    /// <summary>Returns the reader's newest result that has the contents of a link, or null if there is none.</summary>
    public ResultParts? FindLink(object reader, string uri)
    {
        lock (_gate)
        {
            return _entries.FindLast(entry => reader.Equals(entry.Reader) && entry.Result.Linked.Contains(uri))?.Result;
        }
    }

    private sealed record Entry(string RunId, string ToolId, JsonElement Arguments, ResultParts Result, long Size, object? Reader)
    {
        public bool Matches(string runId, string toolId, JsonElement arguments) =>
            RunId == runId && ToolId == toolId && JsonElement.DeepEquals(Arguments, arguments);
    }
}
