using System.Text.Json;
using Hyperspace.Actors.Learning.Delivery;
using Hyperspace.Actors.Learning.Delivery.Retrieval;
using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Learning.Recording;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Hyperspace.Host.Common;
using Dto = Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Methods;

/// <summary>Implements <c>learning.feedback</c> and the <c>runs.*</c> API methods.</summary>
internal sealed class RunMethods(
    PeerActors actors,
    RunEraser eraser,
    RunInventory runs,
    RunExporter exporter,
    RecallSearch search,
    PlaybookInventory playbooks,
    LessonResults lessons,
    IPeerDirectory directory
) : IApiMethods
{
    /// <summary>The reward of a run that nobody has rated.</summary>
    public const double UnratedReward = 0.5;

    private const int MaxSearchedRuns = 200;
    private const string Reviewer = "reviewer";

    public static readonly Dto.RunIdAttribute RunIdFormat = new();

    private RunReader Reader => new(actors.Scope, IsReviewer: RequestScope.Caller.MayCall(Dto.Allow.Dashboard)) { IsBlind = RequestScope.Caller.IsPerson };

    public IEnumerable<ApiMethod> All() =>
        [
            ApiMethod.Create((Dto.RunsList request, CancellationToken ct) => ListAsync(request, ct)),
            ApiMethod.Create((Dto.RunsExport request, CancellationToken _) => ExportAsync(request)),
            ApiMethod.Create((Dto.RunsErase request, CancellationToken _) => EraseAsync(request)),
        ];

    /// <summary>Returns whether the parameter <c>by</c> names a reviewer.</summary>
    /// <exception cref="JsonRpcException">A model claims to be one.</exception>
    public static bool IsReviewer(string by)
    {
        const string Message = "Nothing was saved: a model cannot rate as a reviewer. Omit 'by', or ask the user to do it in their own terminal.";
        return by == Reviewer && RequestScope.Caller.IsCodingAgent
            ? throw JsonRpcException.FromRefusal(new(ErrorCodes.OperationDenied, Message))
            : by == Reviewer;
    }

    /// <summary>Returns the turns of a run, each of which is stored after its role, or null if it has none.</summary>
    public static List<Dto.AgentTurn>? ToTurns(ListedRun run) =>
        run.Turns is { Count: > 0 } turns ? [.. turns.Select(turn => turn.Split(": ", 2)).Select(parts => new Dto.AgentTurn(parts[0], parts[^1]))] : null;

    private static double ToReward(JsonElement reward) =>
        reward.ValueKind switch
        {
            JsonValueKind.True => 1,
            JsonValueKind.False => 0,
            JsonValueKind.Number when reward.TryGetDouble(out var number) && number is >= 0 and <= 1 => number,
            _ => throw JsonRpcException.BadParams(
                "Invalid reward: expected true, false or a number from 0 to 1. For a run that nobody judged, send no feedback."
            ),
        };

    /// <summary>Returns a stored correction as the caller may read it. A coding agent is a model, so it receives the redacted text.</summary>
    public static string GetCorrection(Contracts.Wire.Feedback item) => RequestScope.Caller.IsCodingAgent ? item.Correction : item.AsTyped;

    /// <summary>Returns a correction as text.</summary>
    public static string? ToCorrection(object? value) =>
        value is null or string or JsonElement { ValueKind: JsonValueKind.String }
            ? value?.ToString()
            : JsonSerializer.Serialize(value, Client.ApiJson.Options);

    private Dto.Run ToApi(ListedRun listed) =>
        ApiResults.From(listed.Run, listed.Run.Audience.IsPublic ? directory.In(actors.Scope) : directory) with
        {
            Verdict = RunInventory.DescribeVerdict(listed.Run.Reward, listed.IsDisputed),
            Exposure = listed.Exposure is { } seen ? new(seen.Lessons, seen.IsHeldOut, seen.Share) : null,
            Feedback = listed.Feedback?.Select(item => ToApi(item, listed.Run.RecordedAt)).ToList(),
            Turns = ToTurns(listed),
        };

    private static Dto.RunFeedback ToApi(Contracts.Wire.Feedback item, DateTimeOffset recordedAt) =>
        new(
            item.IsReviewer ? Reviewer : "user",
            item.Reward,
            GetCorrection(item) is { Length: > 0 } text ? text : null,
            item.TimeMs == 0
                ? recordedAt
                : DateTimeOffset.FromUnixTimeMilliseconds(Math.Clamp(item.TimeMs, 0, DateTimeOffset.MaxValue.ToUnixTimeMilliseconds())),
            item.Link.Length > 0 ? item.Link : null
        );

    /// <summary>Implements <c>learning.feedback</c>.</summary>
    public static async Task<Dto.FeedbackReceipt> SubmitAsync(Dto.LearningFeedback request, AgentBackend backend, IPeerDirectory directory)
    {
        var link = RequestScope.Caller.ReviewLink;
        var correction = ToCorrection(request.Correction);
        var submitted = new RunFeedback(ParseRunId(request.RunId), ToReward(Client.ApiJson.From(request.Reward)), link is not null || IsReviewer(request.By))
        {
            Correction = string.IsNullOrWhiteSpace(request.Remark) ? correction : new CorrectionParts(correction ?? "", request.Remark).ToString(),
            Rater = link is null ? request.Rater : null,
            Link = link,
            RatedAt = request.RatedAt,
        };
        var saved = await backend.RateAsync(request.Withdraw ? submitted with { Reward = UnratedReward, Correction = null, IsWithdrawn = true } : submitted);
        var place = saved.Audience.IsPrivate ? "be recorded here" : $"appear at a member of the circle '{directory.GetAudienceName(saved.Audience)}'";
        var waits = $"The feedback waits {RunLogLimits.FeedbackLifetime.Days} days";
        return saved switch
        {
            { IsWaiting: false } => new("recorded", saved.Notice ?? saved.Exclusion),
            { Author: { } author } => new("waiting", $"{waits} for the peer of {directory.GetDisplayName(author) ?? author}, which recorded the run."),
            _ => new("waiting", $"This peer has no run with this ID. {waits} for the run to {place}."),
        };
    }

    /// <summary>Replaces the ID of a provider's response in a request with the ID of its run.</summary>
    public static Dto.IRequest ResolveResponse(Dto.IRequest request, Func<string, string?> findRun) =>
        request switch
        {
            Dto.LearningFeedback feedback when findRun(feedback.RunId) is { } run => feedback with { RunId = run },
            Dto.RunsList { Id: { } id } list when findRun(id) is { } run => list with { Id = run },
            Dto.RunsErase { Id: { } id } erase when findRun(id) is { } run => erase with { Id = run },
            _ => request,
        };

    private static string ParseRunId(string id) =>
        RunIdFormat.IsValid(id)
            ? ResponseIds.ToRunId(id)
            : throw JsonRpcException.BadParams($"Invalid ID: expected {RunIdFormat.FormatErrorMessage("")}, or the ID of a response that this peer forwarded.");

    private async Task<IReadOnlyList<Dto.Run>> ListAsync(Dto.RunsList request, CancellationToken cancellationToken)
    {
        if (request.Input.ToText() is { Length: > 0 } input)
        {
            return await SearchAsync(request, input, cancellationToken);
        }

        if (request.Id is { } id)
        {
            var run = await runs.FindAsync(ParseRunId(id), Reader);
            return run is null ? [] : [ToApi(run)];
        }

        var scope = actors.Scope;
        LessonEntry? lesson = null;
        if (request.Lesson is not null)
        {
            lesson = await lessons.ResolveAsync(request.Lesson, cancellationToken);
        }

        var filter = new RunFilter(
            request.TaskType ?? (lesson is { Lesson.IsGenerated: true } ? lesson.TaskType : null),
            request.Verdict,
            lesson?.Id,
            request.IncludePublic
        )
        {
            Numbers = lesson is null ? [] : playbooks.GetCountedRuns(lesson.Id, lesson.TaskType, scope),
        };
        return ApiResults.MapAll(await runs.ListAsync(filter, Reader, request.Offset, request.Limit), ToApi);
    }

    private async Task<IReadOnlyList<Dto.Run>> SearchAsync(Dto.RunsList request, string input, CancellationToken cancellationToken)
    {
        if (request is not { Id: null, Lesson: null, Verdict: null, Offset: 0 })
        {
            throw JsonRpcException.BadParams("A search by 'input' takes no 'id', 'lesson', 'verdict' or 'offset'. Omit them, or omit 'input'.");
        }

        await search.PrepareAsync(input, actors.Scope, isExplicit: true);
        var query = new TrajectoryCommands.Query(request.TaskType ?? TaskTypes.Default, input, MaxSearchedRuns);
        var matches = await actors.AskAsync<ActorKeys.Learning, TrajectoryMatches>(query, cancellationToken: cancellationToken);
        var found = matches.Trajectories.Select(run => ToApi(new ListedRun(run)));
        return [.. found.Where(run => run.Verdict != "failed" && (run.Trusted || request.IncludePublic)).Take(request.Limit)];
    }

    private async Task<Dto.RunCasePage> ExportAsync(Dto.RunsExport request)
    {
        var page = ApiResults.Require(await exporter.ReadAsync(actors.Scope, request.TaskType, request.Cursor, request.Reviewed));
        return new(ApiResults.MapAll(page.Runs, ToCase), page.Next);
    }

    private static Dto.RunCase ToCase(ExportedRun run)
    {
        var rater = run.IsReviewed ? Reviewer : "user";
        var by = run.Reward is null ? null : rater;
        return new(run.Input, run.Answer, run.Expected, run.Reward, by, run.Correction, run.TaskType, run.TaskId, run.RunId, run.RecordedAt, run.WorkerRunId)
        {
            StepId = run.StepId,
            Reviews = run.Reviews is [] ? null : [.. run.Reviews.Select(item => ToApi(item, run.RecordedAt))],
        };
    }

    private async Task<Dto.ErasedRuns> EraseAsync(Dto.RunsErase request)
    {
        var reach = RequestScope.Caller.IsOwner ? actors.Scope with { Kind = ScopeKind.All } : actors.Scope;
        var scope = request.TaskType is { } taskType ? reach with { TaskTypes = [taskType] } : reach;
        var reply = await EraseRunOrUserAsync(request, scope);
        var erased = ApiResults.Require(reply);
        if (erased.Runs == 0 && request.User is { } user)
        {
            var run = await runs.FindAsync(user, Reader);
            if (run is not null)
            {
                throw JsonRpcException.BadParams("No run was erased, because this ID names a run and not a user. Pass it as 'id'.");
            }
        }

        var isHeld = erased
            .Lessons.Where(lesson => lesson.GetAudiences().Exists(to => scope.Includes(to)))
            .ToLookup(lesson => lesson.Stage.Kind == StageKind.Held, lesson => lesson.Id);
        var circles = ApiResults.MapAll(erased.Circles, directory.GetAudienceName);
        var mayBeAmbiguous = request.User is not null && scope.TaskTypes is null;
        return new(erased.Runs, circles, erased.IsWaiting, [.. isHeld[true]], [.. DescribeLeft(erased, [.. isHeld[false]], mayBeAmbiguous)]);
    }

    private Task<Reply<RunsErased>> EraseRunOrUserAsync(Dto.RunsErase request, ProjectScope scope)
    {
        if (request is { User: null, Id: { } id })
        {
            return eraser.EraseRunAsync(ParseRunId(id), scope);
        }

        if (request is { User: { } user, Id: null })
        {
            return eraser.EraseAsync(user, scope);
        }

        throw JsonRpcException.BadParams("Nothing was erased. Pass either an end user's ID as 'user', or a run's ID as 'id'.");
    }

    private static IEnumerable<string> DescribeLeft(RunsErased erased, List<string> keptLessons, bool mayBeAmbiguous)
    {
        if (mayBeAmbiguous && erased.Circles.Count > 0)
        {
            yield return "Tokens' runs at a member where several tenants have this ID, because it may name several people. Repeat with --task-type TYPE.";
        }

        if (erased.HasUnsettledTask)
        {
            yield return "A task whose payments are not settled. The peer deletes it within an hour after they are.";
        }

        if (keptLessons.Count > 0)
        {
            yield return $"Lessons that cite these runs, because they are retired, or also rest on other runs or a person: {string.Join(", ", keptLessons)}.";
        }

        if (erased.Circles.Count > 0)
        {
            yield return "Lessons from other members' runs, which only those members can trace. They withhold theirs: see 'hyperspace lessons pending'.";
        }

        yield return "Amounts and receipts of tool calls, and the hashed word counts that rank tools, because they hold no text.";
        yield return "Runs that have not ended, and paid results that no stored run lists, because neither is linked to a user. Retention deletes them.";
        yield return "Lessons whose runs have expired, notes, other tasks, and sellers' copies of calls without the middleware, because they name no user.";
        yield return "Earlier backups, PostgreSQL's logs and dead rows, and the copies of model providers, tools' backends and peers outside the circle, "
            + "because this peer cannot reach them.";
    }
}
