using System.Security.Cryptography;
using System.Text;
using System.Text.Unicode;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.ContentRouting;

namespace Hyperspace.Benchmarks.Net;

/// <summary>
/// Implements the DHT commands of the bare peer. A record key is given as text or base64. A provider key is a SHA-256 multihash. A command can supply
/// that multihash in base64, or supply text to be hashed.
/// </summary>
internal sealed class NetDhtCommands(IContentRouting routing)
{
    private const int DefaultProviders = 20;
    private const int MaxProviders = 1000;
    private const int MultihashLength = 34;
    private static readonly byte[] Sha256Prefix = [0x12, 0x20];

    public async Task<NetReply> PutAsync(NetRequest request, CancellationToken cancellationToken)
    {
        var value = request.ValueBase64
            ?? Encoding.UTF8.GetBytes(request.Value ?? throw new NetRequestException("value: either value or valueBase64 is required."));
        var start = RealTime.Clock.GetTimestamp();
        var stored = await routing.PutValueAsync(GetKey(request), value, cancellationToken);
        return new StoredReply(stored, RealTime.Clock.GetElapsedTime(start).TotalMilliseconds);
    }

    public async Task<NetReply> GetAsync(NetRequest request, CancellationToken cancellationToken)
    {
        var start = RealTime.Clock.GetTimestamp();
        var value = await routing.GetValueAsync(GetKey(request), cancellationToken);
        var milliseconds = RealTime.Clock.GetElapsedTime(start).TotalMilliseconds;
        return value switch
        {
            null => new ValueReply(false, null, milliseconds, null),
            { } text when Utf8.IsValid(text.Span) => new ValueReply(true, Encoding.UTF8.GetString(text.Span), milliseconds, null),
            { } bytes => new ValueReply(true, null, milliseconds, bytes.ToArray()),
        };
    }

    public async Task<NetReply> ProvideAsync(NetRequest request, CancellationToken cancellationToken)
    {
        var start = RealTime.Clock.GetTimestamp();
        var stored = await routing.ProvideAsync(GetMultihash(request), cancellationToken);
        return new StoredReply(stored, RealTime.Clock.GetElapsedTime(start).TotalMilliseconds);
    }

    public async Task<NetReply> FindProvidersAsync(NetRequest request, CancellationToken cancellationToken)
    {
        var providers = new List<AddressesLine>();
        await foreach (
            var provider in routing.FindProvidersAsync(
                GetMultihash(request),
                NetCommandDispatcher.RequireInRange(request.Limit, "limit", DefaultProviders, 1, MaxProviders),
                cancellationToken
            )
        )
        {
            providers.Add(new AddressesLine(provider.Peer.ToString(), [.. provider.Addresses.Select(a => a.ToString())]));
        }

        return new ProvidersReply(providers);
    }

    public async Task<NetReply> FindPeerAsync(NetRequest request, CancellationToken cancellationToken)
    {
        var peer = NetCommandDispatcher.RequirePeerId(request);
        var found = await routing.FindPeerAsync(peer, cancellationToken);
        return new FoundPeerReply(found is not null, peer.ToString(), [.. found?.Addresses.Select(a => a.ToString()) ?? []]);
    }

    private static byte[] GetKey(NetRequest request) => request.KeyBase64 ?? Encoding.UTF8.GetBytes(NetCommandDispatcher.Require(request.Key, "key"));

    private static byte[] GetMultihash(NetRequest request)
    {
        if (request.KeyBase64 is not { } multihash)
        {
            return [.. Sha256Prefix, .. SHA256.HashData(GetKey(request))];
        }

        if (multihash.Length == MultihashLength && multihash.AsSpan().StartsWith(Sha256Prefix))
        {
            return multihash;
        }

        throw new NetRequestException("keyBase64: expected a SHA-256 multihash (34 bytes starting with 0x12 0x20). To use text, pass it as key.");
    }
}
