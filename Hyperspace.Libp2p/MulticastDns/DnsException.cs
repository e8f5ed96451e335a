namespace Hyperspace.Libp2p.MulticastDns;

/// <summary>Thrown when a packet is not a valid DNS message.</summary>
public sealed class DnsException(string message) : ProtocolViolationException(message);
