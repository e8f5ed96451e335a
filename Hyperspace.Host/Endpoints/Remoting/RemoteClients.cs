using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text.Json;
using Hyperspace.Actors.Common;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Endpoints.Remoting;

/// <summary>
/// Which actor systems may ask a peer: each has a certificate of its own, by which the peer knows it, and knows the peer by the peer's. Names, authorities and
/// dates are not looked at.
/// </summary>
internal sealed class RemoteClients(string dataDirectory)
{
    /// <summary>The peer's certificate with its key.</summary>
    public const string CertificateFile = "akka.pfx";

    /// <summary>The clients' certificates by their names.</summary>
    public const string ClientsFile = "akka-clients.json";

    private readonly string _clients = Path.Combine(dataDirectory, ClientsFile);

    /// <summary>The peer's certificate, made when there is none.</summary>
    /// <exception cref="CommandException">Its file is damaged, or can't be read or written.</exception>
    public X509Certificate2 Own()
    {
        var path = Path.Combine(dataDirectory, CertificateFile);
        try
        {
            if (!File.Exists(path))
            {
                PrivateFiles.Write(path, SelfSigned.Create("hyperspace", TimeProvider.System.GetUtcNow()));
            }

            return X509CertificateLoader.LoadPkcs12FromFile(path, null);
        }
        catch (CryptographicException e)
        {
            throw new CommandException($"{path} is damaged: {e.Message} Restore it from a backup; or delete it, and make new keys for all actor systems.");
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new CommandException($"The peer's certificate for other actor systems can't be read or made: {e.Message}");
        }
    }

    /// <summary>The certificates of those that are allowed now, by their names.</summary>
    /// <exception cref="CommandException">The file is damaged, or can't be read now.</exception>
    public IReadOnlyDictionary<string, byte[]> Read()
    {
        try
        {
            return File.Exists(_clients)
                ? JsonSerializer.Deserialize<Dictionary<string, byte[]>>(File.ReadAllBytes(_clients)) ?? throw new JsonException("It has no names.")
                : new Dictionary<string, byte[]>();
        }
        catch (JsonException e)
        {
            throw new CommandException($"{_clients} is damaged: {e.Message} Delete it, and allow the actor systems again.");
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new CommandException($"Which actor systems are allowed can't be read: {e.Message}");
        }
    }

    /// <summary>Whether a certificate is one of theirs.</summary>
    public bool IsAllowed(X509Certificate2? presented) =>
        presented is not null && Read().Values.Any(known => presented.RawDataMemory.Span.SequenceEqual(known));

    /// <summary>Allows another one. Returns its key with its certificate and the peer's, as PKCS #12 without a password.</summary>
    /// <exception cref="CommandException">The name is taken.</exception>
    public byte[] Allow(string name)
    {
        var clients = Read().ToDictionary();
        using var own = Own();
        using var key = X509CertificateLoader.LoadPkcs12(SelfSigned.Create(name, TimeProvider.System.GetUtcNow()), null, X509KeyStorageFlags.Exportable);
        if (!clients.TryAdd(name, key.RawData))
        {
            throw new CommandException($"An actor system called '{name}' is allowed already. Give another name, or withdraw that one first.");
        }

        PrivateFiles.Write(_clients, JsonSerializer.SerializeToUtf8Bytes(clients));
        using var peer = X509CertificateLoader.LoadCertificate(own.RawData);
        return new X509Certificate2Collection { key, peer }.Export(X509ContentType.Pkcs12)!;
    }

    /// <summary>Allows one no longer.</summary>
    /// <exception cref="CommandException">There is none of that name.</exception>
    public void Withdraw(string name)
    {
        var clients = Read().ToDictionary();
        if (!clients.Remove(name))
        {
            throw new CommandException(
                clients.Count == 0 ? "No actor system is allowed." : $"No actor system called '{name}' is allowed; there are {string.Join(", ", clients.Keys)}."
            );
        }

        PrivateFiles.Write(_clients, JsonSerializer.SerializeToUtf8Bytes(clients));
    }
}
