using Hyperspace.Actors.Runtime.Configuration;

namespace Hyperspace.Actors.Micropayments.Chain;

/// <summary>Detects addresses from which tokens can never be recovered.</summary>
public static class Recipients
{
    // The batch-settlement escrow and its deposit collector.
    private static readonly byte[][] X402Contracts =
    [
        EvmAddress.TryParse("0x4020074e9dF2ce1deE5A9C1b5c3f541D02a10003")!,
        EvmAddress.TryParse("0x4020806089470a89826cB9fB1f4059150b550004")!,
    ];

    /// <summary>
    /// Returns the reason that an address must not receive tokens, or null if there is none. The reason is a phrase such as "is the zero address".
    /// </summary>
    public static string? Validate(ChainOptions chain, ReadOnlyMemory<byte> address)
    {
        ArgumentNullException.ThrowIfNull(chain);
        if (!address.Span.ContainsAnyExcept((byte)0))
        {
            return "is the zero address";
        }

        if (Is(chain.Token.Address) || KnownChains.All.Any(known => Is(known.Token?.Address)))
        {
            return "is a token contract";
        }

        if (Is(chain.Escrow) || Is(chain.LegacyEscrow) || X402Contracts.Any(contract => Is(contract)))
        {
            return "is an escrow contract";
        }

        return null;

        bool Is(ReadOnlyMemory<byte>? contract) => address.Span.SequenceEqual(contract.GetValueOrDefault().Span);
    }
}
