using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Tools.Discovery;

/// <summary>The peers that asked to be notified when this peer's public record changes. This type is thread-safe and does no I/O.</summary>
internal sealed class FollowerTable
{
    private readonly Lock _gate = new();
    private readonly Dictionary<PeerId, Follower> _followers = [];

    /// <summary>
    /// Registers a follower. If the table is full, a new stranger replaces the oldest stranger that uses none of this peer's tools. If there is no such
    /// follower, the new stranger is not registered.
    /// </summary>
    /// <param name="peer">The follower.</param>
    /// <param name="sequence">The sequence number of the record that the follower has.</param>
    /// <param name="isUser">Whether the follower uses this peer's tools. Such a follower is dialed if it is not connected.</param>
    /// <param name="isTrusted">Whether the follower is a circle member or a trusted peer.</param>
    /// <param name="now">The monotonic time, so that a wrong clock does not end a subscription.</param>
    public void Add(PeerId peer, ulong sequence, bool isUser, bool isTrusted, DateTimeOffset now)
    {
        lock (_gate)
        {
            if (!isTrusted && _followers.Count >= DiscoveryLimits.MaxFollowers && !_followers.ContainsKey(peer))
            {
                var oldest = _followers.Where(other => other.Value is { IsUser: false, IsTrusted: false }).OrderBy(other => other.Value.Expires);
                if (oldest.Select(other => other.Key).FirstOrDefault() is not { } evicted)
                {
                    return;
                }

                _followers.Remove(evicted);
            }

            _followers[peer] = new Follower(sequence, isUser, isTrusted, now + DiscoveryLimits.DigestLifetime);
        }
    }

    /// <summary>Returns the reachable followers that do not have the given sequence number yet, and marks them as notified.</summary>
    public IReadOnlyList<PeerId> TakeOutdated(ulong sequence, Func<PeerId, bool> isConnected, DateTimeOffset now)
    {
        lock (_gate)
        {
            foreach (var expired in _followers.Where(follower => follower.Value.Expires <= now).ToList())
            {
                _followers.Remove(expired.Key);
            }

            var due = _followers
                .Where(follower => follower.Value.Sequence != sequence)
                .Where(follower => follower.Value is { IsUser: true, HasFailed: false } || isConnected(follower.Key))
                .ToList();
            foreach (var (peer, follower) in due)
            {
                _followers[peer] = follower with { Sequence = sequence };
            }

            return [.. due.Select(follower => follower.Key)];
        }
    }

    /// <summary>
    /// Records a failed notification. The notification is retried once, when the follower is connected. A second failure removes the follower.
    /// </summary>
    public void OnFailed(PeerId peer)
    {
        lock (_gate)
        {
            if (!_followers.Remove(peer, out var follower))
            {
                return;
            }

            if (!follower.HasFailed)
            {
                _followers[peer] = follower with { Sequence = 0, HasFailed = true };
            }
        }
    }

    private sealed record Follower(ulong Sequence, bool IsUser, bool IsTrusted, DateTimeOffset Expires, bool HasFailed = false);
}
