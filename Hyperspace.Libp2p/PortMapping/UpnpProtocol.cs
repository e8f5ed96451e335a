using System.Net;
using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Libp2p.PortMapping;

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
        var port = suggestedPort;
        var lease = PortMappingLimits.Lease;
        for (var requests = 1; ; requests++)
        {
            var response = await CallAsync(service, UpnpMessages.CreateAdd(service, local, port, lease), cancellationToken).ConfigureAwait(false);
            if (response.ErrorCode is null)
            {
                _service = service;
                return new PortLease(new IPEndPoint(external, port), PortMappingLimits.Lease);
            }

            var mayRetry = requests < PortMappingLimits.MaxUpnpRequests;
            switch (response.ErrorCode)
            {
                case ConflictInMappingEntry when mayRetry:
                    port = (port % IPEndPoint.MaxPort) + 1;
                    break;
                case SamePortValuesRequired when mayRetry:
                    port = local.Port;
                    break;
                case OnlyPermanentLeasesSupported when mayRetry:
                    lease = TimeSpan.Zero;
                    break;
                default:
                    throw new PortMappingException(PortMappingFailure.Refused, $"error {response.ErrorCode}");
            }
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

        if (candidates.Count == 0)
        {
            throw new PortMappingException(PortMappingFailure.Refused, "the device description has no port mapping service on the router");
        }

        var publicFirst = candidates.OrderByDescending(candidate => PublicAddress.IsPublic(candidate.External));
        var best = publicFirst.ThenBy(candidate => candidate.External.Equals(IPAddress.Any)).First();
        PortMappingException.ThrowIfNotPublic(best.External);
        return best;
    }

    private async Task<SoapResponse> CallAsync(UpnpService service, SoapRequest request, CancellationToken cancellationToken) =>
        UpnpMessages.ParseResponse(await gateway.RequestAsync(service.ControlUrl, request, cancellationToken).ConfigureAwait(false));
}
