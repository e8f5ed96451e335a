using Hyperspace.Actors.Network.Access;
using Hyperspace.Contracts.Micropayments;

namespace Hyperspace.Actors.Tools.Shop;

/// <summary>One lock per channel, whose holder can learn that another request is waiting. This type is thread-safe.</summary>
internal sealed class ChannelLocks
{
    private readonly FairQueue _queue = new(used => used.Own == 0);
    private readonly Lock _gate = new();
    private readonly Dictionary<ChannelId, int> _waiting = [];
    private readonly Dictionary<ChannelId, TaskCompletionSource> _watchers = [];

    /// <summary>Waits for a channel's lock. Dispose the result to release it.</summary>
    public async ValueTask<IDisposable?> EnterAsync(ChannelId channel, CancellationToken stop)
    {
        lock (_gate)
        {
            _waiting[channel] = _waiting.GetValueOrDefault(channel) + 1;
            _watchers.GetValueOrDefault(channel)?.TrySetResult();
        }

        try
        {
            return await _queue.EnterAsync(channel.Value, isStranger: false, stop).ConfigureAwait(false);
        }
        finally
        {
            lock (_gate)
            {
                if (--_waiting[channel] == 0)
                {
                    _waiting.Remove(channel);
                }
            }
        }
    }

    /// <summary>Returns when another request waits for a lock that the caller holds, or when the token is canceled.</summary>
    public async Task WaitUntilWantedAsync(ChannelId channel, CancellationToken stop)
    {
        var wanted = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        lock (_gate)
        {
            if (_waiting.ContainsKey(channel))
            {
                return;
            }

            _watchers.Add(channel, wanted);
        }

        await wanted.Task.WaitAsync(stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        lock (_gate)
        {
            _watchers.Remove(channel);
        }
    }
}
