using System.Threading.Channels;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Transports;

namespace Hyperspace.Tests.Network;

/// <summary>Replaces TCP for one run of a <see cref="TestPeer"/>. Noise, Yamux and all protocols above them are the production code.</summary>
internal sealed class PeerTransport(TestNetwork network, TestPeer owner) : ITransport, ITransportListener
{
    private readonly Channel<RawConnection> _incoming = Channel.CreateUnbounded<RawConnection>();
    private readonly CancellationTokenSource _killed = new();

    public IReadOnlyList<Multiaddr> Addresses => [owner.ListenAddress];

    public bool CanDial(Multiaddr address) => address.WithoutPeer().Components[^1].Protocol == "tcp";

    public bool CanListen(Multiaddr address) => CanDial(address);

    public async Task<RawConnection> DialAsync(Multiaddr address, CancellationToken cancellationToken)
    {
        var target = network.Peers.FirstOrDefault(peer => peer.ListenAddress.Equals(address.WithoutPeer())) ?? throw new IOException("No route to host.");
        var link = network.GetLink(owner, target);
        await link.HandshakeAsync(cancellationToken).ConfigureAwait(false);
        var (dialed, accepted) = link.Connect();
        if (_killed.IsCancellationRequested || target.Transport is not { } remote || !remote._incoming.Writer.TryWrite(new(accepted, owner.ListenAddress)))
        {
            await dialed.DisposeAsync().ConfigureAwait(false);
            await accepted.DisposeAsync().ConfigureAwait(false);
            throw new IOException("Connection refused.");
        }

        _killed.Token.UnsafeRegister(_ => dialed.Dispose(), null);
        remote._killed.Token.UnsafeRegister(_ => accepted.Dispose(), null);
        return new RawConnection(dialed, target.ListenAddress);
    }

    public Task<ITransportListener> ListenAsync(Multiaddr address, CancellationToken cancellationToken) => Task.FromResult<ITransportListener>(this);

    public async ValueTask<RawConnection> AcceptAsync(CancellationToken cancellationToken) =>
        await _incoming.Reader.WaitToReadAsync(cancellationToken).ConfigureAwait(false) && _incoming.Reader.TryRead(out var connection)
            ? connection
            : throw new ObjectDisposedException(nameof(PeerTransport));

    /// <summary>Closes all sockets, as the operating system does when a process ends.</summary>
    public void Kill()
    {
        _incoming.Writer.TryComplete();
        _killed.Cancel();
    }

    public ValueTask DisposeAsync()
    {
        _incoming.Writer.TryComplete();
        return ValueTask.CompletedTask;
    }
}
