using Hyperspace.Actors.Access;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Learning.Catalog;
using Hyperspace.Actors.Tools.Discovery;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Host.Api.JsonRpc;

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
internal sealed class ToolLessons
{
    private const int MaxAttachedTools = 32;
    private const int MaxLessonsPerTool = 8;
    private const int MaxQueryLength = 4096;
    private const int TokenBudget = 800;

    private readonly IHyperspaceApi _api;
    private readonly LessonCatalog _catalog;
    private readonly CachedTools _tools;
    private readonly IPeerDirectory _directory;
    private long _version;

    /// <summary>Creates the service.</summary>
    public ToolLessons(IHyperspaceApi api, LessonCatalog catalog, CachedTools tools, IPeerDirectory directory, LessonOutcomes outcomes)
    {
        (_api, _catalog, _tools, _directory, Outcomes) = (api, catalog, tools, directory, outcomes);
        catalog.Observe(change => Interlocked.Add(ref _version, change.Upserted.Any(entry => entry is LessonEntry) ? 1 : 0));
    }

    /// <summary>The observations about lessons.</summary>
    public LessonOutcomes Outcomes { get; }

    /// <summary>Returns a counter that increases whenever a lesson is added or changed.</summary>
    public async Task<long> GetVersionAsync(CancellationToken cancellationToken)
    {
        await _catalog.WaitUntilCurrentAsync(cancellationToken);
        return Interlocked.Read(ref _version);
    }

    /// <summary>
    /// Returns the IDs of the tools to attach to a new lesson. These are the tools that the lesson names and that are either trusted or were used by its
    /// author.
    /// </summary>
    public IReadOnlyList<string> FindNamedTools(string text, IReadOnlyList<string> usedIds) =>
        [.. CreateParser().Parse(text, usedIds).Tools.Take(MaxAttachedTools)];

    /// <summary>Returns the lessons among recalled items.</summary>
    public IReadOnlyList<ToolLesson> Analyze(IEnumerable<RecalledItem> items)
    {
        var parser = new Lazy<ToolMentionParser>(CreateParser);
        return [.. items.Where(item => item.Lesson is not null).Select(item => new ToolLesson(item, Parse(parser.Value, item.Text, item.Lesson!.Tools)))];
    }

    /// <summary>Returns the few lessons that best match a task or an error message.</summary>
    public async Task<IReadOnlyList<ToolLesson>> SearchAsync(string query, string mode, CancellationToken cancellationToken)
    {
        var request = new LearningRecall(Truncation.ToBytes(query, MaxQueryLength), TokenBudget: TokenBudget, Mode: mode);
        return Analyze(await _api.CallAsync(request, cancellationToken));
    }

    /// <summary>Returns the active lessons about tools. The lessons about each tool are ordered by evidence, then newest first.</summary>
    public async Task<IReadOnlyList<ToolLesson>> FindAsync(IEnumerable<string> toolIds, CancellationToken cancellationToken)
    {
        await _catalog.WaitUntilCurrentAsync(cancellationToken);
        var parser = new Lazy<ToolMentionParser>(CreateParser);
        var scope = _directory.GetRequestScope();
        var active = _catalog
            .GetAll()
            .Select(entry => entry.In(scope, _directory))
            .OfType<LessonEntry>()
            .Select(entry => entry.Lesson)
            .Where(lesson => lesson.Status == LessonStatus.Active)
            .ToList();
        var found = new List<ToolLesson>();
        foreach (var (id, mentions) in toolIds.SelectMany(toolId => Select(active, toolId, parser)).DistinctBy(match => match.Id))
        {
            if (await GetAsync(id, cancellationToken) is { } lesson)
            {
                found.Add(new ToolLesson(LessonText.ToItem(lesson, scope.Project), mentions));
            }
        }

        return found;
    }

    /// <summary>Returns the lesson with an ID or a short ID, or null if there is none.</summary>
    public async Task<Lesson?> GetAsync(string id, CancellationToken cancellationToken)
    {
        try
        {
            return await _api.CallAsync(new LessonsGet(id), cancellationToken);
        }
        catch (HyperspaceException e) when (e.Code == ErrorCodes.NotFound)
        {
            return null;
        }
    }

    private static IEnumerable<(string Id, ToolMentions Mentions)> Select(List<BulletView> lessons, string toolId, Lazy<ToolMentionParser> parser)
    {
        var mayName = ToolMentionParser.CreateFilter(toolId);
        var matches = lessons
            .Where(lesson => lesson.Tools.Any(tool => tool.Id == toolId) || mayName(lesson.Text))
            .OrderBy(lesson => lesson.IsGenerated)
            .ThenByDescending(lesson => lesson.Score)
            .ThenByDescending(lesson => lesson.LearntAt)
            .DistinctBy(lesson => lesson.Text)
            .Select(lesson => (lesson.Id, lesson.IsGenerated, Mentions: Parse(parser.Value, lesson.Text, [.. lesson.Tools.Select(tool => tool.Id)])))
            .Where(match => match.Mentions.Tools.Contains(toolId))
            .Take(MaxLessonsPerTool)
            .ToList();

        // A generated lesson only guesses at a cause, which a reported lesson states.
        return matches.TakeWhile(match => match.IsGenerated == matches[0].IsGenerated).Select(match => (match.Id, match.Mentions));
    }

    private static ToolMentions Parse(ToolMentionParser parser, string text, IReadOnlyList<string> attachedIds)
    {
        var named = parser.Parse(text, attachedIds);
        return named with { Tools = [.. named.Tools.Union(attachedIds)] };
    }

    private ToolMentionParser CreateParser() => new([.. _tools.ListTrusted(_directory.GetRequestScope()).Select(tool => tool.Id.Value)]);
}
