using System.Runtime.CompilerServices;
using Hyperspace.Actors.Access;
using Hyperspace.Actors.Inference.Backends;
using Hyperspace.Actors.Inference.Common;
using Hyperspace.Actors.Tools;
using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Inference;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Inference.Selling;

/// <inheritdoc cref="IModelHost"/>
internal sealed class ModelHost(ToolsRuntime runtime, TimeProvider time, HttpRunner.Connector? connect = null) : IModelHost, IDisposable
{
    private readonly Lock _gate = new();
    private readonly Dictionary<(BackendAddress Address, int Concurrency), (IModelBackend Backend, FairQueue Slots)> _queues = [];

    public IEnumerable<SoldModel> Models => runtime.Components.Services.Catalog.State.Models.Values;

    public SoldModel? Find(string name) => runtime.Components.Services.Catalog.State.Models.GetValueOrDefault(name);

    /// <summary>Creates the queue of a backend. Strangers can fill half of its slots.</summary>
    public static FairQueue CreateQueue(int concurrency) =>
        new(used => used.Total < concurrency && !(used.Strangers >= StrangerLimits.GetSlots(concurrency, isStranger: true)), ModelRequestLimits.MaxQueued);

    public async IAsyncEnumerable<ChatEvent> RunAsync(
        SoldModel model,
        ModelJob job,
        string? buyer,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        var (backend, slots) = GetQueue(model);
        var offer = model.Offer;
        using var slot = await EnterAsync(slots, buyer, cancellationToken).ConfigureAwait(false);
        if (slot is null)
        {
            yield return new ChatEvent.Failed(ModelError.From(new Refusal(ErrorCodes.RateLimited, "The model is busy. Nothing was paid. Retry later.")));
            yield break;
        }

        var events = job is ChatJob { Request: var chat }
            ? backend.ChatAsync(chat with { Model = offer.Name, MaxTokens = offer.GetMaxTokens(chat) }, cancellationToken)
            : ToEvents(await backend.EmbedAsync(((EmbeddingJob)job).Request with { Model = offer.Name }, cancellationToken).ConfigureAwait(false), job)
                .ToAsyncEnumerable();
        await foreach (var evt in events.ConfigureAwait(false))
        {
            yield return evt switch
            {
                ChatEvent.Output output when job.Clamp(output.UsageSoFar, offer) is var usage && usage != output.UsageSoFar => output with
                {
                    UsageSoFar = usage,
                },
                ChatEvent.Finished finished => finished with { Usage = job.Clamp(finished.Usage, offer) },
                _ => evt,
            };
        }
    }

    public void Dispose()
    {
        lock (_gate)
        {
            _queues.Values.ToList().ForEach(queue => queue.Backend.Dispose());
        }
    }

    private static ChatEvent[] ToEvents(EmbeddingResult result, ModelJob job) =>
        result is EmbeddingResult.Completed completed && job.Estimate(new TokenUsage(completed.InputTokens, 0, 0)) is var usage
            ? [.. completed.Vectors.Select(vector => new EmbeddingVector(vector) { UsageSoFar = usage }), new ChatEvent.Finished("stop", usage)]
            : [new ChatEvent.Failed(((EmbeddingResult.Failed)result).Error)];

    private async Task<IDisposable?> EnterAsync(FairQueue slots, string? buyer, CancellationToken cancellationToken)
    {
        using var timeout = new TimedCancellation(ModelRequestLimits.QueueTimeout, time, cancellationToken);
        try
        {
            return await slots.EnterAsync(buyer ?? "", buyer is not null && runtime.Components.Seller.IsStranger(buyer), timeout.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            return null;
        }
    }

    private (IModelBackend Backend, FairQueue Slots) GetQueue(SoldModel model)
    {
        lock (_gate)
        {
            if (_queues.TryGetValue((model.Backend, model.Concurrency), out var queue))
            {
                return queue;
            }

            // The queues of backends that are no longer sold are dropped when a new queue is needed.
            foreach (var (key, old) in _queues.Where(q => q.Value.Slots.IsIdle && !Models.Any(sold => (sold.Backend, sold.Concurrency) == q.Key)).ToList())
            {
                _queues.Remove(key);
                old.Backend.Dispose();
            }

            return _queues[(model.Backend, model.Concurrency)] = (new HttpModelBackend(model.Backend, time, connect), CreateQueue(model.Concurrency));
        }
    }
}
