using Hyperspace.Libp2p.ContentRouting;
using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Libp2p.Rendezvous;

/// <summary>Finds other DHT servers when neither a bootstrap node nor a known server responds. Their addresses are untrusted.</summary>
public interface IBootstrapFallback
{
    /// <summary>The distance of the sources. Nearer addresses are not dialed.</summary>
    AddressScope Distance { get; }

    /// <summary>Queries the sources. Returns the outcome of each, as a phrase for diagnostics.</summary>
    /// <param name="dial">Dials the peers of one source. Called concurrently, so that a slow source delays no other.</param>
    /// <param name="cancellationToken">Cancels the queries.</param>
    Task<string> FindAsync(Func<IReadOnlyList<PeerAddresses>, Task> dial, CancellationToken cancellationToken);
}
