using System.Net.Security;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Hyperspace.Actors.Runtime.Common;

namespace Hyperspace.Actors.Runtime.Cluster.Transport;

/// <summary>
/// The self-signed certificate that the processes of a peer use to authenticate each other. Every process has the same certificate in its data directory. The
/// TLS handshake proves that the remote side holds the private key, which is sufficient. The certificate's names, issuer and validity dates are therefore not
/// checked.
/// </summary>
internal static class ClusterCertificate
{
    /// <summary>The name of the certificate file: PKCS #12 without a password, readable only by its owner. Every process of the peer needs a copy.</summary>
    public const string FileName = "cluster.pfx";

    /// <summary>Loads the certificate with its private key, creating the file if it does not exist.</summary>
    /// <exception cref="CryptographicException">The certificate file is corrupt.</exception>
    public static X509Certificate2 LoadOrCreate(string dataDirectory, TimeProvider time)
    {
        var path = Path.Combine(dataDirectory, FileName);
        if (!File.Exists(path))
        {
            PrivateFiles.Write(path, SelfSignedCertificate.Create("hyperspace cluster", time.GetUtcNow()));
        }

        return X509CertificateLoader.LoadPkcs12FromFile(path, null);
    }

    /// <summary>Creates the server-side options for mutual TLS, in which both sides must present the cluster certificate.</summary>
    public static SslServerAuthenticationOptions CreateServerOptions(X509Certificate2 certificate) =>
        new()
        {
            ApplicationProtocols = [ClusterConnection.ApiProtocol, ClusterConnection.PayProtocol, ClusterConnection.AgentProtocol],
            ServerCertificateContext = SslStreamCertificateContext.Create(certificate, null, offline: true),
            ClientCertificateRequired = true,
            RemoteCertificateValidationCallback = (_, presented, _, _) => IsSame(presented, certificate),
        };

    /// <summary>Creates the client-side options for mutual TLS, in which both sides must present the cluster certificate.</summary>
    public static SslClientAuthenticationOptions CreateClientOptions(X509Certificate2 certificate) =>
        new()
        {
            TargetHost = "hyperspace",
            ClientCertificateContext = SslStreamCertificateContext.Create(certificate, null, offline: true),
            RemoteCertificateValidationCallback = (_, presented, _, _) => IsSame(presented, certificate),
        };

    private static bool IsSame(X509Certificate? presented, X509Certificate2 certificate) =>
        presented is not null && presented.GetRawCertData().AsSpan().SequenceEqual(certificate.RawDataMemory.Span);
}
