using System.Net;

namespace Hyperspace.Libp2p.PortMapping;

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
