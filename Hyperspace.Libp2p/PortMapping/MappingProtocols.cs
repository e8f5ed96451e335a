using System.Net;
using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Libp2p.PortMapping;

/// <summary>Maps one local TCP port at one router with one protocol.</summary>
internal interface IMappingProtocol
{
    /// <summary>The protocol's name.</summary>
    string Name { get; }

    /// <summary>Creates or renews the mapping. The granted port can differ from the suggested port.</summary>
    /// <exception cref="PortMappingException">The router granted no mapping on a public address.</exception>
    Task<PortLease> MapAsync(int suggestedPort, CancellationToken cancellationToken);

    /// <summary>Deletes the mapping.</summary>
    /// <exception cref="PortMappingException">The router is unreachable.</exception>
    Task DeleteAsync(int externalPort, CancellationToken cancellationToken);
}

/// <summary>The Port Control Protocol. The router accepts renewals and the deletion only with the nonce of the first request.</summary>
internal sealed class PcpProtocol(IGatewayChannel gateway, IPEndPoint local, byte[] nonce) : IMappingProtocol
{
    public string Name => "PCP";

    public async Task<PortLease> MapAsync(int suggestedPort, CancellationToken cancellationToken)
    {
        var request = PcpMessages.CreatePcpRequest(local, nonce, suggestedPort, PortMappingLimits.Lease);
        var lease = await gateway
            .ExchangeAsync(PcpMessages.ServerPort, request, packet => PcpMessages.ParsePcpResponse(packet, nonce, local.Port), cancellationToken)
            .ConfigureAwait(false);
        try
        {
            PortMappingException.ThrowIfNotPublic(lease.External.Address);
            return lease;
        }
        catch (PortMappingException)
        {
            // PCP reveals the external address only after it has created the mapping.
            await DeleteAsync(lease.External.Port, cancellationToken).ConfigureAwait(false);
            throw;
        }
    }

    public Task DeleteAsync(int externalPort, CancellationToken cancellationToken)
    {
        gateway.Send(PcpMessages.ServerPort, PcpMessages.CreatePcpRequest(local, nonce, 0, TimeSpan.Zero));
        return Task.CompletedTask;
    }
}

/// <summary>The NAT Port Mapping Protocol.</summary>
internal sealed class NatPmpProtocol(IGatewayChannel gateway, IPEndPoint local) : IMappingProtocol
{
    public string Name => "NAT-PMP";

    public async Task<PortLease> MapAsync(int suggestedPort, CancellationToken cancellationToken)
    {
        var external = await gateway
            .ExchangeAsync(PcpMessages.ServerPort, PcpMessages.CreatePmpAddressRequest(), packet => PcpMessages.ParsePmpAddress(packet), cancellationToken)
            .ConfigureAwait(false);
        PortMappingException.ThrowIfNotPublic(external);
        var request = PcpMessages.CreatePmpRequest(local.Port, suggestedPort, PortMappingLimits.Lease);
        return await gateway
            .ExchangeAsync(PcpMessages.ServerPort, request, packet => PcpMessages.ParsePmpResponse(packet, external, local.Port), cancellationToken)
            .ConfigureAwait(false);
    }

    public Task DeleteAsync(int externalPort, CancellationToken cancellationToken)
    {
        gateway.Send(PcpMessages.ServerPort, PcpMessages.CreatePmpRequest(local.Port, 0, TimeSpan.Zero));
        return Task.CompletedTask;
    }
}

/// <summary>The UPnP Internet Gateway Device protocol, versions 1 and 2.</summary>
internal sealed class UpnpProtocol(IGatewayChannel gateway, IPEndPoint local) : IMappingProtocol
{
    private const int ConflictInMappingEntry = 718;
    private const int SamePortValuesRequired = 724;
    private const int OnlyPermanentLeasesSupported = 725;

    private UpnpService? _service;

    public string Name => "UPnP";

    public async Task<PortLease> MapAsync(int suggestedPort, CancellationToken cancellationToken)
    {
        // The description is read for every renewal, because many routers choose a new HTTP port when they restart.
        var (service, external) = await FindServiceAsync(cancellationToken).ConfigureAwait(false);
        var (port, lease) = (suggestedPort, PortMappingLimits.Lease);
        for (var requests = 1; ; requests++)
        {
            var response = await CallAsync(service, UpnpMessages.CreateAdd(service, local, port, lease), cancellationToken).ConfigureAwait(false);
            if (response.ErrorCode is null)
            {
                _service = service;
                return new PortLease(new IPEndPoint(external, port), PortMappingLimits.Lease);
            }

            (port, lease) = (response.ErrorCode, requests < PortMappingLimits.MaxUpnpRequests) switch
            {
                (ConflictInMappingEntry, true) => ((port % IPEndPoint.MaxPort) + 1, lease),
                (SamePortValuesRequired, true) => (local.Port, lease),
                (OnlyPermanentLeasesSupported, true) => (port, TimeSpan.Zero),
                _ => throw new PortMappingException(PortMappingFailure.Refused, $"error {response.ErrorCode}"),
            };
        }
    }

    public Task DeleteAsync(int externalPort, CancellationToken cancellationToken) =>
        _service is { } service ? CallAsync(service, UpnpMessages.CreateDelete(service, externalPort), cancellationToken) : Task.CompletedTask;

    /// <summary>Returns the service that has a public address. A DSL router also lists services for connections that are not in use.</summary>
    private async Task<(UpnpService Service, IPAddress External)> FindServiceAsync(CancellationToken cancellationToken)
    {
        var router = gateway.Route.Router;
        var location = await gateway
            .ExchangeAsync(UpnpMessages.SsdpPort, UpnpMessages.CreateSearch(), packet => UpnpMessages.ParseSearchResponse(packet, router), cancellationToken)
            .ConfigureAwait(false);
        var description = await gateway.RequestAsync(location, null, cancellationToken).ConfigureAwait(false);
        var candidates = new List<(UpnpService Service, IPAddress External)>();
        foreach (var service in UpnpMessages.ParseDescription(description, location, router))
        {
            var response = await CallAsync(service, UpnpMessages.CreateGetExternalAddress(service), cancellationToken).ConfigureAwait(false);
            candidates.Add((service, response.ExternalAddress ?? IPAddress.Any));
        }

        var best =
            candidates.Count > 0
                ? candidates.MaxBy(c => (PublicAddress.IsPublic(c.External), !c.External.Equals(IPAddress.Any)))
                : throw new PortMappingException(PortMappingFailure.Refused, "the device description has no port mapping service on the router");
        PortMappingException.ThrowIfNotPublic(best.External);
        return best;
    }

    private async Task<SoapResponse> CallAsync(UpnpService service, SoapRequest request, CancellationToken cancellationToken) =>
        UpnpMessages.ParseResponse(await gateway.RequestAsync(service.ControlUrl, request, cancellationToken).ConfigureAwait(false));
}
