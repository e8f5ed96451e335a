using System.Security.Cryptography;
using System.Text;
using Hyperspace.Actors.Persistence;
using Hyperspace.Client;

namespace Hyperspace.Host.Api.JsonRpc;

/// <summary>The local API's bearer token. The token is stored in a file that only the file's owner can read.</summary>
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
            var options = new FileStreamOptions { Mode = FileMode.CreateNew, Access = FileAccess.Write };
            if (!OperatingSystem.IsWindows())
            {
                options.UnixCreateMode = UnixFileMode.UserRead | UnixFileMode.UserWrite;
            }

            using var file = new StreamWriter(path, Encoding.ASCII, options);
            file.Write(Convert.ToHexStringLower(RandomNumberGenerator.GetBytes(32)));
        }

        var token = File.ReadAllText(path).Trim();
        return token.Length >= 32
            ? new ApiToken(token)
            : throw new InvalidDataException($"{path} does not contain a valid token. Delete the file and restart the peer to generate a new token.");
    }

    /// <summary>Compares a string with the token in constant time.</summary>
    public bool Matches(string? token) => token is not null && CryptographicOperations.FixedTimeEquals(Hash(token), _hash);

    /// <summary>Derives a secret key for the given purpose. The key changes when the token changes.</summary>
    public byte[] DeriveKey(string purpose) => HMACSHA256.HashData(_hash, Encoding.UTF8.GetBytes(purpose));

    private static byte[] Hash(string token) => SHA256.HashData(Encoding.UTF8.GetBytes(token));
}
