using System.Globalization;
using System.Net;
using System.Net.Sockets;
using System.Text;
using System.Xml;

namespace Hyperspace.Libp2p.PortMapping;

/// <summary>A router's UPnP service that maps ports.</summary>
/// <param name="Type">The service type URN.</param>
/// <param name="ControlUrl">The URL that accepts SOAP requests.</param>
internal sealed record UpnpService(string Type, Uri ControlUrl);

/// <summary>A SOAP request.</summary>
/// <param name="Action">The value of the <c>SOAPAction</c> header.</param>
/// <param name="Body">The envelope in UTF-8.</param>
internal sealed record SoapRequest(string Action, byte[] Body);

/// <summary>A SOAP response.</summary>
/// <param name="ErrorCode">The UPnP error code, or null if the action succeeded.</param>
/// <param name="ExternalAddress">The external IPv4 address, or null if the response has none.</param>
internal sealed record SoapResponse(int? ErrorCode, IPAddress? ExternalAddress);

/// <summary>Builds and parses the messages of a UPnP Internet Gateway Device (IGD). URLs are accepted only if they point to the router itself.</summary>
internal static class UpnpMessages
{
    /// <summary>The router's SSDP port.</summary>
    public const int SsdpPort = 1900;

    private const string Location = "LOCATION:";

    private static readonly string[] ServiceTypes =
    [
        "urn:schemas-upnp-org:service:WANIPConnection:2",
        "urn:schemas-upnp-org:service:WANIPConnection:1",
        "urn:schemas-upnp-org:service:WANPPPConnection:1",
    ];

    /// <summary>
    /// Creates the SSDP search request. The request is sent directly to the router but uses the multicast format, because UPnP 1.0 defines no other format.
    /// </summary>
    public static byte[] CreateSearch() =>
        Encoding.ASCII.GetBytes(
            "M-SEARCH * HTTP/1.1\r\nHOST: 239.255.255.250:1900\r\nMAN: \"ssdp:discover\"\r\nMX: 1\r\n"
                + "ST: urn:schemas-upnp-org:device:InternetGatewayDevice:1\r\n\r\n"
        );

    /// <summary>Returns the description URL in a search response, or null if the packet has no URL on the router.</summary>
    public static Uri? ParseSearchResponse(ReadOnlySpan<byte> packet, IPAddress router)
    {
        if (!packet.StartsWith("HTTP/1.1 200"u8))
        {
            return null;
        }

        var lines = Encoding.ASCII.GetString(packet).Split('\n');
        var header = Array.Find(lines, line => line.StartsWith(Location, StringComparison.OrdinalIgnoreCase));
        return header is null ? null : ParseRouterUrl(header[Location.Length..].Trim(), router);
    }

    /// <summary>Returns the port mapping services in a device description.</summary>
    /// <exception cref="PortMappingException">The description is not valid XML or has a DTD.</exception>
    public static IReadOnlyList<UpnpService> ParseDescription(ReadOnlySpan<byte> xml, Uri location, IPAddress router)
    {
        var elements = ReadElements(xml);
        var baseUrl = ParseRouterUrl(elements.Find(e => e.Name == "URLBase").Text, router) ?? location;
        var services = new List<UpnpService>();
        (string? Type, string? Control) current = default;
        foreach (var (name, text) in elements)
        {
            current = name switch
            {
                "service" => default,
                "serviceType" => (text, current.Control),
                "controlURL" => (current.Type, text),
                _ => current,
            };
            if (current is ({ } type, { } control))
            {
                current = default;
                if (ServiceTypes.Contains(type) && Uri.TryCreate(baseUrl, control, out var url) && IsOnRouter(url, router))
                {
                    services.Add(new UpnpService(type, url));
                }
            }
        }

        return [.. services.Take(PortMappingLimits.MaxUpnpServices)];
    }

    /// <summary>Creates the request for the external address.</summary>
    public static SoapRequest CreateGetExternalAddress(UpnpService service) => CreateRequest(service, "GetExternalIPAddress");

    /// <summary>Creates the request that adds or renews a mapping. A zero lease requests a permanent mapping.</summary>
    public static SoapRequest CreateAdd(UpnpService service, IPEndPoint local, int externalPort, TimeSpan lease) =>
        CreateRequest(
            service,
            "AddPortMapping",
            ("RemoteHost", ""),
            ("ExternalPort", externalPort),
            ("Protocol", "TCP"),
            ("InternalPort", local.Port),
            ("InternalClient", local.Address),
            ("Enabled", 1),
            ("PortMappingDescription", "libp2p"),
            ("LeaseDuration", (int)lease.TotalSeconds)
        );

    /// <summary>Creates the request that deletes a mapping.</summary>
    public static SoapRequest CreateDelete(UpnpService service, int externalPort) =>
        CreateRequest(service, "DeletePortMapping", ("RemoteHost", ""), ("ExternalPort", externalPort), ("Protocol", "TCP"));

    /// <summary>Parses a SOAP response or fault.</summary>
    /// <exception cref="PortMappingException">The body is not a SOAP response or fault, or has a DTD.</exception>
    public static SoapResponse ParseResponse(ReadOnlySpan<byte> xml)
    {
        var elements = ReadElements(xml);
        if (int.TryParse(elements.Find(e => e.Name == "errorCode").Text, NumberStyles.None, CultureInfo.InvariantCulture, out var code))
        {
            return new SoapResponse(code, null);
        }

        var text = elements.Find(e => e.Name == "NewExternalIPAddress").Text;
        if (!elements.Exists(e => e.Name.EndsWith("Response", StringComparison.Ordinal)))
        {
            throw new PortMappingException(PortMappingFailure.Refused, "invalid SOAP response");
        }

        return new SoapResponse(null, IPAddress.TryParse(text, out var ip) && ip.AddressFamily == AddressFamily.InterNetwork ? ip : null);
    }

    private static Uri? ParseRouterUrl(string? text, IPAddress router) =>
        Uri.TryCreate(text, UriKind.Absolute, out var url) && IsOnRouter(url, router) ? url : null;

    private static bool IsOnRouter(Uri url, IPAddress router) => url is { Scheme: "http", UserInfo: "" } && url.Host == router.ToString();

    private static SoapRequest CreateRequest(UpnpService service, string action, params (string Name, object Value)[] arguments) =>
        new(
            $"\"{service.Type}#{action}\"",
            Encoding.UTF8.GetBytes(
                "<?xml version=\"1.0\"?>\r\n<s:Envelope xmlns:s=\"http://schemas.xmlsoap.org/soap/envelope/\" "
                    + $"s:encodingStyle=\"http://schemas.xmlsoap.org/soap/encoding/\"><s:Body><u:{action} xmlns:u=\"{service.Type}\">"
                    + string.Concat(arguments.Select(a => string.Create(CultureInfo.InvariantCulture, $"<New{a.Name}>{a.Value}</New{a.Name}>")))
                    + $"</u:{action}></s:Body></s:Envelope>\r\n"
            )
        );

    /// <summary>Lists the elements in document order, each with its text. A flat list avoids recursion over untrusted nesting.</summary>
    private static List<(string Name, string Text)> ReadElements(ReadOnlySpan<byte> xml)
    {
        var elements = new List<(string Name, string Text)>();
        try
        {
            using var text = new StringReader(Encoding.UTF8.GetString(xml).Trim('\uFEFF', '\0', ' ', '\r', '\n'));
            using var reader = XmlReader.Create(text, new XmlReaderSettings { DtdProcessing = DtdProcessing.Prohibit, XmlResolver = null });
            while (reader.Read())
            {
                if (reader.NodeType == XmlNodeType.Element)
                {
                    elements.Add((reader.LocalName, ""));
                }
                else if (reader.NodeType is XmlNodeType.Text or XmlNodeType.CDATA)
                {
                    elements[^1] = (elements[^1].Name, reader.Value.Trim());
                }
            }
        }
        catch (XmlException e)
        {
            throw new PortMappingException(PortMappingFailure.Refused, "invalid XML", e);
        }

        return elements;
    }
}
