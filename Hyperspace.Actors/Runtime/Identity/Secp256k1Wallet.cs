using System.Security.Cryptography;
using Hyperspace.Actors.Runtime.Evm;

namespace Hyperspace.Actors.Runtime.Identity;

/// <summary>A wallet that holds its private key in process memory.</summary>
public sealed class Secp256k1Wallet : IWallet
{
    private readonly byte[] _privateKey;
    private readonly byte[] _address;

    private Secp256k1Wallet(byte[] privateKey)
    {
        _privateKey = privateKey;
        _address = Secp256k1.Library.GetAddress(privateKey);
    }

    /// <summary>The name of the library that signs and verifies: <c>libsecp256k1</c> or <c>NBitcoin</c>.</summary>
    public static string Library => Secp256k1.Library.Name;

    /// <inheritdoc/>
    public ReadOnlyMemory<byte> Address => _address;

    /// <summary>Generates a wallet using the operating system's random number generator.</summary>
    public static Secp256k1Wallet Generate()
    {
        byte[] key;
        do
        {
            key = RandomNumberGenerator.GetBytes(32);
        } while (!Secp256k1.Library.IsPrivateKey(key));
        return new Secp256k1Wallet(key);
    }

    /// <summary>Creates a wallet from a 32-byte private key.</summary>
    /// <exception cref="FormatException">The key is not 32 bytes, is zero, or is not less than the curve order.</exception>
    public static Secp256k1Wallet FromPrivateKey(ReadOnlySpan<byte> privateKey)
    {
        if (!Secp256k1.Library.IsPrivateKey(privateKey))
        {
            throw new FormatException("A secp256k1 private key must be a 32-byte integer from 1 to n − 1.");
        }

        return new Secp256k1Wallet(privateKey.ToArray());
    }

    /// <inheritdoc/>
    public byte[] SignDigest(ReadOnlySpan<byte> digest) => Secp256k1.Library.Sign(_privateKey, digest);

    /// <summary>Returns the 32-byte private key for storage in a key file. Never log this value.</summary>
    internal byte[] ExportPrivateKey() => [.. _privateKey];
}
