using System.Numerics;

namespace Hyperspace.Actors.Runtime.Evm;

/// <summary>An EIP-712 domain. Only the non-null members are part of the domain's type.</summary>
/// <param name="Name">The name of the signing domain.</param>
/// <param name="Version">The version of the signing domain.</param>
/// <param name="ChainId">The EIP-155 chain ID.</param>
/// <param name="VerifyingContract">The 20-byte address of the contract that verifies the signature.</param>
internal sealed record TypedDataDomain(string Name, string? Version, BigInteger? ChainId = null, byte[]? VerifyingContract = null);
