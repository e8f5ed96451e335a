using System.Numerics;

namespace Hyperspace.Actors.Runtime.Evm;

/// <summary>An EIP-712 domain. Only the non-null members are part of the domain's type.</summary>
/// <param name="Name">The name of the signing domain.</param>
/// <param name="Version">The version of the signing domain.</param>
/// <param name="ChainId">The EIP-155 chain ID.</param>
/// <param name="VerifyingContract">The 20-byte address of the contract that verifies the signature.</param>
/// <param name="Salt">A 32-byte salt, used as a last resort to distinguish domains.</param>
internal sealed record TypedDataDomain(
    string? Name = null,
    string? Version = null,
    BigInteger? ChainId = null,
    byte[]? VerifyingContract = null,
    byte[]? Salt = null
)
{
    /// <summary>The name of a domain's struct type.</summary>
    public const string TypeName = "EIP712Domain";

    /// <summary>Computes the domain separator, which is the hashStruct of the domain.</summary>
    public byte[] ComputeSeparator()
    {
        var given = Members().ToList();
        return new TypedData(new Dictionary<string, IReadOnlyList<TypedDataField>> { [TypeName] = [.. given.Select(m => m.Field)] }).HashStruct(
            TypeName,
            given.ToDictionary(m => m.Field.Name, m => m.Value)
        );
    }

    /// <summary>Returns the non-null members in the order that EIP-712 defines.</summary>
    public IEnumerable<(TypedDataField Field, object Value)> Members()
    {
        var members = ((TypedDataField Field, object? Value)[])
            [
                (new TypedDataField("name", "string"), Name),
                (new TypedDataField("version", "string"), Version),
                (new TypedDataField("chainId", "uint256"), ChainId),
                (new TypedDataField("verifyingContract", "address"), VerifyingContract),
                (new TypedDataField("salt", "bytes32"), Salt),
            ];
        return members.Where(m => m.Value is not null).Select(m => (m.Field, m.Value!));
    }
}
