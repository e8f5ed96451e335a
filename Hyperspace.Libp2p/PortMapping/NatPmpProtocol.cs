using System.Net;

namespace Hyperspace.Libp2p.PortMapping;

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
