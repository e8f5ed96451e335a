using System.Collections.Concurrent;
using Hyperspace.Actors.Learning.Delivery.Retrieval;
using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Learning.Lessons.Triggers;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Memory;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Actors.Learning.Delivery;

/// <summary>
/// Decides which lessons a reader receives. It finds an occasion's candidates, and applies the reader's scope and the occasion's <see cref="DeliveryRule"/>.
/// Results reflect all earlier writes. This type is thread-safe.
/// </summary>
public sealed class LessonSelector
{
    private const int MaxCachedOffers = 64;

    private readonly LessonCatalog _catalog;
    private readonly RecallSearch _search;
    private readonly IPeerDirectory _directory;
    private readonly LessonIndex _index;
    private readonly ConcurrentDictionary<string, RankedLessons> _offers = new();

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

    /// <summary>Returns the lessons for an occasion, best first and within its budget. For a run, use <see cref="ContextBuilder"/>.</summary>
    public async Task<IReadOnlyList<SelectedLesson>> SelectAsync(LessonReader reader, Occasion occasion, CancellationToken cancellationToken = default)
    {
        await _catalog.WaitForLessonsAsync(cancellationToken).ConfigureAwait(false);
        var rule = GetRule(occasion);
        var lessons = occasion switch
        {
            Occasion.Opening opening => await FindOpeningAsync(opening.Task, reader, rule).ConfigureAwait(false),
            Occasion.Prompt prompt => await FindAsync(prompt.Text, new() { Mode = RecallMode.Prompt }, reader, rule).ConfigureAwait(false),
            Occasion.Failure failure => await FindAsync(failure.Output, new() { Mode = RecallMode.Failure, Command = failure.Command }, reader, rule)
                .ConfigureAwait(false),
            Occasion.Recall recall => await FindAsync(recall.Query, new(), reader, rule).ConfigureAwait(false),
            Occasion.Denial denial => FindTriggered(denial.Action, reader, rule),
            Occasion.Triggered triggered => FindTriggered(triggered.Action, reader, rule),
            Occasion.NetworkTool tool => FindForNetworkTool(tool, reader, rule),
            Occasion.Reflection reflection => FindForReflection(reflection, reader, rule),
            Occasion.Feed feed => FindNew(feed, reader, rule),
            _ => throw new ArgumentOutOfRangeException(nameof(occasion)),
        };
        var unseen = SelectedLesson.From(lessons.Where(entry => !reader.Has(entry.Lesson)));
        return new TokenBudget(rule.MaxTokens).Take(unseen, lesson => lesson.TokensWithHeader, rule.MaxLessons);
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
        return await _search.SearchAsync(text, Restrict(options, new(options.Scope), GetRule(occasion, options.TaskType)), findNotes).ConfigureAwait(false);
    }

    /// <summary>Returns a counter that increases whenever a lesson is added or changed.</summary>
    public async Task<long> GetVersionAsync(CancellationToken cancellationToken)
    {
        await _catalog.WaitForLessonsAsync(cancellationToken).ConfigureAwait(false);
        return _catalog.Version;
    }

    /// <summary>Returns whether lessons fit a budget, without reading those beyond it.</summary>
    internal static bool AllFit(IEnumerable<SelectedLesson> lessons, int tokens) => lessons.All(lesson => (tokens -= lesson.TokensWithHeader) >= 0);

    /// <summary>Returns all lessons that a run may receive, best first. They are evaluated on demand.</summary>
    internal async Task<EligibleLessons> FindAsync(LessonReader reader, Occasion.Run run, CancellationToken cancellationToken)
    {
        await _catalog.WaitForLessonsAsync(cancellationToken).ConfigureAwait(false);
        var rule = GetRule(run);
        var offer = Rank(run);
        return new(
            SelectedLesson.From(Admit(offer.RankConventions(run), reader, rule)),
            SelectedLesson.From(Admit(offer.Advice, reader, rule)),
            SelectedLesson.From(Admit(offer.FindRelated(run), reader, rule)),
            message => SelectedLesson.From(Admit(offer.Match(message), reader, rule))
        );
    }

    /// <summary>Returns the lessons from which any run with some tools chooses, for another process.</summary>
    internal (IEnumerable<LessonEntry> Conventions, IEnumerable<LessonEntry> Advice) GetSnapshot(LessonReader reader, Occasion.Run run)
    {
        var offer = Rank(run);
        return (Admit(offer.Conventions, reader, GetRule(run)), Admit(offer.Advice, reader, GetRule(run)));
    }

    /// <summary>Returns the public lessons whose authors only another scope trusts. In this scope, they are strangers' lessons.</summary>
    internal IEnumerable<LessonInfo> GetUntrusted(string taskType, ProjectScope scope) =>
        from entry in BestFirst(GetAll(taskType))
        let lesson = entry.Lesson.In(scope)
        where lesson is { IsDelivered: true, Audience.IsPublic: true } && entry.In(scope, _directory, _catalog) is null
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

    private DeliveryRule GetRule(Occasion occasion, string? taskType = null) =>
        DeliveryRule.For(occasion) with
        {
            Playbook = _catalog.GetPlaybook(taskType ?? occasion.DerivedFrom),
        };

    private IEnumerable<LessonEntry> GetAll(string? taskType = null) => _catalog.GetAll(taskType).OfType<LessonEntry>();

    private IEnumerable<LessonEntry> Admit(IEnumerable<LessonEntry> stored, LessonReader reader, DeliveryRule rule) =>
        stored.Select(entry => entry.In(reader.Scope, _directory, _catalog)).OfType<LessonEntry>().Where(entry => rule.Admits(entry.Lesson, reader));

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
    private RankedLessons Rank(Occasion.Run offer)
    {
        var key = RankedLessons.GetKey(offer);
        if (_offers.TryGetValue(key, out var known) && !known.NextChange.IsCompleted)
        {
            return known;
        }

        if (_offers.Count >= MaxCachedOffers)
        {
            _offers.Clear();
        }

        var nextChange = NextChange;
        var own = GetAll(offer.TaskType).ToLookup(entry => PlaybookSections.IsFromFeedback(entry.Lesson));
        var playbook = _catalog.GetPlaybook(offer.TaskType);
        var conventions = own[true]
            .Where(entry => playbook.MayActivate(entry.Id))
            .OrderByDescending(entry => playbook.CountSupport(entry.Id))
            .ThenBy(entry => entry.CreatedAt)
            .ThenBy(entry => entry.Id, StringComparer.Ordinal)
            .ToList();

        // Every untagged lesson has the default type, including a team's internal notes, which an agent could repeat to a customer.
        var general = offer.TaskType == TaskTypes.Default ? [] : FindGeneral(offer.TaskType);
        var lists = offer.Tools?.Select(tool => FindAbout(tool, offer.Signatures)).Append(general) ?? [own[false]];

        // The tools take turns, so that one tool's lessons cannot fill the budget.
        var advice = Rankings.Interleave(lists.Select(BestFirst)).DistinctBy(entry => entry.Id).ToList();
        return _offers[key] = new RankedLessons(conventions, advice, _search) { NextChange = nextChange };
    }

    private IEnumerable<LessonEntry> FindAbout(string tool, IReadOnlyDictionary<string, string>? signatures) =>
        _index
            .FindAbout(tool)
            .Where(entry =>
                !entry.Lesson.Tools.Any(listed => listed.Id == tool && ToolSignature.AreUnrelated(listed.DefinitionHash, signatures?.GetValueOrDefault(tool)))
            );

    /// <summary>Returns the lessons of a task type that are about no particular tool or action.</summary>
    private IEnumerable<LessonEntry> FindGeneral(string taskType) =>
        GetAll(taskType).Where(entry => entry.Lesson is { Tools.Count: 0, Before.Count: 0, Section: not PlaybookSections.Feedback });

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
        var allFit = AllFit(SelectedLesson.From(Admit(stored, reader, rule)), rule.MaxTokens);
        return Admit(ranking.Order(stored), reader, rule).Where(entry => allFit || ranking.DeservesPlace(entry.Lesson));
    }
}

/// <summary>A run's lessons from feedback, its other lessons, and those of both kinds that match its task.</summary>
internal sealed record EligibleLessons(
    IEnumerable<SelectedLesson> Conventions,
    IEnumerable<SelectedLesson> Advice,
    IEnumerable<SelectedLesson> Related,
    Func<string, IEnumerable<SelectedLesson>> Match
);
