using Akka.Actor;
using Hyperspace.Actors.Matrix.Search;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Search;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Matrix;

namespace Hyperspace.Actors.Matrix;

/// <summary>Handles requests from child actors, and replies to searches.</summary>
internal sealed partial class MatrixActor
{
    private void RegisterChildHandlers()
    {
        Receive<AuthorComparisonActor.GetAgreement>(get =>
            Sender.Tell(
                new AuthorComparisonActor.Agreement(
                    _state.TakePredictions(),
                    _state.Replay(),
                    _state.ReplayRecent(),
                    get.IncludeOpinions ? _state.GetOpinions() : null
                )
            )
        );
        Receive<QueryEmbedded>(embedded => ReplyToSearch(embedded.Request, Sender));
    }

    private void NotifyOutcomesChanged() => _comparison.Tell(AuthorComparisonActor.OutcomesChanged.Instance);

    // Votes and runs do not wait for the model. They use the cached vector if the query was searched earlier.
    private IReadOnlyList<Scored> GetEmbeddingHits(string query) => _state.Index.SearchEmbedded(query);

    // The member entrusted its query to this peer, but not to a model on another machine.
    private void OnSearchForPeer(MatrixMessages.SearchForPeer request)
    {
        if (_services.Vectors is { Model.IsLocal: true })
        {
            ReplyWithEmbedding(request.Search.Query, request);
        }
        else
        {
            ReplyToPeer(request, [], Sender);
        }
    }

    private void ReplyToPeer(MatrixMessages.SearchForPeer request, IReadOnlyList<Scored> embedded, IActorRef replyTo) =>
        replyTo.Tell(
            new MatrixHits(
                _state.SearchForPeer(
                    request.Search,
                    audience => _services.Directory.IsInAudience(request.PeerId, audience) && request.Search.Scope.Includes(audience),
                    embedded
                )
            )
        );

    private void ReplyWithEmbedding(string query, object request)
    {
        if (_services.Vectors is { } vectors && (vectors.Model.IsLocal || request is not MatrixCommands.Search { Among: not null }))
        {
            var scope = (request as ScopedCommand)?.Scope ?? ProjectScope.Unrestricted;
            vectors
                .PrepareAsync(query, scope, isExplicit: request is MatrixCommands.Search, VectorKind.Capability)
                .PipeTo(Self, Sender, () => new QueryEmbedded(request));
        }
        else
        {
            ReplyToSearch(request, Sender);
        }
    }

    private void ReplyToSearch(object request, IActorRef replyTo)
    {
        switch (request)
        {
            case MatrixCommands.Search { Among: not null } limited:
                replyTo.Tell(new MatrixHits(_state.SearchAmong(limited, GetEmbeddingHits(limited.Query))));
                break;
            case MatrixCommands.Search search:
                var limit = Math.Max(search.Limit, MatrixExchangeLimits.CandidatesPerSearch);
                var hits = _state.Search(search.Query, search.Types, limit, GetEmbeddingHits(search.Query), search.Scope);
                if (search.AwaitsEvidence && hits is [{ Relation: PeerRelation.Stranger }, _, ..])
                {
                    var again = new QueryEmbedded(search with { AwaitsEvidence = false });
                    FetchEvidenceAsync([.. hits.Where(hit => hit.Relation == PeerRelation.Stranger).Select(hit => hit.Capability.Id)])
                        .PipeTo(Self, replyTo, () => again);
                    break;
                }

                replyTo.Tell(new MatrixHits([.. hits.Take(search.Limit)]));
                FetchCandidates(hits.Select(hit => hit.Capability.Id));
                break;
            case MatrixMessages.SearchForPeer forPeer:
                ReplyToPeer(forPeer, GetEmbeddingHits(forPeer.Search.Query), replyTo);
                break;
            case MatrixMessages.Score score:
                var scores = _state.Score(score.Query, GetEmbeddingHits(score.Query));
                replyTo.Tell(new MatrixMessages.Scores(scores));
                FetchCandidates(scores.OrderByDescending(match => match.Value.Score).Select(match => match.Key));
                break;
            default:
                throw new ArgumentOutOfRangeException(nameof(request), request, "This request type does not use embeddings.");
        }
    }

    private sealed record QueryEmbedded(object Request);
}
