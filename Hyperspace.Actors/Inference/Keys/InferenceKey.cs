using System.Collections.Immutable;
using Google.Protobuf;
using Hyperspace.Contracts.Money;

namespace Hyperspace.Actors.Inference.Keys;

/// <summary>A key that allows only model requests, up to a total spending limit. It does not contain the secret.</summary>
/// <param name="Name">The name that the user chose.</param>
/// <param name="Limit">The maximum amount that the key can spend over its lifetime.</param>
/// <param name="CreatedAt">The creation time.</param>
public sealed record InferenceKey(string Name, Amount Limit, DateTimeOffset CreatedAt)
{
    /// <summary>The cost of the finished requests, and the reservations of requests that a crash interrupted.</summary>
    public Amount Spent => Amount.MicroUsdc(UsedMicro) - Reserved;

    /// <summary>The amount that is reserved for requests in flight.</summary>
    public Amount Reserved => Amount.MicroUsdc(Reservations.Values.Aggregate(0UL, (sum, micro) => sum + micro));

    /// <summary>The key's ID. Unlike the name, it is never reused.</summary>
    internal string Id => Convert.ToHexStringLower(SecretHash.Span[..8]);

    internal ByteString SecretHash { get; init; } = ByteString.Empty;

    /// <summary>The sum of <see cref="Spent"/> and <see cref="Reserved"/>, in micro-USDC.</summary>
    internal ulong UsedMicro { get; init; }

    /// <summary>The reserved micro-USDC by request ID. They are not persisted, so after a crash they count as spent.</summary>
    internal ImmutableDictionary<string, ulong> Reservations { get; init; } = [];

    internal bool IsRevoked { get; init; }
}
