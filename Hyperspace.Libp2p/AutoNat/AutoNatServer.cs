using System.Net;
using Hyperspace.Libp2p.AutoNat.Wire;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Switch;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace Hyperspace.Libp2p.AutoNat;

/// <summary>
/// The AutoNAT server (libp2p/specs autonat). It dials a peer back only at the IP address that the peer's request came from. Requests are rate-limited so that
/// the server cannot be used for port scanning.
/// </summary>
public sealed class AutoNatServer
{
    private const int MaxRateKeys = 8192;

    private readonly Lock _gate = new();
    private readonly Libp2pSwitch _switch;
    private readonly AutoNatOptions _options;
    private readonly TimeProvider _time;
    private readonly ILogger _logger;
    private readonly KeyedRateLimiter<IPAddress> _perIpLimiter;
    private readonly KeyedRateLimiter<int> _globalLimiter;

    /// <summary>Creates the server and registers its protocol handler on <paramref name="peers"/>.</summary>
    public AutoNatServer(Libp2pSwitch peers, AutoNatOptions? options = null, TimeProvider? time = null, ILogger<AutoNatServer>? logger = null)
    {
        ArgumentNullException.ThrowIfNull(peers);
        _switch = peers;
        _options = options ?? new AutoNatOptions();
        _time = time ?? peers.TimeProvider;
        _logger = logger ?? NullLogger<AutoNatServer>.Instance;
        _perIpLimiter = new KeyedRateLimiter<IPAddress>(_options.RequestsPerMinutePerIp, MaxRateKeys);
        _globalLimiter = new KeyedRateLimiter<int>(AutoNatLimits.RequestsPerMinute, 1);
        peers.Handle(AutoNatMessages.Protocol, ServeAsync, AutoNatLimits.MaxInboundStreams, runOnLimited: false);
    }

    /// <summary>Raised for each response to a dial-back request. Handlers run on a background thread.</summary>
    public event Action<PeerId, DialBackStatus>? Responded;

    private async Task ServeAsync(IPeerStream stream, CancellationToken cancellationToken)
    {
        using var timeout = new TimedCancellation(_options.RequestTimeout, _time, cancellationToken);
        Message response;
        try
        {
            var request = await AutoNatMessages.ReadAsync(stream, timeout.Token).ConfigureAwait(false);
            response = await HandleRequestAsync((PeerStream)stream, request, timeout.Token).ConfigureAwait(false);
        }
        catch (AutoNatException e)
        {
            response = AutoNatMessages.CreateResponse(DialBackStatus.BadRequest, e.Message);
        }

        Responded?.Invoke(stream.RemotePeer, (DialBackStatus)response.DialResponse.Status);
        await stream.WriteAsync(response.ToLengthPrefixed(), timeout.Token).ConfigureAwait(false);
    }

    private async Task<Message> HandleRequestAsync(PeerStream stream, Message request, CancellationToken cancellationToken)
    {
        var peer = stream.RemotePeer;
        if (request is not { Type: Message.Types.MessageType.Dial, Dial.Peer: { HasId: true } peerInfo } || !peerInfo.Id.Span.SequenceEqual(peer.Bytes.Span))
        {
            return AutoNatMessages.CreateResponse(DialBackStatus.BadRequest, "expected a Dial message with the sender's peer id");
        }

        if (stream.Connection.Meter.Budget.State.IsServingPaused)
        {
            return AutoNatMessages.CreateResponse(DialBackStatus.DialRefused, "the cap on background traffic is reached");
        }

        var observed = stream.Connection.RemoteAddress;
        if (observed.IsRelayed || IpGroup.GetIpAddress(observed) is not { } ip)
        {
            return AutoNatMessages.CreateResponse(DialBackStatus.DialRefused, "dial-back is not available over a relayed connection");
        }

        var addresses = AutoNatMessages.SelectDialBackAddresses(peerInfo.Addrs, ip, _options);
        if (addresses.Count == 0)
        {
            return AutoNatMessages.CreateResponse(DialBackStatus.DialRefused, "no dialable addresses");
        }

        lock (_gate)
        {
            var now = _time.GetUtcNow();
            if (!_perIpLimiter.TryTake(IpGroup.From(observed)!, now) || !_globalLimiter.TryTake(0, now))
            {
                return AutoNatMessages.CreateResponse(DialBackStatus.DialRefused, "too many requests");
            }
        }

        foreach (var address in addresses)
        {
            if (await TryDialBackAsync(address, peer, cancellationToken).ConfigureAwait(false))
            {
                return AutoNatMessages.CreateResponse(DialBackStatus.Ok, address: address);
            }
        }

        return AutoNatMessages.CreateResponse(DialBackStatus.DialError, "dial failed for all addresses");
    }

    private async Task<bool> TryDialBackAsync(Multiaddr address, PeerId peer, CancellationToken cancellationToken)
    {
        using var timeout = new TimedCancellation(_options.DialTimeout, _time, cancellationToken);
        try
        {
            await _switch.ProbeAsync(address, peer, timeout.Token).ConfigureAwait(false);
            return true;
        }
        catch (Exception e) when (e is IOException || (e is OperationCanceledException && timeout.TimedOut))
        {
            _logger.LogDebug("AutoNAT dial-back to {Peer} at {Address} failed: {Reason}", peer, address, e.Message);
            return false;
        }
    }
}
