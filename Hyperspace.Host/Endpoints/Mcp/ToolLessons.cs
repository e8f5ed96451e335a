using Hyperspace.Actors.Learning.Catalog;
using Hyperspace.Actors.Learning.Delivery;
using Hyperspace.Actors.Learning.Triggers;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Tools.Discovery;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.Methods;

namespace Hyperspace.Host.Endpoints.Mcp;

/// <summary>A lesson and the tools that it is about.</summary>
internal sealed record ToolLesson(RecalledItem Item, ToolMentions Mentions)
{
    /// <summary>Whether the lesson was rated wrong more often than helpful. Such a lesson is still shown, but does not affect the listed tools.</summary>
    public bool IsDisputed => Item.Lesson!.Disputed;

    /// <summary>Returns whether the lesson describes a tool's problem or usage rule, instead of only recommending the tool.</summary>
    public bool WarnsAbout(string toolId) => !IsDisputed && Mentions.Tools.Contains(toolId) && !Mentions.Substitutes.Contains(toolId);

    /// <summary>Returns whether the lesson advises against a tool.</summary>
    public bool Discourages(string toolId) => !IsDisputed && Mentions.Discouraged.Contains(toolId);
}

/// <summary>
/// Finds the lessons about network tools. A lesson is about a tool if the tool is attached to the lesson or named in its text. This type is thread-safe.
/// </summary>
internal sealed class ToolLessons(
    IHyperspaceApi api,
    LessonSelector selector,
    LessonResults results,
    CachedTools tools,
    IPeerDirectory directory,
    LessonOutcomes outcomes
)
{
    private const int MaxAttachedTools = 32;
    private const int MaxLessonsPerTool = 8;
    private const int MaxQueryLength = 4096;
    private const int TokenBudget = 800;

    /// <summary>The observations about lessons.</summary>
    public LessonOutcomes Outcomes => outcomes;

    /// <summary>Returns a counter that increases whenever a lesson is added or changed.</summary>
    public Task<long> GetVersionAsync(CancellationToken cancellationToken) => selector.GetVersionAsync(cancellationToken);

    /// <summary>
    /// Returns the IDs of the tools to attach to a new lesson. These are the tools that the lesson names and that are either trusted or were used by its
    /// author.
    /// </summary>
    public IReadOnlyList<string> FindNamedTools(string text, IReadOnlyList<string> usedIds) =>
        [.. CreateParser().Parse(text, usedIds).Tools.Take(MaxAttachedTools)];

    /// <summary>
    /// Saves an agent's lesson. Outside any repository, only a lesson about a network tool that the agent called is shared, without its task.
    /// </summary>
    public async Task<Lesson> ShareAsync(AgentRun run, LessonsAdd lesson, CancellationToken cancellationToken)
    {
        if (directory.GetRequestScope() is { IsConfined: true, UnlistedCheckout: null } scope)
        {
            var sessionId = await run.GetSessionIdAsync(cancellationToken);
            var session = await api.CallAsync(new StateGet(sessionId), cancellationToken);
            var toolSteps = session.Trace!.Where(step => step.Kind == Contracts.State.StepKinds.Tool);
            var called = toolSteps.Select(step => step.Name).Distinct().ToList();
            var named = FindNamedTools(lesson.Text, called);
            if (named.Any(called.Contains))
            {
                RequestScope.Begin(RequestScope.Caller, scope with { IsConfined = false });
                lesson = new LessonsAdd(lesson.Text, Tools: named, Audience: directory.GetAudienceName(scope.Audience), Before: lesson.Before);
            }
        }

        return await api.CallAsync(lesson, cancellationToken);
    }

    /// <summary>Returns the lessons among recalled items.</summary>
    public IReadOnlyList<ToolLesson> Analyze(IEnumerable<RecalledItem> items)
    {
        var parser = new Lazy<ToolMentionParser>(CreateParser);
        var analyzed = new List<ToolLesson>();
        foreach (var item in items)
        {
            if (item.Lesson is { } lesson)
            {
                analyzed.Add(new ToolLesson(item, Parse(parser.Value, item.Text, lesson.Tools)));
            }
        }

        return analyzed;
    }

    /// <summary>Returns the few lessons that best match a task or an error message.</summary>
    public async Task<IReadOnlyList<ToolLesson>> SearchAsync(string query, string mode, CancellationToken cancellationToken)
    {
        var request = new LearningRecall(Truncation.ToBytes(query, MaxQueryLength), TokenBudget: TokenBudget, Mode: mode);
        return Analyze(await api.CallAsync(request, cancellationToken));
    }

    /// <summary>Returns the active lessons about tools. The lessons about each tool are ordered by evidence, then newest first.</summary>
    public async Task<IReadOnlyList<ToolLesson>> FindAsync(IEnumerable<string> toolIds, CancellationToken cancellationToken)
    {
        var parser = new Lazy<ToolMentionParser>(CreateParser);
        var found = new List<ToolLesson>();
        foreach (var toolId in toolIds)
        {
            var occasion = new Occasion.NetworkTool(toolId, ToolMentionParser.CreateFilter(toolId));
            var candidates = await selector.SelectAsync(new LessonReader(directory.GetRequestScope()), occasion, cancellationToken);
            var matches =
                from selected in candidates
                let mentions = Parse(parser.Value, selected.Entry.Text, GetAttachedIds(selected, toolId))
                where mentions.Tools.Contains(toolId)
                select new ToolLesson(ToItem(selected), mentions);
            found.AddRange(matches.Take(MaxLessonsPerTool));
        }

        return [.. found.DistinctBy(lesson => lesson.Item.Id)];
    }

    /// <summary>Returns the lessons about a tool's HTTP status code. A search misses them, because the code alone is too common to identify an error.</summary>
    public async Task<IReadOnlyList<ToolLesson>> FindByStatusAsync(string toolId, string status, CancellationToken cancellationToken)
    {
        var occasion = new Occasion.NetworkTool(toolId, text => ToolMentionParser.NamesStatus(text, toolId, status));
        var selected = await selector.SelectAsync(new(directory.GetRequestScope()), occasion, cancellationToken);
        return Analyze(selected.Where(lesson => occasion.MayBeNamedIn(lesson.Entry.Text)).Take(MaxLessonsPerTool).Select(ToItem));
    }

    /// <summary>Returns the opening lessons of the agent's project, except those that the agent has.</summary>
    public async Task<IEnumerable<RecalledItem>> FindOpeningAsync(Func<string, bool> has, CancellationToken cancellationToken)
    {
        var reader = new LessonReader(directory.GetRequestScope()) { Has = lesson => has(lesson.Id) };
        return (await selector.SelectAsync(reader, new Occasion.Opening(Task: null), cancellationToken)).Select(ToItem);
    }

    /// <summary>Returns the lesson with an ID or a short ID, or null if there is none.</summary>
    public async Task<Lesson?> GetAsync(string id, CancellationToken cancellationToken)
    {
        try
        {
            return await api.CallAsync(new LessonsGet(id), cancellationToken);
        }
        catch (HyperspaceException e) when (e.Code == ErrorCodes.NotFound)
        {
            return null;
        }
    }

    private RecalledItem ToItem(SelectedLesson selected) => LessonText.ToItem(results.ToApi(selected.Entry), directory.GetRequestScope());

    private static List<string> GetAttachedIds(SelectedLesson selected, string toolId)
    {
        var attached = selected.Lesson.Tools.Select(tool => tool.Id);
        var hasTrigger = selected.Lesson.Before.Any(trigger => trigger.Names(toolId));
        return [.. attached.Union(hasTrigger ? [toolId] : [])];
    }

    private static ToolMentions Parse(ToolMentionParser parser, string text, IReadOnlyList<string> attachedIds)
    {
        var named = parser.Parse(text, attachedIds);
        return named with { Tools = [.. named.Tools.Union(attachedIds)] };
    }

    private ToolMentionParser CreateParser() => new([.. tools.ListTrusted(directory.GetRequestScope()).Select(tool => tool.Id.Value)]);
}
