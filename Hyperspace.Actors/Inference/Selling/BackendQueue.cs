using Hyperspace.Actors.Access;
using Hyperspace.Actors.Inference.Backends;
using Hyperspace.Actors.Inference.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Inference;

namespace Hyperspace.Actors.Inference.Selling;

/// <summary>A backend's client, with its slots and its bounded first-in, first-out queue. This type is thread-safe.</summary>
internal sealed class BackendQueue(IModelBackend backend, int concurrency, TimeProvider time) : IDisposable
{
    private readonly SemaphoreSlim _slots = new(concurrency);
    private readonly SemaphoreSlim _strangerSlots = new(StrangerLimits.GetSlots(concurrency, isStranger: true));
    private int _requests;

    public IModelBackend Backend => backend;

    /// <summary>Whether no request is running or waiting.</summary>
    public bool IsIdle => Volatile.Read(ref _requests) == 0;

    /// <summary>Waits for a slot. Returns an error, or null if the caller has a slot and must call <see cref="Exit"/>.</summary>
    /// <exception cref="OperationCanceledException">The token was canceled.</exception>
    public async Task<ModelError?> EnterAsync(bool isStranger, CancellationToken cancellationToken)
    {
        var (hasSlot, hasStrangerSlot) = (false, false);
        try
        {
            if (Interlocked.Increment(ref _requests) > StrangerLimits.GetSlots(concurrency + ModelRequestLimits.MaxQueued, isStranger))
            {
                return Busy("its queue is full");
            }

            using var timeout = new CancellationTokenSource(ModelRequestLimits.QueueTimeout, time);
            using var linked = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, cancellationToken);
            if (isStranger)
            {
                await _strangerSlots.WaitAsync(linked.Token).ConfigureAwait(false);
                hasStrangerSlot = true;
            }

            await _slots.WaitAsync(linked.Token).ConfigureAwait(false);
            hasSlot = true;
            return null;
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            return Busy($"no slot became free within {ModelRequestLimits.QueueTimeout.TotalSeconds} s");
        }
        finally
        {
            Interlocked.Add(ref _requests, hasSlot ? 0 : -1);
            if (hasStrangerSlot && !hasSlot)
            {
                _strangerSlots.Release();
            }
        }
    }

    /// <summary>Releases a slot.</summary>
    public void Exit(bool isStranger)
    {
        _slots.Release();
        if (isStranger)
        {
            _strangerSlots.Release();
        }

        Interlocked.Decrement(ref _requests);
    }

    public void Dispose() => backend.Dispose();

    private static ModelError Busy(string reason) =>
        ModelError.From(new Refusal(ErrorCodes.RateLimited, $"The model is busy: {reason}. Nothing was paid. Retry later."));
}
