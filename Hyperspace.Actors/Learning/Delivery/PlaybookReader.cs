using Hyperspace.Actors.Learning.Delivery.Retrieval;
using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Network.Reputation;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning.Delivery;

/// <summary>Reads the playbook of a task type. This type is thread-safe.</summary>
/// <param name="view">The view of all lessons.</param>
/// <param name="selector">Decides which lessons a reader receives.</param>
/// <param name="ranker">Removes duplicates.</param>
/// <param name="access">The rules for audiences and trust.</param>
/// <param name="trust">The source of the weights that rank strangers' lessons, or null to weight all strangers equally.</param>
internal sealed class PlaybookReader(LessonView view, LessonSelector selector, BulletRanker ranker, LearningAccess access, ITrust? trust)
{
    /// <summary>Returns the lessons that a scope may see, including all earlier edits.</summary>
    public async Task<PlaybookView> GetAsync(string taskType, ProjectScope scope)
    {
        var selected = await selector.SelectAsync(new(scope), new Occasion.Context(taskType)).ConfigureAwait(false);
        return new PlaybookView(taskType, ranker.RemoveDuplicates(selected.Select(lesson => lesson.Lesson)))
        {
            PublicBullets = [.. selector.GetUntrusted(taskType, scope), .. GetStrangersLessons(taskType)],
        };
    }

    private List<BulletView> GetStrangersLessons(string taskType)
    {
        var lessons = view
            .Public.GetLessons(taskType, access.IsFromStranger, GetWeight)
            .OrderByDescending(lesson => GetWeight(lesson.Author) > 0)
            .ThenByDescending(lesson => lesson.Score)
            .ThenByDescending(lesson => lesson.LearntAt)
            .ThenBy(lesson => lesson.Id, StringComparer.Ordinal)
            .ToList();
        return view.Read(state =>
            lessons.Where(lesson => state.Find(lesson.Id) is null && !state.IsTakenDown(lesson.Id)).Take(PlaybookRules.MaxBullets).ToList()
        );

        double GetWeight(string author) => trust?.GetWeight(author) ?? 1;
    }
}
