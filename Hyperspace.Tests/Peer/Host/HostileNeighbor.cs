using System.Net.Sockets;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.GossipSub;
using Hyperspace.Libp2p.Keys;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Switch;
using Hyperspace.Libp2p.Transports;

namespace Hyperspace.Tests.Host;

/// <summary>A neighbor with its own identity that speaks libp2p but ignores the rules of all higher-level protocols.</summary>
internal sealed class HostileNeighbor : IAsyncDisposable
{
    public const string MeshSub = "/meshsub/1.1.0";
    public static readonly TimeSpan Timeout = HangGuard.Timeout;
    private readonly TargetPeer _target;
    private readonly Libp2pSwitch _switch;
    private long _gossipBytes;
    private ulong _sequence;

    private HostileNeighbor(TargetPeer target)
    {
        _target = target;
        _switch = new Libp2pSwitch(new SwitchOptions { KeyPair = Keys });

        // The target proposes the newest version without waiting. After a rejection, it would drop this peer, which runs no Hyperspace protocol.
        foreach (var protocol in GossipSubProtocol.Ids)
        {
            _switch.Handle(protocol, CountAsync);
        }
    }

    public KeyPair Keys { get; } = KeyPair.Generate();

    /// <summary>The number of gossip bytes received from the target.</summary>
    public long GossipBytes => Interlocked.Read(ref _gossipBytes);

    public static async Task<HostileNeighbor> ConnectAsync(TargetPeer target)
    {
        var neighbour = new HostileNeighbor(target);
        using var timeout = new CancellationTokenSource(Timeout);
        using var pause = new PeriodicTimer(TimeSpan.FromMilliseconds(200));
        while (true)
        {
            try
            {
                await neighbour._switch.DialAsync(target.Address, timeout.Token);
                return neighbour;
            }
            catch (IOException) when (!timeout.IsCancellationRequested)
            {
                // An earlier test exhausted the target's inbound connection rate limit.
                await pause.WaitForNextTickAsync(timeout.Token);
            }
        }
    }

    /// <summary>Opens a secured connection on which the caller writes raw Yamux frames.</summary>
    public static async Task<UpgradedConnection> UpgradeAsync(TargetPeer target, KeyPair keys)
    {
        using var timeout = new CancellationTokenSource(Timeout);
        var raw = await new TcpTransport().DialAsync(target.Address, timeout.Token);
        return await new ConnectionUpgrader(new SwitchOptions { KeyPair = keys }).UpgradeAsync(raw, inbound: false, target.PeerId, timeout.Token);
    }

    public static async Task<Socket> ConnectTcpAsync(TargetPeer target)
    {
        using var timeout = new CancellationTokenSource(Timeout);
        return await TcpSockets.ConnectAsync(target.Address.WithoutPeer(), new HostResolver(System.Net.Dns.GetHostAddressesAsync), null, timeout.Token);
    }

    public async Task<IPeerStream> OpenAsync(string protocol, CancellationToken cancellationToken = default)
    {
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        timeout.CancelAfter(Timeout);
        return await _switch.OpenStreamAsync(_target.PeerId, [protocol], timeout.Token);
    }

    public SignedMessage Sign(string topic, ReadOnlySpan<byte> data) => SignedMessage.Sign(Keys, Author.From(Keys), topic, data, ++_sequence);

    /// <summary>Wraps one encoded message in a length-prefixed GossipSub RPC.</summary>
    public static byte[] Frame(ReadOnlySpan<byte> message)
    {
        var length = message.Length;
        var body = 1 + Varint.SizeOf((ulong)length) + length;
        var frame = new byte[Varint.SizeOf((ulong)body) + body];
        var at = Varint.Write(frame, (ulong)body);
        frame[at++] = (2 << 3) | 2;
        at += Varint.Write(frame.AsSpan(at), (ulong)length);
        message.CopyTo(frame.AsSpan(at));
        return frame;
    }

    /// <summary>Writes bytes to a stream and returns the response bytes, or null if the stream was reset.</summary>
    public static async Task<byte[]?> ExchangeAsync(IPeerStream stream, ReadOnlyMemory<byte> bytes, bool closeWrite, Func<byte[], bool> isEnough)
    {
        using var timeout = new CancellationTokenSource(Timeout);
        var writing = WriteAsync(stream, bytes, closeWrite, timeout.Token);
        using var received = new MemoryStream();
        var buffer = new byte[64 * 1024];
        try
        {
            int read;
            while (!isEnough(received.ToArray()) && (read = await stream.ReadAsync(buffer, timeout.Token)) > 0)
            {
                received.Write(buffer, 0, read);
            }

            return received.ToArray();
        }
        catch (IOException)
        {
            return null;
        }
        finally
        {
            stream.Reset();
            await writing;
        }
    }

    public async ValueTask DisposeAsync()
    {
        await _switch.DisposeAsync();
        Keys.Dispose();
    }

    private static async Task WriteAsync(IPeerStream stream, ReadOnlyMemory<byte> bytes, bool closeWrite, CancellationToken cancellationToken)
    {
        try
        {
            await stream.WriteAsync(bytes, cancellationToken);
            if (closeWrite)
            {
                await stream.CloseWriteAsync(cancellationToken);
            }
        }
        catch (IOException)
        {
            // The target rejected the write. The read side reports the outcome.
        }
    }

    private async Task CountAsync(IPeerStream stream, CancellationToken cancellationToken)
    {
        var buffer = new byte[64 * 1024];
        int read;
        while ((read = await stream.ReadAsync(buffer, cancellationToken)) > 0)
        {
            Interlocked.Add(ref _gossipBytes, read);
        }
    }
}
