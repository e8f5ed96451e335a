namespace Hyperspace.Libp2p;

/// <summary>
/// Thrown when the remote peer violates a protocol. The code that catches this exception must abort the stream or connection. This class derives from
/// <see cref="IOException"/> because the public interfaces are documented to throw that type.
/// </summary>
public abstract class ProtocolViolationException(string message, Exception? inner = null) : IOException(message, inner);
