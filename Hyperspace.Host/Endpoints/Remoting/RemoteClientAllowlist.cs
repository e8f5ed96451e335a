using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text.Json;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Persistence;
using Hyperspace.Host.Common;
using Hyperspace.Libp2p;

namespace Hyperspace.Host.Endpoints.Remoting;

/// <summary>
/// The allowlist of remote actor systems (clients) that can call this peer. A client and the peer authenticate each other with pinned certificates. Subject
/// names, issuers and validity dates are not checked.
/// </summary>
internal sealed class RemoteClientAllowlist(string dataDirectory, DatabaseOptions? database = null)
{
    /// <summary>The name of the file that holds the peer's certificate and private key.</summary>
    public const string CertificateFile = "akka.pfx";

    /// <summary>The name of the file that maps client names to their certificates.</summary>
    public const string ClientsFile = "akka-clients.json";

    private readonly SmallFiles _files = new(dataDirectory, database);

    /// <summary>Declares the two files that this component stores in the data directory: the peer's certificate and the list of allowed clients.</summary>
    public static StoreManifest Manifest =>
        new(
            new DataFile(CertificateFile, DataFileUses.Backup | DataFileUses.Export)
            {
                EnsureCreated = directory => new RemoteClientAllowlist(directory).LoadOrCreateLocalCertificate().Dispose(),
                DescribeLoss = directory => new RemoteClientAllowlist(directory).DescribeLoss(),
            },
            new DataFile(ClientsFile, DataFileUses.Backup | DataFileUses.Export | DataFileUses.Failover)
        );

    /// <summary>Loads the peer's certificate, or creates it if it does not exist.</summary>
    /// <exception cref="CommandException">The certificate file is lost or corrupt, or cannot be read or written.</exception>
    public X509Certificate2 LoadOrCreateLocalCertificate()
    {
        var path = Path.Combine(dataDirectory, CertificateFile);
        if (DescribeLoss() is { } loss)
        {
            throw new CommandException(loss);
        }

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
                $"{path} is corrupt. Restore the file from a backup, or delete it and {ClientsFile} and create new keys for all remote actor systems. "
                    + $"Reason: {e.Message}"
            );
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new CommandException($"Cannot read or create the peer's certificate for remote actor systems: {e.Message}");
        }
    }

    /// <summary>Returns the certificates of the currently allowed clients, by name.</summary>
    /// <exception cref="CommandException">The allowlist file is corrupt or cannot be read.</exception>
    public IReadOnlyDictionary<string, byte[]> Read()
    {
        try
        {
            return _files.Read(ClientsFile) is { } json
                ? JsonSerializer.Deserialize<Dictionary<string, byte[]>>(json) ?? throw new JsonException("Expected a JSON object, but found null.")
                : new Dictionary<string, byte[]>();
        }
        catch (JsonException e)
        {
            throw new CommandException(
                $"{_files.Describe(ClientsFile)} is corrupt. Delete the file, then add each remote actor system to the allowlist again. Reason: {e.Message}"
            );
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or DatabaseException)
        {
            throw new CommandException($"Cannot read the list of allowed actor systems: {e.Message}");
        }
    }

    /// <summary>Returns whether a certificate belongs to an allowed client.</summary>
    public bool IsAllowed(X509Certificate2? presented) =>
        presented is not null && Read().Values.Any(known => presented.RawDataMemory.Span.SequenceEqual(known));

    /// <summary>
    /// Adds a client to the allowlist. Returns a PKCS #12 bundle that contains the client's key, the client's certificate and the peer's certificate. The
    /// bundle has no password.
    /// </summary>
    /// <exception cref="CommandException">A client with that name already exists.</exception>
    public byte[] Allow(string name)
    {
        var clients = Read().ToDictionary();
        using var localCertificate = LoadOrCreateLocalCertificate();
        using var key = X509CertificateLoader.LoadPkcs12(SelfSignedCertificate.Create(name, RealTime.Clock.GetUtcNow()), null, X509KeyStorageFlags.Exportable);
        if (!clients.TryAdd(name, key.RawData))
        {
            throw new CommandException(
                $"An actor system named '{name}' is already allowed. "
                    + $"Choose another name, or first revoke that system's access with 'hyperspace akka withdraw'."
            );
        }

        _files.Write(ClientsFile, JsonSerializer.SerializeToUtf8Bytes(clients));
        using var peer = X509CertificateLoader.LoadCertificate(localCertificate.RawData);
        return new X509Certificate2Collection { key, peer }.Export(X509ContentType.Pkcs12)!;
    }

    /// <summary>Removes a client from the allowlist.</summary>
    /// <exception cref="CommandException">No client has that name.</exception>
    public void Revoke(string name)
    {
        var clients = Read().ToDictionary();
        if (!clients.Remove(name))
        {
            throw new CommandException(
                clients.Count == 0
                    ? "The list of allowed actor systems is empty."
                    : $"No allowed actor system is named '{name}'. Allowed: {string.Join(", ", clients.Keys)}."
            );
        }

        _files.Write(ClientsFile, JsonSerializer.SerializeToUtf8Bytes(clients));
    }

    private string? DescribeLoss() =>
        !File.Exists(Path.Combine(dataDirectory, CertificateFile)) && Read().Count > 0
            ? $"{dataDirectory} lists allowed actor systems, but {CertificateFile} is missing. Restore the file from a backup, because their keys accept "
                + $"no other certificate. Alternatively, delete {ClientsFile} and create new keys with 'hyperspace akka allow'."
            : null;
}
