using System.Globalization;
using Hyperspace.Actors.Learning.Delivery;
using Hyperspace.Actors.Learning.Delivery.Retrieval;
using Hyperspace.Actors.Learning.Evidence;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Records;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Host.Api.JsonRpc;
using Dto = Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Methods;

/// <summary>Adds up the observations about lessons, for <c>playbook.status</c>.</summary>
internal sealed class LessonStats(
    LessonResults lessons,
    OutcomeLog log,
    UsageLog usage,
    LessonOutcomes outcomes,
    ErrorLog errors,
    LessonConflicts conflicts,
    IPeerDirectory directory
)
{
    private const int MaxListed = 5;
    private const int MaxSearchedFailures = 50;

    /// <summary>Adds up the daily counts of lessons.</summary>
    public static Dto.EvidenceCounts Sum(IEnumerable<DailyOutcomes> days)
    {
        var all = days.ToList();
        return new(
            Shown: Count(all, OutcomeResult.Used),
            Stopped: Count(all, OutcomeResult.Denied),
            Changed: Count(all, OutcomeResult.Changed),
            Repeated: Count(all, OutcomeResult.Repeated),
            Tokens: all.Sum(day => day.Tokens)
        );
    }

    /// <summary>Adds up the daily counts of a skill.</summary>
    public static Dto.SkillUsage SumSkill(IEnumerable<DailyOutcomes> days)
    {
        var all = days.ToList();
        return new(Count(all, OutcomeResult.Used), Count(all, OutcomeResult.Succeeded), Count(all, OutcomeResult.Failed));
    }

    private static long Count(List<DailyOutcomes> days, OutcomeResult result) => days.Where(day => day.Result == result).Sum(day => day.Count);

    private static string Format(DateOnly day) => day.ToString("O", CultureInfo.InvariantCulture);

    /// <summary>Returns the statistics of the last <paramref name="length"/> days.</summary>
    public async Task<Dto.LessonStatistics> GetAsync(int length, CancellationToken cancellationToken)
    {
        var all = await lessons.GetAllAsync(null, cancellationToken);
        var scope = directory.GetRequestScope();
        var period = Enumerable.Range(1 - length, length).Select(log.Today.AddDays).ToList();
        var byDay = GetDays(OutcomeKind.Lesson).Concat(GetDays(OutcomeKind.Conventions)).ToLookup(day => day.Day);
        return new(
            Sum(period.SelectMany(day => byDay[day])),
            period.ConvertAll(day => new Dto.DailyEvidence(Format(day), Sum(byDay[day]))),
            FindUnexplained(period[0], scope),
            all.Count(entry => entry.Lesson.ListedStage.Kind == StageKind.Held),
            conflicts.Count(all, scope),
            Sum(GetDays(OutcomeKind.Reflection).Where(day => period.Contains(day.Day))).Tokens
        );

        IEnumerable<DailyOutcomes> GetDays(OutcomeKind kind) =>
            log.List(kind).Where(history => IsVisible(history.Audience)).SelectMany(history => history.Days).Concat(usage.GetDays(kind, IsVisible));

        bool IsVisible(Audience audience) => scope.Includes(audience);
    }

    private List<Dto.RecurringFailure> FindUnexplained(DateOnly since, ProjectScope scope)
    {
        var recurring =
            from error in errors.List(scope)
            from occurrence in error.Occurrences
            let day = DateOnly.FromDateTime(DateTimeOffset.FromUnixTimeMilliseconds(occurrence.TimeMs).UtcDateTime)
            where day >= since
            group day by error.Signature.Text into days
            where days.Count() > 1
            orderby days.Count() descending, days.Max() descending
            select new Dto.RecurringFailure(days.Key, days.Count(), Format(days.Max()));
        return [.. recurring.Take(MaxSearchedFailures).Where(failure => !outcomes.HasLesson(new(failure.Error), scope)).Take(MaxListed)];
    }
}
