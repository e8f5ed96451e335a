using Hyperspace.Fuzz.Engine;

namespace Hyperspace.Fuzz;

/// <summary>The fuzz targets for every decoder in the library that reads untrusted input.</summary>
public static class Targets
{
    /// <summary>All targets, in the order in which their protocols appear on the wire.</summary>
    public static IReadOnlyList<FuzzTarget> All { get; } =
    [
        FramingTarget.Create(),
        MultiaddrTarget.Create(),
        PeerIdTarget.Create(),
        MultistreamTarget.Create(),
        NoiseHandshakeTarget.Create(),
        NoiseFramesTarget.Create(),
        YamuxTarget.Create(),
        IdentifyTarget.Create(),
        GossipSubTarget.Create(),
        KademliaTarget.Create(),
        RpcTarget.Create(),
        WebSocketTarget.Create(),
        RelayTarget.Create(),
        HolePunchTarget.Create(),
        AutoNatTarget.Create(),
        MulticastDnsTarget.Create(),
        PortMappingTargets.CreatePcp(),
        PortMappingTargets.CreateUpnp(),
    ];
}
