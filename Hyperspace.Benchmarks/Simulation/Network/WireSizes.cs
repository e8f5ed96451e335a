namespace Hyperspace.Benchmarks.Simulation.Network;

/// <summary>The sizes that the simulation does not derive from encoded messages, in bytes. They are estimates from packet traces.</summary>
internal static class WireSizes
{
    /// <summary>The IP bytes that each side receives for one connection: TCP, Noise, Identify, the gossip stream and closing.</summary>
    public const int Connection = 3600;

    /// <summary>The IP bytes that each side receives for one call beyond its payload: negotiation, framing, headers and acknowledgments.</summary>
    public const int Call = 400;

    /// <summary>The IP bytes of one copy of a gossip message beyond its payload: topic, author, signature, framing, headers and the acknowledgment.</summary>
    public const int Gossip = 320;

    /// <summary>The IP bytes that one side of an idle connection receives per day for keep-alives.</summary>
    public const int KeepAlivePerDay = 60_000;

    /// <summary>The bytes that a laptop receives per day for its relays, AutoNAT and the public rendezvous (docs/guides/networking.md, "Traffic").</summary>
    public const int PublicNetworkPerDay = 7_500_000;

    public const int Segment = 1448;
    public const int Headers = 52;
    public const int Contact = 64;
    public const int CapabilityRecord = 5600;
    public const int EmptyCapabilityRecord = 450;
    public const int Digest = 210;
    public const int TermListOverhead = 170;
    public const int Rating = 560;
    public const int Sums = 330;
    public const int Outline = 300;
    public const int Settlement = 300;
    public const int PaidRequest = 450;
    public const int PaidResponse = 700;
}
