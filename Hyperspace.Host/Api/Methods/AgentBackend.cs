using Akka.Hosting;
using Hyperspace.Actors.Learning.Agents;
using Hyperspace.Actors.Learning.Delivery;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.JsonRpc.Contract;

namespace Hyperspace.Host.Api.Methods;

/// <summary>Calls the <see cref="AgentService"/> for the current request's caller, and throws a refusal as a <see cref="JsonRpcException"/>.</summary>
internal sealed class AgentBackend(Func<AgentService> getService, IPeerDirectory directory, IReadOnlyActorRegistry registry)
{
    private static readonly TimeSpan SessionTimeout = TimeSpan.FromSeconds(20);
    private static readonly Refusal NoResponse = new(ErrorCodes.Timeout, "The session did not respond in time. Try again.");

    public ProjectScope Scope =>
        RequestScope.Caller.Pass?.Scope is { } passed ? passed with { OnBehalfOf = RequestScope.Caller.OnBehalfOf } : directory.GetRequestScope();

    public async Task<TReply> AskSessionAsync<TReply>(ScopedCommand command, CancellationToken cancellationToken)
        where TReply : class =>
        ApiResults.Require(await registry.Get<ActorKeys.Sessions>().AskEntityAsync<TReply>(command, SessionTimeout, (_, _) => NoResponse, cancellationToken));

    public async Task<AgentLessons> AdviseAsync(Occasion.Run run, Conversation? conversation, CancellationToken cancellationToken) =>
        ApiResults.Require(await getService().AdviseAsync(Scope, run, conversation, cancellationToken));

    public Task<Reply<TrajectoryRecorded>> RecordAsync(TrajectoryCommands.Record run) => getService().RecordAsync(run);

    public async Task<FeedbackSaved> RateAsync(RunFeedback feedback) => ApiResults.Require(await getService().RateAsync(feedback, Scope));

    public async Task<ReflectionBegun> BeginReflectionAsync(ReflectionCommands.Begin begin, CancellationToken cancellationToken) =>
        ApiResults.Require(await getService().BeginReflectionAsync(begin, cancellationToken));
}
