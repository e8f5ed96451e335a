using System.Collections.Concurrent;
using Hyperspace.Actors.Learning.Delivery.Retrieval;
using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Learning.Lessons.Triggers;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Memory;
using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning.Delivery;

/// <summary>
/// Decides which lessons a reader receives. It finds an occasion's candidates, and applies the reader's scope and the occasion's <see cref="DeliveryRule"/>.
/// Results reflect all earlier writes. This type is thread-safe.
/// </summary>
public sealed class LessonSelector
{
    // Reserved for the ID and the author that are shown with a lesson.
    private const int HeaderTokens = 14;
    private const int MaxTaskLength = 2000;
    private const int MaxRelatedLessons = 16;
    private const int MaxRankedOffers = 64;

    // A long lesson must not keep shorter ones out, and a full budget must not cause a scan of all lessons.
    private const int MaxSkippedLessons = 4;

    private readonly LessonCatalog _catalog;
    private readonly RecallSearch _search;
    private readonly IPeerDirectory _directory;
    private readonly LessonIndex _index;
    private readonly ConcurrentDictionary<string, RankedOffer> _offers = new();

    /// <summary>Creates a selector that stays up to date with the catalog.</summary>
    internal LessonSelector(LessonCatalog catalog, RecallSearch search, IPeerDirectory directory)
    {
        _catalog = catalog;
        _search = search;
        _directory = directory;
        _index = new LessonIndex(catalog);
    }

    /// <summary>A task that completes at the next change of any lesson. Read it before a selection, so that no change is missed.</summary>
    public Task NextChange => _catalog.NextChange;

    /// <summary>Returns the lessons for an occasion, best first and within the occasion's budget.</summary>
    public async Task<IReadOnlyList<SelectedLesson>> SelectAsync(LessonReader reader, Occasion occasion, CancellationToken cancellationToken = default)
    {
        await _catalog.WaitForLessonsAsync(cancellationToken).ConfigureAwait(false);
        var rule = DeliveryRule.For(occasion);
        var lessons = occasion switch
        {
            Occasion.Opening opening => await FindOpeningAsync(opening.Task, reader, rule).ConfigureAwait(false),
            Occasion.Prompt prompt => await FindAsync(prompt.Text, new() { Mode = RecallMode.Prompt }, reader, rule).ConfigureAwait(false),
            Occasion.Failure failure => await FindAsync(failure.Output, new() { Mode = RecallMode.Failure, Command = failure.Command }, reader, rule)
                .ConfigureAwait(false),
            Occasion.Recall recall => await FindAsync(recall.Query, new(), reader, rule).ConfigureAwait(false),
            Occasion.WorkerTask task => await FindForWorkerAsync(task, reader, rule).ConfigureAwait(false),
            Occasion.Denial denial => FindTriggered(denial.Action, reader, rule),
            Occasion.Triggered triggered => FindTriggered(triggered.Action, reader, rule),
            Occasion.OfferedTools offer => FindForTools(offer, reader, rule),
            Occasion.Run run => Admit(
                _index.FindFromFeedback(run.TaskType).OrderBy(entry => entry.CreatedAt).ThenBy(entry => entry.Id, StringComparer.Ordinal),
                reader,
                rule
            ),
            Occasion.NetworkTool tool => FindForNetworkTool(tool, reader, rule),
            Occasion.Context context => Admit(BestFirst(GetAll(context.TaskType)), reader, rule),
            Occasion.Reflection reflection => FindForReflection(reflection, reader, rule),
            Occasion.Feed feed => FindNew(feed, reader, rule),
            _ => throw new ArgumentOutOfRangeException(nameof(occasion)),
        };
        return Fit(lessons.Where(entry => !reader.Has(entry.Lesson)).DistinctBy(entry => entry.Text), rule);
    }

    /// <summary>Searches lessons together with runs and notes. The mode of the options is the occasion.</summary>
    /// <inheritdoc cref="RecallSearch.SearchAsync" path="/param"/>
    public async Task<IReadOnlyList<RecallHit>> RecallAsync(
        string text,
        RecallOptions options,
        Func<string, Task<IReadOnlyList<MemoryNote>>>? findNotes,
        CancellationToken cancellationToken
    )
    {
        await _catalog.WaitUntilCurrentAsync(cancellationToken).ConfigureAwait(false);
        Occasion occasion = options.Mode switch
        {
            RecallMode.Prompt => new Occasion.Prompt(text),
            RecallMode.Failure => new Occasion.Failure(text, options.Command),
            _ => new Occasion.Recall(text, options.TaskType),
        };
        return await _search.SearchAsync(text, Restrict(options, new(options.Scope), DeliveryRule.For(occasion)), findNotes).ConfigureAwait(false);
    }

    /// <summary>Returns a counter that increases whenever a lesson is added or changed.</summary>
    public async Task<long> GetVersionAsync(CancellationToken cancellationToken)
    {
        await _catalog.WaitForLessonsAsync(cancellationToken).ConfigureAwait(false);
        return _index.Version;
    }

    /// <summary>Returns the public lessons whose authors only another scope trusts. In this scope, they are strangers' lessons.</summary>
    internal IEnumerable<BulletView> GetUntrusted(string taskType, ProjectScope scope) =>
        from entry in BestFirst(GetAll(taskType))
        let lesson = entry.Lesson.In(scope)
        where lesson is { IsDelivered: true, Audience.IsPublic: true } && entry.In(scope, _directory) is null
        select lesson;

    private static RecallOptions Restrict(RecallOptions options, LessonReader reader, DeliveryRule rule) =>
        options with
        {
            Scope = reader.Scope,
            Project = reader.Scope.Project,
            Admits = lesson => rule.Admits(lesson, reader),
        };

    private static IEnumerable<LessonEntry> BestFirst(IEnumerable<LessonEntry> lessons) =>
        lessons
            .OrderBy(entry => entry.Lesson.Stage.Has(StageReasons.Disputed))
            .ThenBy(entry => entry.Lesson.IsGenerated)
            .ThenByDescending(entry => entry.Lesson.Score)
            .ThenByDescending(entry => entry.Lesson.Helpful)
            .ThenByDescending(entry => entry.Lesson.Evidence.Confirmations)
            .ThenByDescending(entry => entry.CreatedAt)
            .ThenBy(entry => entry.Id, StringComparer.Ordinal);

    private static int CountTokens(LessonEntry entry) => HeaderTokens + new SelectedLesson(entry).Tokens;

    private static bool AllFit(IEnumerable<LessonEntry> lessons, DeliveryRule rule)
    {
        var total = 0;
        return lessons.All(entry => (total += CountTokens(entry)) <= rule.MaxTokens);
    }

    private static List<SelectedLesson> Fit(IEnumerable<LessonEntry> lessons, DeliveryRule rule)
    {
        var selected = new List<SelectedLesson>();
        var remaining = rule.MaxTokens;
        foreach (var (seen, entry) in lessons.Index())
        {
            var skipped = seen - selected.Count;
            if (selected.Count >= rule.MaxLessons || skipped >= MaxSkippedLessons)
            {
                break;
            }

            var tokens = rule.MaxTokens == int.MaxValue ? 0 : CountTokens(entry);
            if (tokens <= remaining)
            {
                selected.Add(new(entry));
                remaining -= tokens;
            }
        }

        return selected;
    }

    private IEnumerable<LessonEntry> GetAll(string? taskType = null) => _catalog.GetAll(taskType).OfType<LessonEntry>();

    private IEnumerable<LessonEntry> Admit(IEnumerable<LessonEntry> stored, LessonReader reader, DeliveryRule rule) =>
        stored.Select(entry => entry.In(reader.Scope, _directory)).OfType<LessonEntry>().Where(entry => rule.Admits(entry.Lesson, reader));

    private async Task<IEnumerable<LessonEntry>> FindAsync(string text, RecallOptions options, LessonReader reader, DeliveryRule rule)
    {
        // A search also finds a lesson through the run in which it was learned.
        await _catalog.WaitUntilCurrentAsync().ConfigureAwait(false);
        var hits = await _search.SearchAsync(text, Restrict(options with { IncludesRuns = false }, reader, rule)).ConfigureAwait(false);
        return from hit in hits
            let entry = (LessonEntry)hit.Entry!
            select entry with
            {
                Lesson = entry.Lesson with { Evidence = entry.Lesson.Evidence with { Confirmations = hit.Confirmations } },
            };
    }

    // The index also has the triggers that other circles gave the same text.
    private IEnumerable<LessonEntry> FindTriggered(AgentAction action, LessonReader reader, DeliveryRule rule) =>
        Admit(BestFirst(_index.FindTriggered(action)), reader, rule).Where(entry => entry.Lesson.Before.Any(trigger => trigger.Matches(action)));

    private async Task<IEnumerable<LessonEntry>> FindForWorkerAsync(Occasion.WorkerTask task, LessonReader reader, DeliveryRule rule)
    {
        var matches = await FindAsync(Truncation.ToLength(task.Message, MaxTaskLength), new(task.TaskType), reader, rule).ConfigureAwait(false);
        return matches.Concat(Admit(BestFirst(GetAll(task.TaskType)), reader, rule));
    }

    private IEnumerable<LessonEntry> FindNew(Occasion.Feed feed, LessonReader reader, DeliveryRule rule)
    {
        // A text that several audiences share has its own creation time in each scope.
        var candidates = GetAll(feed.TaskType).Where(entry => entry.CreatedAt >= feed.Since || entry.Lesson.Origins.Count > 0);
        return Admit(candidates, reader, rule)
            .Where(entry => entry.CreatedAt >= feed.Since && !feed.KnownIds.Contains(entry.Id))
            .OrderBy(entry => entry.CreatedAt);
    }

    private IEnumerable<LessonEntry> FindForReflection(Occasion.Reflection reflection, LessonReader reader, DeliveryRule rule)
    {
        var lessons =
            reflection.Tools.Count > 0 ? reflection.Tools.SelectMany(tool => FindAbout(tool, reflection.Signatures)) : FindGeneral(reflection.TaskType);
        return Admit(BestFirst(lessons.Where(entry => entry.TaskType == reflection.TaskType)).OrderBy(entry => entry.Lesson.Stage.Kind), reader, rule);
    }

    private IEnumerable<LessonEntry> FindForNetworkTool(Occasion.NetworkTool tool, LessonReader reader, DeliveryRule rule)
    {
        var lessons = tool.Status is { } status
            ? GetAll().Where(entry => FailureText.QuotesStatus(entry.Text, new(tool.Id), status))
            : _index.FindAbout(tool.Id);
        return Admit(BestFirst(lessons), reader, rule);
    }

    /// <summary>Returns an offer's candidates of all scopes. An agent repeats its offer, so the result is cached until a lesson changes.</summary>
    private RankedOffer Rank(Occasion.OfferedTools offer)
    {
        var parts = offer.Tools.SelectMany(tool => new[] { tool, offer.Signatures?.GetValueOrDefault(tool) }).Append(offer.TaskType);
        var key = string.Concat(parts.Select(part => $"{part?.Length}:{part}"));
        if (_offers.TryGetValue(key, out var known) && !known.NextChange.IsCompleted)
        {
            return known;
        }

        if (_offers.Count >= MaxRankedOffers)
        {
            _offers.Clear();
        }

        var nextChange = NextChange;

        // The tools take turns, so that one tool's lessons cannot fill the budget.
        var lists = offer.Tools.Select(tool => FindAbout(tool, offer.Signatures)).Append(FindGeneral(offer.TaskType)).Select(BestFirst);
        var candidates = lists
            .SelectMany(list => list.Index())
            .OrderBy(ranked => ranked.Index)
            .Select(ranked => ranked.Item)
            .DistinctBy(entry => entry.Id)
            .ToList();
        return _offers[key] = new RankedOffer(candidates, [.. candidates.Select(entry => entry.Id)], nextChange);
    }

    private IEnumerable<LessonEntry> FindForTools(Occasion.OfferedTools offer, LessonReader reader, DeliveryRule rule)
    {
        var (candidates, ids, _) = Rank(offer);

        // If all lessons fit, every task receives the same text, which a provider can cache.
        var lessons = Admit(candidates, reader, rule);
        if (offer.Task is not { } task || AllFit(lessons, rule))
        {
            return lessons;
        }

        // A conversation's request is at its end.
        var request = string.Concat(task.TakeLast(MaxTaskLength).SkipWhile(char.IsLowSurrogate));
        var related = _search.FindSimilar(request, entry => ids.Contains(entry.Id), MaxRelatedLessons);
        return Admit(related.OfType<LessonEntry>(), reader, rule).Concat(lessons);
    }

    private IEnumerable<LessonEntry> FindAbout(string tool, IReadOnlyDictionary<string, string>? signatures) =>
        _index
            .FindAbout(tool)
            .Where(entry =>
                !entry.Lesson.Tools.Any(listed => listed.Id == tool && ToolSignature.AreUnrelated(listed.DefinitionHash, signatures?.GetValueOrDefault(tool)))
            );

    /// <summary>Returns the lessons of a task type that are about no particular tool or action.</summary>
    private IEnumerable<LessonEntry> FindGeneral(string? taskType) =>
        taskType is null ? [] : GetAll(taskType).Where(entry => entry.Lesson is { Tools.Count: 0, Before.Count: 0, Section: not PlaybookSections.Feedback });

    private async Task<IEnumerable<LessonEntry>> FindOpeningAsync(string? task, LessonReader reader, DeliveryRule rule)
    {
        // A coding agent's session starts here, and its searches follow.
        _search.ExpectSearches();
        if (reader.Scope.Project is null)
        {
            return [];
        }

        var related = task is null ? [] : await FindAsync(task, new(), reader, rule).ConfigureAwait(false);
        var ranking = new OpeningRanking(reader.Scope, related.Select(entry => entry.Id).ToHashSet());
        var stored = GetAll()
            .Where(entry => entry.Lesson.Project is { } project && (entry.Lesson.Origins.Count > 0 || reader.Scope.IsInProject(project)))
            .ToList();
        var allFit = AllFit(Admit(stored, reader, rule), rule);
        return Admit(ranking.Order(stored), reader, rule).Where(entry => allFit || ranking.DeservesPlace(entry.Lesson));
    }

    private sealed record RankedOffer(List<LessonEntry> Candidates, HashSet<string> Ids, Task NextChange);
}
