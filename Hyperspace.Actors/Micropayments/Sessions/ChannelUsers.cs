using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;

namespace Hyperspace.Actors.Micropayments.Sessions;

/// <summary>
/// Tracks the HTTP requests that spend each channel's balance. Requests that are charged before delivery can share a channel. A request that is charged
/// after delivery must reserve the channel exclusively, so that no other request spends the balance first. This type is thread-safe.
/// </summary>
internal sealed class ChannelUsers
{
    private const int Reserved = -1;
    private readonly Lock _gate = new();
    private readonly Dictionary<ChannelId, int> _users = [];

    /// <summary>The refusal for a request that conflicts with another request on the channel.</summary>
    public static Refusal Busy { get; } =
        new(ErrorCodes.RateLimited, "The payment channel is in use by another request. Nothing was charged. Wait for its end, or use another channel.");

    /// <summary>Returns whether a request has reserved the channel.</summary>
    public bool IsReserved(ChannelId channel)
    {
        lock (_gate)
        {
            return _users.GetValueOrDefault(channel) == Reserved;
        }
    }

    /// <summary>
    /// Registers a request as using a channel. Returns false if the channel is reserved, or if a reservation is requested while the channel is in use.
    /// After a success, call <see cref="Leave"/> exactly once.
    /// </summary>
    public bool TryEnter(ChannelId channel, bool reserve)
    {
        lock (_gate)
        {
            var users = _users.GetValueOrDefault(channel);
            if (users == Reserved || (reserve && users > 0))
            {
                return false;
            }

            _users[channel] = reserve ? Reserved : users + 1;
            return true;
        }
    }

    /// <summary>Removes a request from a channel.</summary>
    public void Leave(ChannelId channel)
    {
        lock (_gate)
        {
            if (_users.Remove(channel, out var users) && users > 1)
            {
                _users[channel] = users - 1;
            }
        }
    }
}
