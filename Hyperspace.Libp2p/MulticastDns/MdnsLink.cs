using System.Net;
using System.Net.Sockets;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Transports;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Libp2p.MulticastDns;

/// <summary>Sends and receives mDNS packets on one interface over one IP version.</summary>
internal sealed class MdnsLink : IAsyncDisposable
{
    private static readonly IPAddress Group4 = IPAddress.Parse("224.0.0.251");
    private static readonly IPAddress Group6 = IPAddress.Parse("ff02::fb");

    private readonly MulticastSocket _socket;
    private readonly MdnsResponder _responder;
    private readonly MdnsQuerySchedule _queries;
    private readonly KeyedRateLimiter<IPAddress> _rateLimiter;
    private readonly Func<IReadOnlyList<Multiaddr>> _listenAddresses;
    private readonly Action<MdnsDiscoveredPeer> _discovered;
    private readonly TimeProvider _time;
    private readonly ILogger _logger;
    private readonly CancellationTokenSource _stop = new();
    private readonly Task _running;

    /// <summary>Joins the multicast group and starts querying and responding.</summary>
    /// <exception cref="SocketException">The UDP port is unavailable, or the interface does not support multicast.</exception>
    public MdnsLink(
        MdnsResponder responder,
        MdnsOptions options,
        Func<IReadOnlyList<Multiaddr>> listenAddresses,
        Action<MdnsDiscoveredPeer> discovered,
        TimeProvider time,
        ILogger logger
    )
    {
        _responder = responder;
        _listenAddresses = listenAddresses;
        _discovered = discovered;
        _time = time;
        _logger = logger;
        _socket = new MulticastSocket(new IPEndPoint(Interface.Family == AddressFamily.InterNetwork ? Group4 : Group6, options.Port), Interface.Index);
        _queries = new MdnsQuerySchedule(options.QueryInterval);
        _rateLimiter = new KeyedRateLimiter<IPAddress>(MdnsLimits.PacketsPerMinutePerHost, MdnsLimits.MaxHosts);
        _running = Task.Run(RunAsync);
    }

    /// <summary>The interface.</summary>
    public MdnsInterface Interface => _responder.Interface;

    // Monotonic, so that setting the system clock back does not suspend responses.
    private DateTimeOffset Now => DateTimeOffset.UnixEpoch + _time.GetElapsedTime(0);

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync().ConfigureAwait(false);
        await _running.ConfigureAwait(false);
        _socket.Dispose();
        _stop.Dispose();
    }

    private async Task RunAsync()
    {
        var buffer = new byte[DnsReader.MaxLength];
        var receiving = _socket.ReceiveAsync(buffer, _stop.Token);
        while (!_stop.IsCancellationRequested)
        {
            // The query loops back and is answered like any other, which announces this peer to the network.
            if (_queries.TryTake(Now))
            {
                Send(_responder.CreateQuery());
            }

            if (_responder.ResponseDueAt <= Now && _responder.CreateResponse(_listenAddresses(), Now) is { } response)
            {
                Send(response);
            }

            var due = _responder.ResponseDueAt is { } responseAt && responseAt < _queries.DueAt ? responseAt : _queries.DueAt;
            Task waiting = receiving.WaitAsync(TimeSpan.FromMilliseconds(Math.Max(1, (due - Now).TotalMilliseconds)), _time);
            await waiting.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (receiving.IsCompleted && !_stop.IsCancellationRequested)
            {
                if (await receiving.ConfigureAwait(false) is var (length, source))
                {
                    OnReceived(buffer.AsSpan(0, length), source);
                }

                receiving = _socket.ReceiveAsync(buffer, _stop.Token);
            }
        }
    }

    private void OnReceived(ReadOnlySpan<byte> packet, IPAddress source)
    {
        if (!_rateLimiter.TryTake(source, Now))
        {
            return;
        }

        try
        {
            foreach (var found in _responder.Receive(packet, source))
            {
                _discovered(found);
            }
        }
        catch (DnsException e)
        {
            _logger.LogDebug("Ignored an invalid mDNS packet from {Source}: {Reason}", source, e.Message);
        }

        if (_responder.ResponseDueAt is not null)
        {
            _queries.OnQueryReceived(Now);
        }
    }

    private void Send(byte[] packet)
    {
        try
        {
            _socket.Send(packet);
        }
        catch (SocketException e)
        {
            _queries.OnSendFailed(Now);
            _logger.LogDebug("Failed to send an mDNS packet on {Interface}: {Reason}", Interface.Name, e.Message);
        }
    }
}
