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
    private void ReceivesOfChildren()
    {
        ReceivesOfSync();
        Receive<AuthorComparisonActor.GetAgreement>(get =>
            Sender.Tell(
                new AuthorComparisonActor.Agreement(
                    _state.TakePredictions(),
                    _state.Replay(),
                    _state.ReplayRecent(),
                    get.WithOpinions ? _state.Opinions() : null
                )
            )
        );
        Receive<EmbedderActor.GetBatch>(_ => Sender.Tell(new EmbedderActor.Batch(_embeddings!.NextBatch(), _embeddings.Progress)));
        Receive<EmbedderActor.BatchEmbedded>(embedded =>
        {
            _embeddings!.PutBatch(embedded.Capabilities, embedded.Vectors);
            _commits.Schedule();
            Sender.Tell(new EmbedderActor.BatchStored(embedded.Capabilities.Count, embedded.Failure, _embeddings.Pause));
        });
        Receive<EmbedderActor.QueryEmbedded>(embedded =>
        {
            if (embedded.Vector is { } vector)
            {
                _embeddings!.PutQuery(embedded.Query, vector);
            }

            embedded.ReplyTo.Tell(AnswerTo(embedded.Request));
        });
    }

    private void ReceivesOfSync()
    {
        Receive<MatrixSyncRequest>(request =>
        {
            // Send only committed data to neighbors. After a crash, this peer could replace uncommitted data with different data.
            if (_state.Store.IsDirty)
            {
                _commits.Commit();
            }

            Sender.Tell(MatrixSync.Answer(_state, request, _services.Random));
        });
        Receive<MatrixSyncMessages.GetDigests>(_ => Sender.Tell(new MatrixSyncMessages.Digests(MatrixSync.Requests(_state.Proofs))));
        Receive<MatrixSyncMessages.FindMissing>(find =>
            Sender.Tell(new MatrixSyncMessages.Missing([.. find.Keys.Where(k => !_state.Proofs.Contains(k) && !_state.Rejected.Contains(k))]))
        );
        Receive<MatrixSyncMessages.Merge>(merge =>
        {
            var hasNews = false;
            foreach (var (envelope, delta) in merge.Deltas)
            {
                hasNews |= Merge(envelope, delta);
            }

            Sender.Tell(new MatrixSyncMessages.Merged(hasNews));
        });
    }

    private void OutcomesChanged() => _comparison.Tell(AuthorComparisonActor.OutcomesChanged.Instance);

    // Votes and runs do not wait for the model. They use the cached vector if the query was searched earlier.
    private IReadOnlyList<Scored> EmbeddedHits(string query) => _embeddings?.Rank(query) ?? [];

    private void AnswerWithEmbedding(string query, object request)
    {
        if (_embeddings?.Needs(query) == true)
        {
            _embedder.Tell(new EmbedderActor.EmbedQuery(query, request, Sender));
        }
        else
        {
            Sender.Tell(AnswerTo(request));
        }
    }

    private object AnswerTo(object request) =>
        request switch
        {
            MatrixCommands.Search search => new MatrixHits(_state.Search(search.Query, search.Types, search.Limit, EmbeddedHits(search.Query))),
            MatrixMessages.Score score => new MatrixMessages.Scores(_state.Score(score.Query, EmbeddedHits(score.Query))),
            _ => throw new ArgumentOutOfRangeException(nameof(request), request, "This request type does not use embeddings."),
        };
}
