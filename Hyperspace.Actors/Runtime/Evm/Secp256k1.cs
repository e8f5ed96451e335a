namespace Hyperspace.Actors.Runtime.Evm;

/// <summary>Selects the secp256k1 implementation once, at startup: the bundled libsecp256k1, or NBitcoin's port if that does not load.</summary>
internal static class Secp256k1
{
    /// <summary>
    /// The environment variable that forces an implementation, <c>libsecp256k1</c> or <c>nbitcoin</c>. By default, the best available implementation is used.
    /// </summary>
    public const string EnvironmentVariable = "HYPERSPACE_SECP256K1";

    /// <summary>The length of a signature, in bytes.</summary>
    public const int SignatureSize = 65;

    /// <summary>The length of an address, in bytes.</summary>
    public const int AddressSize = 20;

    /// <summary>The length of a digest, in bytes.</summary>
    public const int DigestSize = 32;

    // Declaration order matters: the implementations must be initialized before one is selected.
    private static readonly Lazy<ISecp256k1?> Native = new(LibSecp256k1.TryLoad);
    private static readonly Lazy<ISecp256k1> Chosen = new(() => Choose(Environment.GetEnvironmentVariable(EnvironmentVariable)));

    /// <summary>The selected implementation.</summary>
    /// <exception cref="InvalidDataException">The environment variable names an implementation that is unknown or not installed.</exception>
    public static ISecp256k1 Library => Chosen.Value;

    /// <summary>All implementations that are available on this machine.</summary>
    public static IReadOnlyList<ISecp256k1> Available { get; } = [.. Native.Value is { } native ? (ISecp256k1[])[native] : [], new NBitcoinSecp256k1()];

    /// <summary>
    /// Returns the implementation with the name given in <see cref="EnvironmentVariable"/>, or the best available implementation if the name is empty.
    /// </summary>
    public static ISecp256k1 Choose(string? name) =>
        string.IsNullOrEmpty(name)
            ? Available[0]
            : Available.FirstOrDefault(l => l.Name.Equals(name, StringComparison.OrdinalIgnoreCase))
                ?? throw new InvalidDataException(
                    $"{EnvironmentVariable} is '{name}', which is not available on this machine. "
                        + $"Available: {string.Join(" and ", Available.Select(l => l.Name))}."
                );

    /// <summary>Writes the Ethereum address of an uncompressed public key. The key is 65 bytes long and starts with the byte 0x04.</summary>
    public static void WriteAddress(ReadOnlySpan<byte> point, Span<byte> address)
    {
        Span<byte> hash = stackalloc byte[Keccak256.Size];
        Keccak256.Hash(point[1..], hash);
        hash[(Keccak256.Size - AddressSize)..].CopyTo(address);
    }

    /// <summary>Throws if the digest is not 32 bytes long.</summary>
    public static void ValidateDigest(ReadOnlySpan<byte> digest)
    {
        if (digest.Length != DigestSize)
        {
            throw new ArgumentException("The digest must be 32 bytes.", nameof(digest));
        }
    }

    /// <summary>Throws if the bytes are not a valid private key.</summary>
    public static void ValidatePrivateKey(ReadOnlySpan<byte> privateKey)
    {
        if (!SignatureRules.IsScalar(privateKey))
        {
            throw new ArgumentException("A secp256k1 private key must be a 32-byte integer from 1 to n − 1.", nameof(privateKey));
        }
    }
}
