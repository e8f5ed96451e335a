using Hyperspace.Actors.Learning.Delivery;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Host.Api.Methods;

/// <summary>Selects the lessons for a worker's task on the worker's own peer, so that no lesson travels with a call.</summary>
internal sealed class WorkerLessons(LessonSelector selector, IPeerDirectory directory)
{
    /// <summary>Returns the lessons that match a task or its type. An answer can repeat them, so all callers must be in their audience.</summary>
    public async Task<List<string>> FindAsync(TaskAssigned task, Audience callers)
    {
        // Workers of one type share a queue, so a task can come from the audience of another registration.
        if (!directory.IsInAudience(task.Caller, callers))
        {
            callers = Audience.Public;
        }

        var reader = new LessonReader(new(callers.IsPublic ? Audience.Private : callers)) { AnswersTo = callers };
        var lessons = await selector.SelectAsync(reader, new Occasion.WorkerTask(task.TaskType, task.Message));
        return [.. lessons.Select(lesson => lesson.Text)];
    }
}
