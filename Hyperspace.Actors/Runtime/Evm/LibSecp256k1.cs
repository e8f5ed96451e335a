using System.Runtime.InteropServices;
using System.Security.Cryptography;

namespace Hyperspace.Actors.Runtime.Evm;

/// <summary>
/// A secp256k1 implementation that uses the native libsecp256k1 library and its recovery module. All threads share one library context. This is safe because
/// the context is randomized once before use and is read-only afterward.
/// </summary>
internal sealed unsafe partial class LibSecp256k1 : ISecp256k1
{
    private const string Library = "secp256k1";

    // SECP256K1_CONTEXT_SIGN | SECP256K1_CONTEXT_VERIFY: required before version 0.2 and ignored since.
    private const uint SignAndVerify = 0x0101 | 0x0201;
    private const uint Uncompressed = 0x0002;
    private const int PublicKeySize = 64;
    private const int RecoverableSize = 65;
    private const int PointSize = 65;

    private readonly IntPtr _context;

    private LibSecp256k1(IntPtr context) => _context = context;

    /// <inheritdoc/>
    public string Name => "libsecp256k1";

    /// <summary>Loads the bundled native library. Returns null on a platform for which none is bundled.</summary>
    public static ISecp256k1? TryLoad() =>
        NativeLibrary.TryLoad(Library, typeof(LibSecp256k1).Assembly, null, out var handle)
        && NativeLibrary.TryGetExport(handle, "secp256k1_ecdsa_recover", out _)
            ? new LibSecp256k1(CreateRandomizedContext())
            : null;

    /// <inheritdoc/>
    public bool IsPrivateKey(ReadOnlySpan<byte> privateKey) => SignatureRules.IsScalar(privateKey);

    /// <inheritdoc/>
    public byte[] GetAddress(ReadOnlySpan<byte> privateKey)
    {
        Secp256k1.ValidatePrivateKey(privateKey);
        var publicKey = stackalloc byte[PublicKeySize];
        fixed (byte* key = privateKey)
        {
            EnsureSuccess(PublicKeyCreate(_context, publicKey, key));
        }

        var address = new byte[Secp256k1.AddressSize];
        WriteAddress(publicKey, address);
        return address;
    }

    /// <inheritdoc/>
    public byte[] Sign(ReadOnlySpan<byte> privateKey, ReadOnlySpan<byte> digest)
    {
        Secp256k1.ValidatePrivateKey(privateKey);
        Secp256k1.ValidateDigest(digest);
        var recoverable = stackalloc byte[RecoverableSize];
        var signature = new byte[Secp256k1.SignatureSize];
        int recoveryId;
        fixed (
            byte* key = privateKey,
                hash = digest,
                compact = signature
        )
        {
            // A null nonce function selects RFC 6979 without extra entropy. The library always produces a low s.
            EnsureSuccess(SignRecoverable(_context, recoverable, hash, key, null, null));
            EnsureSuccess(SerializeCompact(_context, compact, &recoveryId, recoverable));
        }

        // A recovery ID above 1 means r ≥ n, which a v of 27 or 28 cannot express. The probability is about 1 in 2^128.
        signature[64] =
            recoveryId <= 1
                ? (byte)(27 + recoveryId)
                : throw new CryptographicException("The signature's recovery ID cannot be encoded as an Ethereum v value.");
        return signature;
    }

    /// <inheritdoc/>
    public bool TryRecoverAddress(ReadOnlySpan<byte> digest, ReadOnlySpan<byte> signature, Span<byte> address)
    {
        Secp256k1.ValidateDigest(digest);
        if (!SignatureRules.IsCanonical(signature))
        {
            return false;
        }

        var recoverable = stackalloc byte[RecoverableSize];
        var publicKey = stackalloc byte[PublicKeySize];
        fixed (
            byte* compact = signature,
                hash = digest
        )
        {
            if (ParseCompact(_context, recoverable, compact, signature[64] - 27) == 0 || Recover(_context, publicKey, recoverable, hash) == 0)
            {
                return false;
            }
        }

        WriteAddress(publicKey, address);
        return true;
    }

    private void WriteAddress(byte* publicKey, Span<byte> address)
    {
        var point = stackalloc byte[PointSize];
        nuint length = PointSize;
        EnsureSuccess(PublicKeySerialize(_context, point, &length, publicKey, Uncompressed));
        Secp256k1.WriteAddress(new ReadOnlySpan<byte>(point, PointSize), address);
    }

    private static IntPtr CreateRandomizedContext()
    {
        var context = ContextCreate(SignAndVerify);
        Span<byte> seed = stackalloc byte[32];
        RandomNumberGenerator.Fill(seed);
        fixed (byte* bytes = seed)
        {
            // Blinding protects private key operations against timing and other side-channel attacks.
            EnsureSuccess(ContextRandomize(context, bytes));
        }

        CryptographicOperations.ZeroMemory(seed);
        return context;
    }

    private static void EnsureSuccess(int result)
    {
        if (result != 1)
        {
            throw new CryptographicException("libsecp256k1 rejected an argument that had passed validation.");
        }
    }

    [LibraryImport(Library, EntryPoint = "secp256k1_context_create")]
    private static partial IntPtr ContextCreate(uint flags);

    [LibraryImport(Library, EntryPoint = "secp256k1_context_randomize")]
    private static partial int ContextRandomize(IntPtr context, byte* seed);

    [LibraryImport(Library, EntryPoint = "secp256k1_ec_pubkey_create")]
    private static partial int PublicKeyCreate(IntPtr context, byte* publicKey, byte* privateKey);

    [LibraryImport(Library, EntryPoint = "secp256k1_ec_pubkey_serialize")]
    private static partial int PublicKeySerialize(IntPtr context, byte* output, nuint* length, byte* publicKey, uint flags);

    [LibraryImport(Library, EntryPoint = "secp256k1_ecdsa_sign_recoverable")]
    private static partial int SignRecoverable(IntPtr context, byte* signature, byte* digest, byte* privateKey, void* nonceFunction, void* nonceData);

    [LibraryImport(Library, EntryPoint = "secp256k1_ecdsa_recover")]
    private static partial int Recover(IntPtr context, byte* publicKey, byte* signature, byte* digest);

    [LibraryImport(Library, EntryPoint = "secp256k1_ecdsa_recoverable_signature_parse_compact")]
    private static partial int ParseCompact(IntPtr context, byte* signature, byte* compact, int recoveryId);

    [LibraryImport(Library, EntryPoint = "secp256k1_ecdsa_recoverable_signature_serialize_compact")]
    private static partial int SerializeCompact(IntPtr context, byte* compact, int* recoveryId, byte* signature);
}
