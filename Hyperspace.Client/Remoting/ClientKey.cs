using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;

namespace Hyperspace.Client.Remoting;

/// <summary>A client's key: the secret of a scoped token, a dot, and the SHA-256 fingerprint of the peer's certificate.</summary>
internal sealed class ClientKey(string secret, string fingerprint)
{
    private const int TokenIdBytes = 8;
    private const int ProofBytes = 20;

    public string Secret => secret;

    /// <exception cref="ArgumentException">The text is not a key.</exception>
    public static ClientKey Parse(string key) =>
        key.Trim().Split('.') is [{ Length: > 0 and <= byte.MaxValue } token, { Length: SHA256.HashSizeInBytes * 2 } peer]
            ? new(token, peer)
            : throw new ArgumentException("Invalid key. Pass the content of the file that 'hyperspace akka allow NAME FILE' creates.", nameof(key));

    public static string Format(string secret, string fingerprint) => $"{secret}.{fingerprint}";

    public static string GetFingerprint(X509Certificate2 certificate) => Convert.ToHexStringLower(SHA256.HashData(certificate.RawData));

    /// <summary>Returns the ID of the token that a client's certificate claims.</summary>
    public static string GetTokenId(X509Certificate2 client) => GetName(client).Split('.')[0];

    /// <summary>Returns whether a certificate was created by a holder of the secret that has a SHA-256 hash.</summary>
    public static bool Verify(X509Certificate2 client, ReadOnlySpan<byte> secretHash) =>
        CryptographicOperations.FixedTimeEquals(
            Encoding.UTF8.GetBytes(GetName(client)),
            Encoding.UTF8.GetBytes(CreateName(secretHash, client.PublicKey.ExportSubjectPublicKeyInfo()))
        );

    public bool IsPeer(X509Certificate2 presented) => GetFingerprint(presented) == fingerprint;

    /// <summary>Creates a TLS certificate whose name binds its public key to the token, without revealing the secret. The peer ignores its dates.</summary>
    public X509Certificate2 CreateCertificate()
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var name = CreateName(SHA256.HashData(Encoding.UTF8.GetBytes(secret)), key.ExportSubjectPublicKeyInfo());
        var request = new CertificateRequest($"CN={name}", key, HashAlgorithmName.SHA256);
        using var certificate = request.CreateSelfSigned(DateTimeOffset.UnixEpoch, DateTimeOffset.UnixEpoch.AddYears(200));

        // TLS on Windows cannot use an ephemeral key.
        return X509CertificateLoader.LoadPkcs12(certificate.Export(X509ContentType.Pkcs12), null);
    }

    private static string GetName(X509Certificate2 certificate) => certificate.GetNameInfo(X509NameType.SimpleName, forIssuer: false);

    // The listener proof signs a caller's text with the same hash, so this proof uses another algorithm.
    private static string CreateName(ReadOnlySpan<byte> secretHash, byte[] publicKey) =>
        $"{Convert.ToHexStringLower(secretHash[..TokenIdBytes])}.{Convert.ToHexStringLower(HMACSHA512.HashData(secretHash, publicKey), 0, ProofBytes)}";
}
