using Akka.Actor;
using Hyperspace.Actors.Matrix.Embedding;
using Hyperspace.Actors.Matrix.Search;
using Hyperspace.Actors.Matrix.Sync;
using Hyperspace.Contracts.Matrix;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Matrix;

/// <summary>Handles requests from child actors and <c>matrix.sync</c> requests from neighbors.</summary>
internal sealed partial class MatrixActor
{
    private void RegisterChildHandlers()
    {
        RegisterSyncHandlers();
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
        Receive<EmbedderActor.GetBatch>(_ => Sender.Tell(new EmbedderActor.Batch(_embeddings!.NextBatch(), _embeddings.Progress)));
        Receive<EmbedderActor.BatchEmbedded>(embedded =>
        {
            _embeddings!.PutBatch(embedded.Capabilities, embedded.Vectors);
            _commits.Schedule();
            Sender.Tell(new EmbedderActor.BatchStored(embedded.Capabilities.Count, embedded.Failure, _embeddings.Backoff));
        });
        Receive<EmbedderActor.QueryEmbedded>(embedded =>
        {
            if (embedded.Vector is { } vector)
            {
                _embeddings!.PutQuery(embedded.Query, vector);
            }

            embedded.ReplyTo.Tell(CreateReply(embedded.Request));
        });
    }

    private void RegisterSyncHandlers()
    {
        Receive<MatrixSyncRequest>(request =>
        {
            // Send only committed data to neighbors. After a crash, this peer could replace uncommitted data with different data.
            if (_state.Store.IsDirty)
            {
                _commits.Commit();
            }

            Sender.Tell(MatrixSync.CreateReply(_state, request, _services.Random));
        });
        Receive<MatrixSyncMessages.GetDigests>(_ => Sender.Tell(new MatrixSyncMessages.Digests(MatrixSync.CreateRequests(_state.Proofs))));
        Receive<MatrixSyncMessages.FindMissing>(find =>
            Sender.Tell(new MatrixSyncMessages.Missing([.. find.Keys.Where(k => !_state.Proofs.Contains(k) && !_state.Rejected.Contains(k))]))
        );
        Receive<MatrixSyncMessages.Merge>(merge =>
        {
            var hasChanges = false;
            foreach (var (envelope, delta) in merge.Deltas)
            {
                hasChanges |= Merge(envelope, delta);
            }

            Sender.Tell(new MatrixSyncMessages.Merged(hasChanges));
        });
    }

    private void NotifyOutcomesChanged() => _comparison.Tell(AuthorComparisonActor.OutcomesChanged.Instance);

    // Votes and runs do not wait for the model. They use the cached vector if the query was searched earlier.
    private IReadOnlyList<Scored> GetEmbeddingHits(string query) => _embeddings?.Rank(query) ?? [];

    private void ReplyWithEmbedding(string query, object request)
    {
        if (_embeddings?.NeedsQueryVector(query) == true)
        {
            _embedder.Tell(new EmbedderActor.EmbedQuery(query, request, Sender));
        }
        else
        {
            Sender.Tell(CreateReply(request));
        }
    }

    private object CreateReply(object request) =>
        request switch
        {
            MatrixCommands.Search search => new MatrixHits(_state.Search(search.Query, search.Types, search.Limit, GetEmbeddingHits(search.Query))),
            MatrixMessages.Score score => new MatrixMessages.Scores(_state.Score(score.Query, GetEmbeddingHits(score.Query))),
            _ => throw new ArgumentOutOfRangeException(nameof(request), request, "This request type does not use embeddings."),
        };
}
