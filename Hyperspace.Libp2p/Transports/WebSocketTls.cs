using System.Net;
using System.Net.Security;
using System.Security.Authentication;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Libp2p.Transports;

/// <summary>
/// The TLS layer of <c>/tls/ws</c>. Its purpose is to pass proxies and firewalls that allow only HTTPS. Noise authenticates the peer and encrypts the data
/// inside it, so the certificate can be self-signed, or replaced by a proxy that inspects TLS.
/// </summary>
internal static class WebSocketTls
{
    /// <summary>
    /// Returns the TLS options for dialing an address. If the address has a host name but no peer id, a valid certificate is required, because nothing else
    /// authenticates the host.
    /// </summary>
    public static SslClientAuthenticationOptions CreateClientOptions(Multiaddr address)
    {
        var host = address.Components[0].Value!;
        var acceptsAny = address.PeerId is not null || IPAddress.TryParse(host, out _);
        return new SslClientAuthenticationOptions
        {
            TargetHost = host,
            RemoteCertificateValidationCallback = (_, _, _, errors) => acceptsAny || errors == SslPolicyErrors.None,

            // Otherwise a certificate could make this peer request any URL.
            CertificateChainPolicy = new X509ChainPolicy { DisableCertificateDownloads = true, RevocationMode = X509RevocationMode.NoCheck },
        };
    }

    /// <summary>Creates a self-signed certificate with a new key. It has fixed dates and a fixed name, so it discloses nothing about the peer.</summary>
    public static SslStreamCertificateContext CreateCertificate()
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        using var certificate = new CertificateRequest("CN=libp2p", key, HashAlgorithmName.SHA256).CreateSelfSigned(
            DateTimeOffset.UnixEpoch.AddYears(50),
            DateTimeOffset.UnixEpoch.AddYears(150)
        );

        // Windows cannot serve TLS with a key that was never imported.
        return SslStreamCertificateContext.Create(X509CertificateLoader.LoadPkcs12(certificate.Export(X509ContentType.Pkcs12), null), null, offline: true);
    }

    /// <summary>Runs the server side of the TLS and WebSocket handshakes.</summary>
    /// <exception cref="IOException">A handshake failed.</exception>
    public static async Task<Stream> AcceptAsync(Stream transport, SslStreamCertificateContext certificate, CancellationToken cancellationToken)
    {
        var tls = new SslStream(transport, leaveInnerStreamOpen: false);
        try
        {
            var options = new SslServerAuthenticationOptions { ServerCertificateContext = certificate };
            await tls.AuthenticateAsServerAsync(options, cancellationToken).ConfigureAwait(false);
            return await WebSocketUpgrade.AcceptAsync(tls, cancellationToken).ConfigureAwait(false);
        }
        catch (Exception e)
        {
            await tls.DisposeAsync().ConfigureAwait(false);
            if (e is AuthenticationException)
            {
                throw new IOException($"TLS handshake failed: {e.Message}", e);
            }

            throw;
        }
    }
}
