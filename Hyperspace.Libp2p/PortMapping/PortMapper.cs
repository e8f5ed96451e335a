using System.Buffers.Binary;
using System.Net;
using System.Security.Cryptography;

namespace Hyperspace.Libp2p.PortMapping;

/// <summary>The result of an attempt to create or renew a mapping.</summary>
/// <param name="External">The mapped public endpoint, or null if the attempt failed.</param>
/// <param name="Detail">A phrase for the connectivity report.</param>
/// <param name="RefreshAfter">The time until the next attempt.</param>
internal sealed record MappingOutcome(IPEndPoint? External, string Detail, TimeSpan RefreshAfter);

/// <summary>Maintains the mapping of one local port at one router, with the first protocol that works. Has no timers and is not thread-safe.</summary>
internal sealed class PortMapper
{
    // Below the ports that operating systems assign to outbound connections.
    private const int FirstPort = 20_000;
    private const int PortCount = 12_000;
    private static readonly TimeSpan MinRenewalInterval = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan InitialBackoff = TimeSpan.FromSeconds(15);

    private readonly IMappingProtocol[] _protocols;
    private readonly int _preferredPort;
    private (IMappingProtocol Protocol, int ExternalPort)? _granted;
    private TimeSpan _backoff = InitialBackoff;

    /// <summary>Creates the mapper. No request is sent until <see cref="RefreshAsync"/> is called.</summary>
    /// <param name="gateway">The channel to the router.</param>
    /// <param name="port">The local TCP port.</param>
    /// <param name="peer">The local peer's id, which determines the external port.</param>
    /// <param name="nonce">The random PCP nonce.</param>
    public PortMapper(IGatewayChannel gateway, int port, PeerId peer, byte[] nonce)
    {
        Route = gateway.Route;
        Port = port;
        var local = new IPEndPoint(Route.Local, port);
        _protocols = [new PcpProtocol(gateway, local, nonce), new NatPmpProtocol(gateway, local), new UpnpProtocol(gateway, local)];

        // The port is stable across restarts and differs between peers behind one router. It is not the listen port, which hole punching uses.
        var derived = FirstPort + (int)(BinaryPrimitives.ReadUInt32BigEndian(SHA256.HashData(peer.Bytes.Span)) % PortCount);
        _preferredPort = derived == port ? derived + 1 : derived;
    }

    /// <summary>The route to the router.</summary>
    public GatewayRoute Route { get; }

    /// <summary>The local TCP port.</summary>
    public int Port { get; }

    /// <summary>Restarts the backoff after a network change.</summary>
    public void ResetBackoff() => _backoff = InitialBackoff;

    /// <summary>Creates or renews the mapping. The protocol that worked last is tried first.</summary>
    public async Task<MappingOutcome> RefreshAsync(CancellationToken cancellationToken)
    {
        var refusals = new List<string>();
        foreach (var protocol in _protocols.OrderByDescending(p => p == _granted?.Protocol))
        {
            try
            {
                var lease = await protocol.MapAsync(_granted?.ExternalPort ?? _preferredPort, cancellationToken).ConfigureAwait(false);
                _granted = (protocol, lease.External.Port);
                ResetBackoff();
                var renewal = Math.Clamp(lease.Lifetime.Ticks / 2, MinRenewalInterval.Ticks, PortMappingLimits.MaxRenewalInterval.Ticks);
                return new MappingOutcome(lease.External, $"{lease.External} is forwarded to port {Port} ({protocol.Name})", TimeSpan.FromTicks(renewal));
            }
            catch (PortMappingException e) when (e.Failure == PortMappingFailure.NoPublicAddress)
            {
                return Fail(e.Message);
            }
            catch (PortMappingException e)
            {
                if (e.Failure == PortMappingFailure.Refused)
                {
                    refusals.Add($"{protocol.Name}: {e.Message}");
                }
            }
        }

        return Fail(
            refusals.Count == 0
                ? $"the router {Route.Router} does not respond to PCP, NAT-PMP or UPnP"
                : $"the router {Route.Router} did not map port {Port} ({string.Join("; ", refusals)})"
        );
    }

    /// <summary>Deletes the last mapping that the router granted, if any.</summary>
    /// <exception cref="PortMappingException">The router is unreachable.</exception>
    public Task DeleteAsync(CancellationToken cancellationToken) =>
        _granted is var (protocol, port) ? protocol.DeleteAsync(port, cancellationToken) : Task.CompletedTask;

    private MappingOutcome Fail(string detail)
    {
        var delay = _backoff;
        _backoff = ExponentialBackoff.GetNext(_backoff, PortMappingLimits.MaxBackoff);
        return new MappingOutcome(null, detail, delay);
    }
}
