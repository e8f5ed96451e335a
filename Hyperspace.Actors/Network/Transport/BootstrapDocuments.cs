using System.Text.Json;
using Hyperspace.Actors.Runtime.Models;
using Hyperspace.Contracts;
using Hyperspace.Libp2p.ContentRouting;
using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Actors.Network.Transport;

/// <summary>The usable content of a bootstrap source's response.</summary>
/// <param name="Peers">The peers that may be DHT servers.</param>
/// <param name="Routers">The base URLs of delegated routers that query the DHT.</param>
internal sealed record BootstrapDocument(IReadOnlyList<PeerAddresses> Peers, IReadOnlyList<Uri> Routers);

/// <summary>Reads the untrusted responses of IPFS's AutoConf and of its Delegated Routing V1 HTTP API. Invalid entries are skipped.</summary>
internal static class BootstrapDocuments
{
    public const int MaxPeers = 64;
    public const int MaxRouters = 2;
    private const int MaxAddresses = 4;
    private const int AutoConfSchema = 1;
    private const string Dht = "AminoDHT";

    /// <summary>Reads an AutoConf document. Returns null if it is invalid or has an unknown schema.</summary>
    public static BootstrapDocument? ReadAutoConf(byte[] json, AddressScope distance) => Read(json, root =>
        {
            var addresses = root.At("SystemRegistry").At(Dht).At("NativeConfig").At("Bootstrap").Items().Select(address => address.Text());
            var endpoints = root.At("DelegatedEndpoints") is { ValueKind: JsonValueKind.Object } listed ? listed.EnumerateObject().ToList() : [];
            var routers = endpoints
                .Where(endpoint => endpoint.Value.At("Systems").Items().Any(system => system.Text() == Dht))
                .Select(endpoint => ParseRouter(endpoint.Name, distance))
                .OfType<Uri>();
            return root.At("AutoConfSchema").Count() == AutoConfSchema ? new(ToPeers(addresses, distance), [.. routers.Take(MaxRouters)]) : null;
        });

    /// <summary>Reads a router's list of peers or providers. Returns null if it is invalid.</summary>
    public static BootstrapDocument? ReadRouting(byte[] json, AddressScope distance) => Read(json, root =>
        {
            var addresses =
                from record in root.At("Peers").Items().Concat(root.At("Providers").Items())
                let id = record.At("ID").Text()
                where id is { Length: <= Multiaddr.MaxLength }
                from address in record.At("Addrs").Items()
                select $"{address.Text()?.Split("/p2p/") switch { [var host] => host, [var host, var peer] when peer == id => host, _ => "" }}/p2p/{id}";
            return new(ToPeers(addresses, distance), []);
        });

    private static BootstrapDocument? Read(byte[] json, Func<JsonElement, BootstrapDocument?> read)
    {
        try
        {
            using var document = StrictJson.Parse(json);
            return document.RootElement.ValueKind == JsonValueKind.Object ? read(document.RootElement) : null;
        }
        catch (JsonException)
        {
            return null;
        }
    }

    private static Uri? ParseRouter(string text, AddressScope distance) =>
        Uri.TryCreate(text, UriKind.Absolute, out var url)
        && url is { UserInfo: "", Query: "", Fragment: "" }
        && (url.Scheme == Uri.UriSchemeHttps || (url.Scheme == Uri.UriSchemeHttp && distance == AddressScope.Loopback))
            ? url
            : null;

    private static List<PeerAddresses> ToPeers(IEnumerable<string?> addresses, AddressScope distance) =>
        [
            .. addresses
                .Select(text => text is { Length: <= Multiaddr.MaxLength } && Multiaddr.TryParse(text, out var address) ? address : null)
                .OfType<Multiaddr>()
                .Where(address => address is { PeerId: not null, IsRelayed: false } && HasDialableHost(address) && address.GetScope() >= distance)
                .GroupBy(address => address.PeerId!, address => address.WithoutPeer())
                .Take(MaxPeers)
                .Select(peer => new PeerAddresses(peer.Key, [.. peer.Distinct().Take(MaxAddresses)])),
        ];

    // A name reaches log messages, so it must be a plain host name.
    private static bool HasDialableHost(Multiaddr address) =>
        (address.GetValue("tcp") ?? address.GetValue("dnsaddr")) is not null
        && address.Components.All(part => (part.Value ?? "").All(c => char.IsAsciiLetterOrDigit(c) || c is '.' or '-' or ':'));
}
