using Hyperspace.Host.Api.JsonRpc.Contract;
using Hyperspace.Libp2p;

namespace Hyperspace.Host.Api.Methods;

/// <summary>Peers that requests name.</summary>
internal static class Peers
{
    /// <summary>The peer's id, however it is written: it is known by one spelling.</summary>
    /// <param name="text">What the request has.</param>
    /// <param name="parameter">Where.</param>
    /// <exception cref="JsonRpcException">It is no peer id.</exception>
    public static string Named(string text, string parameter) =>
        PeerId.TryParse(text, out var peer)
            ? peer.ToString()
            : throw JsonRpcException.BadParams($"'{parameter}' must be a peer id, as 12D3KooW…; node.peers gives them.");
}
