using System.Buffers.Binary;
using System.Collections.Concurrent;
using System.Globalization;
using System.Net;
using System.Text;
using System.Xml.Linq;
using Hyperspace.Libp2p.PortMapping;

namespace Hyperspace.Tests.Libp2p.PortMapping;

/// <summary>An in-memory router that speaks one protocol: "PCP", "NAT-PMP", "UPnP" or none.</summary>
internal sealed class FakeGateway(string protocol) : IGatewayChannel
{
    private TaskCompletionSource _announcement = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public GatewayRoute Route { get; init; } = new(IPAddress.Loopback, IPAddress.Parse("192.168.1.1"), 1);

    public string Protocol { get; set; } = protocol;

    public IPAddress External { get; set; } = IPAddress.Parse("11.1.0.2");

    public uint GrantedSeconds { get; init; } = 1200;

    /// <summary>Returns the error code for an AddPortMapping request with an external port and a lease, or null.</summary>
    public Func<int, int, int?> UpnpError { get; init; } = (_, _) => null;

    /// <summary>The internal port for each external port.</summary>
    public ConcurrentDictionary<int, int> Mappings { get; } = [];

    public void Restart()
    {
        Mappings.Clear();
        _announcement.SetResult();
    }

    public async Task WaitForAnnouncementAsync(CancellationToken cancellationToken)
    {
        await _announcement.Task.WaitAsync(cancellationToken);
        _announcement = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
    }

    public Task<T> ExchangeAsync<T>(int port, byte[] request, Func<byte[], T?> parse, CancellationToken cancellationToken)
        where T : class =>
        Respond(port, request) is { } packet && parse(packet) is { } response
            ? Task.FromResult(response)
            : throw new PortMappingException(PortMappingFailure.Unsupported, "no response");

    public void Send(int port, byte[] request) => Respond(port, request);

    public Task<byte[]> RequestAsync(Uri url, SoapRequest? soap, CancellationToken cancellationToken) =>
        Task.FromResult(Encoding.UTF8.GetBytes(soap is null ? Describe("/control") : Execute(XDocument.Parse(Encoding.UTF8.GetString(soap.Body)))));

    public static string Describe(string controlUrl) =>
        $"<root><service><serviceType>urn:schemas-upnp-org:service:WANIPConnection:1</serviceType><controlURL>{controlUrl}</controlURL></service></root>";

    private byte[]? Respond(int port, byte[] request)
    {
        switch (Protocol, port, request)
        {
            case ("PCP", 5351, [2, 1, ..]):
                byte[] map = [2, 0x81, .. request[2..44], .. External.MapToIPv6().GetAddressBytes()];
                Grant(map.AsSpan(40), map.AsSpan(4));
                return map;
            case ("NAT-PMP", 5351, [2, ..]):
                return [0, 0x81, 0, 1, 0, 0, 0, 0];
            case ("NAT-PMP", 5351, [0, 0]):
                return [0, 0x80, 0, 0, 0, 0, 0, 0, .. External.GetAddressBytes()];
            case ("NAT-PMP", 5351, [0, 2, ..]):
                byte[] mapping = [0, 0x82, 0, 0, 0, 0, 0, 0, .. request[4..]];
                Grant(mapping.AsSpan(8), mapping.AsSpan(12));
                return mapping;
            case ("UPnP", 1900, _):
                return Encoding.ASCII.GetBytes($"HTTP/1.1 200 OK\r\nLocation: http://{Route.Router}:5000/root.xml\r\n\r\n");
            default:
                return null;
        }
    }

    private void Grant(Span<byte> ports, Span<byte> lifetime)
    {
        (int local, int external) = (BinaryPrimitives.ReadUInt16BigEndian(ports), BinaryPrimitives.ReadUInt16BigEndian(ports[2..]));
        if (BinaryPrimitives.ReadUInt32BigEndian(lifetime) == 0)
        {
            Mappings.TryRemove(Mappings.Single(m => m.Value == local));
            return;
        }

        while (Mappings.GetOrAdd(external, local) != local)
        {
            external++;
        }

        BinaryPrimitives.WriteUInt16BigEndian(ports[2..], (ushort)external);
        BinaryPrimitives.WriteUInt32BigEndian(lifetime, GrantedSeconds);
    }

    private string Execute(XDocument envelope)
    {
        var action = envelope.Root!.Elements().Single().Elements().Single();
        int Argument(string name) => int.Parse(action.Element(name)!.Value, CultureInfo.InvariantCulture);
        int? error = null;
        if (action.Name.LocalName == "DeletePortMapping")
        {
            Mappings.TryRemove(Argument("NewExternalPort"), out _);
        }
        else if (action.Name.LocalName == "AddPortMapping")
        {
            var (external, local) = (Argument("NewExternalPort"), Argument("NewInternalPort"));
            error = UpnpError(external, Argument("NewLeaseDuration")) ?? (Mappings.GetOrAdd(external, local) == local ? null : 718);
        }

        return error is null
            ? $"<AnyResponse><NewExternalIPAddress>{External}</NewExternalIPAddress></AnyResponse>"
            : $"<Fault><errorCode>{error}</errorCode></Fault>";
    }
}
