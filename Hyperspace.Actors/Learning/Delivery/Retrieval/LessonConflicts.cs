using System.Collections.Concurrent;
using System.Text.RegularExpressions;
using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Search;
using Hyperspace.Contracts.Circles;

namespace Hyperspace.Actors.Learning.Delivery.Retrieval;

/// <summary>Finds lessons that may contradict each other. Conflicts are computed, so those between concurrent authors appear too.</summary>
public sealed partial class LessonConflicts
{
    private const int MaxCandidates = 3;
    private const double MinSharedTerms = 0.6;

    // Each lesson costs one search.
    private const int MaxCountedLessons = 1_000;

    // Beyond this number, searching again costs less than comparing each changed lesson with the checked ones.
    private const int MaxPendingChanges = 32;

    private readonly Lock _gate = new();
    private readonly RecallSearch _search;
    private readonly LessonCatalog _catalog;
    private readonly IPeerDirectory _directory;
    private readonly Dictionary<string, (LessonEntry Entry, List<string> CloseIds)> _checked = [];
    private readonly ConcurrentQueue<LessonEntry> _changed = new();

    // Guarded by the catalog's lock.
    private readonly Dictionary<string, LessonEntry> _known = [];

    /// <summary>Creates an instance that caches each lesson's result until a change affects it.</summary>
    internal LessonConflicts(RecallSearch search, LessonCatalog catalog, IPeerDirectory directory)
    {
        _search = search;
        _catalog = catalog;
        _directory = directory;
        catalog.Observe(OnChange);
    }

    /// <summary>Returns the earlier lessons that a scope's agents receive and that are close to a lesson, unless it was confirmed.</summary>
    public List<CatalogEntry> Find(LessonEntry entry, ProjectScope scope)
    {
        if (entry.Lesson is not { IsDelivered: true, IsGenerated: false, Evidence.IsCompatible: false })
        {
            return [];
        }

        var close = GetCloseIds(entry).SelectMany(_catalog.Find);
        return [.. close.Where(old => old.In(scope.WithoutSharedLessons(), _directory, _catalog) is LessonEntry { Lesson.IsDelivered: true })];
    }

    /// <summary>Returns the lessons of a list that have conflicts.</summary>
    public List<LessonEntry> Select(IEnumerable<LessonEntry> lessons, ProjectScope scope) => [.. lessons.Where(entry => Find(entry, scope).Count > 0)];

    /// <summary>Returns the number of lessons that have conflicts, among the newest 1,000 of a list.</summary>
    public int Count(IEnumerable<LessonEntry> lessons, ProjectScope scope) =>
        Select(lessons.OrderByDescending(entry => entry.CreatedAt).Take(MaxCountedLessons), scope).Count;

    private List<string> GetCloseIds(LessonEntry entry)
    {
        lock (_gate)
        {
            ForgetAffected();
            if (!_checked.TryGetValue(entry.Id, out var result))
            {
                var similar = _search.FindSimilar(entry.Text, old => Precedes(old, entry), MaxCandidates);
                result = (entry, [.. similar.Where(old => AreClose(entry.Text, old.Text)).Select(old => old.Id)]);
                _checked[entry.Id] = result;
            }

            return result.CloseIds;
        }
    }

    private void ForgetAffected()
    {
        for (var count = 1; _changed.TryDequeue(out var changed); count++)
        {
            // A full queue has dropped changes.
            if (count + _changed.Count >= MaxPendingChanges)
            {
                _checked.Clear();
            }

            _checked.Remove(changed.Id);
            foreach (var (id, (entry, closeIds)) in _checked)
            {
                if (closeIds.Contains(changed.Id) || (Precedes(changed, entry) && AreClose(entry.Text, changed.Text)))
                {
                    _checked.Remove(id);
                }
            }
        }
    }

    private void OnChange(CatalogChange change)
    {
        foreach (var id in change.Removed)
        {
            if (_known.Remove(id, out var removed))
            {
                Enqueue(removed);
            }
        }

        foreach (var entry in change.Upserted.OfType<LessonEntry>())
        {
            if (!_known.TryGetValue(entry.Id, out var old) || !HasSameReach(old, entry))
            {
                Enqueue(entry);
            }

            _known[entry.Id] = entry;
        }
    }

    private void Enqueue(LessonEntry changed)
    {
        if (_changed.Count < MaxPendingChanges)
        {
            _changed.Enqueue(changed);
        }
    }

    // Most changes are ratings and counts, which affect no conflict.
    private static bool HasSameReach(LessonEntry one, LessonEntry other) =>
        one.CreatedAt == other.CreatedAt
        && one.Audience == other.Audience
        && one.Lesson.Project == other.Lesson.Project
        && one.Lesson.Origin == other.Lesson.Origin
        && one.Lesson.IsDelivered == other.Lesson.IsDelivered;

    /// <summary>Returns whether two texts share most words without being duplicates, or one forbids a flag or command that the other advises.</summary>
    private static bool AreClose(string one, string other)
    {
        var a = new Wording(one);
        var b = new Wording(other);
        return DisagreeOnLiteral(one, other) || (a.Overlap(b) >= MinSharedTerms && !a.IsDuplicateOf(b));
    }

    private static bool DisagreeOnLiteral(string one, string other)
    {
        var others = GetLiterals(other);
        return GetLiterals(one).Any(uses => others.Contains(uses.Key) && IsForbidden(uses) != IsForbidden(others[uses.Key]));

        static bool IsForbidden(IEnumerable<bool> negations) => negations.Contains(true);
    }

    private static bool Precedes(LessonEntry other, LessonEntry entry)
    {
        var isEarlier = (other.CreatedAt, other.Id).CompareTo((entry.CreatedAt, entry.Id)) < 0;
        if (!isEarlier || other.Lesson.IsGenerated || other.Lesson.Origin == Contracts.Wire.TextOrigin.Stranger)
        {
            return false;
        }

        var areInDifferentCircles = other.Audience.CircleId is not null && entry.Audience.CircleId is not null && other.Audience != entry.Audience;
        if (areInDifferentCircles)
        {
            return false;
        }

        return other.Lesson.Project is not { } project || ProjectScope.Matches(entry.Lesson.Project ?? project, project);
    }

    // For each flag or quoted command, whether each of its mentions is negated.
    private static ILookup<string, bool> GetLiterals(string text) =>
        Flag().Matches(text).Concat(Code().Matches(text)).ToLookup(match => match.Value.Trim('`'), match => Negation().IsMatch(text.AsSpan(0, match.Index)));

    [GeneratedRegex(@"--\w[\w-]+")]
    private static partial Regex Flag();

    [GeneratedRegex("`[^`]+`")]
    private static partial Regex Code();

    [GeneratedRegex(@"(\b(never|not|avoid|stop|no longer|instead of)|n['’]t) (`?(?!without|forget|omit)\w+ ){0,4}`?$", RegexOptions.IgnoreCase)]
    private static partial Regex Negation();
}
