using System.Reflection;
using Nethereum.ABI.EIP712;
using Nethereum.ABI.FunctionEncoding.Attributes;
using Nethereum.Signer.EIP712;

namespace Hyperspace.Actors.Runtime.Evm;

/// <summary>
/// Computes EIP-712 digests of fixed struct types with Nethereum (ADR-0002). A type has a <see cref="StructAttribute"/>, and each member has a
/// <see cref="ParameterAttribute"/>. Declare an <c>address</c> as a hex string, an integer as a <c>BigInteger</c> and <c>bytes32</c> as a byte array.
/// </summary>
internal static class Eip712
{
    /// <summary>Computes the 32-byte digest to sign. The caller must validate the length of a <c>bytes32</c> value, because Nethereum pads it.</summary>
    public static byte[] Digest<T>(TypedDataDomain domain, T message)
        where T : class
    {
        var members = domain.Members().ToList();
        var data = new TypedDataRaw
        {
            PrimaryType = Schema<T>.Name,
            Types = new Dictionary<string, MemberDescription[]>(Schema<T>.Types)
            {
                [TypedDataDomain.TypeName] = [.. members.Select(m => new MemberDescription { Name = m.Field.Name, Type = m.Field.Type })],
            },
            DomainRawValues =
            [
                .. members.Select(m => new MemberValue { TypeName = m.Field.Type, Value = m.Field.Type == "address" ? Address((byte[])m.Value) : m.Value }),
            ],
            Message = MemberValueFactory.CreateFromMessage(message),
        };
        return Keccak256.Hash(Eip712TypedDataSigner.Current.EncodeTypedDataRaw(data));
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
