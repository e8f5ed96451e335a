using Akka.Hosting;
using Hyperspace.Actors.Learning.Delivery;
using Hyperspace.Actors.Learning.Followers;
using Hyperspace.Actors.Learning.Recording;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.JsonRpc.Contract;

namespace Hyperspace.Host.Api.Methods;

/// <summary>The work behind the methods that an agent calls on every run. The leader and the followers of a cluster each have an implementation.</summary>
/// <remarks>Every method acts for the current request's caller, and throws a refusal as a <see cref="JsonRpcException"/>.</remarks>
internal interface IAgentBackend
{
    /// <summary>The scope of the current request.</summary>
    ProjectScope Scope { get; }

    /// <summary>Sends a command to its session.</summary>
    Task<TReply> AskSessionAsync<TReply>(ScopedCommand command, CancellationToken cancellationToken)
        where TReply : class;

    /// <summary>Returns a run's lessons, and counts their delivery.</summary>
    Task<AgentLessons> AdviseAsync(Occasion.Run run, Conversation? conversation, CancellationToken cancellationToken);

    /// <summary>Records a conversation's run.</summary>
    Task<TrajectoryRecorded> RecordAsync(TrajectoryCommands.Record run);

    /// <summary>Saves feedback on a run.</summary>
    Task<FeedbackSaved> RateAsync(RunFeedback feedback);

    /// <summary>Returns the next prompt for the caller's model, if there is one.</summary>
    Task<ReflectionBegun> BeginReflectionAsync(ReflectionCommands.Begin begin, CancellationToken cancellationToken);
}

/// <summary>The backend of a single process or a leader.</summary>
internal sealed class LocalAgentBackend(PeerActors actors, ContextBuilder builder, LessonOutcomes outcomes, FeedbackExchange exchange) : IAgentBackend
{
    public ProjectScope Scope => actors.Scope;

    public Task<TReply> AskSessionAsync<TReply>(ScopedCommand command, CancellationToken cancellationToken)
        where TReply : class => actors.AskAsync<ActorKeys.Sessions, TReply>(command, cancellationToken: cancellationToken);

    public async Task<AgentLessons> AdviseAsync(Occasion.Run run, Conversation? conversation, CancellationToken cancellationToken)
    {
        var built = await builder.BuildAsync(new(Scope), run, conversation, cancellationToken);
        outcomes.RecordOpening(built.Lessons, Scope);
        return built;
    }

    public async Task<TrajectoryRecorded> RecordAsync(TrajectoryCommands.Record run)
    {
        var exposure = run.Exposure is { } seen ? seen with { Lessons = await builder.ConfineAsync(seen.Lessons, run.Scope) } : null;
        return await actors.AskAsync<ActorKeys.Learning, TrajectoryRecorded>(run with { Exposure = exposure });
    }

    public async Task<FeedbackSaved> RateAsync(RunFeedback feedback) => ApiResults.Require(await exchange.SubmitAsync(feedback, Scope));

    public Task<ReflectionBegun> BeginReflectionAsync(ReflectionCommands.Begin begin, CancellationToken cancellationToken) =>
        actors.AskAsync<ActorKeys.Learning, ReflectionBegun>(begin, cancellationToken: cancellationToken);
}

/// <summary>The backend of a follower.</summary>
internal sealed class FollowerAgentBackend(FollowerAgents agents, IReadOnlyActorRegistry registry) : IAgentBackend
{
    private static readonly TimeSpan SessionTimeout = TimeSpan.FromSeconds(20);
    private static readonly Refusal NoResponse = new(ErrorCodes.Timeout, "The session did not respond in time. Try again.");

    public ProjectScope Scope => Pass.Scope!;

    private static AgentPass Pass => RequestScope.Caller.Pass!;

    public async Task<TReply> AskSessionAsync<TReply>(ScopedCommand command, CancellationToken cancellationToken)
        where TReply : class =>
        ApiResults.Require(await registry.Get<ActorKeys.Sessions>().AskEntityAsync<TReply>(command, SessionTimeout, (_, _) => NoResponse, cancellationToken));

    public async Task<AgentLessons> AdviseAsync(Occasion.Run run, Conversation? conversation, CancellationToken cancellationToken) =>
        ApiResults.Require(await agents.AdviseAsync(Pass, run, conversation));

    public async Task<TrajectoryRecorded> RecordAsync(TrajectoryCommands.Record run) => ApiResults.Require(await agents.RecordAsync(Pass, run));

    public async Task<FeedbackSaved> RateAsync(RunFeedback feedback) => ApiResults.Require(await agents.SubmitAsync(Pass, feedback));

    public async Task<ReflectionBegun> BeginReflectionAsync(ReflectionCommands.Begin begin, CancellationToken cancellationToken) =>
        ApiResults.Require(await agents.BeginReflectionAsync(begin));
}
