namespace Hyperspace.Libp2p.PortMapping;

/// <summary>Resource limits for port mapping. The router's responses are untrusted.</summary>
public static class PortMappingLimits
{
    /// <summary>The maximum size of a UDP response, in bytes.</summary>
    public const int MaxDatagramBytes = 2048;

    /// <summary>The maximum size of a UPnP device description or SOAP response, in bytes.</summary>
    public const int MaxBodyBytes = 64 * 1024;

    /// <summary>The maximum number of UPnP mapping requests per attempt. A request is repeated with another port or lease if the router requires it.</summary>
    public const int MaxUpnpRequests = 6;

    /// <summary>The maximum number of a device's UPnP connection services that are tried.</summary>
    public const int MaxUpnpServices = 4;

    /// <summary>The requested lifetime of a mapping. A crashed peer's mapping expires after this time.</summary>
    public static readonly TimeSpan Lease = TimeSpan.FromMinutes(20);

    /// <summary>The maximum time between renewals. A renewal also restores a mapping that the router lost without an announcement.</summary>
    public static readonly TimeSpan MaxRenewalInterval = TimeSpan.FromMinutes(2);

    /// <summary>The maximum time between attempts while port mapping fails.</summary>
    public static readonly TimeSpan MaxBackoff = TimeSpan.FromMinutes(30);

    /// <summary>The maximum time that shutdown waits for the router to delete a UPnP mapping.</summary>
    public static readonly TimeSpan DeleteTimeout = TimeSpan.FromMilliseconds(300);
}
