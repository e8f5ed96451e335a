using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Memory;

/// <summary>
/// Sends the same request to several replicas in order of preference (hedged requests). The next replica is tried when a request fails or is late, meaning
/// that it takes longer than <see cref="RoundTrips.GetHedgeDelay(ISwitch, PeerId)"/>. A late request is not canceled, and its result is still used. This
/// type is not thread-safe.
/// </summary>
/// <param name="services">The shared memory services.</param>
/// <param name="peers">The replicas, in order of preference.</param>
/// <param name="send">Sends the request to a replica. Failures are returned instead of thrown.</param>
/// <param name="isSuccess">Returns whether a result is a success.</param>
internal sealed class HedgedRequests<T>(MemoryServices services, IReadOnlyList<PeerId> peers, Func<PeerId, Task<T>> send, Func<T, bool> isSuccess)
{
    private readonly List<InFlightRequest> _inFlight = [];
    private readonly List<(PeerId Peer, T Result)> _results = [];
    private readonly long _started = services.Time.GetTimestamp();
    private int _next;
    private int _successes;

    /// <summary>Returns whether the request may be sent to the second peer because the first peer is late.</summary>
    public Func<PeerId, PeerId, bool> CanHedge { get; init; } = (_, _) => true;

    /// <summary>Returns the time after which a request to a peer is late.</summary>
    public Func<PeerId, TimeSpan> GetDelay { get; init; } = services.Network.GetHedgeDelay;

    /// <summary>The results so far, in order of arrival.</summary>
    public IReadOnlyList<(PeerId Peer, T Result)> Results => _results;

    /// <summary>Sends requests and waits for them. A later call continues with the requests that are still in flight.</summary>
    /// <param name="wanted">The target number of successes, which determines how many requests are sent.</param>
    /// <param name="required">The number of successes to wait for. The method also returns when no replica is left.</param>
    /// <param name="waitUntilLate">Whether to also wait for the remaining requests until they complete or become late.</param>
    /// <param name="cancellationToken">A token that cancels the wait.</param>
    public async Task RunAsync(int wanted, int required, bool waitUntilLate, CancellationToken cancellationToken)
    {
        while (true)
        {
            await CollectResultsAsync().ConfigureAwait(false);
            var now = services.Time.GetElapsedTime(_started);
            SendRequests(wanted, now);

            var remaining = _inFlight.Where(request => request.LateAt > now).Min(request => (TimeSpan?)(request.LateAt - now));
            var awaitsTimelyRequest = waitUntilLate && remaining is not null;
            var isSatisfied = _successes >= required && !awaitsTimelyRequest;
            if (_inFlight.Count == 0 || isSatisfied)
            {
                return;
            }

            // Timers round down to milliseconds.
            var timeout = remaining is { } untilLate ? untilLate + TimeSpan.FromMilliseconds(1) : Timeout.InfiniteTimeSpan;
            Task next = Task.WhenAny(_inFlight.Select(request => request.Response)).WaitAsync(timeout, services.Time, cancellationToken);
            await next.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            cancellationToken.ThrowIfCancellationRequested();
        }
    }

    private async Task CollectResultsAsync()
    {
        foreach (var request in _inFlight.FindAll(request => request.Response.IsCompleted))
        {
            _inFlight.Remove(request);
            var result = await request.Response.ConfigureAwait(false);
            _results.Add((request.Peer, result));
            if (isSuccess(result))
            {
                _successes++;
            }
        }
    }

    private void SendRequests(int wanted, TimeSpan now)
    {
        while (_next < peers.Count)
        {
            var peer = peers[_next];

            // A late request still counts if this peer may not replace it.
            var expected = _inFlight.Count(request => request.LateAt > now || !CanHedge(request.Peer, peer));
            if (_successes + expected >= wanted)
            {
                return;
            }

            _next++;
            _inFlight.Add(new InFlightRequest(peer, now + GetDelay(peer), send(peer)));
        }
    }

    private sealed record InFlightRequest(PeerId Peer, TimeSpan LateAt, Task<T> Response);
}
