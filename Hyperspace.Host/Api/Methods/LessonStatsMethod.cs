using System.Globalization;
using Hyperspace.Actors.Access;
using Hyperspace.Actors.Learning.Catalog;
using Hyperspace.Actors.Learning.Retrieval;
using Hyperspace.Actors.Records;
using Hyperspace.Contracts.Records;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Host.Api.JsonRpc;
using Dto = Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Methods;

/// <summary>Implements the <c>lessons.stats</c> API method.</summary>
internal sealed class LessonStatsMethod(
    LessonResults lessons,
    OutcomeLog log,
    LessonOutcomes outcomes,
    RecallSearch search,
    LessonConflicts conflicts,
    IPeerDirectory directory
)
{
    private const int MaxListed = 5;
    private const int MaxSearchedFailures = 50;

    public ApiMethod Create() => ApiMethod.Create((Dto.LessonsStats request, CancellationToken ct) => GetAsync(request.Days, ct));

    /// <summary>Adds up daily counts.</summary>
    public static Dto.EvidenceCounts Sum(IEnumerable<DailyOutcomes> days)
    {
        var counts = days.ToLookup(day => day.Result, day => (long)day.Count);
        var (shown, fixes, failures) = (counts[OutcomeResult.Used].Sum(), counts[OutcomeResult.Succeeded].Sum(), counts[OutcomeResult.Failed].Sum());
        return new(shown, fixes, failures, counts[OutcomeResult.Denied].Sum(), counts[OutcomeResult.Stopped].Sum(), days.Sum(day => (long)day.Tokens));
    }

    private static string Format(DateOnly day) => day.ToString("O", CultureInfo.InvariantCulture);

    private async Task<Dto.LessonStatistics> GetAsync(int length, CancellationToken cancellationToken)
    {
        var (all, scope) = (await lessons.GetAllAsync(null, cancellationToken), directory.GetRequestScope());
        var period = Enumerable.Range(1 - length, length).Select(log.Today.AddDays).ToList();
        var byDay = List(OutcomeKind.Lesson).SelectMany(subject => subject).ToLookup(day => day.Day);
        var useful =
            from entry in all
            let counts = Sum(outcomes.GetDays(entry, scope).Where(IsInPeriod))
            where entry.Lesson.IsDelivered && counts.Fixed + counts.Stopped > counts.Failed
            orderby counts.Failed - counts.Fixed - counts.Stopped, entry.Id
            select lessons.ToApi(entry) with
            {
                Evidence = counts,
            };

        var options = new RecallOptions(Project: scope.Project) { Scope = scope, Mode = RecallMode.Failure };
        var failures = await List(OutcomeKind.Failure)
            .Select(days => new Dto.RecurringFailure(days.Key, Sum(days).Failed, Format(days.Max(day => day.Day))))
            .Where(failure => failure.Count > 1)
            .OrderByDescending(failure => (failure.Count, failure.LastDay))
            .Take(MaxSearchedFailures)
            .ToAsyncEnumerable()
            .Where(async (failure, _) => (await search.SearchAsync(failure.Error, options)).All(hit => hit.Entry is LessonEntry { Lesson.IsGenerated: true }))
            .Take(MaxListed)
            .ToListAsync(cancellationToken);
        return new(
            Sum(byDay.SelectMany(day => day)),
            period.ConvertAll(day => new Dto.DailyEvidence(Format(day), Sum(byDay[day]))),
            [.. useful.Take(MaxListed)],
            failures,
            all.Count(entry => entry.Lesson.Status == LessonStatus.Withheld),
            conflicts.Select(all, scope).Count
        );

        bool IsInPeriod(DailyOutcomes day) => day.Day >= period[0] && day.Day <= period[^1];

        IEnumerable<IGrouping<string, DailyOutcomes>> List(OutcomeKind kind) =>
            from history in log.List(kind)
            from day in history.Days
            where IsInPeriod(day) && scope.Includes(history.Audience)
            group day by history.Subject;
    }
}
