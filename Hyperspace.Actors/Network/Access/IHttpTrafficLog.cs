namespace Hyperspace.Actors.Network.Access;

/// <summary>
/// Records HTTP traffic in the log of data that has left this peer. Traffic over libp2p is recorded automatically. Available only in the peer's leader
/// process. This type is thread-safe.
/// </summary>
public interface IHttpTrafficLog
{
    /// <summary>Records a request to a server. The URL's credentials and query are not stored.</summary>
    void RecordRequest(string method, Uri url, ReadOnlyMemory<byte> body, bool hasPayment);

    /// <summary>Counts a response to an HTTP client that bought one of this peer's tools or requested its price.</summary>
    void RecordSale();
}
