using Hyperspace.Actors.Engine;
using Hyperspace.Contracts.Reputation;
using Hyperspace.Contracts.State;
using Hyperspace.Host.Api.JsonRpc;
using Dto = Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Methods;

/// <summary>Implements the <c>reputation.*</c> API methods.</summary>
internal static class ReputationMethods
{
    public static IEnumerable<ApiMethod> All(PeerActors actors) =>
        [
            ApiMethod.Of(async (Dto.ReputationGet request, CancellationToken ct) => Of(await GetAsync(actors, request.PeerId, ct))),
            ApiMethod.Of(
                async (Dto.ReputationExplain request, CancellationToken ct) =>
                {
                    var view = await GetAsync(actors, request.PeerId, ct);
                    return Of(view) with { Reasons = ApiResults.Each(view.Reasons, r => new Dto.ReputationReason(r.Kind, r.For, r.Against, r.Text)) };
                }
            ),
            ApiMethod.Of(
                async (Dto.ReputationRate request, CancellationToken ct) =>
                {
                    var peerId = request.PeerId is { } named ? Peers.Named(named, "peerId") : null;
                    var rated = await actors.AskAsync<ActorKeys.Reputation, PeersRated>(
                        new ReputationCommands.Rate(peerId, SessionId.FromNullable(request.SessionId), request.RequestId, request.Value),
                        cancellationToken: ct
                    );
                    return new Dto.RatedPeers(rated.Peers, rated.Gossiped);
                }
            ),
        ];

    private static Task<ReputationView> GetAsync(PeerActors actors, string peerId, CancellationToken cancellationToken) =>
        actors.AskAsync<ActorKeys.Reputation, ReputationView>(new ReputationCommands.Get(Peers.Named(peerId, "peerId")), cancellationToken: cancellationToken);

    private static Dto.PeerReputation Of(ReputationView view) =>
        new(view.PeerId, ApiResults.Score(view.Reputation), ApiResults.Score(view.Weight), view.Quarantined);
}
