using System.Collections.Concurrent;
using Hyperspace.Actors.Guard.Sharing;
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
    private readonly SharedLog? _shared;

    // An offer is a run's task type together with its tools and their signatures.
    private readonly ConcurrentDictionary<string, RankedLessons> _rankingsByOffer = new();

    /// <summary>Creates a selector that stays up to date with the catalog.</summary>
    internal LessonSelector(LessonCatalog catalog, RecallSearch search, IPeerDirectory directory, SharedLog? shared = null)
    {
        _shared = shared;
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
        var admitted = await FindAdmittedAsync(occasion, reader, rule).ConfigureAwait(false);
        var unseen = SelectedLesson.From(admitted.Where(entry => !reader.Has(entry.Lesson)));
        var selected = new TokenBudget(rule.MaxTokens).Take(unseen, lesson => lesson.TokensWithHeader, rule.MaxLessons);
        RecordDisclosure(reader.Scope, selected.Select(lesson => lesson.Entry));
        return selected;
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
        var reader = new LessonReader(options.Scope);
        var rule = GetRule(occasion, options.TaskType);
        var hits = await _search.SearchAsync(text, Restrict(options, reader, rule), findNotes).ConfigureAwait(false);
        RecordDisclosure(reader.Scope, hits.Select(hit => hit.Entry).OfType<LessonEntry>());
        return hits;
    }

    /// <summary>Lists the delivered lessons that a seller shares with another peer as data that has left this peer.</summary>
    internal void RecordDisclosure(ProjectScope scope, IEnumerable<LessonEntry> delivered)
    {
        foreach (var entry in delivered.Where(entry => scope.Discloses(entry.Lesson, _directory)))
        {
            _shared?.RecordLessons(scope.OnBehalfOf!.Peer, entry.TaskType, [entry.Text]);
        }
    }

    /// <summary>Returns a counter that increases whenever a lesson is added or changed.</summary>
    public async Task<long> GetVersionAsync(CancellationToken cancellationToken)
    {
        await _catalog.WaitForLessonsAsync(cancellationToken).ConfigureAwait(false);
        return _catalog.Version;
    }

    /// <summary>Returns whether lessons fit a budget, without reading those beyond it.</summary>
    internal static bool AllFit(IEnumerable<SelectedLesson> lessons, int tokens)
    {
        foreach (var lesson in lessons)
        {
            tokens -= lesson.TokensWithHeader;
            if (tokens < 0)
            {
                return false;
            }
        }

        return true;
    }

    /// <summary>Returns all lessons that a run may receive, best first. They are evaluated on demand.</summary>
    internal async Task<EligibleLessons> FindAsync(LessonReader reader, Occasion.Run run, CancellationToken cancellationToken)
    {
        await _catalog.WaitForLessonsAsync(cancellationToken).ConfigureAwait(false);
        var rule = GetRule(run);
        var ranked = GetRanking(run);
        return new EligibleLessons(
            Conventions: ToSelected(ranked.RankConventions(run)),
            Advice: ToSelected(ranked.Advice),
            Related: ToSelected(ranked.FindRelated(run)),
            Match: message => ToSelected(ranked.Match(message))
        );

        IEnumerable<SelectedLesson> ToSelected(IEnumerable<LessonEntry> candidates) => SelectedLesson.From(Admit(candidates, reader, rule));
    }

    /// <summary>Returns the lessons from which any run with some tools chooses, for another process.</summary>
    internal (IEnumerable<LessonEntry> Conventions, IEnumerable<LessonEntry> Advice) GetSnapshot(LessonReader reader, Occasion.Run run)
    {
        var ranked = GetRanking(run);
        return (Admit(ranked.Conventions, reader, GetRule(run)), Admit(ranked.Advice, reader, GetRule(run)));
    }

    /// <summary>Returns the public lessons whose authors only another scope trusts. In this scope, they are strangers' lessons.</summary>
    internal IEnumerable<LessonInfo> GetUntrusted(string taskType, ProjectScope scope) =>
        from entry in BestFirst(GetAll(taskType))
        let lesson = entry.Lesson.In(scope)
        where lesson is { IsDelivered: true, Audience.IsPublic: true }
        let isTrustedInScope = entry.In(scope, _directory, _catalog) is not null
        where !isTrustedInScope
        select lesson;

    /// <summary>Limits a search to the reader's scope, and to the lessons that the rule admits.</summary>
    private static RecallOptions Restrict(RecallOptions options, LessonReader reader, DeliveryRule rule) =>
        options with
        {
            Scope = reader.Scope,
            Project = reader.Scope.Project,
            Admits = lesson => rule.Admits(lesson, reader),
        };

    /// <summary>Orders lessons: undisputed before disputed, written before generated, then by their ratings and confirmations, and newest first.</summary>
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

    /// <summary>Returns the lessons that the rule admits, in their order, each as the reader's scope sees it. They are evaluated on demand.</summary>
    private IEnumerable<LessonEntry> Admit(IEnumerable<LessonEntry> stored, LessonReader reader, DeliveryRule rule) =>
        stored.Select(entry => entry.In(reader.Scope, _directory, _catalog)).OfType<LessonEntry>().Where(entry => rule.Admits(entry.Lesson, reader));

    /// <summary>Returns the lessons that suit an occasion and that the reader may receive, in the order of delivery.</summary>
    private async Task<IEnumerable<LessonEntry>> FindAdmittedAsync(Occasion occasion, LessonReader reader, DeliveryRule rule)
    {
        switch (occasion)
        {
            case Occasion.Opening opening:
                return await FindOpeningAsync(opening.Task, reader, rule).ConfigureAwait(false);
            case Occasion.Prompt prompt:
                return await SearchAsync(prompt.Text, new RecallOptions { Mode = RecallMode.Prompt }, reader, rule).ConfigureAwait(false);
            case Occasion.Failure failure:
                var options = new RecallOptions { Mode = RecallMode.Failure, Command = failure.Command };
                return await SearchAsync(failure.Output, options, reader, rule).ConfigureAwait(false);
            case Occasion.Recall recall:
                return await SearchAsync(recall.Query, new RecallOptions(), reader, rule).ConfigureAwait(false);
            case Occasion.Denial denial:
                return FindTriggered(denial.Action, reader, rule);
            case Occasion.Triggered triggered:
                return FindTriggered(triggered.Action, reader, rule);
            case Occasion.NetworkTool tool:
                return FindForNetworkTool(tool, reader, rule);
            case Occasion.Reflection reflection:
                return FindForReflection(reflection, reader, rule);
            case Occasion.Feed feed:
                return FindNew(feed, reader, rule);
            default:
                throw new ArgumentOutOfRangeException(nameof(occasion));
        }
    }

    private async Task<IEnumerable<LessonEntry>> SearchAsync(string text, RecallOptions options, LessonReader reader, DeliveryRule rule)
    {
        // A search also finds a lesson through the run in which it was learned.
        await _catalog.WaitUntilCurrentAsync().ConfigureAwait(false);
        var restricted = Restrict(options with { IncludesRuns = false }, reader, rule);
        var hits = await _search.SearchAsync(text, restricted).ConfigureAwait(false);
        return hits.Select(WithConfirmations);

        static LessonEntry WithConfirmations(RecallHit hit)
        {
            var entry = (LessonEntry)hit.Entry!;
            var evidence = entry.Lesson.Evidence with { Confirmations = hit.Confirmations };
            return entry with { Lesson = entry.Lesson with { Evidence = evidence } };
        }
    }

    private IEnumerable<LessonEntry> FindTriggered(AgentAction action, LessonReader reader, DeliveryRule rule)
    {
        var admitted = Admit(BestFirst(_index.FindTriggered(action)), reader, rule);

        // The triggers are matched again, because the index also has those that other circles gave the same text.
        return admitted.Where(entry => entry.Lesson.Before.Any(trigger => trigger.Matches(action)));
    }

    private IEnumerable<LessonEntry> FindNew(Occasion.Feed feed, LessonReader reader, DeliveryRule rule)
    {
        // A text that several audiences share has its own creation time in each scope, so its time is checked only after it is admitted.
        var candidates = GetAll(feed.TaskType).Where(entry => entry.CreatedAt >= feed.Since || entry.Lesson.Origins.Count > 0);
        return Admit(candidates, reader, rule)
            .Where(entry => entry.CreatedAt >= feed.Since && !feed.KnownIds.Contains(entry.Id))
            .OrderBy(entry => entry.CreatedAt);
    }

    private IEnumerable<LessonEntry> FindForReflection(Occasion.Reflection reflection, LessonReader reader, DeliveryRule rule)
    {
        var lessons =
            reflection.Tools.Count > 0 ? reflection.Tools.SelectMany(tool => FindAbout(tool, reflection.Signatures)) : FindGeneral(reflection.TaskType);
        var ofTaskType = lessons.Where(entry => entry.TaskType == reflection.TaskType);
        var byStageThenBest = BestFirst(ofTaskType).OrderBy(entry => entry.Lesson.Stage.Kind);
        return Admit(byStageThenBest, reader, rule);
    }

    private IEnumerable<LessonEntry> FindForNetworkTool(Occasion.NetworkTool tool, LessonReader reader, DeliveryRule rule)
    {
        var lessons = tool.Status is { } status
            ? GetAll().Where(entry => FailureText.QuotesStatus(entry.Text, new(tool.Id), status))
            : _index.FindAbout(tool.Id);
        return Admit(BestFirst(lessons), reader, rule);
    }

    /// <summary>Returns an offer's candidates of all scopes. An agent repeats its offer, so the result is cached until a lesson changes.</summary>
    private RankedLessons GetRanking(Occasion.Run offer)
    {
        var key = RankedLessons.GetKey(offer);
        if (_rankingsByOffer.TryGetValue(key, out var cached) && !cached.NextChange.IsCompleted)
        {
            return cached;
        }

        if (_rankingsByOffer.Count >= MaxCachedOffers)
        {
            _rankingsByOffer.Clear();
        }

        // This is read before the lessons, so that a change during the ranking invalidates the result.
        var nextChange = NextChange;
        var isFromFeedback = GetAll(offer.TaskType).ToLookup(entry => PlaybookSections.IsFromFeedback(entry.Lesson));
        var conventions = RankConventions(offer.TaskType, fromFeedback: isFromFeedback[true]);
        var advice = RankAdvice(offer, notFromFeedback: isFromFeedback[false]);
        var ranked = new RankedLessons(conventions, advice, _search) { NextChange = nextChange };
        _rankingsByOffer[key] = ranked;
        return ranked;
    }

    /// <summary>Returns the lessons from feedback that the playbook may activate, best supported first, and then oldest first.</summary>
    private List<LessonEntry> RankConventions(string taskType, IEnumerable<LessonEntry> fromFeedback)
    {
        var playbook = _catalog.GetPlaybook(taskType);
        return fromFeedback
            .Where(entry => playbook.MayActivate(entry.Id))
            .OrderByDescending(entry => playbook.CountSupport(entry.Id))
            .ThenBy(entry => entry.CreatedAt)
            .ThenBy(entry => entry.Id, StringComparer.Ordinal)
            .ToList();
    }

    /// <summary>Returns the lessons about an offer's tools, and the general ones. If its tools are unknown, returns all of the task type's advice.</summary>
    private List<LessonEntry> RankAdvice(Occasion.Run offer, IEnumerable<LessonEntry> notFromFeedback)
    {
        // Every untagged lesson has the default type, including a team's internal notes, which an agent could repeat to a customer.
        var general = offer.TaskType == TaskTypes.Default ? [] : FindGeneral(offer.TaskType);
        var lists = offer.Tools is { } tools ? tools.Select(tool => FindAbout(tool, offer.Signatures)).Append(general) : [notFromFeedback];

        // The tools take turns, so that one tool's lessons cannot fill the budget.
        return Rankings.Interleave(lists.Select(BestFirst)).DistinctBy(entry => entry.Id).ToList();
    }

    /// <summary>Returns the lessons about a tool, without those about an unrelated tool that has the same ID.</summary>
    private IEnumerable<LessonEntry> FindAbout(string tool, IReadOnlyDictionary<string, string>? signatures)
    {
        return _index.FindAbout(tool).Where(entry => !entry.Lesson.Tools.Any(IsNamesake));

        bool IsNamesake(LessonTool listed) => listed.Id == tool && ToolSignature.AreUnrelated(listed.DefinitionHash, signatures?.GetValueOrDefault(tool));
    }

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

        HashSet<string> relatedIds = [];
        if (task is not null)
        {
            var related = await SearchAsync(task, new RecallOptions(), reader, rule).ConfigureAwait(false);
            relatedIds.UnionWith(related.Select(entry => entry.Id));
        }

        var ranking = new OpeningRanking(reader.Scope, relatedIds);
        var candidates = GetAll().Where(entry => MayBeInProject(entry.Lesson)).ToList();
        var allFit = AllFit(SelectedLesson.From(Admit(candidates, reader, rule)), rule.MaxTokens);
        return Admit(ranking.Order(candidates), reader, rule).Where(entry => allFit || ranking.DeservesPlace(entry.Lesson));

        // A text that several audiences share has a project in each of them, which Admit checks.
        bool MayBeInProject(LessonInfo lesson) => lesson.Project is { } project && (lesson.Origins.Count > 0 || reader.Scope.IsInProject(project));
    }
}

/// <summary>A run's lessons from feedback, its other lessons, and those of both kinds that match its task.</summary>
internal sealed record EligibleLessons(
    IEnumerable<SelectedLesson> Conventions,
    IEnumerable<SelectedLesson> Advice,
    IEnumerable<SelectedLesson> Related,
    Func<string, IEnumerable<SelectedLesson>> Match
);
