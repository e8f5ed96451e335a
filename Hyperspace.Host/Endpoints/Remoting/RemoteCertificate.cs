using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Persistence;
using Hyperspace.Host.Common;
using Hyperspace.Libp2p;

namespace Hyperspace.Host.Endpoints.Remoting;

/// <summary>The certificate that the keys of remote actor systems pin. All processes of a peer share it.</summary>
internal static class RemoteCertificate
{
    private const string FileName = "akka.pfx";

    /// <inheritdoc cref="StoreManifest"/>
    public static StoreManifest Manifest =>
        new(new DataFile(FileName, DataFileUses.Backup | DataFileUses.Export) { EnsureCreated = directory => LoadOrCreate(directory).Dispose() });

    /// <exception cref="CommandException">The file is corrupt, or cannot be read or written.</exception>
    public static X509Certificate2 LoadOrCreate(string dataDirectory)
    {
        var path = Path.Combine(dataDirectory, FileName);
        try
        {
            if (!File.Exists(path))
            {
                PrivateFiles.Write(path, SelfSignedCertificate.Create("hyperspace", RealTime.Clock.GetUtcNow()));
            }

            return X509CertificateLoader.LoadPkcs12FromFile(path, null);
        }
        catch (CryptographicException e)
        {
            throw new CommandException(
                $"{path} is corrupt. Restore the file from a backup, or delete it and create new keys for all remote actor systems. Reason: {e.Message}"
            );
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new CommandException($"Cannot read or create the peer's certificate for remote actor systems: {e.Message}");
        }
    }
}
