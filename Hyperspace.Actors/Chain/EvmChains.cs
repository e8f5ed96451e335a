using Hyperspace.Actors.Configuration;

namespace Hyperspace.Actors.Chain;

/// <summary>Provides the RPC nodes of the configured chains.</summary>
internal interface IEvmNodes
{
    /// <summary>Returns a chain's node, or null if the chain is not configured.</summary>
    IEvmNode? FindNode(ulong chainId);
}

/// <summary>Provides JSON-RPC access to the chains in <see cref="PeerOptions.Chains"/>.</summary>
internal sealed class EvmChains(PeerOptions options) : IChains, IEvmNodes, IDisposable
{
    private readonly Dictionary<ulong, EvmRpc> _nodes = options.Chains.ToDictionary(chain => chain.ChainId, chain => new EvmRpc(chain));

    /// <inheritdoc/>
    public IReadOnlyList<ChainOptions> All => options.Chains;

    /// <inheritdoc/>
    public IChainReader? Find(ulong chainId) =>
        _nodes.TryGetValue(chainId, out var node) ? new EvmChainReader(All.First(chain => chain.ChainId == chainId), node) : null;

    /// <inheritdoc/>
    public IEvmNode? FindNode(ulong chainId) => _nodes.GetValueOrDefault(chainId);

    public void Dispose()
    {
        foreach (var node in _nodes.Values)
        {
            node.Dispose();
        }
    }
}
