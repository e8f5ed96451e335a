using System.Text.Json.Nodes;

namespace Hyperspace.Client.Transport;

/// <summary>The way in which a transport reaches its peer.</summary>
internal enum PeerRoute
{
    DataDirectory,
    LocalUrl,
    Https,
    AkkaRemote,
}

/// <summary>The reason why an attempt has no response.</summary>
internal enum AttemptFailure
{
    /// <summary>The data directory names no peer.</summary>
    NoAddress,

    /// <summary>The request was not started.</summary>
    Unreachable,

    /// <summary>The request was not started, because its token has too many in flight.</summary>
    Busy,

    /// <summary>The request may have been started.</summary>
    Lost,

    /// <summary>The request may have been started, but nothing shows that the peer is alive.</summary>
    Unanswered,
}

/// <summary>
/// Makes single attempts at requests. It throws <see cref="NoResponseException"/> if a later attempt can succeed, and <see cref="HyperspaceException"/>
/// otherwise. Implementations are thread-safe.
/// </summary>
internal interface IPeerTransport : IDisposable
{
    PeerRoute Route { get; }

    /// <summary>Returns the JSON-RPC response.</summary>
    Task<JsonNode> CallAsync(PreparedCall call, CancellationToken cancellationToken);

    /// <summary>Yields the JSON-RPC notifications and the response, until the peer or the reader ends the call.</summary>
    IAsyncEnumerable<JsonNode> StreamAsync(PreparedCall call, CancellationToken cancellationToken);
}

/// <summary>The exception for an attempt without a response. Its message gives the cause and the remedy.</summary>
internal sealed class NoResponseException(AttemptFailure failure, string message, Exception? cause = null) : Exception(message, cause)
{
    public AttemptFailure Failure => failure;
}
