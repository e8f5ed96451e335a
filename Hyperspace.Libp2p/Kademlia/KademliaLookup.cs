using System.Threading.Channels;

namespace Hyperspace.Libp2p.Kademlia;

/// <summary>A peer's response to a lookup request.</summary>
internal sealed record LookupReply(PeerId Peer, Wire.Message Message, IReadOnlyList<PeerId> Closer);

/// <summary>The result of a lookup.</summary>
internal sealed record LookupResult(IReadOnlyList<PeerId> Closest, QueryEndReason End, int Requests, int Hops);

/// <summary>
/// Performs the I/O for one <see cref="KademliaQuery"/> state machine. It sends the requests that the query asks for, and passes responses and timer ticks back
/// to the query. The query and all callbacks run in a single loop.
/// </summary>
/// <param name="query">The query, not yet started.</param>
/// <param name="sendRequest">
/// Sends the request to a peer and returns the response, or null if there is no valid response. The token is canceled when the query abandons the peer.
/// </param>
/// <param name="time">The time provider.</param>
internal sealed class KademliaLookup(KademliaQuery query, Func<PeerId, CancellationToken, Task<LookupReply?>> sendRequest, TimeProvider time)
{
    // The query bounds this channel: one response per request, plus single-shot timers.
    private readonly Channel<(QueryEvent Event, LookupReply? Reply)> _events = Channel.CreateUnbounded<(QueryEvent, LookupReply?)>(
        new UnboundedChannelOptions { SingleReader = true }
    );
    private ITimer? _timeout;

    /// <summary>Runs the lookup to completion.</summary>
    /// <param name="seeds">The peers to query first.</param>
    /// <param name="onReply">Called for each response, one at a time, before the query continues.</param>
    /// <param name="cancellationToken">Cancels the lookup.</param>
    /// <exception cref="OperationCanceledException">The token was canceled.</exception>
    public async Task<LookupResult> RunAsync(IEnumerable<PeerId> seeds, Action<LookupReply>? onReply, CancellationToken cancellationToken)
    {
        using var lookupCancellation = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        using var ticks = time.CreateTimer(
            _ => _events.Writer.TryWrite((new QueryEvent.Tick(), null)),
            null,
            Timeout.InfiniteTimeSpan,
            Timeout.InfiniteTimeSpan
        );
        var inFlight = new Dictionary<PeerId, CancellationTokenSource>();
        try
        {
            var effects = query.Start(seeds, time.GetUtcNow());
            while (true)
            {
                foreach (var effect in effects)
                {
                    switch (effect)
                    {
                        case QueryEffect.SendRequest(var peer):
                            inFlight[peer] = CancellationTokenSource.CreateLinkedTokenSource(lookupCancellation.Token);
                            _ = QueryPeerAsync(peer, inFlight[peer].Token);
                            break;
                        case QueryEffect.CancelRequest(var peer):
                            await inFlight[peer].CancelAsync().ConfigureAwait(false);
                            break;
                        case QueryEffect.Finished(var reason):
                            return new LookupResult(query.Closest, reason, query.Requests, query.Hops);
                    }
                }

                var due = query.NextTick - time.GetUtcNow();
                ticks.Change(due > TimeSpan.Zero ? due : TimeSpan.Zero, Timeout.InfiniteTimeSpan);
                var (next, reply) = await _events.Reader.ReadAsync(cancellationToken).ConfigureAwait(false);
                if (reply is not null)
                {
                    onReply?.Invoke(reply);
                }

                effects = query.Handle(next, time.GetUtcNow());
            }
        }
        finally
        {
            await lookupCancellation.CancelAsync().ConfigureAwait(false);
            _timeout?.Dispose();
            foreach (var source in inFlight.Values)
            {
                source.Dispose();
            }
        }
    }

    /// <summary>Stops the lookup because its target was found. Call this from the reply callback.</summary>
    public void Stop() => _events.Writer.TryWrite((new QueryEvent.Stop(), null));

    /// <summary>Stops the lookup after a timeout, unless it finishes earlier. Only the first call has an effect. Call this from the reply callback.</summary>
    public void StopAfter(TimeSpan timeout) => _timeout ??= time.CreateTimer(_ => Stop(), null, timeout, Timeout.InfiniteTimeSpan);

    private async Task QueryPeerAsync(PeerId peer, CancellationToken cancellationToken)
    {
        try
        {
            // Run outside the loop, because opening a stream may do significant work before it first yields.
            var reply = await Task.Run(() => sendRequest(peer, cancellationToken), cancellationToken).ConfigureAwait(false);
            QueryEvent e = reply is null ? new QueryEvent.Failed(peer) : new QueryEvent.Responded(peer, reply.Closer);
            _events.Writer.TryWrite((e, reply));
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            // The query abandoned this peer and is not waiting for a result.
        }
        catch (Exception e)
        {
            // This is a bug. Rethrow the exception in the loop.
            _events.Writer.TryComplete(e);
        }
    }
}
