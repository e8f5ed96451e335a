using System.Net;

namespace Hyperspace.Libp2p.Switch;

/// <summary>The way a router assigns external ports, which decides whether hole punching can work.</summary>
public enum NatType
{
    /// <summary>Too few peers have reported an address.</summary>
    Unknown,

    /// <summary>The external address belongs to this machine. A firewall may still block inbound connections.</summary>
    None,

    /// <summary>The router keeps the port number.</summary>
    PortPreserving,

    /// <summary>The router changes the port number, but uses the same one for every destination.</summary>
    EndpointIndependent,

    /// <summary>The router uses a different port for each destination. Hole punching rarely works.</summary>
    Symmetric,
}

/// <summary>The IP address from which public peers see this peer connect. It may not accept inbound connections.</summary>
/// <param name="Ip">The IP address.</param>
/// <param name="IsAgreed">Whether observers in at least two networks reported the address.</param>
/// <param name="Nat">The router's port assignment.</param>
public sealed record ExternalAddress(IPAddress Ip, bool IsAgreed, NatType Nat);
