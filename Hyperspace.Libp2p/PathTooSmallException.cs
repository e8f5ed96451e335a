namespace Hyperspace.Libp2p;

/// <summary>Thrown when a message exceeds the data limit of the only relay that connects two peers.</summary>
/// <param name="bytes">The size of the message.</param>
/// <param name="maxBytes">The size of the largest message that the relay carries.</param>
public sealed class PathTooSmallException(int bytes, int maxBytes) : IOException(Describe("message", bytes, maxBytes))
{
    /// <summary>Returns the error message, including the remedy. The subject names the oversized item, such as <c>result</c>.</summary>
    public static string Describe(string subject, int bytes, int maxBytes) =>
        $"The {subject} is {bytes} bytes, but the peers are connected only through a relay that carries at most {maxBytes}. "
        + "Send less data, forward a port to either peer, or use a public Hyperspace peer as a relay (--relay).";
}
