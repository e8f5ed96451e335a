namespace Hyperspace.Actors.Network.Circles.Sync;

/// <summary>
/// One sync's right to call its member. A circle's syncs take turns, because concurrent syncs would download each missing record from every member. A turn is
/// short, so that a slow or hostile member cannot hold up the others.
/// </summary>
/// <param name="turns">The circle's semaphore.</param>
/// <param name="time">The clock that measures a turn.</param>
internal sealed class SyncTurn(SemaphoreSlim turns, TimeProvider time) : IDisposable
{
    private long? _takenAt;

    /// <summary>Waits for the turn.</summary>
    public async Task TakeAsync(CancellationToken cancellationToken)
    {
        await turns.WaitAsync(cancellationToken).ConfigureAwait(false);
        _takenAt = time.GetTimestamp();
    }

    /// <summary>Waits for a new turn if this one has lasted <see cref="SyncLimits.TurnDuration"/>. Returns whether it has.</summary>
    public async Task<bool> YieldIfDueAsync(CancellationToken cancellationToken)
    {
        if (time.GetElapsedTime(_takenAt!.Value) < SyncLimits.TurnDuration)
        {
            return false;
        }

        Dispose();
        await TakeAsync(cancellationToken).ConfigureAwait(false);
        return true;
    }

    /// <summary>Ends the turn, if it was taken.</summary>
    public void Dispose()
    {
        if (_takenAt is not null)
        {
            _takenAt = null;
            turns.Release();
        }
    }
}
