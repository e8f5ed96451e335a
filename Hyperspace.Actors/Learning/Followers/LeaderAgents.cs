using Hyperspace.Actors.Guard.Tokens;
using Hyperspace.Actors.Learning.Agents;
using Hyperspace.Actors.Learning.Delivery;
using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Learning.Recording;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Cluster.Transport;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Actors.Learning.Followers;

/// <summary>Returns the pass of a valid token, with the scope and the warnings that the API gives its requests.</summary>
public delegate AgentPass PassIssuer(ScopedToken token);

/// <summary>Returns the run ID of a model provider's response, or null for any other ID.</summary>
public delegate string? ResponseResolver(string id, ProjectScope scope);

/// <summary>Answers the <see cref="FollowerAgents"/> of a cluster. This type is thread-safe.</summary>
internal sealed class LeaderAgents(
    ScopedTokens tokens,
    PassIssuer issue,
    ResponseResolver findRun,
    LessonProjection view,
    LessonSelector selector,
    ContextBuilder builder,
    LessonOutcomes outcomes,
    IRunStore store,
    RunEffects effects,
    LocalLeader leader,
    AgentService agents
)
{
    private static readonly Refusal InvalidToken = new(ErrorCodes.OperationDenied, "The token is invalid.");

    private IPeerDirectory Directory => leader.Access.Directory;

    /// <summary>Starts to serve the followers' calls.</summary>
    public void Register(InboundCalls calls)
    {
        calls.HandleUnary<AgentMessages.Batch, object>(async (batch, _) => await ServeAsync(batch).ConfigureAwait(false));
        calls.HandleUnary<AgentMessages.GetLessons, object>(async (get, _) => await GetLessonsAsync(get).ConfigureAwait(false));
        calls.HandleUnary<AgentMessages.SubmitFeedback, object>(
            async (submit, _) => (await RateAsync(submit.Feedback, submit.Scope).ConfigureAwait(false)).ToMessage()
        );
        calls.HandleUnary<AgentMessages.BeginReflection, object>(
            async (begin, _) => (await agents.BeginReflectionAsync(begin.Command, CancellationToken.None).ConfigureAwait(false)).ToMessage()
        );
    }

    private Task<Reply<FeedbackSaved>> RateAsync(RunFeedback feedback, ProjectScope scope) =>
        agents.RateAsync(feedback with { RunId = findRun(feedback.RunId, scope) ?? feedback.RunId }, scope);

    private async Task<AgentMessages.Batch> ServeAsync(AgentMessages.Batch batch)
    {
        await view.WaitAsync().ConfigureAwait(false);
        var replies = await Task.WhenAll(batch.Items.Select(item => RunFile.GuardAsync(() => ServeItemAsync(item)))).ConfigureAwait(false);
        return new([.. replies.Select(reply => reply.ToMessage())]);
    }

    private async Task<Reply<IInternalMessage>> ServeItemAsync(object request)
    {
        switch (request)
        {
            case AgentMessages.Admit when !tokens.HasRecovered:
                return LeaderLink.Unavailable;
            case AgentMessages.Admit admit:
                return Admit(admit.SecretHash) is { } pass ? pass : InvalidToken;
            case AgentMessages.RunClaims claims:
                return await leader.CheckClaimsAsync(claims).ConfigureAwait(false);
            default:
                var refusal = await ApplyAsync(request).ConfigureAwait(false);
                return refusal is null ? new AgentMessages.Noted() : refusal;
        }
    }

    private AgentPass? Admit(string secretHash)
    {
        var pass = tokens.AuthenticateHash(Convert.FromHexString(secretHash)) is { IsRemote: true } token ? issue(token) : null;
        if (pass?.Scope is not { TaskTypes: { } taskTypes } scope)
        {
            return pass;
        }

        var audience = leader.Access.GetReflectionAudience(scope);
        return pass with
        {
            CanWrite = !audience.IsPrivate,
            LessonsVersion = Directory.Version + taskTypes.Sum(view.Catalog.GetVersion),
            TimeMs = leader.NextTime(),
            Comparisons = [.. taskTypes.Select(GetComparison)],
        };

        AgentPass.Comparison GetComparison(string taskType) => new(taskType, builder.GetShare(taskType, scope), leader.GetResumedMs(new(taskType, audience)));
    }

    private async Task<AgentMessages.LessonSnapshot> GetLessonsAsync(AgentMessages.GetLessons get)
    {
        await view.WaitAsync().ConfigureAwait(false);
        var (conventions, advice) = selector.GetSnapshot(new(get.Scope), new(get.TaskType, Task: null, get.Tools, get.Signatures));
        return new([.. conventions.Select(entry => entry.Lesson)], [.. advice.Select(entry => entry.Lesson)]);
    }

    private async Task<Refusal?> ApplyAsync(object report)
    {
        switch (report)
        {
            case AgentMessages.Delivered delivered:
                var entries = delivered
                    .Lessons.SelectMany(view.Catalog.Find)
                    .OfType<LessonEntry>()
                    .Select(entry => entry.Lesson.Origins.Count == 0 ? entry : entry.In(delivered.Scope, Directory, view.Catalog))
                    .OfType<LessonEntry>()
                    .ToList();
                outcomes.RecordOpening([.. SelectedLesson.From(entries)], delivered.Scope);
                selector.RecordDisclosure(delivered.Scope, entries);
                break;
            case AgentMessages.CheckErasure check:
                return await leader.CheckErasureAsync(check).ConfigureAwait(false);
            case AgentMessages.Recorded recorded:
                return await leader.ReportRunAsync(recorded).ConfigureAwait(false);
            case AgentMessages.Rated rated when store.Find(rated.Locator) is { } run:
                var change = new RunRated(run, rated.WasAccepted is { } before ? new(before, rated.WasReviewed) : null) { IsWithdrawn = rated.IsWithdrawn };
                return await leader.ReportRatingAsync(change).ConfigureAwait(false);
            case AgentMessages.Counted counted:
                effects.NotifyPlaybook(new(new(counted.TaskType, counted.Audience), counted.IsCompared));
                break;
        }

        return null;
    }
}
