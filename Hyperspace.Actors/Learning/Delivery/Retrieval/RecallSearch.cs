using System.Collections.Concurrent;
using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Search;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Memory;
using Hyperspace.Contracts.Tasks;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace Hyperspace.Actors.Learning.Delivery.Retrieval;

/// <summary>Searches the lessons and runs of the <see cref="LessonCatalog"/>, and ranks them together with notes. This type is thread-safe.</summary>
public sealed class RecallSearch
{
    // Applies to items with the requested tag, and to lessons about a requested tool.
    private const double PreferredFactor = 1.25;

    // A long query with an error word and this many lines is treated as a log.
    private const int MinLogLines = 8;

    // Fewer changes wait for the next search, so an idle peer does no indexing.
    private const int MinChangesForBackgroundIndexing = 256;

    private readonly Lock _gate = new();
    private readonly LessonCatalog _catalog;
    private readonly IPeerDirectory _directory;
    private readonly ILogger _log;
    private readonly TimeProvider _time;
    private readonly VectorStore? _vectors;
    private readonly Dictionary<string, CatalogEntry> _entries = [];
    private readonly TextIndex<string> _lessons = new();
    private readonly TextIndex<string> _runs = new();

    // The changed entries in order. An entry is null if it was removed.
    private readonly ConcurrentQueue<(string Id, CatalogEntry? Entry)> _changes = new();
    private int _unindexed;
    private int _isIndexing;

    /// <summary>Creates a search that stays up to date with the catalog.</summary>
    internal RecallSearch(LessonCatalog catalog, IPeerDirectory directory, TimeProvider time, VectorStore? vectors = null, ILogger? log = null)
    {
        _catalog = catalog;
        _directory = directory;
        _time = time;
        _vectors = vectors;
        _log = log ?? NullLogger.Instance;
        catalog.Observe(OnChange);
    }

    /// <summary>Returns the relevant items that this peer currently trusts, best first.</summary>
    /// <param name="text">A task, a prompt or a failed call's output.</param>
    /// <param name="options">The preferences.</param>
    /// <param name="findNotes">Returns the candidate notes for a query, each replacement before the note that it replaces.</param>
    internal async Task<IReadOnlyList<RecallHit>> SearchAsync(
        string text,
        RecallOptions options,
        Func<string, Task<IReadOnlyList<MemoryNote>>>? findNotes = null
    )
    {
        var request = CreateRequest(text, options);
        IReadOnlyList<MemoryNote> notes = [];
        if (options.Mode == RecallMode.Recall && findNotes is not null && !string.IsNullOrWhiteSpace(request.Summary))
        {
            notes = await findNotes(request.Summary).ConfigureAwait(false);
        }

        await PrepareAsync(request.Summary, options.Scope, options.IsExplicit).ConfigureAwait(false);
        lock (_gate)
        {
            ApplyChanges();
            var hits = FindEntries(request).Concat(ScoreNotes(request, notes));
            return LimitByKind(RecallRanking.Rank(hits, options, _time.GetUtcNow()), options);
        }
    }

    /// <summary>Embeds a query, so that the actors of a task type can rank by its meaning without waiting. Queries never leave the machine.</summary>
    /// <param name="query">The query, or null for none.</param>
    /// <param name="scope">The caller's scope.</param>
    /// <param name="isExplicit">See <see cref="RecallOptions.IsExplicit"/>.</param>
    public Task PrepareAsync(string? query, ProjectScope scope, bool isExplicit) =>
        query is not null && _vectors is { Model.IsLocal: true }
            ? _vectors.PrepareAsync(query, scope, isExplicit, VectorKind.Lesson, VectorKind.Run, VectorKind.Note)
            : Task.CompletedTask;

    /// <inheritdoc cref="VectorStore.ExpectSearches"/>
    public void ExpectSearches() => _vectors?.ExpectSearches();

    /// <summary>Returns the lessons of all scopes that best match a text, however weakly.</summary>
    internal List<CatalogEntry> FindSimilar(string text, Func<LessonEntry, bool> isIncluded, int limit, bool usesMeaning = false)
    {
        lock (_gate)
        {
            ApplyChanges();
            var cosines = usesMeaning ? _vectors?.Compare(VectorKind.Lesson, text) : null;
            var found = _lessons.Search(new SearchQuery(text), limit, cosines, id => isIncluded((LessonEntry)_entries[id]));
            return found.ConvertAll(hit => _entries[hit.Key]);
        }
    }

    private static string[] GetTexts(CatalogEntry entry) => [entry.Text, .. (entry as LessonEntry)?.Lesson.AppliesWhen ?? []];

    private static bool IsAboutTool(CatalogEntry? entry, RecallOptions options) =>
        entry is LessonEntry { Lesson.Tools: var tools } && tools.Any(tool => options.Tools.Contains(tool.Id));

    private static Request CreateRequest(string text, RecallOptions options)
    {
        var isLong = text.Length > FailureText.MaxWholeLength;
        var isFailureHook = options.Mode == RecallMode.Failure;
        var quotesError = options.Mode == RecallMode.Recall && FailureText.HasErrorWord(text);
        var isLog = quotesError && isLong && text.AsSpan().Count('\n') >= MinLogLines;
        var summary = isFailureHook || isLog ? FailureText.Summarize(options.Command, text) : text;
        var query = new SearchQuery(isLong ? summary : $"{summary}\n{text}");
        return new Request(query, summary, Output: isFailureHook || quotesError ? text : null, options);
    }

    /// <summary>Returns the best hits of each kind, in their order. Lessons about a requested tool are not limited.</summary>
    private static List<RecallHit> LimitByKind(List<RecallHit> ranked, RecallOptions options)
    {
        var maxLessons = options.Mode == RecallMode.Recall ? RecallLimits.MaxRecalledLessons : RecallLimits.MaxHookLessons;
        var excess = new HashSet<RecallHit>(ReferenceEqualityComparer.Instance);
        excess.UnionWith(ranked.Where(hit => hit.Entry is null).Skip(RecallLimits.MaxRecalledLessons));
        excess.UnionWith(ranked.Where(hit => hit.Entry is RunEntry).Skip(RecallLimits.MaxRuns));
        excess.UnionWith(ranked.Where(hit => hit.Entry is LessonEntry && !IsAboutTool(hit.Entry, options)).Skip(maxLessons));
        return ranked.FindAll(hit => !excess.Contains(hit));
    }

    private IEnumerable<RecallHit> FindEntries(Request request)
    {
        var options = request.Options;
        var isHook = options.Mode != RecallMode.Recall;
        var runs = options.Mode == RecallMode.Failure ? [] : Find(_runs, VectorKind.Run, request with { Output = null });
        var lessons = options.IncludesLessons ? FindLessons(request, runs) : [];
        var minScore = isHook ? RecallGate.MinShareOfBest * lessons.Select(hit => hit.Score).DefaultIfEmpty().Max() : 0;
        var hits = lessons.Where(hit => hit.Score >= minScore || IsAboutTool(hit.Entry, options));
        if (options.IncludesRuns && !isHook)
        {
            hits = hits.Concat(runs);
        }

        return hits.Select(hit => hit with { Entry = hit.Entry!.In(options.Scope, _directory, _catalog) }).Where(hit => hit.Entry is not null);
    }

    private List<RecallHit> Find(TextIndex<string> index, VectorKind kind, Request request)
    {
        var (query, summary, output, options) = request;
        var limit = kind == VectorKind.Run ? RecallLimits.MaxCandidates : RecallLimits.MaxLessons;
        var found = index.Search(query, limit, _vectors?.Compare(kind, summary), id => IsVisible(_entries[id], options));
        var quotes = output is null ? null : FailureText.MatchQuotes(output, found.ConvertAll(hit => _entries[hit.Key].Text), index.GetWeight);
        List<RecallHit> hits = [];
        foreach (var (position, hit) in found.Index())
        {
            var entry = _entries[hit.Key];
            var quote = quotes?[position] ?? 0;
            var factor = entry.TaskType == options.TaskType || IsAboutTool(entry, options) ? PreferredFactor : 1;
            var significance = factor * RecallGate.GetSignificance(options.Mode, query, hit.Match, quote, index.Count);
            if (significance >= 1)
            {
                var passage = entry is RunEntry ? Passages.FindBest(query, [entry.Text])[0].Passage : entry.Text;
                hits.Add(new RecallHit(entry, null, passage) { Score = factor * (hit.Match.Score + quote), Significance = significance });
            }
        }

        return hits;
    }

    // A lesson that was learned in a matching run scores like that run, because it often shares no word with the task.
    private List<RecallHit> FindLessons(Request request, List<RecallHit> runs)
    {
        var runsById = runs.ToDictionary(run => run.Id);
        var candidates = runs.Count + request.Options.Tools.Count > 0 ? _entries.Values.OfType<LessonEntry>() : [];
        var linked =
            from entry in candidates
            let run = entry.Lesson.Sources.Select(runsById.GetValueOrDefault).MaxBy(run => run?.Score)
            where (run is not null || IsAboutTool(entry, request.Options)) && IsVisible(entry, request.Options)
            orderby run?.Score descending, entry.CreatedAt descending
            select new RecallHit(entry, null, entry.Text) { Score = run?.Score ?? 0, Significance = run?.Significance ?? 0 };
        var hits = Find(_lessons, VectorKind.Lesson, request).Concat(linked.Take(RecallLimits.MaxLessons));
        return [.. hits.OrderByDescending(hit => hit.Score).DistinctBy(hit => hit.Id)];
    }

    private IEnumerable<RecallHit> ScoreNotes(Request request, IReadOnlyList<MemoryNote> notes)
    {
        var cosines = notes.Count > 0 ? _vectors?.Compare(VectorKind.Note, request.Summary, notes.Select(note => note.Id)) : null;
        var passages = Passages.FindBest(request.Query, notes.Select(note => note.Content));
        foreach (var (note, (passage, words)) in notes.Zip(passages))
        {
            var match = words.With(cosines, note.Id);
            var significance = RecallGate.GetSignificance(RecallMode.Recall, request.Query, match, 0, notes.Count);
            if (note.IsTrusted && significance >= 1)
            {
                yield return new RecallHit(null, note, passage) { Score = match.Score, Significance = significance };
            }
        }
    }

    private bool IsVisible(CatalogEntry entry, RecallOptions options) =>
        entry.In(options.Scope, _directory, _catalog) switch
        {
            null => false,
            LessonEntry visible => options.Admits(visible.Lesson),
            _ => true,
        };

    // Runs under the catalog's lock, so it only records the change.
    private void OnChange(CatalogChange change)
    {
        foreach (var id in change.Removed)
        {
            _changes.Enqueue((id, null));
            _vectors?.Remove(VectorKind.Lesson, id);
            _vectors?.Remove(VectorKind.Run, id);
        }

        foreach (var entry in change.Upserted)
        {
            _changes.Enqueue((entry.Id, entry));
            var kind = entry is RunEntry ? VectorKind.Run : VectorKind.Lesson;
            _vectors?.Put(kind, entry.Id, GetTexts(entry), entry.Audience);
        }

        _unindexed += change.Removed.Count + change.Upserted.Count;
        if (_unindexed >= MinChangesForBackgroundIndexing && Interlocked.Exchange(ref _isIndexing, 1) == 0)
        {
            _unindexed = 0;
            Task.Run(IndexChanges).LogFailure(_log, "index the lessons");
        }
    }

    private void IndexChanges()
    {
        lock (_gate)
        {
            Volatile.Write(ref _isIndexing, 0);
            ApplyChanges();
        }
    }

    private void ApplyChanges()
    {
        while (_changes.TryDequeue(out var change))
        {
            var (id, entry) = change;

            // Most changes are only counts of deliveries.
            if (entry is LessonEntry { MayBeActive: true } && _entries.TryGetValue(id, out var known) && GetTexts(known).SequenceEqual(GetTexts(entry)))
            {
                _entries[id] = entry;
                continue;
            }

            _lessons.Remove(id);
            _runs.Remove(id);
            _entries.Remove(id);
            if (entry is RunEntry or LessonEntry { MayBeActive: true })
            {
                var tag = entry.TaskType == TaskTypes.Default ? "" : entry.TaskType;
                var text = string.Join('\n', GetTexts(entry).Append(tag));
                var index = entry is RunEntry ? _runs : _lessons;
                index.Put(id, SearchTokenizer.CountWords(text));
                _entries[id] = entry;
            }
        }
    }

    private sealed record Request(SearchQuery Query, string Summary, string? Output, RecallOptions Options);
}
