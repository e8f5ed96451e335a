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
