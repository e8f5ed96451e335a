using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace Hyperspace.Actors.Runtime.Common;

/// <summary>Creates self-signed certificates. Such a certificate is trusted because it exactly matches a pinned copy, not because of its issuer.</summary>
public static class SelfSignedCertificate
{
    private const int ValidYears = 100;

    /// <summary>Creates a certificate with a new ECDSA P-256 key and exports both as PKCS #12 without a password.</summary>
    public static byte[] Create(string name, DateTimeOffset now)
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var subject = new X500DistinguishedNameBuilder();
        subject.AddCommonName(name);
        var request = new CertificateRequest(subject.Build(), key, HashAlgorithmName.SHA256);
        using var certificate = request.CreateSelfSigned(now.AddDays(-1), now.AddYears(ValidYears));
        return certificate.Export(X509ContentType.Pkcs12);
    }
}
