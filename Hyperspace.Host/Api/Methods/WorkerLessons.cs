using Hyperspace.Actors.Access;
using Hyperspace.Actors.Learning.Catalog;
using Hyperspace.Actors.Learning.Retrieval;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Host.Api.Methods;

/// <summary>Selects the lessons for a worker's task on the worker's own peer, so that no lesson travels with a call.</summary>
internal sealed class WorkerLessons(LessonCatalog catalog, RecallSearch search, IPeerDirectory directory)
{
    private const int MaxQueryLength = 2_000;

    /// <summary>Returns the lessons that match a task or its type. An answer can repeat them, so all callers must be in their audience.</summary>
    public async Task<List<string>> FindAsync(TaskAssigned task, Audience callers)
    {
        // Workers of one type share a queue, so a task can come from the audience of another registration.
        callers = directory.IsInAudience(task.Caller, callers) ? callers : Audience.Public;
        await catalog.WaitUntilCurrentAsync();
        var options = new RecallOptions(task.TaskType) { Scope = new(callers.IsPublic ? Audience.Private : callers), IncludesRuns = false };
        var hits = await search.SearchAsync(task.Message[..Math.Min(task.Message.Length, MaxQueryLength)], options);
        var tagged = catalog.GetAll(task.TaskType).Select(entry => entry.In(options.Scope, directory)).OfType<LessonEntry>();
        return
        [
            .. hits.Select(hit => hit.Entry)
                .OfType<LessonEntry>()
                .Concat(tagged.OrderByDescending(entry => entry.Lesson.Score))
                .Where(entry =>
                    entry.Lesson is { Status: LessonStatus.Active, IsGenerated: false }
                    && (callers.IsPrivate || entry.Audience.IsPublic || entry.Audience == callers)
                )
                .Select(entry => entry.Text)
                .Distinct()
                .Take(RecallLimits.MaxRecalledLessons),
        ];
    }
}
