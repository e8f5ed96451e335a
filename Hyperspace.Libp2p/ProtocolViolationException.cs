namespace Hyperspace.Libp2p;

/// <summary>
/// Thrown when the remote peer violates a protocol. The code that catches it must abort the stream or connection. Derives from <see cref="IOException"/>
/// because the public interfaces document that type.
/// </summary>
public abstract class ProtocolViolationException(string message, Exception? inner = null) : IOException(message, inner);
