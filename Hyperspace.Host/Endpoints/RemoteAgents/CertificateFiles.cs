using System.Net.Security;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Endpoints.RemoteAgents;

/// <summary>A server certificate in PEM files, which is read again after its renewal. This type is thread-safe.</summary>
internal sealed class CertificateFiles
{
    private readonly Lock _gate = new();
    private readonly string _certificateFile;
    private readonly string _keyFile;
    private SslStreamCertificateContext _current;
    private (DateTime Certificate, DateTime Key) _version;

    /// <summary>Reads a certificate. Without a key file, the certificate's file must contain the key.</summary>
    /// <exception cref="CommandException">The files are unreadable or do not match.</exception>
    public CertificateFiles(string certificateFile, string? keyFile)
    {
        _certificateFile = certificateFile;
        _keyFile = keyFile ?? certificateFile;
        _version = GetVersion();
        _current = Load();
    }

    /// <summary>Returns the latest valid certificate. Invalid new files cause one warning.</summary>
    public SslStreamCertificateContext GetCurrent(Action<string> warn)
    {
        var version = GetVersion();
        lock (_gate)
        {
            if (version != _version)
            {
                _version = version;
                try
                {
                    _current = Load();
                }
                catch (CommandException e)
                {
                    warn($"The previous certificate stays in use. {e.Message}");
                }
            }

            return _current;
        }
    }

    // Certbot and Kubernetes renew a certificate by changing a link's target, and an open file has the target's time.
    private static DateTime GetWriteTime(string path)
    {
        try
        {
            using var file = File.OpenHandle(path, share: FileShare.ReadWrite | FileShare.Delete);
            return File.GetLastWriteTimeUtc(file);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // Loading reports the error.
            return default;
        }
    }

    private (DateTime, DateTime) GetVersion() => (GetWriteTime(_certificateFile), GetWriteTime(_keyFile));

    private SslStreamCertificateContext Load()
    {
        try
        {
            var chain = new X509Certificate2Collection();
            chain.ImportFromPemFile(_certificateFile);
            using var certificate = X509Certificate2.CreateFromPemFile(_certificateFile, _keyFile);

            // Windows cannot serve TLS with a key that was never imported.
            return SslStreamCertificateContext.Create(X509CertificateLoader.LoadPkcs12(certificate.Export(X509ContentType.Pkcs12), null), chain, offline: true);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or CryptographicException or ArgumentException)
        {
            throw new CommandException(
                $"Cannot load the certificate {_certificateFile} with the key {_keyFile}: {e.Message} Pass PEM files to --tls-certificate and --tls-key."
            );
        }
    }
}
