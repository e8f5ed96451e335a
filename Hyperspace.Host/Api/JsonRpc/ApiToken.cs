using System.Security.Cryptography;
using System.Text;
using Hyperspace.Actors.Guard.Tokens;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Persistence;
using Hyperspace.Client;

namespace Hyperspace.Host.Api.JsonRpc;

/// <summary>The owner's token, which allows the whole local API. The token is stored in a file that only the file's owner can read.</summary>
internal sealed class ApiToken
{
    private readonly byte[] _hash;

    private ApiToken(string token) => _hash = Hash(token);

    /// <summary>Declares the API token file as one of the files that the peer keeps in its data directory.</summary>
    public static StoreManifest Manifest =>
        new(new DataFile(PeerLocation.TokenFileName, DataFileUses.Export) { EnsureCreated = directory => LoadOrCreate(directory) });

    /// <summary>Loads the token from a data directory, or creates it on the first start.</summary>
    public static ApiToken LoadOrCreate(string dataDirectory)
    {
        var path = Path.Combine(dataDirectory, PeerLocation.TokenFileName);
        if (!File.Exists(path))
        {
            PrivateFiles.Write(path, Encoding.ASCII.GetBytes(RandomNumberGenerator.GetHexString(64, lowercase: true)));
        }

        var token = File.ReadAllText(path).Trim();
        if (token.Length >= 32)
        {
            return new ApiToken(token);
        }

        throw new InvalidDataException($"{path} does not contain a valid token. Delete the file and restart the peer to generate a new token.");
    }

    /// <summary>Compares a string with the token in constant time.</summary>
    public bool Matches(string? token) => token is not null && CryptographicOperations.FixedTimeEquals(Hash(token), _hash);

    /// <summary>Returns the token's SHA-256 hash if the token has the given ID, and otherwise null.</summary>
    public byte[]? FindHash(string id) => id == ScopedToken.GetId(_hash) ? _hash : null;

    private static byte[] Hash(string token) => SHA256.HashData(Encoding.UTF8.GetBytes(token));
}
