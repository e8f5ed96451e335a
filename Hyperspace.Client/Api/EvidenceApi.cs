using System.ComponentModel.DataAnnotations;

namespace Hyperspace.Client.Api;

/// <summary>The observations about all lessons in a period, on this peer and in its circles. They show what followed a lesson, not what it caused.</summary>
/// <param name="Total">The sums, including those of lessons that were deleted since.</param>
/// <param name="Days">The sums of each day, oldest first.</param>
/// <param name="Failures">This peer's most frequent errors that no lesson quotes.</param>
/// <param name="Held">The number of lessons that await a person.</param>
/// <param name="Conflicting">The number of lessons that have unresolved conflicts, among the newest 1,000. lessons.list finds all.</param>
/// <param name="ReflectionTokens">The tokens with which models drew and audited lessons.</param>
public sealed record LessonStatistics(
    EvidenceCounts Total,
    IReadOnlyList<DailyEvidence> Days,
    IReadOnlyList<RecurringFailure> Failures,
    int Held,
    int Conflicting,
    long ReflectionTokens
);

/// <summary>The events that hooks and MCP observed.</summary>
/// <param name="Shown">The number of deliveries to agents.</param>
/// <param name="Stopped">The number of actions that a hook stopped.</param>
/// <param name="Changed">The number of stopped actions that the agent changed.</param>
/// <param name="Repeated">The number of stopped actions that the agent repeated.</param>
/// <param name="Tokens">The estimated number of tokens in the deliveries.</param>
public sealed record EvidenceCounts(long Shown, long Stopped, long Changed, long Repeated, long Tokens);

/// <summary>The observations of one day.</summary>
/// <param name="Day">The UTC day, as YYYY-MM-DD.</param>
/// <param name="Counts">The sums.</param>
public sealed record DailyEvidence(string Day, EvidenceCounts Counts);

/// <summary>An error that several sessions met.</summary>
/// <param name="Error">The redacted error line. N and PATH stand for values that vary.</param>
/// <param name="Count">The number of sessions.</param>
/// <param name="LastDay">The UTC day of the latest occurrence, as YYYY-MM-DD.</param>
public sealed record RecurringFailure(string Error, long Count, string LastDay);

/// <summary>An earlier lesson that is close to a lesson and may contradict it.</summary>
/// <param name="Id">The earlier lesson's ID.</param>
/// <param name="Text">The earlier lesson's text.</param>
public sealed record LessonConflict(string Id, string Text);
