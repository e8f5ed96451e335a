using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Hyperspace.Libp2p;
using Dto = Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Methods;

/// <summary>Implements the API methods that subscribe to a publisher's lessons.</summary>
internal sealed class SubscriptionMethods(PeerActors actors, LessonSubscriptions subscriptions)
{
    public IEnumerable<ApiMethod> All() =>
        [
            ApiMethod.Create((Dto.LessonsSubscribe request, CancellationToken ct) => SubscribeAsync(request, ct)),
            ApiMethod.Create((Dto.LessonsSubscriptions _, CancellationToken _) => ListAsync()),
        ];

    private async Task<IReadOnlyList<Dto.LessonSubscription>> SubscribeAsync(Dto.LessonsSubscribe request, CancellationToken cancellationToken)
    {
        if (!PeerId.TryParse(request.Publisher, out var publisher))
        {
            throw JsonRpcException.BadParams("'publisher' must be a peer ID. The publisher's 'hyperspace status' shows it.");
        }

        var playbook = new PublishedPlaybook(publisher.ToString(), request.TaskType);
        if (!request.Undo)
        {
            await actors.AskAsync<ActorKeys.Learning, TaskTypeFollowed>(new TrajectoryCommands.Follow(request.TaskType), cancellationToken: cancellationToken);
        }

        var refusal = await (request.Undo ? subscriptions.RemoveAsync(playbook) : subscriptions.AddAsync(playbook));
        return refusal is null ? await ListAsync() : throw JsonRpcException.FromRefusal(refusal);
    }

    private async Task<IReadOnlyList<Dto.LessonSubscription>> ListAsync() =>
        [.. (await subscriptions.ListAsync()).Select(found => new Dto.LessonSubscription(found.Playbook.Publisher, found.Playbook.TaskType, found.Lessons))];
}
