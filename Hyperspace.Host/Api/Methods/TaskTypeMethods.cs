using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Learning.Recording;
using Hyperspace.Actors.Matrix.Search;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.PubSub;
using Dto = Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Methods;

/// <summary>Implements <c>learning.follow</c>, and lists the task types and subscriptions for <c>playbook.status</c>.</summary>
internal sealed class TaskTypeMethods(
    PeerActors actors,
    IPubSub gossip,
    IPeerDirectory directory,
    LessonInventory inventory,
    RunInventory runs,
    LessonSubscriptions subscriptions
) : IApiMethods
{
    public IEnumerable<ApiMethod> All() => [ApiMethod.Create((Dto.LearningFollow request, CancellationToken ct) => FollowAsync(request, ct))];

    /// <summary>
    /// Lists the task types that this peer or its circles use. Unless the request is limited to trusted types, also lists the types whose gossip topics
    /// this peer or a connected peer subscribes to.
    /// </summary>
    public async Task<IReadOnlyList<Dto.KnownTaskType>> ListAsync(Dto.TaskTypeSearch request, string? taskType, CancellationToken cancellationToken)
    {
        var trusted = await actors.AskAsync<ActorKeys.Learning, TrustedTaskTypes>(new TrajectoryCommands.ListTaskTypes(), cancellationToken: cancellationToken);
        var localTopics = gossip.Topics.Where(t => t.StartsWith(Topics.TrajectoriesPrefix, StringComparison.Ordinal)).ToHashSet(StringComparer.Ordinal);
        var remoteTopics = gossip.GetRemoteTopics(Topics.TrajectoriesPrefix);
        var isVisible = await inventory.GetTaskTypesAsync(actors.Scope, cancellationToken);
        var reader = new RunReader(actors.Scope, IsReviewer: RequestScope.Caller is { IsCodingAgent: false } caller && caller.MayCall(Dto.Allow.Dashboard));

        // An agent chooses a task type's name, so the name is as confidential as the lessons under it.
        bool IsInScope(string name) => localTopics.Contains(Topics.Trajectories(name)) || isVisible.GetValueOrDefault(name, !directory.HasOtherScopes());
        return
        [
            .. trusted
                .Names.Union(isVisible.Keys)
                .Where(IsInScope)
                .Union(await runs.ListTaskTypesAsync(reader))
                .Select(Topics.Trajectories)
                .Union(request.TrustedOnly ? [] : localTopics.Concat(remoteTopics.Keys))
                .Select(topic => (Name: topic[Topics.TrajectoriesPrefix.Length..], Topic: topic))
                .Select(t => new Dto.KnownTaskType(
                    t.Name,
                    localTopics.Contains(t.Topic),
                    remoteTopics.GetValueOrDefault(t.Topic),
                    request.Query is { } query ? Math.Round(NameSearch.Score(query, t.Name), 3) : 1
                ))
                .Where(t => t.Score > 0 && actors.Scope.Allows(t.TaskType) && (taskType is null || t.TaskType == taskType))
                .OrderByDescending(t => t.Score)
                .ThenByDescending(t => t.Peers)
                .ThenBy(t => t.TaskType, StringComparer.Ordinal)
                .Take(request.Limit),
        ];
    }

    /// <summary>Returns whether a task type has lessons or runs in any circle or project.</summary>
    public async Task<bool> HasDataAsync(string taskType, CancellationToken cancellationToken)
    {
        var isVisibleByType = await inventory.GetTaskTypesAsync(ProjectScope.Unrestricted, cancellationToken);
        if (isVisibleByType.GetValueOrDefault(taskType))
        {
            return true;
        }

        var withRuns = await runs.ListTaskTypesAsync(new(ProjectScope.Unrestricted, IsReviewer: true));
        return withRuns.Contains(taskType);
    }

    /// <summary>Lists the subscriptions to publishers, of one task type or of all.</summary>
    public async Task<IReadOnlyList<Dto.LessonSubscription>> ListSubscriptionsAsync(string? taskType) =>
        [
            .. from found in await subscriptions.ListAsync()
            where taskType is null || found.Playbook.TaskType == taskType
            select new Dto.LessonSubscription(found.Playbook.Publisher, found.Playbook.TaskType, found.Lessons),
        ];

    private async Task<Dto.FollowedTaskType> FollowAsync(Dto.LearningFollow request, CancellationToken cancellationToken)
    {
        var playbook = request switch
        {
            { Publisher: null, Undo: false } => null,
            { Publisher: null } => throw JsonRpcException.BadParams("Pass the 'publisher' whose subscription to end. An unused task type pauses by itself."),
            _ when PeerId.TryParse(request.Publisher, out var publisher) => new PublishedPlaybook(publisher.ToString(), request.TaskType),
            _ => throw JsonRpcException.BadParams("'publisher' must be a peer ID. The publisher's 'hyperspace status' shows it."),
        };
        if (!request.Undo)
        {
            await actors.AskAsync<ActorKeys.Learning, TaskTypeFollowed>(new TrajectoryCommands.Follow(request.TaskType), cancellationToken: cancellationToken);
        }

        if (playbook is not null)
        {
            await ChangeSubscriptionAsync(playbook, request.Undo);
        }

        return new(request.TaskType, await ListSubscriptionsAsync(request.TaskType));
    }

    private async Task ChangeSubscriptionAsync(PublishedPlaybook playbook, bool unsubscribes)
    {
        Refusal? refusal;
        if (unsubscribes)
        {
            refusal = await subscriptions.RemoveAsync(playbook);
        }
        else
        {
            refusal = await subscriptions.AddAsync(playbook);
        }

        if (refusal is not null)
        {
            throw JsonRpcException.FromRefusal(refusal);
        }
    }
}
