using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Tests.Libp2p.Switch;

/// <summary>
/// A loopback TCP proxy that can silently drop all traffic on its connections. The sockets stay open and accept bytes, but no data, FIN or RST reaches the
/// other end. This simulates a remote peer that has changed networks.
/// </summary>
internal sealed class SilentProxy : IAsyncDisposable
{
    private readonly Socket _listener = new(SocketType.Stream, ProtocolType.Tcp);
    private readonly IPEndPoint _target;
    private readonly CancellationTokenSource _stop = new();
    private readonly List<Task> _pumps = [];
    private readonly Task _accepting;
    private volatile Link _link = new();

    public SilentProxy(Multiaddr target)
    {
        _target = new IPEndPoint(IPAddress.Loopback, int.Parse(target.GetValue("tcp")!, System.Globalization.CultureInfo.InvariantCulture));
        _listener.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        _listener.Listen();
        Address = Multiaddr.FromTcp((IPEndPoint)_listener.LocalEndPoint!);
        _accepting = AcceptAsync();
    }

    /// <summary>The address that forwards to the target until <see cref="Close"/> is called.</summary>
    public Multiaddr Address { get; }

    /// <summary>The number of bytes that the proxy has dropped.</summary>
    public long Lost => Interlocked.Read(ref _lost);

    private long _lost;

    /// <summary>Drops all further traffic on existing connections. New connections work normally.</summary>
    public void Silence()
    {
        _link.Silent = true;
        _link = new Link();
    }

    /// <summary>Drops all further traffic on existing connections and stops accepting new connections.</summary>
    public void Close()
    {
        Silence();
        _listener.Dispose();
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        _listener.Dispose();
        await _accepting;
        await Task.WhenAll(_pumps);
        _stop.Dispose();
    }

    private async Task AcceptAsync()
    {
        try
        {
            while (true)
            {
                var near = await _listener.AcceptAsync(_stop.Token);
                var far = new Socket(SocketType.Stream, ProtocolType.Tcp);
                await far.ConnectAsync(_target, _stop.Token);
                (near.NoDelay, far.NoDelay) = (true, true);
                var link = _link;
                _pumps.Add(PumpAsync(near, far, link));
                _pumps.Add(PumpAsync(far, near, link));
            }
        }
        catch (Exception e) when (e is OperationCanceledException or SocketException or ObjectDisposedException)
        {
            // The listener was closed.
        }
    }

    private async Task PumpAsync(Socket from, Socket to, Link link)
    {
        var buffer = new byte[64 * 1024];
        try
        {
            int read;
            while ((read = await from.ReceiveAsync(buffer, _stop.Token)) > 0)
            {
                if (link.Silent)
                {
                    Interlocked.Add(ref _lost, read);
                }
                else
                {
                    await to.SendAsync(buffer.AsMemory(0, read), _stop.Token);
                }
            }
        }
        catch (Exception e) when (e is OperationCanceledException or SocketException or ObjectDisposedException)
        {
            // This end has closed. The other end is closed below, unless the link is dropping traffic.
        }

        if (link.Silent)
        {
            await Task.Delay(Timeout.Infinite, _stop.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        from.Dispose();
        to.Dispose();
    }

    private sealed class Link
    {
        public volatile bool Silent;
    }
}
