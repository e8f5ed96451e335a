using System.Runtime.CompilerServices;
using Hyperspace.Actors.Inference.Backends;
using Hyperspace.Actors.Inference.Common;
using Hyperspace.Actors.Tools;
using Hyperspace.Contracts.Inference;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;

namespace Hyperspace.Actors.Inference.Selling;

/// <inheritdoc cref="IModelHost"/>
internal sealed class ModelHost(ToolsRuntime runtime, TimeProvider time) : IModelHost, IDisposable
{
    private readonly Lock _gate = new();
    private readonly Dictionary<(BackendAddress Address, int Concurrency), BackendQueue> _queues = [];

    public IEnumerable<SoldModel> Models => runtime.Components.Services.Catalog.State.Models.Values;

    public SoldModel? Find(string name) => runtime.Components.Services.Catalog.State.Models.GetValueOrDefault(name);

    /// <summary>Runs a job, and streams output events and one final event.</summary>
    public IAsyncEnumerable<ChatEvent> RunAsync(SoldModel model, ModelJob job, bool isStranger, CancellationToken cancellationToken) =>
        job is ChatJob chat
            ? ChatAsync(model, chat.Request, isStranger, cancellationToken)
            : StreamVectorsAsync(model, (EmbeddingJob)job, isStranger, cancellationToken);

    public IAsyncEnumerable<ChatEvent> ChatAsync(SoldModel model, ChatRequest request, CancellationToken cancellationToken) =>
        ChatAsync(model, request, isStranger: true, cancellationToken);

    private async IAsyncEnumerable<ChatEvent> ChatAsync(
        SoldModel model,
        ChatRequest request,
        bool isStranger,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        var (queue, job) = (GetQueue(model), new ChatJob(request));
        if (await queue.EnterAsync(isStranger, cancellationToken).ConfigureAwait(false) is { } busy)
        {
            yield return new ChatEvent.Failed(busy);
            yield break;
        }

        try
        {
            var limited = request with { Model = model.Offer.Name, MaxTokens = model.Offer.GetMaxTokens(request) };
            await foreach (var evt in queue.Backend.ChatAsync(limited, cancellationToken).ConfigureAwait(false))
            {
                yield return evt switch
                {
                    ChatEvent.Output output when job.Clamp(output.UsageSoFar, model.Offer) is var usage && usage != output.UsageSoFar => output with
                    {
                        UsageSoFar = usage,
                    },
                    ChatEvent.Finished finished => finished with { Usage = job.Clamp(finished.Usage, model.Offer) },
                    _ => evt,
                };
            }
        }
        finally
        {
            queue.Exit(isStranger);
        }
    }

    public void ReportServed(ModelOffer model, string request, PayerId? buyer, Amount earned, TimeSpan duration, string? error, TokenUsage tokens) =>
        runtime.Components.Inbound.ReportServed(model.LedgerName, request, buyer, earned, duration, error, tokens);

    public void Dispose()
    {
        lock (_gate)
        {
            _queues.Values.ToList().ForEach(queue => queue.Dispose());
        }
    }

    private async IAsyncEnumerable<ChatEvent> StreamVectorsAsync(
        SoldModel model,
        EmbeddingJob job,
        bool isStranger,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        var result = await EmbedAsync(model, job.Request, isStranger, cancellationToken).ConfigureAwait(false);
        if (result is not EmbeddingResult.Completed completed)
        {
            yield return new ChatEvent.Failed(((EmbeddingResult.Failed)result).Error);
            yield break;
        }

        var usage = job.Clamp(job.Estimate(new TokenUsage(completed.InputTokens, 0, 0)), model.Offer);
        foreach (var vector in completed.Vectors)
        {
            yield return new EmbeddingVector(vector) { UsageSoFar = usage };
        }

        yield return new ChatEvent.Finished("stop", usage);
    }

    private async Task<EmbeddingResult> EmbedAsync(SoldModel model, EmbeddingRequest request, bool isStranger, CancellationToken cancellationToken)
    {
        var queue = GetQueue(model);
        if (await queue.EnterAsync(isStranger, cancellationToken).ConfigureAwait(false) is { } busy)
        {
            return new EmbeddingResult.Failed(busy);
        }

        try
        {
            return await queue.Backend.EmbedAsync(request with { Model = model.Offer.Name }, cancellationToken).ConfigureAwait(false);
        }
        finally
        {
            queue.Exit(isStranger);
        }
    }

    private BackendQueue GetQueue(SoldModel model)
    {
        lock (_gate)
        {
            if (_queues.TryGetValue((model.Backend, model.Concurrency), out var queue))
            {
                return queue;
            }

            // The queues of backends that are no longer sold are dropped when a new queue is needed.
            foreach (var (key, old) in _queues.Where(q => q.Value.IsIdle && !Models.Any(sold => (sold.Backend, sold.Concurrency) == q.Key)).ToList())
            {
                _queues.Remove(key);
                old.Dispose();
            }

            return _queues[(model.Backend, model.Concurrency)] = new BackendQueue(ModelBackends.Create(model.Backend, time), model.Concurrency, time);
        }
    }
}
