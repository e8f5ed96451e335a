using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace Hyperspace.Actors.Common;

/// <summary>Certificates that are known by their bytes, not by who signed them.</summary>
public static class SelfSigned
{
    private const int ValidYears = 100;

    /// <summary>A new certificate with its key (ECDSA P-256), as PKCS #12 without a password.</summary>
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
