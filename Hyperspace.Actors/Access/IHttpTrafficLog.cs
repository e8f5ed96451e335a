namespace Hyperspace.Actors.Access;

/// <summary>
/// Adds HTTP traffic to the list of data that has left this peer. Traffic over libp2p is recorded automatically. Available only in the peer's leader process.
/// This type is thread-safe.
/// </summary>
public interface IHttpTrafficLog
{
    /// <summary>Records a request to a server. The URL's credentials and query are not stored.</summary>
    void RecordRequest(string method, Uri url, ReadOnlyMemory<byte> body, bool hasPayment);

    /// <summary>Counts a response to an HTTP client that bought, or asked the price of, one of this peer's tools.</summary>
    void RecordSale();
}
