using System.Globalization;
using Hyperspace.Actors.Learning.Delivery;
using Hyperspace.Actors.Learning.Evidence;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Dto = Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Methods;

/// <summary>Implements the <c>playbook.*</c> API methods.</summary>
internal sealed class PlaybookMethods(PeerActors actors, PlaybookInventory playbooks, ContextBuilder builder, TaskTypeMethods taskTypes, LessonStats stats)
    : IApiMethods
{
    public IEnumerable<ApiMethod> All() =>
        [
            ApiMethod.Create((Dto.PlaybookList request, CancellationToken ct) => GetStatusAsync(request, ct)),
            ApiMethod.Create((Dto.PlaybookCopy request, CancellationToken ct) => CopyAsync(request, ct)),
            ApiMethod.Create((Dto.PlaybookShow request, CancellationToken ct) => ShowAsync(request, ct)),
            ApiMethod.Create((Dto.PlaybookFreeze request, CancellationToken _) => FreezeAsync(request)),
            ApiMethod.Create((Dto.PlaybookResume request, CancellationToken _) => ResumeAsync(request.TaskType)),
            ApiMethod.Create((Dto.PlaybookRetry request, CancellationToken _) => RetryAsync(request.TaskType)),
        ];

    public static Dto.PlaybookStatus ToApi(PlaybookReport report)
    {
        var (taskType, _, holdout, lessons, frozenAt) = report.State;
        var days =
            from count in holdout.Counts
            group count by count.Day into day
            orderby day.Key
            select new Dto.DailyComparison(
                DateOnly.FromDayNumber(day.Key).ToString("O", CultureInfo.InvariantCulture),
                ToApi(HoldoutResult.Sum(day, isHeldOut: false)),
                ToApi(HoldoutResult.Sum(day, isHeldOut: true))
            );
        var changes = report.Versions.Zip(report.Versions.Select(version => version.Lessons).Prepend([]), (version, before) =>
            new Dto.PlaybookChange(version.At, [.. version.Lessons.Except(before)], [.. before.Except(version.Lessons)])
        );
        return new(
            taskType,
            holdout.Describe(),
            holdout.Verdict.ToString().ToLowerInvariant(),
            ToApi(holdout.With),
            ToApi(holdout.Without),
            holdout.Interval?.Low,
            holdout.Interval?.High,
            report.Share,
            report.Delivered,
            Count(StageKind.Candidate),
            Count(StageKind.Held),
            frozenAt,
            [.. days],
            [.. changes],
            ToApi(report.Progress),
            report.PromptTokens
        );

        int Count(StageKind stage) => lessons.Count(lesson => lesson.Stage.Kind == stage);
    }

    private static Dto.PlaybookProgress ToApi(LearningProgress progress) =>
        new(progress.Describe(), progress.Rated, progress.Unread, progress.Skipped, progress.Tokens, progress is { Unread: > 0, HasModel: true, Remedy: "" });

    private static Dto.RatedRuns ToApi(Sample sample) => new(sample.Trials, Math.Round(sample.Successes, 3));

    private async Task<Dto.PlaybookOverview> GetStatusAsync(Dto.PlaybookList request, CancellationToken cancellationToken)
    {
        var overview = new Dto.PlaybookOverview(Playbooks: [], TaskTypes: [], Subscriptions: [], Statistics: null);
        if (request.Playbooks)
        {
            var reports = await playbooks.ListAsync(actors.Scope, request.TaskType);
            overview = overview with { Playbooks = ApiResults.MapAll(reports, ToApi) };
        }

        if (request.TaskTypes is { } search)
        {
            overview = overview with { TaskTypes = await taskTypes.ListAsync(search, request.TaskType, cancellationToken) };
        }

        if (request.Subscriptions)
        {
            overview = overview with { Subscriptions = await taskTypes.ListSubscriptionsAsync(request.TaskType) };
        }

        if (request.Days is { } days)
        {
            overview = overview with { Statistics = await stats.GetAsync(days, cancellationToken) };
        }

        return overview;
    }

    private async Task<Dto.CopiedPlaybook> CopyAsync(Dto.PlaybookCopy request, CancellationToken cancellationToken)
    {
        RequestScope.Caller.RequirePerson();
        var copy = new LessonCommands.Copy(TaskTypes.Normalize(request.To), TaskTypes.Normalize(request.From));

        // A curator cannot wait for another one, so the source's snapshot is brought up to date here.
        await playbooks.GetAsync(actors.Scope, copy.From);
        var copied = await actors.AskAsync<ActorKeys.Learning, BulletsReflected>(copy, null, cancellationToken, actors.GetWritingScope(audience: null));
        return new(copied.Bullets.Count);
    }

    private async Task<Dto.PlaybookStatus> FreezeAsync(Dto.PlaybookFreeze request)
    {
        // A rollback starts a new comparison, which ends a suspension.
        if (request.At is not null)
        {
            var current = await playbooks.ListAsync(actors.Scope, request.TaskType);
            if (current.Any(report => report.State.Holdout.Verdict == HoldoutVerdict.Harm))
            {
                RequestScope.Caller.RequirePerson();
            }
        }

        return await ControlAsync(new LessonCommands.Freeze(request.TaskType, request.At));
    }

    private async Task<Dto.PlaybookStatus> ResumeAsync(string taskType)
    {
        RequestScope.Caller.RequirePerson();
        return await ControlAsync(new LessonCommands.Resume(taskType));
    }

    private async Task<Dto.PlaybookStatus> RetryAsync(string taskType)
    {
        RequestScope.Caller.RequirePerson();
        return await ControlAsync(new ReflectionCommands.Retry(taskType));
    }

    private async Task<Dto.PlaybookStatus> ControlAsync(ITaskTypeMessage control)
    {
        await actors.AskAsync<ActorKeys.Learning, Akka.Done>(control);
        return ToApi(await playbooks.GetAsync(actors.Scope, control.TaskType));
    }

    private async Task<Dto.PlaybookText> ShowAsync(Dto.PlaybookShow request, CancellationToken cancellationToken)
    {
        var built = await builder.BuildAsync(new(actors.Scope), new(request.TaskType, request.Task, request.Tools), conversation: null, cancellationToken);
        return new(built.Format(), built.Exposure.Lessons, built.Lessons.Any(selected => selected.Lesson.IsSubscribed));
    }
}
