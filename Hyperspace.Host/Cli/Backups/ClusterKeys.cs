using System.Security.Cryptography;
using System.Text.Json;
using Hyperspace.Actors;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Identity;
using Hyperspace.Client;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Common;
using Hyperspace.Host.Endpoints.Remoting;

namespace Hyperspace.Host.Cli.Backups;

/// <summary>What another process of a peer needs of its data directory, in one file.</summary>
/// <param name="Version">Of this form.</param>
/// <param name="PeerId">Whose it is.</param>
/// <param name="Files">The files by their names.</param>
internal sealed record ClusterKeys(int Version, string PeerId, IReadOnlyDictionary<string, byte[]> Files)
{
    private const int Current = 1;

    // The identity comes last: a directory without it is no peer's yet.
    private static readonly string[] Names =
    [
        "wallet.key",
        "identity.binding",
        "memory.key",
        "cluster.pfx",
        "challenge-key",
        RemoteClients.CertificateFile,
        RemoteClients.ClientsFile,
        "chains.json",
        PeerLocation.TokenFileName,
        DatabaseOptions.MarkFile,
        "identity.key",
    ];

    /// <summary>Reads them from a data directory, whose peer may run, or may never have been started: then the keys are made.</summary>
    /// <exception cref="CommandException">There is no peer, or its keys can't be used.</exception>
    public static ClusterKeys Read(string dataDirectory)
    {
        if (!IdentityStore.IsIn(dataDirectory))
        {
            throw new CommandException($"There is no peer in {dataDirectory}; name its directory with --data.");
        }

        // Processes that made their own later could not read each other's notes, nor would each other's clients know them.
        try
        {
            SharedKeys.Make(dataDirectory);
            ApiToken.LoadOrCreate(dataDirectory);
            new RemoteClients(dataDirectory).Own().Dispose();
        }
        catch (Exception e) when (e is IOException or InvalidDataException or UnauthorizedAccessException or CryptographicException)
        {
            throw new CommandException($"The keys in {dataDirectory} cannot be used: {e.Message}");
        }

        return new ClusterKeys(
            Current,
            IdentityStore.LoadOrCreate(dataDirectory, TimeProvider.System).PeerId.ToString(),
            Names
                .Where(name => File.Exists(Path.Combine(dataDirectory, name)))
                .ToDictionary(name => name, name => File.ReadAllBytes(Path.Combine(dataDirectory, name)))
        );
    }

    /// <summary>Reads them from an exported file.</summary>
    /// <exception cref="CommandException">It is none.</exception>
    public static ClusterKeys Parse(ReadOnlySpan<byte> text)
    {
        try
        {
            return JsonSerializer.Deserialize<ClusterKeys>(text, JsonSerializerOptions.Web) switch
            {
                { Version: Current, PeerId: not null, Files: { } files } keys when files.ContainsKey(Names[^1]) => keys,
                { Version: > Current } newer => throw new CommandException(
                    $"A newer program has written this file, in its form {newer.Version}; update this one."
                ),
                _ => throw new CommandException("This is no file of 'hyperspace cluster export'."),
            };
        }
        catch (JsonException)
        {
            throw new CommandException("This is no file of 'hyperspace cluster export'.");
        }
    }

    /// <summary>The exported file.</summary>
    public byte[] ToBytes() => JsonSerializer.SerializeToUtf8Bytes(this, JsonSerializerOptions.Web);

    /// <summary>Writes them into a data directory that has no identity.</summary>
    /// <exception cref="CommandException">It has one.</exception>
    public void WriteTo(string dataDirectory)
    {
        if (IdentityStore.IsIn(dataDirectory))
        {
            var there = IdentityStore.LoadOrCreate(dataDirectory, TimeProvider.System).PeerId.ToString();
            throw new CommandException(
                there == PeerId
                    ? $"{dataDirectory} has the keys of {PeerId} already."
                    : $"{dataDirectory} has the keys of another peer, {there}, and they are not overwritten; name an empty directory with --data."
            );
        }

        // Without it the directory would start the same peer a second time, on journals of its own. The file that was exported may have the address.
        PrivateFiles.Write(Path.Combine(dataDirectory, DatabaseOptions.MarkFile), "the database of its other processes"u8);
        foreach (var name in Names.Where(Files.ContainsKey))
        {
            PrivateFiles.Write(Path.Combine(dataDirectory, name), Files[name]);
        }
    }
}
