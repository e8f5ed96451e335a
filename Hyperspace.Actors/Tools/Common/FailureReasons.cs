using System.ComponentModel;
using System.Net;
using System.Net.Sockets;

namespace Hyperspace.Actors.Tools.Common;

/// <summary>Describes exceptions in errors that a buyer can receive.</summary>
internal static class FailureReasons
{
    /// <summary>Returns whether an HTTP exchange failed. A damaged gzip or Brotli body does not raise an I/O exception.</summary>
    public static bool IsHttpFailure(Exception failure) =>
        failure is HttpRequestException or IOException or InvalidDataException or InvalidOperationException { Source: "System.IO.Compression.Brotli" };

    /// <summary>Returns whether an HTTP request failed before it had a connection, so that the server has certainly not received it.</summary>
    public static bool IsUnsent(Exception failure) =>
        failure is HttpRequestException { HttpRequestError: HttpRequestError.ConnectionError or HttpRequestError.NameResolutionError };

    /// <summary>Returns the state of a server that responded with a status.</summary>
    public static BackendStatus Classify(HttpStatusCode status) =>
        status switch
        {
            HttpStatusCode.BadGateway or HttpStatusCode.ServiceUnavailable or HttpStatusCode.GatewayTimeout => BackendStatus.Down,
            HttpStatusCode.InternalServerError => BackendStatus.Erring,
            _ => BackendStatus.Up,
        };

    /// <summary>Returns the kind of a failure. The exception's own message is omitted, because it can contain the seller's paths, hosts and output.</summary>
    public static string Describe(Exception failure) =>
        failure switch
        {
            // The runners throw this type for limits and settings that they check themselves.
            InvalidDataException => failure.Message,
            HttpRequestException { StatusCode: { } status } => $"HTTP status {(int)status}.",
            HttpRequestException { HttpRequestError: HttpRequestError.NameResolutionError } => "the host name was not found.",
            HttpRequestException { HttpRequestError: HttpRequestError.SecureConnectionError } => "the TLS handshake failed.",
            _ when failure.GetBaseException() is SocketException socket => $"socket error {socket.SocketErrorCode}.",
            HttpRequestException or HttpIOException => "the response was incomplete or invalid.",
            TimeoutException or OperationCanceledException => "the operation timed out.",
            FileNotFoundException or DirectoryNotFoundException => "a file was not found.",
            UnauthorizedAccessException => "access was denied.",
            Win32Exception => "the program could not be started.",
            IOException => "an I/O error occurred.",
            _ => "the data was invalid.",
        };
}
