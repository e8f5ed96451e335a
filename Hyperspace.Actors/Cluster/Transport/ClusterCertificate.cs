using System.Net.Security;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Hyperspace.Actors.Common;

namespace Hyperspace.Actors.Cluster.Transport;

/// <summary>
/// The certificate by which the processes of one peer know each other: self-signed, in the data directory, the same for
/// all of them. TLS proves that the other side holds its key, so there is nothing else to verify: no names, no authority, no dates.
/// </summary>
internal static class ClusterCertificate
{
    /// <summary>PKCS #12 without a password, readable by its owner only. The other processes of a peer get a copy.</summary>
    public const string FileName = "cluster.pfx";

    /// <summary>Reads the certificate with its private key, or makes it.</summary>
    /// <exception cref="CryptographicException">The file is damaged.</exception>
    public static X509Certificate2 LoadOrCreate(string dataDirectory, TimeProvider time)
    {
        var path = Path.Combine(dataDirectory, FileName);
        if (!File.Exists(path))
        {
            PrivateFiles.Write(path, SelfSigned.Create("hyperspace cluster", time.GetUtcNow()));
        }

        return X509CertificateLoader.LoadPkcs12FromFile(path, null);
    }

    /// <summary>TLS in which both sides must show that they hold the certificate, at the side that takes the connection.</summary>
    /// <param name="certificate">The peer's.</param>
    /// <param name="protocols">What may be said over a connection beside what older processes say, who name nothing.</param>
    public static SslServerAuthenticationOptions Server(X509Certificate2 certificate, params IEnumerable<SslApplicationProtocol> protocols) =>
        new()
        {
            ApplicationProtocols = [.. protocols],
            ServerCertificateContext = SslStreamCertificateContext.Create(certificate, null, offline: true),
            ClientCertificateRequired = true,
            RemoteCertificateValidationCallback = (_, presented, _, _) => IsSame(presented, certificate),
        };

    /// <summary>The same at the side that connects.</summary>
    public static SslClientAuthenticationOptions Client(X509Certificate2 certificate) =>
        new()
        {
            TargetHost = "hyperspace",
            ClientCertificateContext = SslStreamCertificateContext.Create(certificate, null, offline: true),
            RemoteCertificateValidationCallback = (_, presented, _, _) => IsSame(presented, certificate),
        };

    private static bool IsSame(X509Certificate? presented, X509Certificate2 certificate) =>
        presented is not null && presented.GetRawCertData().AsSpan().SequenceEqual(certificate.RawDataMemory.Span);
}
