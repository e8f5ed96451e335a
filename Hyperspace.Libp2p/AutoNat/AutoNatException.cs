namespace Hyperspace.Libp2p.AutoNat;

/// <summary>Thrown when an AutoNAT message is malformed.</summary>
public sealed class AutoNatException(string message, Exception? inner = null) : ProtocolViolationException(message, inner);
