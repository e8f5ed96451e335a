using System.Runtime.CompilerServices;
using Hyperspace.Actors.Inference.Backends;
using Hyperspace.Actors.Inference.Common;
using Hyperspace.Actors.Tools.Queueing;
using Hyperspace.Actors.Tools.Registry;
using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Contracts.Inference;

namespace Hyperspace.Actors.Inference.Hosting;

/// <inheritdoc cref="IModelHost"/>
internal sealed class ModelHost(ToolCatalog catalog, TimeProvider time, HttpRunner.Connector? connect = null) : IModelHost, IDisposable
{
    private readonly Lock _gate = new();
    private readonly Dictionary<(BackendAddress Address, int Concurrency), (IModelBackend Backend, SlotPool Slots)> _queues = [];

    public IEnumerable<SoldModel> Models => catalog.State.Models.Values;

    public SoldModel? Find(string name) => catalog.State.Models.GetValueOrDefault(name);

    /// <summary>Creates the slots of a backend. A stranger can stall its stream, so a trusted caller gets one more slot if strangers hold all.</summary>
    public static SlotPool CreateSlots(int concurrency, TimeProvider time) =>
        new(used => used.Own + Math.Max(concurrency - used.Total, used is { Strangers: null, Trusted: 0 } ? 1 : 0), time);

    public SlotPool GetSlots(SoldModel model) => GetOrCreateQueue(model).Slots;

    public IModelBackend GetBackend(SoldModel model) => GetOrCreateQueue(model).Backend;

    public async IAsyncEnumerable<ChatEvent> RunAsync(
        SoldModel model,
        ModelJob job,
        string? buyer,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        var backend = GetOrCreateQueue(model).Backend;
        var offer = model.Offer;

        // The bounds protect a buyer from a seller. The operator's own provider bills what it reports.
        var isBilled = buyer is null && model.Backend.ApiKey is not null;

        var events = job is ChatJob { Request: var chat }
            ? backend.ChatAsync(chat with { Model = offer.Name, MaxTokens = isBilled ? chat.MaxTokens : offer.GetMaxTokens(chat) }, cancellationToken)
            : await EmbedAsync(backend, (EmbeddingJob)job, offer.Name, cancellationToken).ConfigureAwait(false);

        await foreach (var evt in events.ConfigureAwait(false))
        {
            yield return evt switch
            {
                ChatEvent.Output output when !isBilled => WithUsage(output, job.Clamp(output.UsageSoFar, offer)),
                ChatEvent.Finished finished when !isBilled => finished with { Usage = job.Clamp(finished.Usage, offer) },
                ChatEvent.Failed failed when buyer is not null => new ChatEvent.Failed(BackendErrors.ForBuyer(failed.Error)),
                _ => evt,
            };
        }
    }

    public void Dispose()
    {
        lock (_gate)
        {
            foreach (var (backend, _) in _queues.Values)
            {
                backend.Dispose();
            }
        }
    }

    private static ChatEvent.Output WithUsage(ChatEvent.Output output, TokenUsage usage) =>
        usage == output.UsageSoFar ? output : output with { UsageSoFar = usage };

    private static async Task<IAsyncEnumerable<ChatEvent>> EmbedAsync(
        IModelBackend backend,
        EmbeddingJob job,
        string model,
        CancellationToken cancellationToken
    )
    {
        var result = await backend.EmbedAsync(job.Request with { Model = model }, cancellationToken).ConfigureAwait(false);
        return ToEvents(result, job).ToAsyncEnumerable();
    }

    private static ChatEvent[] ToEvents(EmbeddingResult result, ModelJob job)
    {
        if (result is not EmbeddingResult.Completed completed)
        {
            return [new ChatEvent.Failed(((EmbeddingResult.Failed)result).Error)];
        }

        var usage = job.Estimate(new TokenUsage(completed.InputTokens, CachedInput: 0, Output: 0));
        var vectors = completed.Vectors.Select(vector => new EmbeddingVector(vector) { UsageSoFar = usage });
        return [.. vectors, new ChatEvent.Finished("stop", usage)];
    }

    private (IModelBackend Backend, SlotPool Slots) GetOrCreateQueue(SoldModel model)
    {
        lock (_gate)
        {
            if (_queues.TryGetValue((model.Backend, model.Concurrency), out var queue))
            {
                return queue;
            }

            RemoveUnsoldQueues();
            queue = (new HttpModelBackend(model.Backend, time, connect), CreateSlots(model.Concurrency, time));
            _queues[(model.Backend, model.Concurrency)] = queue;
            return queue;
        }
    }

    private void RemoveUnsoldQueues()
    {
        foreach (var (key, queue) in _queues.ToList())
        {
            if (queue.Slots.Queue.IsIdle && !Models.Any(sold => (sold.Backend, sold.Concurrency) == key))
            {
                _queues.Remove(key);
                queue.Backend.Dispose();
            }
        }
    }
}
