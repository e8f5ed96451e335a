using Akka.Actor;
using Akka.Event;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Models;
using Hyperspace.Actors.Models.Embedding;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Matrix;

namespace Hyperspace.Actors.Matrix.Embedding;

/// <summary>
/// Calls the embedding model. Queries are embedded immediately, with bounded concurrency. Capabilities are embedded in sequential batches, with backoff after
/// failures. <see cref="MatrixActor"/> supplies each batch and stores the vectors.
/// </summary>
internal sealed class EmbedderActor : HandlerActor, IWithTimers
{
    private const int MaxConcurrentQueries = 32;
    private static readonly TimeSpan QueryTimeout = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan BatchTimeout = TimeSpan.FromSeconds(30);

    private readonly IActorRef _matrix;
    private readonly TextEmbedder _model;
    private readonly BeginWork _begin;
    private readonly ILoggingAdapter _log = Context.GetLogger();
    private int _inFlightQueries;
    private bool _isBatchInFlight;
    private WorkItem? _work;

    public EmbedderActor(IActorRef matrix, TextEmbedder model, BeginWork begin)
    {
        (_matrix, _model, _begin) = (matrix, model, begin);
        Receive<EmbedQuery>(OnEmbedQuery);
        Receive<QueryEnded>(OnQueryEnded);
        Receive<CapabilitiesChanged>(_ => RequestBatch());
        Receive<RetryDue>(_ => RequestBatch());
        Receive<Batch>(OnBatch);
        Receive<BatchEnded>(ended => _matrix.Tell(new BatchEmbedded(ended.Capabilities, ended.Vectors, ended.Failure)));
        Receive<BatchStored>(OnBatchStored);
    }

    public ITimerScheduler Timers { get; set; } = null!;

    protected override void PostStop() => EndWork();

    private void OnEmbedQuery(EmbedQuery command)
    {
        if (_inFlightQueries >= MaxConcurrentQueries)
        {
            _matrix.Tell(new QueryEmbedded(command.Query, null, command.Request, command.ReplyTo));
            return;
        }

        _inFlightQueries++;
        _model
            .EmbedAsync(
                [ModelEmbedder.Truncate(Guard.Redactor.Apply(command.Query, Audience.Public))],
                QueryTimeout,
                scope: (command.Request as ScopedCommand)?.Scope
            )
            .PipeTo(
                Self,
                success: vectors => new QueryEnded(command, vectors[0], null),
                failure: e => new QueryEnded(command, null, ModelHttp.DescribeFailure(e))
            );
    }

    private void OnQueryEnded(QueryEnded ended)
    {
        _inFlightQueries--;
        if (ended.Vector is null)
        {
            _log.Info("The embedding model returned no vector for a query: {0}", ended.Failure ?? "the response is not a vector");
        }

        _matrix.Tell(new QueryEmbedded(ended.Command.Query, ended.Vector, ended.Command.Request, ended.Command.ReplyTo));
    }

    private void RequestBatch()
    {
        if (!_isBatchInFlight && !Timers.IsTimerActive(nameof(RetryDue)))
        {
            _isBatchInFlight = true;
            _matrix.Tell(GetBatch.Instance);
        }
    }

    private void OnBatch(Batch batch)
    {
        if (batch.Capabilities.Count == 0)
        {
            _isBatchInFlight = false;
            EndWork();
            return;
        }

        _work ??= _begin("Embedding tool and agent descriptions");
        _work.Report(batch.Progress.Done, batch.Progress.Total);
        _model
            .EmbedAsync([.. batch.Capabilities.Select(CapabilityEmbeddings.GetEmbeddingText)], BatchTimeout, batch.Capabilities[0].Audience)
            .PipeTo(
                Self,
                success: vectors => new BatchEnded(batch.Capabilities, vectors, null),
                failure: e => new BatchEnded(batch.Capabilities, [], ModelHttp.DescribeFailure(e))
            );
    }

    private void OnBatchStored(BatchStored stored)
    {
        _isBatchInFlight = false;
        if (stored.Backoff == TimeSpan.Zero)
        {
            RequestBatch();
            return;
        }

        EndWork();
        _log.Warning(
            "The embedding model returned no vectors for {0} capabilities; retry in {1} s: {2}",
            stored.Count,
            stored.Backoff.TotalSeconds,
            stored.Failure ?? "the response contains no vectors"
        );
        Timers.StartSingleTimer(nameof(RetryDue), RetryDue.Instance, stored.Backoff);
    }

    private void EndWork()
    {
        _work?.Dispose();
        _work = null;
    }

    /// <summary>
    /// A message that requests the embedding of a search query. The result is sent to the actor that searches capabilities, as <see cref="QueryEmbedded"/>.
    /// </summary>
    /// <param name="Query">The query text.</param>
    /// <param name="Request">The request that is waiting for the vector. The request is returned with the result.</param>
    /// <param name="ReplyTo">The sender of the request.</param>
    public sealed record EmbedQuery(string Query, object Request, IActorRef ReplyTo);

    /// <summary>The result of embedding a query. The vector is null if embedding failed.</summary>
    public sealed record QueryEmbedded(string Query, float[]? Vector, object Request, IActorRef ReplyTo);

    /// <summary>A message that reports that some capabilities may not have an embedding vector yet.</summary>
    public sealed class CapabilitiesChanged
    {
        /// <summary>The singleton instance.</summary>
        public static CapabilitiesChanged Instance { get; } = new();
    }

    /// <summary>A message that requests the next batch of capabilities to embed. The reply is <see cref="Batch"/>.</summary>
    public sealed class GetBatch
    {
        /// <summary>The singleton instance.</summary>
        public static GetBatch Instance { get; } = new();
    }

    /// <summary>The capabilities to embed next. The batch is empty if every capability has a vector.</summary>
    /// <param name="Capabilities">The capabilities in the batch.</param>
    /// <param name="Progress">The number of capabilities that have a vector, and the total number of capabilities.</param>
    public sealed record Batch(IReadOnlyList<Capability> Capabilities, (int Done, int Total) Progress);

    /// <summary>A message that delivers a batch of embedding vectors to the actor that stores them. The reply is <see cref="BatchStored"/>.</summary>
    /// <param name="Capabilities">The capabilities in the batch.</param>
    /// <param name="Vectors">The vectors in batch order. An entry is missing or null if embedding failed for that capability.</param>
    /// <param name="Failure">The reason why the model call failed, or null if it succeeded.</param>
    public sealed record BatchEmbedded(IReadOnlyList<Capability> Capabilities, IReadOnlyList<float[]?> Vectors, string? Failure);

    /// <summary>Confirms that the vectors of a batch were stored.</summary>
    /// <param name="Count">The number of capabilities in the batch.</param>
    /// <param name="Failure">The reason why the model call failed, or null if it succeeded.</param>
    /// <param name="Backoff">The delay before the next batch.</param>
    public sealed record BatchStored(int Count, string? Failure, TimeSpan Backoff);

    private sealed record QueryEnded(EmbedQuery Command, float[]? Vector, string? Failure);

    private sealed record BatchEnded(IReadOnlyList<Capability> Capabilities, IReadOnlyList<float[]?> Vectors, string? Failure);

    private sealed class RetryDue
    {
        public static RetryDue Instance { get; } = new();
    }
}
