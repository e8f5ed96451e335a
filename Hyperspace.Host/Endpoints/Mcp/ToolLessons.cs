using Hyperspace.Actors.Learning.Delivery;
using Hyperspace.Actors.Learning.Lessons.Triggers;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.Methods;

namespace Hyperspace.Host.Endpoints.Mcp;

/// <summary>A lesson and the tools that it declares.</summary>
internal sealed record ToolLesson(RecalledItem Item, IReadOnlyList<string> Tools)
{
    /// <summary>Whether the lesson was rated wrong more often than helpful. Such a lesson is still shown, but does not affect the listed tools.</summary>
    public bool IsDisputed => Item.Lesson!.Disputed;

    /// <summary>Returns whether the lesson is undisputed and declares a tool.</summary>
    public bool WarnsAbout(string toolId) => !IsDisputed && Tools.Contains(toolId);

    /// <summary>Returns the lessons among recalled items.</summary>
    public static IReadOnlyList<ToolLesson> From(IEnumerable<RecalledItem> items) =>
        [.. items.Where(item => item.Lesson is not null).Select(item => new ToolLesson(item, item.Lesson!.Tools))];
}

/// <summary>Finds the lessons about network tools. A lesson declares a tool by listing it or by a trigger. This type is thread-safe.</summary>
internal sealed class ToolLessons(IHyperspaceApi api, LessonSelector selector, LessonResults results, IPeerDirectory directory, LessonOutcomes outcomes)
{
    private const int MaxLessonsPerTool = 8;
    private const int MaxQueryLength = 4096;
    private const int TokenBudget = 800;

    /// <summary>The observations about lessons.</summary>
    public LessonOutcomes Outcomes => outcomes;

    /// <summary>Returns a counter that increases whenever a lesson is added or changed.</summary>
    public Task<long> GetVersionAsync(CancellationToken cancellationToken) => selector.GetVersionAsync(cancellationToken);

    /// <summary>Returns the few lessons that best match a task or an error message.</summary>
    public async Task<IReadOnlyList<ToolLesson>> SearchAsync(string query, string mode, CancellationToken cancellationToken)
    {
        var request = new LearningRecall(Truncation.ToBytes(query, MaxQueryLength), TokenBudget: TokenBudget, Mode: mode);
        return ToolLesson.From(await api.CallAsync(request, cancellationToken));
    }

    /// <summary>Returns the active lessons about tools. The lessons about each tool are ordered by evidence, then newest first.</summary>
    public async Task<IReadOnlyList<ToolLesson>> FindAsync(IReadOnlyList<string> toolIds, CancellationToken cancellationToken)
    {
        var found = new List<SelectedLesson>();
        foreach (var toolId in toolIds)
        {
            var selected = await selector.SelectAsync(new(directory.GetRequestScope()), new Occasion.NetworkTool(toolId), cancellationToken);
            found.AddRange(selected.Take(MaxLessonsPerTool));
        }

        return [.. found.DistinctBy(selected => selected.Entry.Id).Select(selected => new ToolLesson(ToItem(selected), GetDeclaredIds(selected, toolIds)))];
    }

    /// <summary>Returns the lessons about a tool's HTTP status code. A search misses them, because the code alone is too common to identify an error.</summary>
    public async Task<IReadOnlyList<ToolLesson>> FindByStatusAsync(string toolId, string status, CancellationToken cancellationToken)
    {
        var occasion = new Occasion.NetworkTool(toolId, status);
        var selected = await selector.SelectAsync(new(directory.GetRequestScope()), occasion, cancellationToken);
        return ToolLesson.From(selected.Take(MaxLessonsPerTool).Select(ToItem));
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

    private static List<string> GetDeclaredIds(SelectedLesson selected, IEnumerable<string> toolIds)
    {
        var triggered = toolIds.Where(id => selected.Lesson.Before.Any(trigger => trigger.Names(id)));
        return [.. selected.Lesson.Tools.Select(tool => tool.Id).Union(triggered)];
    }
}
