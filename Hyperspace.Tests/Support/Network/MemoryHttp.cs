using System.Buffers;
using System.IO.Pipelines;
using System.Net;
using System.Threading.Channels;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;

namespace Hyperspace.Tests.Network;

/// <summary>Connects HTTP clients to a Kestrel server in memory, where <see cref="ProcessIdleness"/> sees their bytes. Its sockets still work.</summary>
internal sealed class MemoryHttp
{
    private readonly Channel<ConnectionContext> _incoming = Channel.CreateUnbounded<ConnectionContext>();
    private readonly Link _link = new(TimeProvider.System);

    public void AddTo(IServiceCollection services) =>
        services
            .RemoveAll<IConnectionListenerFactory>()
            .AddSingleton<IConnectionListenerFactory>(s => new ListenerFactory(ActivatorUtilities.CreateInstance<SocketTransportFactory>(s), _incoming));

    /// <summary>Opens a connection. This method is a <see cref="SocketsHttpHandler.ConnectCallback"/>.</summary>
    public ValueTask<Stream> ConnectAsync(SocketsHttpConnectionContext context, CancellationToken cancellationToken)
    {
        var (client, server) = _link.Connect();
        return _incoming.Writer.TryWrite(new Connection(server, context.DnsEndPoint.Port)) ? new(client) : throw new IOException("Connection refused.");
    }

    /// <summary>Closes all connections and refuses new ones.</summary>
    public void Kill()
    {
        _incoming.Writer.TryComplete();
        _link.Reset();
    }

    private sealed class ListenerFactory(SocketTransportFactory sockets, Channel<ConnectionContext> incoming) : IConnectionListenerFactory
    {
        public async ValueTask<IConnectionListener> BindAsync(EndPoint endpoint, CancellationToken cancellationToken = default)
        {
            var listener = await sockets.BindAsync(endpoint, cancellationToken);
            return endpoint is IPEndPoint ? new Listener(listener, incoming) : listener;
        }
    }

    private sealed class Listener(IConnectionListener socket, Channel<ConnectionContext> incoming) : IConnectionListener
    {
        private Task? _accepting;

        public EndPoint EndPoint => socket.EndPoint;

        public async ValueTask<ConnectionContext?> AcceptAsync(CancellationToken cancellationToken = default)
        {
            _accepting ??= AcceptSocketsAsync();
            return await incoming.Reader.WaitToReadAsync(cancellationToken) ? await incoming.Reader.ReadAsync(cancellationToken) : null;
        }

        public ValueTask UnbindAsync(CancellationToken cancellationToken = default)
        {
            incoming.Writer.TryComplete();
            return socket.UnbindAsync(cancellationToken);
        }

        public ValueTask DisposeAsync() => socket.DisposeAsync();

        private async Task AcceptSocketsAsync()
        {
            while (await socket.AcceptAsync() is { } connection)
            {
                await (incoming.Writer.TryWrite(connection) ? ValueTask.CompletedTask : connection.DisposeAsync());
            }
        }
    }

    // Kestrel rents 0 bytes for a body that is written before its headers, and expects a block, as its own pool returns.
    private sealed class BlockPool : MemoryPool<byte>, IMemoryPoolFeature
    {
        public override int MaxBufferSize => 4096;

        public MemoryPool<byte> MemoryPool => this;

        public override IMemoryOwner<byte> Rent(int minBufferSize = -1) => Shared.Rent(Math.Max(minBufferSize, MaxBufferSize));

        protected override void Dispose(bool disposing) { }
    }

    private sealed class Connection : DefaultConnectionContext, IDuplexPipe
    {
        private readonly Link.End _stream;

        public Connection(Link.End stream, int port)
        {
            (_stream, Input, Output) = (stream, PipeReader.Create(stream), PipeWriter.Create(stream));
            (Transport, ConnectionClosed) = (this, stream.Other.Closed);
            LocalEndPoint = RemoteEndPoint = new IPEndPoint(IPAddress.Loopback, port);
            Features.Set<IMemoryPoolFeature>(new BlockPool());
        }

        public PipeReader Input { get; }

        public PipeWriter Output { get; }

        public override void Abort(ConnectionAbortedException abortReason) => _stream.Dispose();

        public override ValueTask DisposeAsync() => _stream.DisposeAsync();
    }
}
