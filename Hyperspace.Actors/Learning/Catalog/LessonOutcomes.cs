using System.Text.RegularExpressions;
using Hyperspace.Actors.Access;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Guard;
using Hyperspace.Actors.Learning.Playbooks;
using Hyperspace.Actors.Records;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Records;

namespace Hyperspace.Actors.Learning.Catalog;

/// <summary>Records and reads the observations about lessons within a scope. This type is thread-safe.</summary>
public sealed partial class LessonOutcomes(OutcomeLog log, LessonCatalog catalog, IPeerDirectory directory)
{
    private const int MaxErrorLength = 200;

    /// <summary>Returns an outcome of a lesson. Its audience is the lesson's circle, or else private.</summary>
    public static Outcome Create(LessonEntry entry, OutcomeResult result, ProjectScope scope) =>
        new(OutcomeKind.Lesson, entry.Id, result, LessonState.GetAudiences(entry.Lesson).Find(audience => audience.CircleId is not null) ?? scope.Private);

    /// <summary>Returns an error as one line without secrets, personal data and the values that differ between its occurrences.</summary>
    public static string NormalizeError(string error) =>
        Truncation.ToLength(VaryingValue().Replace(PlaybookRules.Sanitize(Redactor.Apply(error, Audience.Public)), "N"), MaxErrorLength);

    /// <summary>Counts an observation. An ID that names no lesson in the scope is ignored.</summary>
    public void Record(string id, OutcomeResult result, ProjectScope scope, int tokens = 0)
    {
        if (catalog.Find(id) is [LessonEntry found] && found.In(scope, directory) is LessonEntry entry)
        {
            log.Record(Create(entry, result, scope) with { Tokens = tokens });
        }
    }

    /// <summary>Counts a failure for which no lesson was found. Its error line is redacted, and stays on this peer.</summary>
    public void RecordUnexplained(string error, ProjectScope scope)
    {
        if (NormalizeError(error) is { Length: > 0 } line)
        {
            log.Record(new Outcome(OutcomeKind.Failure, line, OutcomeResult.Failed, scope.Private));
        }
    }

    /// <summary>Returns the counts of a lesson that a scope may see.</summary>
    public IEnumerable<DailyOutcomes> GetDays(LessonEntry entry, ProjectScope scope) =>
        log.Find(OutcomeKind.Lesson, entry.Id)
            .Where(history => scope.Includes(history.Audience) && Evidence.Counts(history, LessonState.GetAudiences(entry.Lesson)))
            .SelectMany(history => history.Days);

    // IDs, times, positions and durations differ between occurrences. Codes such as 413 and TS2345 do not.
    [GeneratedRegex(@"\b(?=[a-f]*\d)[\da-f][\da-f-]{6,}\b|\b\d\d:\d\d:[\d.]+|\b\d{4,}\b|(?<=[:(,#]|line )\d+\b|\b[\d.]+(?= ?m?s\b)")]
    private static partial Regex VaryingValue();
}
