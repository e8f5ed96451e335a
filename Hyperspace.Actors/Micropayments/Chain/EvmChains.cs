using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Contracts;

namespace Hyperspace.Actors.Micropayments.Chain;

/// <summary>Provides the RPC nodes of the configured chains.</summary>
internal interface IEvmNodes
{
    /// <summary>Returns a chain's node, or null if the chain is not configured.</summary>
    IEvmNode? FindNode(ulong chainId);
}

/// <summary>Provides JSON-RPC access to the configured chains.</summary>
internal sealed class EvmChains(PeerOptions options) : IChains, IEvmNodes, IChainSettings, IDisposable
{
    private readonly Lock _updating = new();
    private volatile Snapshot _current = new(options.Chains, options.Chains.ToDictionary(chain => chain.ChainId, chain => new EvmRpc(chain)));

    /// <inheritdoc cref="IChains.All"/>
    public IReadOnlyList<ChainOptions> All => _current.Chains;

    /// <inheritdoc/>
    public IChainReader? Find(ulong chainId)
    {
        var (chains, nodes) = _current;
        if (!nodes.TryGetValue(chainId, out var node))
        {
            return null;
        }

        return new EvmChainReader(chains.First(chain => chain.ChainId == chainId), node);
    }

    /// <inheritdoc/>
    public IEvmNode? FindNode(ulong chainId) => _current.Nodes.GetValueOrDefault(chainId);

    /// <inheritdoc/>
    public ulong GetConfirmedBlock(ulong chainId) => FindNode(chainId)?.Confirmed.KnownNumber ?? 0;

    /// <inheritdoc/>
    public Refusal? Update(IReadOnlyList<ChainOptions> chains)
    {
        lock (_updating)
        {
            var (previous, nodes) = _current;
            foreach (var chain in previous)
            {
                if (DescribeRemoval(chain, chains.FirstOrDefault(next => next.ChainId == chain.ChainId)) is { } removed)
                {
                    return new Refusal(
                        ErrorCodes.Conflict,
                        $"The new settings remove or replace {removed}, and channels may still hold funds there. The peer keeps its current settings. "
                            + "Undo that change, or close the channels and restart the peer."
                    );
                }
            }

            // A replaced client is not disposed, because requests may be in flight. Its connections close when they are idle.
            _current = new(
                chains,
                chains.ToDictionary(
                    chain => chain.ChainId,
                    chain => previous.Any(old => GetNodeSettings(old) == GetNodeSettings(chain)) ? nodes[chain.ChainId] : new EvmRpc(chain)
                )
            );
            return null;
        }
    }

    public void Dispose()
    {
        foreach (var node in _current.Nodes.Values)
        {
            node.Dispose();
        }
    }

    private static (ulong, string, string?, int) GetNodeSettings(ChainOptions chain) =>
        (chain.ChainId, chain.RpcUrl.OriginalString, chain.SecondRpcUrl?.OriginalString, chain.Confirmations);

    private static string? DescribeRemoval(ChainOptions old, ChainOptions? next)
    {
        if (next is null)
        {
            return $"chain {old.Name}";
        }

        if (!IsRetained(old.Token.Address, next.Token.Address) || old.Token.Currency != next.Token.Currency)
        {
            return $"the token of {old.Name}";
        }

        var dropsBatchEscrow = old.UsesBatchEscrow && !next.UsesBatchEscrow;
        if (!IsRetained(old.Escrow, next.Escrow) || !IsRetained(old.LegacyEscrow, next.LegacyEscrow) || dropsBatchEscrow)
        {
            return $"an escrow of {old.Name}";
        }

        return null;
    }

    private static bool IsRetained(ReadOnlyMemory<byte>? old, ReadOnlyMemory<byte>? next) =>
        old is not { } address || address.Span.SequenceEqual(next.GetValueOrDefault().Span);

    private sealed record Snapshot(IReadOnlyList<ChainOptions> Chains, Dictionary<ulong, EvmRpc> Nodes);
}
