using System.Collections.Concurrent;
using System.Text.RegularExpressions;
using Hyperspace.Actors.Access;
using Hyperspace.Actors.Learning.Catalog;
using Hyperspace.Actors.Search;
using Hyperspace.Contracts.Circles;

namespace Hyperspace.Actors.Learning.Retrieval;

/// <summary>Finds lessons that may contradict each other. Conflicts are computed, so those between concurrent authors appear too.</summary>
public sealed partial class LessonConflicts
{
    private const int MaxCandidates = 3;
    private const double MinSharedTerms = 0.6;

    // Each lesson costs one search.
    private const int MaxCheckedLessons = 1_000;

    private readonly RecallSearch _search;
    private readonly IPeerDirectory _directory;
    private volatile ConcurrentDictionary<string, List<CatalogEntry>> _close = [];

    /// <summary>Creates an instance whose results are cached until the catalog changes.</summary>
    public LessonConflicts(RecallSearch search, LessonCatalog catalog, IPeerDirectory directory)
    {
        (_search, _directory) = (search, directory);
        catalog.Observe(_ => _close = []);
    }

    /// <summary>Returns the earlier lessons that a scope's agents receive and that are close to a lesson, unless it was confirmed.</summary>
    public List<CatalogEntry> Find(LessonEntry entry, ProjectScope scope) =>
        entry.Lesson is { IsDelivered: true, IsGenerated: false, IsCompatible: false }
            ? _close
                .GetOrAdd(entry.Id, _ =>
                    _search.FindSimilar(entry.Text, old => Precedes(old, entry), MaxCandidates).FindAll(old => AreClose(entry.Text, old.Text))
                )
                .FindAll(old => old.In(scope, _directory) is LessonEntry { Lesson.IsDelivered: true })
            : [];

    /// <summary>Returns the lessons that have conflicts, among the newest 1,000 of a list.</summary>
    public List<LessonEntry> Select(IEnumerable<LessonEntry> lessons, ProjectScope scope) =>
        [.. lessons.OrderByDescending(entry => entry.CreatedAt).Take(MaxCheckedLessons).Where(entry => Find(entry, scope).Count > 0)];

    /// <summary>Returns whether two texts share most words without being duplicates, or one forbids a flag or command that the other advises.</summary>
    private static bool AreClose(string one, string other)
    {
        var (a, b) = (new Wording(one), new Wording(other));
        return GetLiterals(one).Join(GetLiterals(other), uses => uses.Key, uses => uses.Key, (x, y) => x.Contains(true) != y.Contains(true)).Contains(true)
            || (a.Overlap(b) >= MinSharedTerms && !a.IsDuplicateOf(b));
    }

    private static bool Precedes(LessonEntry other, LessonEntry entry) =>
        (other.CreatedAt, other.Id).CompareTo((entry.CreatedAt, entry.Id)) < 0
        && other.Lesson is { IsGenerated: false, Origin: not Contracts.Wire.TextOrigin.Stranger }
        && (other.Audience.CircleId is null || entry.Audience.CircleId is null || other.Audience == entry.Audience)
        && (other.Lesson.Project is not { } project || GitRepository.Matches(entry.Lesson.Project ?? project, project));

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
