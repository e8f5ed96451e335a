using Hyperspace.Contracts;
using Hyperspace.Host.Api.JsonRpc.Contract;

namespace Hyperspace.Host.Api.JsonRpc;

/// <summary>
/// A client's topic subscriptions. A client can subscribe to a limited number of topics, and to each topic only once. This type is thread-safe.
/// </summary>
internal sealed class Subscriptions
{
    private readonly Dictionary<string, Task<IDisposable>> _byTopic = new(StringComparer.Ordinal);

    /// <summary>Whether the client has no subscriptions.</summary>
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

    /// <summary>Subscribes to a topic unless the client is already subscribed. Completes when the subscription is active.</summary>
    /// <param name="topic">The topic.</param>
    /// <param name="subscribe">Creates the subscription. Disposing the result unsubscribes.</param>
    /// <exception cref="JsonRpcException">RATE_LIMITED: the client is already subscribed to <see cref="ApiLimits.MaxSubscriptions"/> topics.</exception>
    public async Task AddAsync(string topic, Func<Task<IDisposable>> subscribe)
    {
        Task<IDisposable>? subscription;
        lock (_byTopic)
        {
            if (!_byTopic.TryGetValue(topic, out subscription))
            {
                if (_byTopic.Count >= ApiLimits.MaxSubscriptions)
                {
                    throw JsonRpcException.FromRefusal(
                        new Refusal(
                            ErrorCodes.RateLimited,
                            $"This connection has reached the maximum of {ApiLimits.MaxSubscriptions} subscriptions. "
                                + $"Unsubscribe from a topic or open another connection."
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

    /// <summary>Removes a topic's subscription. Returns false if the client is not subscribed.</summary>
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
