using System.ComponentModel.DataAnnotations;

namespace Hyperspace.Client.Api;

/// <summary>Returns the observations about lessons on this peer and in its circles. They show what followed a lesson, not what it caused.</summary>
/// <param name="Days">The number of UTC days to cover, including today.</param>
[Method("lessons.stats"), Repeatable]
public sealed record LessonsStats([Range(1, 90)] int Days = 30) : IRequest<LessonStatistics>;

/// <summary>Confirms that a lesson is right. Its conflicts with earlier lessons are resolved, and past failures no longer withhold it from this user.</summary>
/// <param name="Id">The lesson's ID, or a unique prefix.</param>
[Method("lessons.confirm"), Repeatable]
public sealed record LessonsConfirm([MaxLength(64)] string Id) : IRequest<Lesson>;

/// <summary>The observations about lessons in a period.</summary>
/// <param name="Total">The sums, including those of lessons that were deleted since.</param>
/// <param name="Days">The sums of each day, oldest first.</param>
/// <param name="MostUseful">The lessons that the most fixes and stopped actions followed, with the period's counts.</param>
/// <param name="Failures">This peer's most frequent failures that still have no lesson.</param>
/// <param name="Withheld">The number of lessons that have the status "withheld".</param>
/// <param name="Conflicting">The number of lessons that have unresolved conflicts.</param>
public sealed record LessonStatistics(
    EvidenceCounts Total,
    IReadOnlyList<DailyEvidence> Days,
    IReadOnlyList<Lesson> MostUseful,
    IReadOnlyList<RecurringFailure> Failures,
    int Withheld,
    int Conflicting
);

/// <summary>The events that hooks and MCP observed.</summary>
/// <param name="Shown">The number of deliveries to agents.</param>
/// <param name="Fixed">The number of deliveries after which a failed call succeeded.</param>
/// <param name="Failed">The number of deliveries after which the same failure occurred again.</param>
/// <param name="Denied">The number of actions that a hook denied.</param>
/// <param name="Stopped">The number of denials after which the agent changed its action.</param>
/// <param name="Tokens">The estimated number of tokens in the deliveries.</param>
public sealed record EvidenceCounts(long Shown, long Fixed, long Failed, long Denied, long Stopped, long Tokens);

/// <summary>The observations of one day.</summary>
/// <param name="Day">The UTC day, as YYYY-MM-DD.</param>
/// <param name="Counts">The sums.</param>
public sealed record DailyEvidence(string Day, EvidenceCounts Counts);

/// <summary>A failure that occurred more than once.</summary>
/// <param name="Error">The redacted error line. N stands for a value that varies.</param>
/// <param name="Count">The number of occurrences.</param>
/// <param name="LastDay">The UTC day of the latest occurrence, as YYYY-MM-DD.</param>
public sealed record RecurringFailure(string Error, long Count, string LastDay);

/// <summary>An earlier lesson that is close to a lesson and may contradict it.</summary>
/// <param name="Id">The earlier lesson's ID.</param>
/// <param name="Text">The earlier lesson's text.</param>
public sealed record LessonConflict(string Id, string Text);
