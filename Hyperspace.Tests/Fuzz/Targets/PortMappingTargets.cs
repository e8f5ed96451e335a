using System.Net;
using Hyperspace.Fuzz.Engine;
using Hyperspace.Libp2p.PortMapping;

namespace Hyperspace.Fuzz;

/// <summary>Fuzzes the router's responses to PCP, NAT-PMP and UPnP requests. The first byte of an input selects the decoder.</summary>
internal static class PortMappingTargets
{
    private const int Port = 7421;
    private static readonly byte[] Nonce = new byte[PcpMessages.NonceLength];
    private static readonly IPAddress Router = IPAddress.Parse("192.168.1.1");
    private static readonly Uri Location = new("http://192.168.1.1:5000/root.xml");

    public static FuzzTarget CreatePcp() => new("pcp", RunPcp, PcpSeeds) { IsExpectedException = e => e is PortMappingException, MaxLength = 128 };

    public static FuzzTarget CreateUpnp() =>
        new("upnp", RunUpnp, UpnpSeeds)
        {
            IsExpectedException = e => e is PortMappingException,

            // The XML reader allocates a node for each level of nesting and for each attribute.
            AllocationPerByte = 256,
            Dictionary =
            [
                "<service>"u8.ToArray(),
                "</service>"u8.ToArray(),
                "<!DOCTYPE a [<!ENTITY b 'c'>]>"u8.ToArray(),
                "<![CDATA[]]>"u8.ToArray(),
                "&#x40;"u8.ToArray(),
                "http://192.168.1.1"u8.ToArray(),
                "//10.0.0.1/"u8.ToArray(),
                "@"u8.ToArray(),
            ],
        };

    private static void RunPcp(ReadOnlySpan<byte> input)
    {
        var reader = new InputReader(input);
        var decoder = reader.ReadByte() % 3;
        _ = PcpMessages.IsAnnouncement(reader.Rest);
        if (decoder == 2)
        {
            Invariant.Assert(PcpMessages.ParsePmpAddress(reader.Rest) is not { } ip || ip.AddressFamily == Router.AddressFamily, "The address is not IPv4.");
            return;
        }

        var lease = decoder == 0 ? PcpMessages.ParsePcpResponse(reader.Rest, Nonce, Port) : PcpMessages.ParsePmpResponse(reader.Rest, Router, Port);
        Invariant.Assert(
            lease is null || (lease.External.Port > 0 && lease.Lifetime > TimeSpan.Zero && lease.External.AddressFamily == Router.AddressFamily),
            "The lease has no port, no lifetime or no IPv4 address."
        );
    }

    private static void RunUpnp(ReadOnlySpan<byte> input)
    {
        var reader = new InputReader(input);
        switch (reader.ReadByte() % 3)
        {
            case 0:
                Invariant.Assert(UpnpMessages.ParseSearchResponse(reader.Rest, Router) is not { } url || IsOnRouter(url), "The location is on another host.");
                break;
            case 1:
                var services = UpnpMessages.ParseDescription(reader.Rest, Location, Router);
                Invariant.Assert(services.Count <= PortMappingLimits.MaxUpnpServices, "The number of services exceeds the limit.");
                Invariant.Assert(services.All(s => IsOnRouter(s.ControlUrl)), "A control URL is on another host.");
                break;
            default:
                var address = UpnpMessages.ParseResponse(reader.Rest).ExternalAddress;
                Invariant.Assert(address is null || address.AddressFamily == Router.AddressFamily, "The address is not IPv4.");
                break;
        }
    }

    // HttpClient connects to IdnHost and requests PathAndQuery.
    private static bool IsOnRouter(Uri url) => url is { Scheme: "http", IdnHost: "192.168.1.1", PathAndQuery: ['/', ..] };

    private static IEnumerable<byte[]> PcpSeeds()
    {
        var granted = PcpMessages.CreatePcpRequest(new IPEndPoint(Router, Port), Nonce, 20_000, PortMappingLimits.Lease);
        granted[1] |= 0x80;
        yield return [0, .. granted];
        yield return Convert.FromHexString("01" + "00820000000000071cfd4e20000004b0");
        yield return Convert.FromHexString("02" + "00800000000000070b010002");
    }

    private static IEnumerable<byte[]> UpnpSeeds()
    {
        yield return [0, .. "HTTP/1.1 200 OK\r\nLocation: http://192.168.1.1:5000/root.xml\r\n\r\n"u8];
        yield return
        [
            1,
            .. "<root><URLBase>http://192.168.1.1:80/</URLBase><service><serviceType>urn:schemas-upnp-org:service:WANIPConnection:1</serviceType>"u8,
            .. "<controlURL>/ctl</controlURL></service></root>"u8,
        ];
        yield return [2, .. "<u:AResponse xmlns:u='u'><NewExternalIPAddress>11.1.0.2</NewExternalIPAddress></u:AResponse>"u8];
        yield return [2, .. "<Fault><errorCode>718</errorCode></Fault>"u8];
    }
}
