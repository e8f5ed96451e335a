using Hyperspace.Host.Api.JsonRpc.Contract;
using Hyperspace.Libp2p;

namespace Hyperspace.Host.Api.Methods;

/// <summary>Validates peer ids in API requests.</summary>
internal static class PeerIdParameter
{
    /// <summary>Parses a peer id in any supported encoding and returns its canonical form.</summary>
    /// <param name="text">The value from the request.</param>
    /// <param name="parameter">The parameter's name, for the error message.</param>
    /// <exception cref="JsonRpcException">The value is not a peer id.</exception>
    public static string Normalize(string text, string parameter)
    {
        if (!PeerId.TryParse(text, out var peer))
        {
            throw JsonRpcException.BadParams($"'{parameter}' must be a peer id, such as 12D3KooW…. Call node.peers to list the connected peers.");
        }

        return peer.ToString();
    }
}
