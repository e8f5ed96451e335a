using Akka.Hosting;
using Hyperspace.Actors.Learning.Delivery;
using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Learning.Privacy;
using Hyperspace.Actors.Learning.Recording;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Learning.Sharing;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning.Agents;

/// <summary>The leader's state in its own process. A failure of the store is thrown. This type is thread-safe.</summary>
internal sealed class LocalLeader(
    IRunStore store,
    FeedbackIntake intake,
    RunEraser eraser,
    RunEffects effects,
    FeedbackExchange exchange,
    FeedbackRecords records,
    RecentWording wording,
    ObservedCalls calls,
    LessonProjection view,
    ContextBuilder builder,
    LessonOutcomes outcomes,
    TrajectoryServices services,
    IReadOnlyActorRegistry registry
) : ILeader
{
    public static readonly TimeSpan ReflectorTimeout = TimeSpan.FromSeconds(20);
    private static readonly Refusal NoResponse = new(ErrorCodes.Timeout, "The reflector did not respond in time. Try again, or check the peer's log.");

    public LearningAccess Access => services.Access;

    public long NextTime() => records.NextTime();

    public long GetResumedMs(PlaybookKey playbook) => view.GetPlaybook(playbook).Control.ResumedMs;

    public async Task<Reply<AgentLessons>> AdviseAsync(ProjectScope scope, Occasion.Run run, Conversation? conversation, CancellationToken cancellationToken)
    {
        var built = await builder.BuildAsync(new(scope), run, conversation, cancellationToken).ConfigureAwait(false);
        outcomes.RecordOpening(built.Lessons, scope);
        return built;
    }

    public Task<Reply<ReflectionBegun>> BeginReflectionAsync(ReflectionCommands.Begin begin, CancellationToken cancellationToken) =>
        registry.Get<ActorKeys.Learning>().AskEntityAsync<ReflectionBegun>(begin, ReflectorTimeout, (_, _) => NoResponse, cancellationToken);

    public async Task<Reply<AgentMessages.RunClaims>> CheckClaimsAsync(TrajectoryCommands.Record run, AgentMessages.RunClaims claims) =>
        await CheckClaimsAsync(claims).ConfigureAwait(false);

    public async Task<AgentMessages.RunClaims> CheckClaimsAsync(AgentMessages.RunClaims claims) =>
        claims with
        {
            Lessons = await builder.ConfineAsync(claims.Lessons, claims.Scope).ConfigureAwait(false),
            Calls = calls.Claim($"{claims.Scope.Tenant}", claims.RunId, claims.Calls),
            Errors = Array.ConvertAll(claims.Errors, error => wording.Mask(claims.Scope.Tenant, error)),
        };

    public Task<Refusal?> CheckErasureAsync(AgentMessages.CheckErasure check) => eraser.CheckAsync(check);

    public async Task<Refusal?> ReportRunAsync(AgentMessages.Recorded recorded)
    {
        if (recorded.Erasure is { } check)
        {
            var erased = await eraser.CheckAsync(check).ConfigureAwait(false);
            if (erased is not null)
            {
                return erased;
            }
        }

        effects.CountRun();
        wording.Add(recorded.Tenant, recorded.Wording);
        if (recorded.HasEffects && store.Find(recorded.Locator) is { } run)
        {
            await effects.RecordAsync(run, recorded.HasFailures).ConfigureAwait(false);
        }

        // The application chose the ID, so feedback can come first.
        await exchange.CollectAsync(recorded.Locator).ConfigureAwait(false);
        return null;
    }

    public Task<Refusal?> ReportRatingAsync(RunRated change) => effects.ChangeAsync([change]);

    public Task<Reply<FeedbackSaved>> SubmitAsync(RunFeedback submitted, ProjectScope scope) => intake.SubmitAsync(submitted, scope, this);
}
