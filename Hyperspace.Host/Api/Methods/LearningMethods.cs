using Hyperspace.Actors.Learning.Delivery;
using Hyperspace.Actors.Learning.Delivery.Retrieval;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Dto = Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Methods;

/// <summary>Implements the <c>selfImproving.*</c> and <c>learning.*</c> API methods.</summary>
internal sealed class LearningMethods(PeerActors actors, IPeerDirectory directory, RecallSearch search) : IApiMethods
{
    public IEnumerable<ApiMethod> All() =>
        [
            ApiMethod.Create((Dto.SelfImprovingRecordTrajectory request, CancellationToken ct) => RecordAsync(request, ct)),
            ApiMethod.Create((Dto.SelfImprovingCurriculum request, CancellationToken ct) => GetCurriculumAsync(request, ct)),
            ApiMethod.Create((Dto.LearningReflect request, CancellationToken ct) => ReflectAsync(request, ct)),
            ApiMethod.Create((Dto.LearningContext request, CancellationToken ct) => GetContextAsync(request, ct)),
        ];

    private async Task<IReadOnlyList<Dto.PracticeGoal>> GetCurriculumAsync(Dto.SelfImprovingCurriculum request, CancellationToken cancellationToken)
    {
        var curriculum = await actors.AskAsync<ActorKeys.Learning, CurriculumView>(
            new TrajectoryCommands.Curriculum(request.TaskType, request.Limit),
            cancellationToken: cancellationToken
        );
        return ApiResults.MapAll(curriculum.Goals, g => new Dto.PracticeGoal(g.Goal, g.Input, g.SuccessRate, g.Attempts, g.Value, g.Why, g.FailedTrajectoryId));
    }

    private async Task<Dto.RunContext> GetContextAsync(Dto.LearningContext request, CancellationToken cancellationToken)
    {
        var notes = await ContextNotes.FindAsync(actors, directory, request, cancellationToken);
        var command = new TrajectoryCommands.GetContext(request.TaskType, request.Input.ToText(), request.Limit)
        {
            TokenBudget = request.TokenBudget - notes.Tokens,
            SessionId = request.SessionId,
            IncludesPublic = request.IncludePublic,
            IsTaskTypePublic = request.IncludePublic && !request.PrivateTaskType,
        };
        await search.PrepareAsync(command.Input, actors.Scope, isExplicit: false);
        var context = await actors.AskAsync<ActorKeys.Learning, LearningContext>(command, cancellationToken: cancellationToken);
        return new Dto.RunContext(
            ApiResults.MapAll(context.Bullets, ToApi),
            ApiResults.MapAll(context.Exemplars, ToApi),
            context.ContextId,
            context.Tokens + notes.Tokens,
            notes.Notes,
            context.PublicCount,
            ApiResults.MapAll(context.PublicBullets, ToPublicBullet)
        );
    }

    private async Task<Dto.RecordedRun> RecordAsync(Dto.SelfImprovingRecordTrajectory request, CancellationToken cancellationToken)
    {
        if (request.Preview)
        {
            var preview = await PreviewAsync(request, cancellationToken);
            return new Dto.RecordedRun("", preview.Audience, preview.Outline is not null, GetHint(request.Audience, preview.Audience), preview);
        }

        var scope = actors.GetWritingScope(request.Audience);
        if (ResolveAudience(request.Audience) is { } wanted && scope.Validate(wanted, scope.Origin) is { } denied)
        {
            throw JsonRpcException.FromRefusal(denied);
        }

        var whole = ToRecordCommand(request) with { AwaitsMembers = true };
        var (recorded, sizeWarning) = await SendShortenedAsync<TrajectoryRecorded>(whole, run => run, cancellationToken);
        var costWarning = await OutsideCosts.ReportAsync(actors, whole, recorded.TrajectoryId, cancellationToken);
        var audience = directory.GetAudienceName(recorded.Audience);
        var hint = recorded.IsWaiting
            ? "The run is waiting: no other member has received it yet. It is sent when a member is online."
            : GetHint(request.Audience, audience);
        return new Dto.RecordedRun(
            recorded.TrajectoryId,
            audience,
            recorded.HasOutline,
            hint,
            Redacted: recorded.Redacted,
            Warning: costWarning ?? sizeWarning,
            Exclusion: recorded.Exclusion
        );
    }

    private async Task<(TReply Reply, string? Warning)> SendShortenedAsync<TReply>(
        TrajectoryCommands.Record run,
        Func<TrajectoryCommands.Record, object> toCommand,
        CancellationToken cancellationToken
    )
        where TReply : class
    {
        var (reply, warning) = await RunShortener.SendAsync(run, SendAsync);
        return (ApiResults.Require(reply), warning);

        async Task<Reply<TReply>> SendAsync(TrajectoryCommands.Record shortened)
        {
            try
            {
                return await actors.AskAsync<ActorKeys.Learning, TReply>(toCommand(shortened), cancellationToken: cancellationToken);
            }
            catch (JsonRpcException e) when (e.StableCode == ErrorCodes.TooLarge)
            {
                return new Refusal(ErrorCodes.TooLarge, e.Message);
            }
        }
    }

    private async Task<Dto.RunPreview> PreviewAsync(Dto.SelfImprovingRecordTrajectory request, CancellationToken cancellationToken)
    {
        var (preview, _) = await SendShortenedAsync<TrajectoryPreview>(ToRecordCommand(request), run => new TrajectoryCommands.Preview(run), cancellationToken);
        return new Dto.RunPreview(
            ToApi(preview.Run),
            ApiResults.MapAll(preview.Replacements, r => new Dto.Replacement(r.Field, r.Kind, r.Count)),
            preview.Bytes,
            directory.GetAudienceName(preview.Run.Audience),
            preview.Outline is { } outline ? ToApi(outline) : null
        );
    }

    private async Task<Dto.RecordedLessons> ReflectAsync(Dto.LearningReflect request, CancellationToken cancellationToken)
    {
        var command = new TrajectoryCommands.Reflect(request.TaskType, request.Execution.ToText(), request.Insights)
        {
            Audience = ResolveAudience(request.Audience),
            Project = directory.GetProjectFor(request.Audience),
            IsPreview = request.Preview,
        };
        var reflected = await actors.AskAsync<ActorKeys.Learning, BulletsReflected>(command, null, cancellationToken, actors.GetWritingScope(request.Audience));
        var audience = directory.GetAudienceName(reflected.Audience);

        // Lessons are also private if their run is, even though a circle exists.
        var privacyHint = actors.Scope.Audience.IsPrivate ? GetHint(request.Audience, audience) : null;
        var hint = reflected.Bullets.Any(bullet => bullet.HeldFor is not null) ? OutsideText.HeldNotice : privacyHint;
        return new Dto.RecordedLessons(
            ApiResults.MapAll(reflected.Bullets, ToApi),
            audience,
            hint,
            reflected.Redacted,
            LessonResults.ToDelivery(reflected.IsWaiting)
        );
    }

    private string? GetHint(string? requested, string audience) =>
        requested is null && audience == PeerDirectoryExtensions.PrivateName ? RequestScope.ExplainPrivate(actors.Scope) : null;

    // The default is left to the actor, because it depends on the peer's sharing mode.
    private Audience? ResolveAudience(string? name) => name is null ? null : directory.ResolveAudience(name);

    private Dto.Run ToApi(TrajectoryView run) => ApiResults.From(run, run.Audience.IsPublic ? directory.In(actors.Scope) : directory);

    private Dto.Bullet ToApi(LessonInfo bullet) => ApiResults.From(bullet.In(actors.Scope) ?? bullet, directory);

    internal static Dto.PublicBullet ToPublicBullet(LessonInfo bullet) => new(bullet.Id, bullet.Author, UntrustedText.Quote(bullet.Text));

    private TrajectoryCommands.Record ToRecordCommand(Dto.SelfImprovingRecordTrajectory request) =>
        new(request.TaskType, request.Input.ToText(), ApiResults.MapAll(request.Steps, ToStepView), request.Output.ToText(), request.Reward, request.SessionId)
        {
            ContextId = request.ContextId,
            Repairs = request.Repairs,
            SkipsReflection = !request.Reflect,
            IsReviewed = request.By is null ? !RequestScope.Caller.IsCodingAgent : RunMethods.IsReviewer(request.By),
            User = request.User,

            // An MCP client reports only the calls in its session's trace. In a shell, a model can write any text into a run.
            SharesActions = RequestScope.Caller.Kind != CallerKind.CodingAgent,
            Audience = ResolveAudience(request.Audience),
            Scope = actors.Scope,
            HidesTaskType = request.PrivateTaskType,
        };

    private static TrajectoryStepView ToStepView(Dto.RunStep step) =>
        new(
            step.Kind,
            step.Name,
            step.Thought,
            step.Input.ToText(),
            step.Output.ToText(),
            step.Cost.ToAmount(step.Currency),
            TimeSpan.FromMilliseconds(step.DurationMs),
            step.Ok,
            step.Error
        );
}
