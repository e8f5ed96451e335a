using System.Net;
using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Libp2p.PortMapping;

/// <summary>The cause of a failed port mapping request.</summary>
internal enum PortMappingFailure
{
    /// <summary>The router did not respond, or does not implement the protocol.</summary>
    Unsupported,

    /// <summary>The router refused the request or sent an invalid response.</summary>
    Refused,

    /// <summary>The router's external address is not public, so no protocol can make this peer reachable.</summary>
    NoPublicAddress,
}

/// <summary>Thrown when a port mapping request fails. The message is a phrase for the connectivity report.</summary>
internal sealed class PortMappingException(PortMappingFailure failure, string message, Exception? inner = null) : IOException(message, inner)
{
    /// <summary>The cause.</summary>
    public PortMappingFailure Failure => failure;

    /// <summary>Throws unless the router's external address is public.</summary>
    public static void ThrowIfNotPublic(IPAddress external)
    {
        if (!PublicAddress.IsPublic(external))
        {
            throw new PortMappingException(
                PortMappingFailure.NoPublicAddress,
                external.Equals(IPAddress.Any)
                    ? "the router reports no public address: it is offline or behind another NAT"
                    : $"the router's external address {external} is private: it is behind another NAT (double NAT or carrier-grade NAT)"
            );
        }
    }
}
