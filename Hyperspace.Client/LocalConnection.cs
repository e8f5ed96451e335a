using System.Net;
using System.Net.Sockets;
using System.Text;

namespace Hyperspace.Client;

/// <summary>Opens connections to the local peer. A connection carries no request until the listener has passed the <see cref="ListenerProof"/>.</summary>
public static class LocalConnection
{
    // The limit on macOS, which is the lowest.
    private const int MaxSocketPathBytes = 103;

    /// <summary>Creates an HTTP client that ignores proxy settings. Every request must have a bearer token.</summary>
    /// <param name="dataDirectory">The directory with the peer's socket. If it is null or the socket is unavailable, the client connects to the URL.</param>
    /// <param name="timeout">The timeout per request.</param>
    public static HttpClient CreateHttpClient(string? dataDirectory, TimeSpan timeout) =>
        new(new SocketsHttpHandler { UseProxy = false, ConnectCallback = (context, ct) => ConnectAsync(dataDirectory, context, ct) }) { Timeout = timeout };

    /// <summary>Returns the full path of a data directory's socket.</summary>
    public static string GetSocketPath(string dataDirectory) => Path.GetFullPath(Path.Combine(dataDirectory, PeerLocation.SocketFileName));

    /// <summary>Returns whether the path of a data directory's socket is too long for a socket address.</summary>
    public static bool IsPathTooLong(string dataDirectory) => Encoding.UTF8.GetByteCount(GetSocketPath(dataDirectory)) > MaxSocketPathBytes;

    /// <summary>Creates a Unix domain socket, and binds or connects it. A long path is shortened with a link in a private temporary directory.</summary>
    /// <param name="dataDirectory">The peer's data directory.</param>
    /// <param name="open">Binds or connects the socket.</param>
    /// <exception cref="IOException">The socket is unavailable, or the operating system or file system does not support it.</exception>
    public static Socket OpenSocket(string dataDirectory, Action<Socket, EndPoint> open)
    {
        DirectoryInfo? temporary = null;
        Socket? socket = null;
        try
        {
            if (IsPathTooLong(dataDirectory))
            {
                temporary = Directory.CreateTempSubdirectory();
                dataDirectory = Directory.CreateSymbolicLink(Path.Combine(temporary.FullName, "data"), Path.GetFullPath(dataDirectory)).FullName;
            }

            // Connecting blocks while a hung peer's backlog is full.
            socket = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified) { SendTimeout = 1000 };
            open(socket, new UnixDomainSocketEndPoint(GetSocketPath(dataDirectory)));
            return socket;
        }
        catch (Exception e) when (e is SocketException or ArgumentOutOfRangeException or IOException or UnauthorizedAccessException or NotSupportedException)
        {
            socket?.Dispose();
            throw new IOException(e.Message.ReplaceLineEndings(" "), e);
        }
        finally
        {
            // Deleting does not follow the link.
            temporary?.Delete(recursive: true);
        }
    }

    private static async ValueTask<Stream> ConnectAsync(string? dataDirectory, SocketsHttpConnectionContext context, CancellationToken cancellationToken)
    {
        var socket = TryConnect(dataDirectory) ?? new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        try
        {
            if (!socket.Connected)
            {
                await socket.ConnectAsync(context.DnsEndPoint, cancellationToken).ConfigureAwait(false);
            }

            var stream = new NetworkStream(socket, ownsSocket: true);
            await ListenerProof.VerifyAsync(stream, context.InitialRequestMessage.Headers.Authorization!.Parameter!, cancellationToken).ConfigureAwait(false);
            return stream;
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }

    private static Socket? TryConnect(string? dataDirectory)
    {
        try
        {
            return dataDirectory is null ? null : OpenSocket(dataDirectory, (socket, endpoint) => socket.Connect(endpoint));
        }
        catch (IOException)
        {
            // A peer without a socket still serves its port. If the peer is gone, connecting to the port reports the error.
            return null;
        }
    }
}
