using Hyperspace.Actors.Learning.Delivery.Retrieval;
using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Delivery;

/// <summary>Gives the opening to recurring traps, and to the rules that no later occasion would deliver in time.</summary>
/// <param name="scope">The reader's scope.</param>
/// <param name="related">The IDs of the lessons that match the reader's task, however weakly.</param>
internal sealed class OpeningRanking(ProjectScope scope, IReadOnlySet<string> related)
{
    private const int MinRecurrences = 2;

    // One helpful rating adds 0.17 to a lesson's score.
    private const double RelatedBonus = 0.15;
    private const double PersonBonus = 0.1;

    // One large import must not displace the rules that were stated one by one.
    private const double ImportPenalty = 0.15;

    /// <summary>Orders lessons by their value. Among equals the oldest comes first, so that new lessons cannot push out a standing rule.</summary>
    public IEnumerable<LessonEntry> Order(IEnumerable<LessonEntry> lessons) =>
        lessons
            .OrderByDescending(entry => GetValue(entry.Lesson))
            .ThenByDescending(entry => entry.Lesson.Evidence.Confirmations)
            .ThenBy(entry => entry.CreatedAt);

    /// <summary>Returns whether a lesson deserves space that is scarce. A lesson about an action or a rare error can wait for it.</summary>
    public bool DeservesPlace(LessonInfo lesson) =>
        IsRecurring(lesson) || (!StopsActions(lesson) && (HasSupport(lesson) || !FailureText.HasErrorWord(lesson.Text)));

    private static bool IsRecurring(LessonInfo lesson) => lesson.Evidence.Observed.Recurrences >= MinRecurrences;

    private static bool StopsActions(LessonInfo lesson) => lesson is { Before.Count: > 0, Origin: < TextOrigin.Web };

    private bool HasSupport(LessonInfo lesson) =>
        related.Contains(lesson.Id) || lesson.Helpful > lesson.Harmful || lesson.Evidence.Confirmations > 0 || lesson.Evidence.IsConfirmedByPerson;

    private double GetValue(LessonInfo lesson) =>
        lesson.Score
        + (IsRecurring(lesson) ? Math.Log2(lesson.Evidence.Observed.Recurrences) : 0)
        + (lesson.Location.Length > 0 ? scope.GetNearness(lesson.Location) : 0)
        + (related.Contains(lesson.Id) ? RelatedBonus : 0)
        + (lesson.Origin == TextOrigin.Person || lesson.Evidence.IsConfirmedByPerson ? PersonBonus : 0)
        - (lesson.Source.Length > 0 ? ImportPenalty : 0);
}
