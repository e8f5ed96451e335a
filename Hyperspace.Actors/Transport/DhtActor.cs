using Akka.Actor;
using Akka.Event;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Transport;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.ContentRouting;

namespace Hyperspace.Actors.Transport;

/// <summary>
/// Lets other actors use the DHT. Commands run as concurrent queries, each with a timeout. This actor is supervised by <see cref="DhtGuardian"/>. DHT values
/// and provider records are stored by the libp2p library, which keeps republishing them even while this actor is stopped.
/// </summary>
internal sealed class DhtActor : HandlerActor
{
    private const int MultihashLength = 34;
    private const int MaxKeyBytes = 512;
    private const int MaxValueBytes = 128 * 1024;
    private const int MaxProviders = 256;
    private static readonly TimeSpan QueryTimeout = TimeSpan.FromSeconds(60);
    private readonly IContentRouting _routing;
    private readonly BoundedRequestQueue _queries = new(
        Context.Self,
        Context.GetLogger(),
        TransportLimits.MaxConcurrentDhtQueries,
        TransportLimits.MaxQueuedDhtQueries
    );

    public DhtActor(IContentRouting routing)
    {
        _routing = routing;
        Receive<HealthProbe>(_ => Sender.Tell(new HealthProbeResult()));
        Receive<DhtCommands.FindPeer>(FindPeer);
        Receive<DhtCommands.FindProviders>(m =>
            Query(
                m.Multihash.Length == MultihashLength && m.Limit is > 0 and <= MaxProviders,
                $"Invalid provider query: the key must be a {MultihashLength}-byte SHA-256 multihash, and the limit must be from 1 to {MaxProviders}.",
                stop => FindProvidersAsync(m, stop)
            )
        );
        Receive<DhtCommands.Provide>(m =>
            Query<DhtProvided>(
                m.Multihash.Length == MultihashLength,
                $"Invalid provider key: expected a {MultihashLength}-byte SHA-256 multihash.",
                async stop => new DhtProvided(await _routing.ProvideAsync(m.Multihash, stop).ConfigureAwait(false))
            )
        );
        Receive<DhtCommands.Unprovide>(m => _routing.Unprovide(m.Multihash));
        Receive<DhtCommands.Put>(m =>
            Query<DhtStored>(
                m.Key.Length is > 0 and <= MaxKeyBytes && m.Value.Length <= MaxValueBytes,
                $"Invalid DHT record: expected a key of 1 to {MaxKeyBytes} bytes and a value of at most {MaxValueBytes} bytes.",
                async stop => new DhtStored(await _routing.PutValueAsync(m.Key, m.Value, stop).ConfigureAwait(false))
            )
        );
        Receive<DhtCommands.Get>(m =>
            Query<DhtValue>(m.Key.Length is > 0 and <= MaxKeyBytes, $"Invalid DHT key: expected 1 to {MaxKeyBytes} bytes.", async stop => new DhtValue(
                (await _routing.GetValueAsync(m.Key, stop).ConfigureAwait(false))?.ToArray()
            ))
        );
        Receive<BoundedRequestQueue.RequestCompleted>(_queries.Complete);
    }

    protected override void PostRestart(Exception reason)
    {
        base.PostRestart(reason);
        Context.Parent.Tell(Guardian.Restarted.Instance);
    }

    protected override void PostStop() => _queries.CancelAll();

    private void FindPeer(DhtCommands.FindPeer command)
    {
        var isValid = PeerId.TryParse(command.PeerId, out var peer);
        Query<DhtPeer>(isValid, "Invalid peer id: expected a value such as 12D3KooW….", async stop =>
            await _routing.FindPeerAsync(peer!, stop).ConfigureAwait(false) is { } found ? Describe(found) : new DhtPeer(command.PeerId, [])
        );
    }

    private async Task<Reply<DhtProviders>> FindProvidersAsync(DhtCommands.FindProviders command, CancellationToken stop)
    {
        var found = new List<DhtPeer>();
        await foreach (var provider in _routing.FindProvidersAsync(command.Multihash, command.Limit, stop).ConfigureAwait(false))
        {
            found.Add(Describe(provider));
        }

        return new DhtProviders(found);
    }

    private void Query<T>(bool isValid, string errorMessage, Func<CancellationToken, Task<Reply<T>>> query)
        where T : class
    {
        if (isValid)
        {
            _queries.Submit(Sender, QueryTimeout, query);
        }
        else
        {
            Sender.Tell(new Refusal(ErrorCodes.InvalidParams, errorMessage));
        }
    }

    private static DhtPeer Describe(PeerAddresses peer) => new(peer.Peer.ToString(), [.. peer.Addresses.Select(a => a.ToString())]);
}
