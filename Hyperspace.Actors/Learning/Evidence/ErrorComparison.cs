using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Evidence;

/// <summary>The observations about one lesson in one session.</summary>
/// <param name="Start">The session's start.</param>
/// <param name="HasError">Whether the session met the lesson's error.</param>
/// <param name="HasLesson">Whether the session received the lesson.</param>
/// <param name="WasWarned">Whether the session received the lesson without failing first.</param>
/// <param name="HasRecurred">Whether the session met the error after it had received the lesson.</param>
internal readonly record struct SessionSample(DateTimeOffset Start, bool HasError, bool HasLesson = false, bool WasWarned = false, bool HasRecurred = false);

/// <summary>Compares how often sessions met an error before and after its lesson. ADR-0083 explains the rules.</summary>
internal static class ErrorComparison
{
    // A lesson is written because its error has just occurred and returned, so those occurrences overstate the usual rate.
    private const int PromptingErrors = 2;
    private const int MinErrorsBefore = 3;
    private const int MinWarnedSessions = 10;

    // The test is repeated after every session, so the usual 5% would be reached by chance.
    private const double Significance = 0.005;

    private const int MinRecurrences = 5;
    private const int RecentDeliveries = 6;
    private const int RecentWarnings = 30;
    private const double UnchangedRatio = 0.75;

    /// <summary>Counts the sessions before and after a lesson, and judges the difference.</summary>
    /// <param name="sessions">The latest sessions of the projects that met the error, oldest first.</param>
    /// <param name="writtenAt">The time at which the lesson was written.</param>
    /// <param name="earlier">The previous result, which keeps the baseline after its sessions have expired.</param>
    public static ErrorRates Compare(List<SessionSample> sessions, DateTimeOffset writtenAt, ErrorRates? earlier)
    {
        var before = sessions.FindAll(session => session.Start <= writtenAt);
        var after = sessions.FindAll(session => session.Start > writtenAt);
        var rates = earlier?.Clone() ?? new();
        if (before.Count >= rates.SessionsBefore)
        {
            rates.SessionsBefore = before.Count;
            rates.ErrorsBefore = before.Count(session => session.HasError);
            rates.SessionsSinceFirst = before.SkipWhile(session => !session.HasError).Count();
        }

        var persists = Persists(rates, after);
        rates.SessionsAfter = after.Count;
        rates.ErrorsAfter = after.Count(session => session.HasError);
        rates.IsRarer = !persists && IsRarer(rates, after) && IsRarer(rates, after.FindAll(session => session.WasWarned));
        rates.PersistedDay = persists ? GetLastRecurrenceDay(after) : 0;
        return rates;
    }

    /// <summary>Returns the probability that chance alone puts so few of all errors after the lesson (Fisher's exact test, one-sided).</summary>
    internal static double GetProbability(int errorsBefore, int before, int errorsAfter, int after)
    {
        var errors = errorsBefore + errorsAfter;
        return Enumerable.Range(0, errorsAfter + 1).Sum(k => Choose(after, k) * Choose(before, errors - k)) / Choose(before + after, errors);
    }

    private static int GetLastRecurrenceDay(List<SessionSample> sessions)
    {
        var last = sessions.FindLast(session => session.HasRecurred);
        return DateOnly.FromDateTime(last.Start.UtcDateTime).DayNumber;
    }

    private static bool IsRarer(ErrorRates rates, List<SessionSample> after)
    {
        var errorsBefore = rates.ErrorsBefore - PromptingErrors;
        var before = rates.SessionsBefore - PromptingErrors;
        var errorsAfter = after.Count(session => session.HasError);
        return errorsBefore >= MinErrorsBefore
            && after.Count >= MinWarnedSessions
            && 2 * errorsAfter * before <= errorsBefore * after.Count
            && GetProbability(errorsBefore, before, errorsAfter, after.Count) < Significance;
    }

    private static bool Persists(ErrorRates rates, List<SessionSample> after)
    {
        // This needs no baseline, so it also covers a teammate's lesson and an outdated one.
        var delivered = after.Where(session => session.HasLesson).TakeLast(RecentDeliveries);
        if (delivered.Count(session => session.HasRecurred) >= MinRecurrences)
        {
            return true;
        }

        var warned = after.Where(session => session.WasWarned).TakeLast(RecentWarnings).ToList();
        var recurrences = warned.Count(session => session.HasRecurred);
        return rates.ErrorsBefore >= PromptingErrors
            && recurrences >= MinRecurrences
            && recurrences * rates.SessionsSinceFirst >= UnchangedRatio * rates.ErrorsBefore * warned.Count;
    }

    private static double Choose(int n, int k) => k > n ? 0 : Enumerable.Range(1, k).Aggregate(1.0, (product, i) => product * (n - k + i) / i);
}
