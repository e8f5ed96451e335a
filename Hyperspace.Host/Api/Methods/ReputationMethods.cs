using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts.Reputation;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Host.Api.JsonRpc;
using Dto = Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Methods;

/// <summary>Implements the <c>reputation.*</c> API methods.</summary>
internal static class ReputationMethods
{
    public static IEnumerable<ApiMethod> All(PeerActors actors) =>
        [
            ApiMethod.Create(async (Dto.ReputationGet request, CancellationToken ct) => ToApi(await GetAsync(actors, request.PeerId, ct))),
            ApiMethod.Create(
                async (Dto.ReputationExplain request, CancellationToken ct) =>
                {
                    var view = await GetAsync(actors, request.PeerId, ct);
                    return ToApi(view) with { Reasons = ApiResults.MapAll(view.Reasons, r => new Dto.ReputationReason(r.Kind, r.For, r.Against, r.Text)) };
                }
            ),
            ApiMethod.Create(
                async (Dto.ReputationRate request, CancellationToken ct) =>
                {
                    var peerId = request.PeerId is { } named ? PeerIdParameter.Normalize(named, "peerId") : null;
                    var workers = await TaskMethods.RateSessionAsync(
                        actors,
                        (peerId ?? request.RequestId) is null ? request.SessionId : null,
                        (request.Value + 1) / 2,
                        RatedWork.Session,
                        ct
                    );
                    var rated = await actors.AskAsync<ActorKeys.Reputation, PeersRated>(
                        new ReputationCommands.Rate(peerId, SessionId.FromNullable(request.SessionId), request.RequestId, request.Value) { Workers = workers },
                        cancellationToken: ct
                    );
                    return new Dto.RatedPeers(rated.Peers, rated.Gossiped);
                }
            ),
        ];

    private static Task<ReputationView> GetAsync(PeerActors actors, string peerId, CancellationToken cancellationToken) =>
        actors.AskAsync<ActorKeys.Reputation, ReputationView>(
            new ReputationCommands.Get(PeerIdParameter.Normalize(peerId, "peerId")),
            cancellationToken: cancellationToken
        );

    private static Dto.PeerReputation ToApi(ReputationView view) =>
        new(view.PeerId, ApiResults.RoundScore(view.Reputation), ApiResults.RoundScore(view.Weight), view.Quarantined);
}
