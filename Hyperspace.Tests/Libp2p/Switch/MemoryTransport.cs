using System.Collections.Concurrent;
using System.IO.Pipelines;
using System.Threading.Channels;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Relay;
using Hyperspace.Libp2p.Transports;

namespace Hyperspace.Tests.Libp2p.Switch;

/// <summary>
/// A transport that connects the switches of one process with pipes. It uses <c>/ip4/…/udp/…</c> addresses in place of <c>/memory</c>, and also accepts circuit
/// addresses, whose connections it marks as limited.
/// </summary>
internal sealed class MemoryTransport(MemoryTransport.Network network) : ITransport
{
    /// <summary>The listeners shared by all transports on one in-memory network.</summary>
    internal sealed class Network
    {
        public ConcurrentDictionary<Multiaddr, Channel<RawConnection>> Listeners { get; } = new();

        /// <summary>A callback that is awaited during every dial.</summary>
        public Func<Multiaddr, CancellationToken, Task> OnDial { get; set; } = (_, _) => Task.CompletedTask;

        /// <summary>Creates the two ends of a connection. The default connects them with pipes.</summary>
        public Func<(Stream Dialer, Stream Listener)> Connect { get; set; } =
            () =>
            {
                var (up, down) = (new Pipe(), new Pipe());
                return (new Duplex(down.Reader, up.Writer), new Duplex(up.Reader, down.Writer));
            };
    }

    public bool CanDial(Multiaddr address) => IsMemory(address.WithoutPeer());

    public bool CanListen(Multiaddr address) => IsMemory(address.WithoutPeer());

    public async Task<RawConnection> DialAsync(Multiaddr address, CancellationToken cancellationToken)
    {
        var target = address.WithoutPeer();
        await network.OnDial(target, cancellationToken);
        if (!network.Listeners.TryGetValue(target, out var listener))
        {
            throw new IOException($"No listener is bound to {target}.");
        }

        var limit = target.IsRelayed ? new RelayLimit(TimeSpan.FromMinutes(2), 128 * 1024) : default;
        var (dialed, accepted) = network.Connect();
        var source = Multiaddr.Parse("/ip4/127.0.0.1/udp/1");
        return listener.Writer.TryWrite(new RawConnection(accepted, source, limit))
            ? new RawConnection(dialed, target, limit)
            : throw new IOException($"The listener at {target} has closed.");
    }

    public Task<ITransportListener> ListenAsync(Multiaddr address, CancellationToken cancellationToken)
    {
        var incoming = Channel.CreateUnbounded<RawConnection>();
        return network.Listeners.TryAdd(address, incoming)
            ? Task.FromResult<ITransportListener>(new Listener(network, address, incoming))
            : throw new IOException($"{address} is already in use.");
    }

    private static bool IsMemory(Multiaddr address) => address.Components[^1].Protocol is "udp" or "p2p-circuit";

    private sealed class Listener(Network network, Multiaddr address, Channel<RawConnection> incoming) : ITransportListener
    {
        public IReadOnlyList<Multiaddr> Addresses => [address];

        public async ValueTask<RawConnection> AcceptAsync(CancellationToken cancellationToken)
        {
            try
            {
                return await incoming.Reader.ReadAsync(cancellationToken);
            }
            catch (ChannelClosedException)
            {
                throw new ObjectDisposedException(nameof(Listener));
            }
        }

        public ValueTask DisposeAsync()
        {
            network.Listeners.TryRemove(address, out _);
            incoming.Writer.TryComplete();
            return ValueTask.CompletedTask;
        }
    }

    private sealed class Duplex(PipeReader input, PipeWriter output) : DuplexStream
    {
        private readonly Stream _input = input.AsStream();
        private readonly Stream _output = output.AsStream();

        public override ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default) =>
            _input.ReadAsync(buffer, cancellationToken);

        public override ValueTask WriteAsync(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default) =>
            _output.WriteAsync(buffer, cancellationToken);

        protected override void Dispose(bool disposing)
        {
            if (disposing)
            {
                // Cancel the pending read first, because a read may be in progress.
                input.CancelPendingRead();
                output.Complete();
            }

            base.Dispose(disposing);
        }
    }
}
