using Hyperspace.Actors.Matrix.Remote;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts.Matrix;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Tools;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Dto = Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Methods;

/// <summary>Implements the <c>matrix.*</c> API methods, which search all known tools, skills and agents, and record feedback on the search results.</summary>
internal sealed class MatrixMethods(PeerActors actors, IPeerDirectory directory, PeerOptions options, PeerSearch peers, ApiSearch api, SkillMethods skills)
    : IApiMethods
{
    public IEnumerable<ApiMethod> All() =>
        [
            ApiMethod.Create((Dto.MatrixSearch request, CancellationToken ct) => SearchAsync(request, ct)),
            ApiMethod.Create(
                async (Dto.MatrixRegister request, CancellationToken ct) =>
                {
                    var describe = new ToolCommands.RegisterCapability(request.Type, request.Name, request.Description, request.Tags ?? [])
                    {
                        Audience = Offers.ResolveAudience(directory, request.Audience),
                    };
                    var registered = await actors.AskAsync<ActorKeys.Tools, ToolRegistered>(describe, cancellationToken: ct);
                    return new Dto.CapabilityOffer(
                        registered.ToolId,
                        directory.GetAudienceName(registered.Audience),
                        directory.DescribeAccess(registered.Audience)
                    );
                }
            ),
            ApiMethod.Create(
                async (Dto.MatrixUnregister request, CancellationToken ct) =>
                {
                    var unregister = new ToolCommands.UnregisterCapability(request.Type, request.Name);
                    var removed = await actors.AskAsync<ActorKeys.Tools, ToolRegistered>(unregister, cancellationToken: ct);
                    return new Dto.CapabilityName(removed.ToolId);
                }
            ),
            ApiMethod.Create(
                async (Dto.MatrixFeedback request, CancellationToken ct) =>
                {
                    var id = GetCapabilityId(request);
                    var query = request.Query ?? request.Result?.Query ?? throw CreateMissingParameterError("query");
                    var sharing = GetSharing(request, directory, options.Share);
                    var vote = (await actors.JudgeAsync(new JudgedWork.OfSearchResult(id, query, sharing), (request.Vote + 1) / 2.0, ct)).Vote!;
                    await skills.RecordVoteAsync(id, request.Vote > 0, sharing.Audience);
                    return new Dto.Feedback(vote.Outcomes, directory.GetAudienceName(vote.Sharing.Audience), vote.Sharing.PublishesCounts, vote.Redacted);
                }
            ),
        ];

    /// <summary>Determines how a vote is shared, based on the request and the peer's <c>--share</c> option.</summary>
    internal static OutcomeSharing GetSharing(Dto.MatrixFeedback request, IPeerDirectory directory, ShareMode share) =>
        new(
            request.Audience is not null ? directory.ResolveAudience(request.Audience) : directory.GetSharingAudience(directory.GetRequestScope(), share),
            PublishesCounts: share != ShareMode.None
                && request.Audience != PeerDirectoryExtensions.PrivateName
                && (request.Audience is not null || directory.GetRequestScope() is { IsPrivateProject: false, UnlistedCheckout: null })
        );

    private async Task<IReadOnlyList<Dto.Hit>> SearchAsync(Dto.MatrixSearch request, CancellationToken ct)
    {
        var isVisible = await skills.PrepareSearchAsync();
        var search = new MatrixCommands.Search(request.Query, request.Types ?? [], request.Limit) { Scope = actors.Scope };
        var found = await actors.AskAsync<ActorKeys.Matrix, MatrixHits>(search, PeerActors.SearchTimeout, ct);
        if (request.SuitableOnly)
        {
            return ApiResults.MapAll(found.Hits.Where(hit => hit.Fits && isVisible(hit)), hit => ToApi(hit, request.Query));
        }

        var load = new ToolCommands.LoadProviders(request.Query, [.. found.Hits.Select(hit => hit.Capability)]);
        var loading = actors.AskAsync<ActorKeys.Tools, ProvidersLoaded>(load, cancellationToken: ct);

        // The evidence about the known strangers travels while the index names the others.
        var comparing = found.Hits is [{ Relation: Contracts.Circles.PeerRelation.Stranger }, ..] ? CompareAsync() : Task.FromResult(found);
        await Task.WhenAll(loading, comparing);
        found = await ((await loading).HasChanged ? CompareAsync() : comparing);

        var mode = request.LocalOnly || found.Hits.Any(hit => hit.Fits) ? MatrixSource.Local : options.Matrix.Mode;
        var remote = mode >= MatrixSource.Peers ? await peers.SearchAsync(search, ct) : [];
        if (remote.Count == 0 && mode == MatrixSource.Api)
        {
            remote = await api.SearchAsync(search, ct);
        }

        var hits = remote.Count > 0 ? remote : found.Hits;
        return ApiResults.MapAll(hits.Where(isVisible), hit => ToApi(hit, request.Query));

        Task<MatrixHits> CompareAsync() => actors.AskAsync<ActorKeys.Matrix, MatrixHits>(search with { AwaitsEvidence = true }, cancellationToken: ct);
    }

    private static string GetCapabilityId(Dto.MatrixFeedback request)
    {
        if (request.Id is not null && request.Result is not null)
        {
            throw JsonRpcException.BadParams("Pass either 'id' or 'result', not both.");
        }

        return request.Id ?? request.Result?.Id ?? throw CreateMissingParameterError("id");
    }

    private static JsonRpcException CreateMissingParameterError(string name) =>
        JsonRpcException.BadParams($"Missing parameter '{name}'. Pass it, or pass a complete matrix.search result as 'result'.");

    private static Dto.Hit ToApi(MatrixHit hit, string query) =>
        new(
            hit.Capability.Id,
            hit.Capability.Name,
            hit.Capability.Type,
            ApiResults.RoundScore(hit.Score),
            hit.Why,
            hit.Capability.Description,
            hit.Capability.Tags,
            hit.Capability.PeerId,
            query,
            ApiResults.ToTrust(hit.Relation),
            ApiResults.FormatEnum(hit.Source)
        );
}
