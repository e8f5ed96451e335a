using System.Collections.Concurrent;
using Hyperspace.Actors.Access;
using Hyperspace.Actors.Learning.Catalog;
using Hyperspace.Actors.Search;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Memory;
using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning.Retrieval;

/// <summary>Searches the lessons and runs of the <see cref="LessonCatalog"/>, and ranks them together with notes. This type is thread-safe.</summary>
public sealed class RecallSearch : IDisposable
{
    // A query also gets an answer if a lesson's score and the evidence for its subject together exceed the threshold by this factor.
    private const double SubjectThresholdFactor = 1.25;

    // An answer also has the best insignificant lessons with at least this share of the best score. The stronger the best match, the fewer are needed.
    private const double MinRelativeScore = 0.4;
    private const int MinRelatedLessons = 8;
    private const int MaxRelatedLessons = 32;
    private const double RelatedLessonsExponent = 1.5;

    // Applies to items with the requested tag, and to lessons about a requested tool.
    private const double PreferredFactor = 1.25;

    // Fewer changes wait for the next search, so an idle peer does no indexing.
    private const int MinChangesForBackgroundIndexing = 256;

    private readonly Lock _gate = new();
    private readonly IPeerDirectory _directory;
    private readonly TimeProvider _time;
    private readonly Stemmer _stemmer = new();
    private readonly SearchTokenizer _tokenizer;
    private readonly CatalogIndex _lessons;
    private readonly CatalogIndex _runs;

    // The changed entries in order. An entry is null if it was removed.
    private readonly ConcurrentQueue<(string Id, CatalogEntry? Entry)> _changes = new();
    private int _unindexed;
    private int _isIndexing;
    private bool _isDisposed;

    /// <summary>Creates a search that stays up to date with the catalog.</summary>
    public RecallSearch(LessonCatalog catalog, IPeerDirectory directory, TimeProvider time)
    {
        (_directory, _time, _tokenizer) = (directory, time, new SearchTokenizer(_stemmer));
        (_lessons, _runs) = (new CatalogIndex(_tokenizer), new CatalogIndex(_tokenizer));
        catalog.Observe(OnChange);
    }

    /// <summary>Tokenizes a query.</summary>
    public RecallQuery Parse(string text) => new(text, _tokenizer);

    /// <summary>Returns the relevant items that this peer currently trusts, best first.</summary>
    /// <param name="query">The query.</param>
    /// <param name="options">The preferences.</param>
    /// <param name="notes">The notes that the memory found for <see cref="RecallQuery.Terms"/>.</param>
    public IReadOnlyList<RecallHit> Search(RecallQuery query, RecallOptions options, NoteCandidates notes)
    {
        lock (_gate)
        {
            ObjectDisposedException.ThrowIf(_isDisposed, this);
            ApplyChanges();
            var frequencies = notes.DocumentFrequencies.ToDictionary(term => term.Term, term => term.Count);
            var lessons = _lessons.Search(query, entry => options.IncludesLessons && IsVisible(entry, options), RecallLimits.MaxLessons, frequencies);
            var runs = _runs.Search(query, entry => IsVisible(entry, options), RecallLimits.MaxCandidates, frequencies);

            // The scorer loads a large vocabulary, which a query without candidates does not need.
            var scorer = new Lazy<RelevanceScorer>(() => new(query, _tokenizer, _lessons.Count + _runs.Count + notes.Count, frequencies));
            var runHits = runs.Select(run => Score(scorer.Value, _runs, run.Entry, default, options)).Where(hit => hit.Significance >= 1).ToList();
            var lessonHits = lessons.ConvertAll(lesson => Score(scorer.Value, _lessons, lesson.Entry, lesson.Topic, options));
            IEnumerable<RecallHit> hits =
            [
                .. options.IncludesLessons ? SelectLessons(lessonHits, runHits, options) : [],
                .. options.IncludesRuns ? runHits : [],
                .. ScoreNotes(scorer, notes),
            ];
            hits = hits.Select(hit => hit with { Entry = hit.Entry?.In(options.Scope, _directory) }).Where(hit => hit is not { Entry: null, Note: null });
            var ranked = RecallRanking.Rank(hits, options.Project, _time.GetUtcNow(), _tokenizer);
            var runCount = 0;
            return ranked.FindAll(hit => hit.Entry is not RunEntry || ++runCount <= RecallLimits.MaxRuns);
        }
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        lock (_gate)
        {
            _isDisposed = true;
            _stemmer.Dispose();
        }
    }

    private static RecallHit Score(RelevanceScorer scorer, CatalogIndex index, CatalogEntry entry, TopicMatch topic, RecallOptions options)
    {
        var match = scorer.Match(entry.Text, index.GetTagTerms(entry), index.Count);
        var factor = entry.TaskType == options.TaskType || IsAboutTool(entry, options) ? PreferredFactor : 1;
        return new RecallHit(entry, null, entry is LessonEntry ? entry.Text : match.Passage)
        {
            Score = factor * (match.Score + topic.Bonus),
            Significance = factor * match.Significance,
            IsOnSubject = topic.Affinity > 0 && match.Score + topic.Evidence >= SubjectThresholdFactor * match.Threshold,
        };
    }

    private static bool IsAboutTool(CatalogEntry entry, RecallOptions options) =>
        entry is LessonEntry { Lesson.Tools: var tools } && tools.Any(tool => options.Tools.Contains(tool.Id));

    /// <summary>Scores the notes. A replaced note is omitted, and its replacement gets the higher of the two scores.</summary>
    private static IEnumerable<RecallHit> ScoreNotes(Lazy<RelevanceScorer> scorer, NoteCandidates notes)
    {
        var inherited = new Dictionary<string, PassageMatch>(StringComparer.Ordinal);
        foreach (var note in notes.Notes.Where(note => note.IsTrusted).Reverse())
        {
            var (own, old) = (scorer.Value.Match(note.Content, [], notes.Count), inherited.GetValueOrDefault(note.Id));
            var match = own with { Score = Math.Max(own.Score, old.Score), Significance = Math.Max(own.Significance, old.Significance) };
            if (note.ReplacedBy is { } id)
            {
                inherited[id] = match.Score > inherited.GetValueOrDefault(id).Score ? match : inherited.GetValueOrDefault(id);
            }
            else if (match.Significance >= 1)
            {
                yield return new RecallHit(null, note, match.Passage) { Score = match.Score, Significance = match.Significance };
            }
        }
    }

    private static IEnumerable<RecallHit> SelectRelated(List<RecallHit> scored)
    {
        if (!scored.Exists(hit => hit.Significance >= 1 || hit.IsOnSubject))
        {
            return [];
        }

        var minScore = MinRelativeScore * scored.Max(hit => hit.Score);
        var count = MaxRelatedLessons / Math.Pow(Math.Max(1, scored.Max(hit => hit.Significance)), RelatedLessonsExponent);
        return scored.Where(hit => hit.Score >= minScore).OrderByDescending(hit => hit.Score).Take(Math.Max(MinRelatedLessons, (int)count));
    }

    private IEnumerable<RecallHit> SelectLessons(List<RecallHit> scored, List<RecallHit> runs, RecallOptions options)
    {
        var matching = scored.Where(hit => hit.Significance >= 1 || IsAboutTool(hit.Entry!, options)).Concat(SelectRelated(scored));

        // A lesson that was learned from a matching run scores like that run, because it often shares no word with the task.
        var learned = runs.OrderByDescending(run => run.Score)
            .SelectMany(run => GetLinked(run.Id).Select(hit => hit with { Score = run.Score, Significance = run.Significance }))
            .Take(RecallLimits.MaxLessons);
        var aboutTools = options.Tools.SelectMany(GetLinked).OrderByDescending(hit => hit.CreatedAt).Take(RecallLimits.MaxLessons);
        return matching.Concat(learned).Concat(aboutTools).OrderByDescending(hit => hit.Score).DistinctBy(hit => hit.Id);

        IEnumerable<RecallHit> GetLinked(string link) =>
            _lessons.GetLinked(link).Where(entry => IsVisible(entry, options)).Select(entry => new RecallHit(entry, null, entry.Text));
    }

    private bool IsVisible(CatalogEntry entry, RecallOptions options) => entry.In(options.Scope, _directory) is not null;

    // Runs under the catalog's lock, so it only records the change.
    private void OnChange(CatalogChange change)
    {
        foreach (var id in change.Removed)
        {
            _changes.Enqueue((id, null));
        }

        foreach (var entry in change.Upserted)
        {
            _changes.Enqueue((entry.Id, entry));
        }

        _unindexed += change.Removed.Count + change.Upserted.Count;
        if (_unindexed >= MinChangesForBackgroundIndexing && Interlocked.Exchange(ref _isIndexing, 1) == 0)
        {
            _unindexed = 0;
            _ = Task.Run(() =>
            {
                lock (_gate)
                {
                    Volatile.Write(ref _isIndexing, 0);
                    ApplyChanges();
                }
            });
        }
    }

    private void ApplyChanges()
    {
        while (!_isDisposed && _changes.TryDequeue(out var change))
        {
            var (id, entry) = change;
            _lessons.Remove(id);
            _runs.Remove(id);

            // Only its author has a pending lesson, and the author's agents need it immediately.
            if (entry is RunEntry or LessonEntry { Lesson.Status: LessonStatus.Active or LessonStatus.Pending })
            {
                (entry is RunEntry ? _runs : _lessons).Add(entry);
            }
        }
    }
}
