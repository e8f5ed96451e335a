using Hyperspace.Contracts.Micropayments;

namespace Hyperspace.Actors.Tools.Sales;

/// <summary>Runs the requests on each channel one at a time, in order of arrival. Only busy channels use memory. This type is thread-safe.</summary>
internal sealed class ChannelLocks
{
    private readonly Lock _gate = new();
    private readonly Dictionary<ChannelId, (SemaphoreSlim Turn, int Users)> _channels = [];

    /// <summary>Runs an operation after the channel's earlier operations have ended.</summary>
    /// <param name="channel">The channel to lock.</param>
    /// <param name="operation">The operation.</param>
    /// <param name="cancellationToken">Cancels the wait. An operation that has started keeps the lock until it ends.</param>
    public Task<T> RunAsync<T>(ChannelId channel, Func<Task<T>> operation, CancellationToken cancellationToken)
    {
        return RunLockedAsync().WaitAsync(cancellationToken);

        async Task<T> RunLockedAsync()
        {
            using var held = await AcquireAsync(channel, cancellationToken).ConfigureAwait(false);
            return await operation().ConfigureAwait(false);
        }
    }

    /// <summary>Waits for a channel's lock, and holds the lock until the result is disposed.</summary>
    public async Task<IDisposable> AcquireAsync(ChannelId channel, CancellationToken cancellationToken)
    {
        var turn = AddUsers(channel, 1);
        try
        {
            await turn.WaitAsync(cancellationToken).ConfigureAwait(false);
            return new Held(this, channel);
        }
        catch (OperationCanceledException)
        {
            AddUsers(channel, -1);
            throw;
        }
    }

    private SemaphoreSlim AddUsers(ChannelId channel, int count)
    {
        lock (_gate)
        {
            var (turn, users) = _channels.Remove(channel, out var entry) ? entry : (new SemaphoreSlim(1), 0);
            if (users + count > 0)
            {
                _channels.Add(channel, (turn, users + count));
            }

            return turn;
        }
    }

    private sealed class Held(ChannelLocks locks, ChannelId channel) : IDisposable
    {
        public void Dispose() => locks.AddUsers(channel, -1).Release();
    }
}
