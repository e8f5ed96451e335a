using System.Buffers.Binary;
using System.Globalization;
using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography;

namespace Hyperspace.Benchmarks.Speed;

/// <summary>
/// A baseline transport that consists only of TCP and sequential ChaCha20-Poly1305 frames, without a handshake or streams. The byte count for each direction is
/// sent in advance, and each side reads all bytes.
/// </summary>
internal sealed class EncryptedTcp : IDisposable
{
    /// <summary>The name of the server in the <c>speed server</c> command.</summary>
    public const string Name = "sealed-tcp";

    private const int TagBytes = 16;
    private const int PrefixBytes = 2;
    private const int FrameBytes = ushort.MaxValue - TagBytes;

    private readonly Socket _socket;
    private readonly NetworkStream _stream;
    private readonly ChaCha20Poly1305 _cipher = new(new byte[32]);
    private readonly byte[] _nonce = new byte[12];
    private readonly byte[] _data = new byte[FrameBytes];
    private readonly byte[] _frame = new byte[PrefixBytes + ushort.MaxValue];
    private long _frames;

    private EncryptedTcp(Socket socket)
    {
        _socket = socket;
        _socket.NoDelay = true;
        _stream = new NetworkStream(socket, ownsSocket: true);
    }

    public static async Task<EncryptedTcp> ConnectAsync(string port, CancellationToken cancellationToken)
    {
        var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        await socket.ConnectAsync(IPAddress.Loopback, int.Parse(port, CultureInfo.InvariantCulture), cancellationToken);
        return new EncryptedTcp(socket);
    }

    /// <summary>Accepts one connection and serves its requests until standard input closes.</summary>
    public static async Task ServeAsync(CancellationToken cancellationToken)
    {
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        var serving = Task.Run(
            async () =>
            {
                using var connection = new EncryptedTcp(await listener.AcceptSocketAsync(cancellationToken));
                var request = new byte[2 * sizeof(long)];
                while (await connection._stream.ReadAtLeastAsync(request, request.Length, throwOnEndOfStream: false, cancellationToken) == request.Length)
                {
                    await connection.ReceiveAsync(BinaryPrimitives.ReadInt64BigEndian(request), cancellationToken);
                    await connection.SendAsync(BinaryPrimitives.ReadInt64BigEndian(request.AsSpan(sizeof(long))), cancellationToken);
                }
            },
            cancellationToken
        );
        await ServerProcess.SignalReadyAndWaitAsync(((IPEndPoint)listener.LocalEndpoint).Port.ToString(CultureInfo.InvariantCulture), cancellationToken);
        await serving;
    }

    /// <summary>Uploads and then downloads the given numbers of bytes. The last downloaded byte confirms that the whole upload was read.</summary>
    public async Task ExchangeAsync(long upload, long download, CancellationToken cancellationToken)
    {
        var request = new byte[2 * sizeof(long)];
        BinaryPrimitives.WriteInt64BigEndian(request, upload);
        BinaryPrimitives.WriteInt64BigEndian(request.AsSpan(sizeof(long)), download);
        await _stream.WriteAsync(request, cancellationToken);
        await SendAsync(upload, cancellationToken);
        await ReceiveAsync(download, cancellationToken);
    }

    public void Dispose()
    {
        _stream.Dispose();
        _cipher.Dispose();
    }

    private async Task SendAsync(long bytes, CancellationToken cancellationToken)
    {
        while (bytes > 0)
        {
            var length = (int)Math.Min(bytes, FrameBytes);
            BinaryPrimitives.WriteUInt16BigEndian(_frame, (ushort)(length + TagBytes));
            _cipher.Encrypt(NextNonce(), _data.AsSpan(0, length), _frame.AsSpan(PrefixBytes, length), _frame.AsSpan(PrefixBytes + length, TagBytes));
            await _stream.WriteAsync(_frame.AsMemory(0, PrefixBytes + length + TagBytes), cancellationToken);
            bytes -= length;
        }
    }

    private async Task ReceiveAsync(long bytes, CancellationToken cancellationToken)
    {
        while (bytes > 0)
        {
            await _stream.ReadExactlyAsync(_frame.AsMemory(0, PrefixBytes), cancellationToken);
            var sealedBytes = BinaryPrimitives.ReadUInt16BigEndian(_frame);
            await _stream.ReadExactlyAsync(_frame.AsMemory(PrefixBytes, sealedBytes), cancellationToken);
            var length = sealedBytes - TagBytes;
            _cipher.Decrypt(NextNonce(), _frame.AsSpan(PrefixBytes, length), _frame.AsSpan(PrefixBytes + length, TagBytes), _data.AsSpan(0, length));
            bytes -= length;
        }
    }

    // The two sides never send at the same time, so one counter serves both directions.
    private ReadOnlySpan<byte> NextNonce()
    {
        BinaryPrimitives.WriteInt64LittleEndian(_nonce.AsSpan(4), _frames++);
        return _nonce;
    }
}
