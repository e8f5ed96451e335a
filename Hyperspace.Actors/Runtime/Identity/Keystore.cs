using System.Security.Cryptography;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Contracts;
using Nethereum.KeyStore;
using Nethereum.KeyStore.Crypto;
using Nethereum.KeyStore.Model;

namespace Hyperspace.Actors.Runtime.Identity;

/// <summary>Encrypts and decrypts a wallet key in the Web3 Secret Storage format, version 3, which most Ethereum wallets import and export.</summary>
public static class Keystore
{
    /// <summary>The maximum scrypt cost (n × r × p), which is 1 GiB of memory. It is four times the cost that geth uses.</summary>
    internal const long MaxScryptCost = 1 << 23;

    /// <summary>The maximum number of PBKDF2 iterations.</summary>
    internal const int MaxIterations = 10_000_000;

    // 128 MiB. Nethereum's default has r = 1 with a larger n than RFC 7914 allows, which some implementations reject.
    private const int DefaultN = 1 << 17;
    private const int DerivedKeyBytes = 32;

    /// <summary>Returns whether the contents of a key file are a keystore and not a plain key.</summary>
    public static bool IsKeystore(string text) => text.AsSpan().TrimStart().StartsWith('{');

    /// <summary>Returns the keystore for a wallet, as JSON.</summary>
    public static string Encrypt(Secp256k1Wallet wallet, string password) => Encrypt(wallet, password, DefaultN);

    /// <summary>Decrypts a keystore. Returns null if the password is wrong.</summary>
    /// <exception cref="FormatException">The text is not a supported keystore, or its key derivation is too expensive.</exception>
    public static Secp256k1Wallet? Decrypt(string json, string password)
    {
        var root = Parse(json);
        var crypto = root["crypto"] as JsonObject ?? root["Crypto"] as JsonObject;
        if (GetNumber(root, "version") != 3 || GetString(crypto, "cipher") != "aes-128-ctr")
        {
            throw new FormatException("Expected a version 3 keystore with the cipher aes-128-ctr.");
        }

        byte[] key;
        try
        {
            key = DecryptKey(crypto!, password);
        }
        catch (DecryptionException)
        {
            return null;
        }

        var wallet = Secp256k1Wallet.FromPrivateKey(key);
        CryptographicOperations.ZeroMemory(key);

        // The MAC does not cover the IV, so a damaged IV yields another valid key.
        if (root["address"] is null || wallet.Address.Span.SequenceEqual(GetBytes(root, "address", Secp256k1.AddressSize)))
        {
            return wallet;
        }

        throw new FormatException("The decrypted key does not match the keystore's address.");
    }

    /// <summary>Returns the keystore for a wallet, with the scrypt parameter <paramref name="n"/>.</summary>
    internal static string Encrypt(Secp256k1Wallet wallet, string password, int n) =>
        new KeyStoreScryptService().EncryptAndGenerateKeyStoreAsJson(
            password,
            wallet.ExportPrivateKey(),
            Convert.ToHexStringLower(wallet.Address.Span),
            new ScryptParams
            {
                Dklen = DerivedKeyBytes,
                N = n,
                R = 8,
                P = 1,
            }
        );

    /// <summary>Returns a keystore's address, which is not encrypted.</summary>
    /// <exception cref="FormatException">The text is not a keystore with an address.</exception>
    internal static byte[] ReadAddress(string json) => GetBytes(Parse(json), "address", Secp256k1.AddressSize);

    private static byte[] DecryptKey(JsonObject crypto, string password)
    {
        var mac = GetBytes(crypto, "mac", 32);
        var iv = GetBytes(crypto["cipherparams"], "iv", 16);
        var cipherText = GetBytes(crypto, "ciphertext", 32);
        var kdf = crypto["kdfparams"];
        var salt = GetBytes(kdf, "salt");
        switch (GetString(crypto, "kdf"))
        {
            case "scrypt":
                var n = GetNumber(kdf, "n");
                var r = GetNumber(kdf, "r");
                var p = GetNumber(kdf, "p");
                return n > 1 && int.IsPow2(n) && r is > 0 and <= 64 && p is > 0 and <= 64 && (long)n * r * p <= MaxScryptCost
                    ? new KeyStoreCrypto().DecryptScrypt(password, mac, iv, cipherText, n, p, r, salt, DerivedKeyBytes)
                    : throw new FormatException(
                        $"Unsupported scrypt parameters n={n}, r={r}, p={p}: n must be a power of 2, r and p from 1 to 64, and n*r*p at most {MaxScryptCost}."
                    );
            case "pbkdf2" when GetString(kdf, "prf") == "hmac-sha256":
                var iterations = GetNumber(kdf, "c");
                return iterations is > 0 and <= MaxIterations
                    ? new KeyStoreCrypto().DecryptPbkdf2Sha256(password, mac, iv, cipherText, iterations, salt, DerivedKeyBytes)
                    : throw new FormatException($"Unsupported PBKDF2 iteration count {iterations}: the maximum is {MaxIterations}.");
            default:
                throw new FormatException("Unsupported key derivation: expected scrypt, or pbkdf2 with hmac-sha256.");
        }
    }

    private static JsonObject Parse(string json)
    {
        try
        {
            return StrictJson.ParseNode(json) as JsonObject ?? throw new FormatException("The keystore is not a JSON object.");
        }
        catch (JsonException)
        {
            throw new FormatException("The keystore is not valid JSON.");
        }
    }

    private static T Get<T>(JsonNode? parent, string member)
    {
        if ((parent as JsonObject)?[member] is JsonValue value && value.TryGetValue<T>(out var result))
        {
            return result;
        }

        throw CreateMemberError(member);
    }

    private static string GetString(JsonNode? parent, string member) => Get<string>(parent, member);

    private static int GetNumber(JsonNode? parent, string member) => Get<int>(parent, member);

    private static byte[] GetBytes(JsonNode? parent, string member, int? length = null)
    {
        var text = GetString(parent, member);
        var prefixed = text.StartsWith("0x", StringComparison.Ordinal) ? text : "0x" + text;
        if (Hex.TryParse(prefixed, out var bytes) && bytes.Length == (length ?? bytes.Length))
        {
            return bytes;
        }

        throw CreateMemberError(member);
    }

    private static FormatException CreateMemberError(string member) => new($"The keystore's member '{member}' is missing or invalid.");
}
