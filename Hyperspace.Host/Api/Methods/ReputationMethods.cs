using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts.Reputation;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Dto = Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Methods;

/// <summary>Implements the <c>reputation.*</c> API methods.</summary>
internal sealed class ReputationMethods(PeerActors actors) : IApiMethods
{
    public IEnumerable<ApiMethod> All() =>
        [
            ApiMethod.Create(async (Dto.ReputationGet request, CancellationToken ct) => ToApi(await GetAsync(request.PeerId, ct))),
            ApiMethod.Create(
                async (Dto.ReputationExplain request, CancellationToken ct) =>
                {
                    var view = await GetAsync(request.PeerId, ct);
                    return ToApi(view) with { Reasons = ApiResults.MapAll(view.Reasons, r => new Dto.ReputationReason(r.Kind, r.For, r.Against, r.Text)) };
                }
            ),
            ApiMethod.Create(
                async (Dto.ReputationRate request, CancellationToken ct) =>
                {
                    JudgedWork work = (request.PeerId, request.SessionId, request.RequestId) switch
                    {
                        ({ } peer, null, null) => new JudgedWork.OfPeer(PeerIdParameter.Normalize(peer, "peerId")),
                        (null, { } session, null) => new JudgedWork.OfSession(new(session)),
                        (null, null, { } call) => new JudgedWork.OfCall(call),
                        _ => throw JsonRpcException.BadParams("Specify exactly one of peerId, sessionId and requestId."),
                    };
                    var rated = (await actors.JudgeAsync(work, (request.Value + 1) / 2, ct)).Peers!;
                    return new Dto.RatedPeers(rated.Peers, rated.Gossiped);
                }
            ),
        ];

    private Task<ReputationView> GetAsync(string peerId, CancellationToken cancellationToken) =>
        actors.AskAsync<ActorKeys.Reputation, ReputationView>(
            new ReputationCommands.Get(PeerIdParameter.Normalize(peerId, "peerId")),
            cancellationToken: cancellationToken
        );

    private static Dto.PeerReputation ToApi(ReputationView view) =>
        new(view.PeerId, ApiResults.RoundScore(view.Reputation), ApiResults.RoundScore(view.Weight), view.Quarantined);
}
