using System.Reflection;
using Nethereum.ABI.EIP712;
using Nethereum.ABI.FunctionEncoding.Attributes;
using Nethereum.Signer.EIP712;

namespace Hyperspace.Actors.Runtime.Evm;

/// <summary>
/// Computes EIP-712 digests of fixed struct types with Nethereum. A type has a <see cref="StructAttribute"/>, and each member has a
/// <see cref="ParameterAttribute"/>. Declare an <c>address</c> as a hex string, an integer as a <c>BigInteger</c> and <c>bytes32</c> as a byte array.
/// </summary>
internal static class Eip712
{
    private const string DomainType = "EIP712Domain";

    /// <summary>Computes the 32-byte digest to sign. The caller must validate the length of a <c>bytes32</c> value, because Nethereum pads it.</summary>
    public static byte[] Digest<T>(TypedDataDomain domain, T message)
        where T : class => Keccak256.Hash(Encode(domain, Schema<T>.Name, Schema<T>.Types, MemberValueFactory.CreateFromMessage(message)));

    /// <summary>Computes the 32-byte domain separator, which is the hashStruct of the domain.</summary>
    public static byte[] ComputeSeparator(this TypedDataDomain domain) => Encode(domain, DomainType, [], [])[2..(2 + Keccak256.Size)];

    /// <summary>
    /// Writes the EIP-712 digest of an already encoded struct. The encoding must consist of the type hash followed by the 32-byte fields. Each paid call needs
    /// a digest, so this method avoids Nethereum and does not allocate.
    /// </summary>
    public static void WriteDigest(ReadOnlySpan<byte> domainSeparator, ReadOnlySpan<byte> encodedStruct, Span<byte> digest)
    {
        Span<byte> signed = stackalloc byte[2 + (2 * Keccak256.Size)];
        signed[0] = 0x19;
        signed[1] = 0x01;
        domainSeparator.CopyTo(signed[2..]);
        Keccak256.Hash(encodedStruct, signed[(2 + Keccak256.Size)..]);
        Keccak256.Hash(signed, digest);
    }

    /// <summary>Converts an address to the value of an <c>address</c> member.</summary>
    /// <exception cref="ArgumentException">The address is not 20 bytes.</exception>
    public static string Address(ReadOnlySpan<byte> address)
    {
        if (address.Length != Secp256k1.AddressSize)
        {
            throw new ArgumentException("The address must be 20 bytes.");
        }

        return Hex.Encode(address);
    }

    /// <summary>Returns 0x19 0x01 ‖ domainSeparator ‖ hashStruct(message).</summary>
    private static byte[] Encode(TypedDataDomain domain, string primaryType, Dictionary<string, MemberDescription[]> types, MemberValue[] message)
    {
        (string Name, string Type, object? Value)[] possible =
        [
            ("name", "string", domain.Name),
            ("version", "string", domain.Version),
            ("chainId", "uint256", domain.ChainId),
            ("verifyingContract", "address", domain.VerifyingContract is null ? null : Address(domain.VerifyingContract)),
        ];
        var members = possible.Where(member => member.Value is not null).ToList();
        var data = new TypedDataRaw
        {
            PrimaryType = primaryType,
            Types = new Dictionary<string, MemberDescription[]>(types)
            {
                [DomainType] = [.. members.Select(member => new MemberDescription { Name = member.Name, Type = member.Type })],
            },
            DomainRawValues = [.. members.Select(member => new MemberValue { TypeName = member.Type, Value = member.Value })],
            Message = message,
        };
        return Eip712TypedDataSigner.Current.EncodeTypedDataRaw(data);
    }

    private static IEnumerable<Type> StructTypes(Type type) =>
        type.GetProperties()
            .Select(property => property.PropertyType)
            .Select(member => member.GetElementType() ?? member.GenericTypeArguments.FirstOrDefault() ?? member)
            .Where(member => member.IsDefined(typeof(StructAttribute)))
            .SelectMany(StructTypes)
            .Prepend(type);

    private static class Schema<T>
    {
        public static readonly string Name = StructAttribute.GetAttribute(typeof(T)).Name;
        public static readonly Dictionary<string, MemberDescription[]> Types = MemberDescriptionFactory.GetTypesMemberDescription([.. StructTypes(typeof(T))]);
    }
}
