namespace Hyperspace.Contracts.Transport;

/// <summary>Commands for the DHT actor. Each command receives its documented reply or a <see cref="Refusal"/>.</summary>
public static class DhtCommands
{
    /// <summary>Looks up a peer's addresses. Replies with a <see cref="DhtPeer"/>, which has no addresses if the peer was not found.</summary>
    public sealed record FindPeer(string PeerId);

    /// <summary>Looks up the providers of a key (a 34-byte SHA-256 multihash). Replies with <see cref="DhtProviders"/>.</summary>
    public sealed record FindProviders(byte[] Multihash, int Limit);

    /// <summary>Starts announcing this peer as a provider of a key. Replies with <see cref="DhtProvided"/>.</summary>
    public sealed record Provide(byte[] Multihash);

    /// <summary>Stops announcing this peer as a provider of a key. No reply is sent.</summary>
    public sealed record Unprovide(byte[] Multihash);

    /// <summary>Stores a record in the DHT. Replies with <see cref="DhtStored"/>.</summary>
    public sealed record Put(byte[] Key, byte[] Value);

    /// <summary>Looks up a record in the DHT. Replies with <see cref="DhtValue"/>.</summary>
    public sealed record Get(byte[] Key);
}

/// <summary>A peer and its addresses.</summary>
public sealed record DhtPeer(string PeerId, IReadOnlyList<string> Addresses);

/// <summary>The providers of a key.</summary>
public sealed record DhtProviders(IReadOnlyList<DhtPeer> Peers);

/// <summary>A reply that reports how many other peers accepted a provider announcement.</summary>
public sealed record DhtProvided(int Peers);

/// <summary>A reply that reports how many other peers accepted a record.</summary>
public sealed record DhtStored(int Peers);

/// <summary>A reply with the best value that a DHT lookup found. The value is null if no record was found.</summary>
public sealed record DhtValue(byte[]? Value);
