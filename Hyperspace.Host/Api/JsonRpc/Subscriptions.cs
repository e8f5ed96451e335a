using Hyperspace.Contracts;
using Hyperspace.Host.Api.JsonRpc.Contract;

namespace Hyperspace.Host.Api.JsonRpc;

/// <summary>A client's subscriptions: one a topic, up to a limit. Safe for calls that run side by side.</summary>
internal sealed class Subscriptions
{
    private readonly Dictionary<string, Task<IDisposable>> _byTopic = new(StringComparer.Ordinal);

    /// <summary>Whether there are none.</summary>
    public bool IsEmpty
    {
        get
        {
            lock (_byTopic)
            {
                return _byTopic.Count == 0;
            }
        }
    }

    /// <summary>Subscribes unless the client is subscribed already; ends when the subscription is in place.</summary>
    /// <param name="topic">The topic.</param>
    /// <param name="subscribe">Makes the subscription, which ends when it is disposed.</param>
    /// <exception cref="JsonRpcException">RATE_LIMITED: the client has <see cref="ApiLimits.Subscriptions"/> topics.</exception>
    public async Task AddAsync(string topic, Func<Task<IDisposable>> subscribe)
    {
        Task<IDisposable>? subscription;
        lock (_byTopic)
        {
            if (!_byTopic.TryGetValue(topic, out subscription))
            {
                if (_byTopic.Count >= ApiLimits.Subscriptions)
                {
                    throw JsonRpcException.Refused(
                        new Refusal(
                            ErrorCodes.RateLimited,
                            $"This connection is subscribed to {ApiLimits.Subscriptions} topics, the most it may be; "
                                + "unsubscribe from one or open another connection."
                        )
                    );
                }

                subscription = subscribe();
                _byTopic.Add(topic, subscription);
            }
        }

        try
        {
            await subscription;
        }
        catch
        {
            lock (_byTopic)
            {
                if (_byTopic.TryGetValue(topic, out var current) && current == subscription)
                {
                    _byTopic.Remove(topic);
                }
            }

            throw;
        }
    }

    /// <summary>Ends a subscription; false when there is none.</summary>
    public async Task<bool> RemoveAsync(string topic)
    {
        Task<IDisposable>? subscription;
        lock (_byTopic)
        {
            if (!_byTopic.Remove(topic, out subscription))
            {
                return false;
            }
        }

        (await subscription).Dispose();
        return true;
    }
}
