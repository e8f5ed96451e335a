using System.Buffers.Binary;
using System.Numerics;
using System.Text;
using Hyperspace.Actors.Runtime.Evm;
using Nethereum.ABI;
using Nethereum.ABI.FunctionEncoding;

namespace Hyperspace.Actors.Micropayments.Chain;

/// <summary>
/// Encodes contract call data with the Solidity ABI. Pass <c>address</c>, <c>bytes32</c> and <c>bytes</c> arguments as byte arrays. Pass <c>string</c>
/// arguments as strings, and integer arguments as numbers.
/// </summary>
internal static class Abi
{
    /// <summary>
    /// Encodes a contract call as the function's selector followed by the arguments. The function is specified by its signature, such as
    /// <c>transfer(address,uint256)</c>.
    /// </summary>
    /// <exception cref="ArgumentException">The number or types of the arguments do not match the signature.</exception>
    /// <exception cref="AbiEncodingException">A number is out of range for its type.</exception>
    public static byte[] EncodeCall(string signature, params object[] arguments)
    {
        var open = signature.IndexOf('(', StringComparison.Ordinal);
        var types = signature[(open + 1)..^1];
        return [.. GetSelector(signature), .. Encode(types, arguments)];
    }

    /// <summary>Returns a function's selector: the first 4 bytes of the hash of its signature.</summary>
    public static byte[] GetSelector(string signature) => Keccak256.Hash(Encoding.ASCII.GetBytes(signature))[..4];

    /// <summary>Encodes arguments without a selector, as required for constructor arguments. The types are a list such as <c>address,uint256</c>.</summary>
    public static byte[] Encode(string types, params object[] arguments)
    {
        var names = types.Split(',', StringSplitOptions.RemoveEmptyEntries);
        if (names.Length != arguments.Length)
        {
            throw new ArgumentException($"({types}) requires {names.Length} arguments, but got {arguments.Length}.", nameof(arguments));
        }

        return new ParametersEncoder().EncodeAbiTypes([.. names.Select(ABIType.CreateABIType)], [.. names.Zip(arguments, ValidateArgument)]);
    }

    // Check lengths here, because Nethereum silently pads a short address or bytes32. Nethereum validates numbers itself.
    private static object ValidateArgument(string type, object argument) =>
        (type, argument) switch
        {
            ("address", byte[] { Length: Secp256k1.AddressSize } address) => Hex.Encode(address),
            ("bytes32", byte[] { Length: 32 }) or ("bytes", byte[]) or ("string", string) => argument,
            (['u', 'i', 'n', 't', ..], BigInteger or UInt128 or ulong or int or byte) => argument,
            _ => throw new ArgumentException($"Cannot encode the {argument.GetType().Name} value as {type}: wrong type or size."),
        };
}

/// <summary>Reads the 32-byte words of a contract's return data. Throws <see cref="FormatException"/> if padding is nonzero or a word is missing.</summary>
internal readonly ref struct AbiWords(ReadOnlySpan<byte> returnData)
{
    private readonly ReadOnlySpan<byte> _returnData = returnData;

    public ReadOnlySpan<byte> Address(int index) => ReadWord(index, Secp256k1.AddressSize);

    public BigInteger UInt256(int index) => new(ReadWord(index, 32), isUnsigned: true, isBigEndian: true);

    public UInt128 UInt128(int index) => BinaryPrimitives.ReadUInt128BigEndian(ReadWord(index, 16));

    public ulong UInt64(int index) => BinaryPrimitives.ReadUInt64BigEndian(ReadWord(index, 8));

    public bool Bool(int index) =>
        ReadWord(index, 1)[0] switch
        {
            0 => false,
            1 => true,
            _ => throw new FormatException("The contract returned a bool that is neither 0 nor 1."),
        };

    /// <summary>Reads the <c>bytes</c> or <c>string</c> value whose offset is in the specified word.</summary>
    public ReadOnlySpan<byte> Bytes(int index)
    {
        var value = Skip(_returnData, UInt64(index));
        var length = new AbiWords(value).UInt64(0);
        return value[32..^Skip(value[32..], length).Length];
    }

    /// <summary>Returns the items of the array whose offset is in the specified word.</summary>
    public AbiWords Items(int index) => new(Skip(Skip(_returnData, UInt64(index)), 32));

    private static ReadOnlySpan<byte> Skip(ReadOnlySpan<byte> data, ulong count)
    {
        if (count > (ulong)data.Length)
        {
            throw new FormatException("The contract returned an offset or length beyond the end of its data.");
        }

        return data[(int)count..];
    }

    private ReadOnlySpan<byte> ReadWord(int index, int size)
    {
        if (_returnData.Length < 32 * (index + 1))
        {
            throw new FormatException($"The contract returned only {_returnData.Length} bytes, fewer than expected. Check the contract address.");
        }

        var word = _returnData.Slice(32 * index, 32);
        if (word[..^size].ContainsAnyExcept((byte)0))
        {
            throw new FormatException("The contract returned a value that is too large.");
        }

        return word[^size..];
    }
}
