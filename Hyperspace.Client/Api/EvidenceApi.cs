using System.ComponentModel.DataAnnotations;

namespace Hyperspace.Client.Api;

/// <summary>Lists the events behind this peer's counts, newest first: each lesson's latest 64 deliveries, and the sessions that met an error.</summary>
/// <param name="Id">Only this lesson's deliveries and errors. An ID or a unique prefix.</param>
/// <param name="Error">Only the occurrences of this error, as <c>playbook.status</c> lists it.</param>
/// <param name="Result">Only the deliveries with this result. "stopped" includes "changed" and "repeated".</param>
/// <param name="Day">Only the events of this UTC day, as YYYY-MM-DD.</param>
/// <param name="Limit">The maximum number of events.</param>
[Method("lessons.events", Allow.Dashboard, ResultText.Trusted), Repeatable]
public sealed record LessonsEvents(
    [MaxLength(64)] string? Id = null,
    [MaxLength(256)] string? Error = null,
    [AllowedValues("recurred", "stopped", "changed", "repeated", null)] string? Result = null,
    [MaxLength(10)] string? Day = null,
    [Range(1, 1000)] int Limit = 200
) : IRequest<IReadOnlyList<LessonEvent>>;

/// <summary>The delivery of a lesson, or the first occurrence of an error in a session.</summary>
/// <param name="At">The time.</param>
/// <param name="Occasion">"error", or the moment of a delivery: "opening", "prompt", "action", "failure" or "request".</param>
/// <param name="Text">The lesson's text, or the redacted error line.</param>
/// <param name="Session">The agent's session ID, or an empty string if it is unknown.</param>
/// <param name="Project">The session's repository, or an empty string if it is unknown.</param>
/// <param name="LessonId">The delivered lesson. Absent for an error.</param>
/// <param name="Result">"recurred" if the lesson's error followed. For a stopped action, "changed", "repeated" or just "stopped". Otherwise absent.</param>
public sealed record LessonEvent(
    DateTimeOffset At,
    string Occasion,
    string Text,
    string Session,
    string Project,
    string? LessonId = null,
    string? Result = null
);

/// <summary>How many sessions met the error that a lesson quotes, on the peers of its audience that have ever met it.</summary>
/// <param name="ErrorsBefore">The number of sessions with the error before the lesson was written.</param>
/// <param name="SessionsBefore">The number of all sessions before the lesson.</param>
/// <param name="ErrorsAfter">The number of later sessions with the error.</param>
/// <param name="SessionsAfter">The number of all later sessions.</param>
/// <param name="Verdict">"rarer" (significantly), "persists" (in sessions that had the lesson) or "inconclusive".</param>
public sealed record ErrorTrend(int ErrorsBefore, int SessionsBefore, int ErrorsAfter, int SessionsAfter, string Verdict);

/// <summary>The observations about all lessons in a period, on this peer and in its circles. They show what followed a lesson, not what it caused.</summary>
/// <param name="Total">The sums, including those of lessons that were deleted since.</param>
/// <param name="Days">The sums of each day, oldest first.</param>
/// <param name="MostUseful">The lessons whose errors became significantly rarer.</param>
/// <param name="Failures">This peer's most frequent errors that no lesson quotes.</param>
/// <param name="Held">The number of lessons that await a person.</param>
/// <param name="Ineffective">The number of lessons that were retired because agents kept meeting their errors.</param>
/// <param name="Conflicting">The number of lessons that have unresolved conflicts.</param>
/// <param name="ReflectionTokens">The tokens with which models drew and audited lessons.</param>
public sealed record LessonStatistics(
    EvidenceCounts Total,
    IReadOnlyList<DailyEvidence> Days,
    IReadOnlyList<Lesson> MostUseful,
    IReadOnlyList<RecurringFailure> Failures,
    int Held,
    int Ineffective,
    int Conflicting,
    long ReflectionTokens
);

/// <summary>The events that hooks and MCP observed.</summary>
/// <param name="Shown">The number of deliveries to agents.</param>
/// <param name="Recurred">The number of sessions that met a lesson's error after receiving the lesson.</param>
/// <param name="Stopped">The number of actions that a hook stopped.</param>
/// <param name="Changed">The number of stopped actions that the agent changed.</param>
/// <param name="Repeated">The number of stopped actions that the agent repeated.</param>
/// <param name="Tokens">The estimated number of tokens in the deliveries.</param>
public sealed record EvidenceCounts(long Shown, long Recurred, long Stopped, long Changed, long Repeated, long Tokens);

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
