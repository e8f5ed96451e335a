using System.Buffers.Text;
using System.Security.Cryptography;
using System.Text;
using Hyperspace.Actors.Runtime.Common;

namespace Hyperspace.Actors.Micropayments.Mpp;

/// <summary>
/// The secret key from which the IDs of payment challenges are computed. A peer can therefore recognize its own challenges without storing them. An ID is the
/// base64url-encoded HMAC-SHA256 of <c>realm|method|intent|request|expires|digest|opaque</c>, with missing parts left empty.
/// </summary>
internal sealed class ChallengeKey(ReadOnlyMemory<byte> secret)
{
    /// <summary>The name of the key file in the data directory.</summary>
    public const string FileName = "challenge-key";

    private const int Size = 32;

    /// <summary>Loads the key from a data directory. On first use, creates the key and saves it in a file that only the owner can read.</summary>
    /// <exception cref="InvalidDataException">The file does not contain a valid key.</exception>
    public static ChallengeKey LoadOrCreate(string dataDirectory)
    {
        var path = Path.Combine(dataDirectory, FileName);
        if (!File.Exists(path))
        {
            PrivateFiles.Write(path, RandomNumberGenerator.GetBytes(Size));
        }

        var secret = File.ReadAllBytes(path);
        if (secret.Length != Size)
        {
            throw new InvalidDataException(
                $"{path} does not contain a valid key for signing payment challenges. Delete the file and restart to generate a new key."
            );
        }

        return new ChallengeKey(secret);
    }

    /// <summary>Returns a copy of the challenge whose ID is an HMAC of its fields.</summary>
    public MppChallenge Issue(MppChallenge challenge) => challenge with { Id = ComputeId(challenge) };

    /// <summary>Returns whether the challenge was issued with this key and is unmodified.</summary>
    public bool Verify(MppChallenge challenge) =>
        CryptographicOperations.FixedTimeEquals(Encoding.UTF8.GetBytes(ComputeId(challenge)), Encoding.UTF8.GetBytes(challenge.Id));

    private string ComputeId(MppChallenge c) =>
        Base64Url.EncodeToString(
            HMACSHA256.HashData(secret.Span, Encoding.UTF8.GetBytes(string.Join('|', c.Realm, c.Method, c.Intent, c.Request, c.Expires, c.Digest, c.Opaque)))
        );
}
