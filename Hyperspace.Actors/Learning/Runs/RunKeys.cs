using System.Buffers.Binary;
using System.Security.Cryptography;
using System.Text;
using System.Text.RegularExpressions;
using Google.Protobuf;
using Hyperspace.Contracts.Wire;
using NSec.Cryptography;

namespace Hyperspace.Actors.Learning.Runs;

/// <summary>Derives hashes and keys from the IDs of runs and end users. A run's ID is a secret of its application and its peer.</summary>
internal static partial class RunKeys
{
    private static readonly AeadAlgorithm Aead = AeadAlgorithm.XChaCha20Poly1305;

    /// <summary>Returns the name under which other members may know a run: 64 hex digits that do not reveal its ID.</summary>
    public static string GetLocator(string runId) => Convert.ToHexStringLower(Hash("run", runId));

    /// <summary>Returns the hash under which an end user or another rater is stored.</summary>
    public static byte[] HashUser(string user) => Hash("user", user)[..16];

    /// <summary>Returns a number that is equal for equal parts on every peer.</summary>
    public static long HashToNumber(params string[] parts) => BinaryPrimitives.ReadInt64BigEndian(Hash(parts)) & long.MaxValue;

    /// <summary>Encrypts feedback for the peer that has a run.</summary>
    public static SealedFeedback Seal(string runId, FeedbackList feedback)
    {
        using var key = GetKey(runId);
        var nonce = RandomNumberGenerator.GetBytes(Aead.NonceSize);
        return new() { Nonce = ByteString.CopyFrom(nonce), Ciphertext = ByteString.CopyFrom(Aead.Encrypt(key, nonce, [], feedback.ToByteArray())) };
    }

    /// <summary>Decrypts feedback. The list is empty if the feedback was withdrawn, or if its sender did not know the run's ID.</summary>
    public static FeedbackList Open(string runId, SealedFeedback? sealedFeedback)
    {
        using var key = GetKey(runId);
        if (sealedFeedback?.Nonce.Length != Aead.NonceSize || Aead.Decrypt(key, sealedFeedback.Nonce.Span, [], sealedFeedback.Ciphertext.Span) is not { } plain)
        {
            return new();
        }

        try
        {
            return FeedbackList.Parser.ParseFrom(plain);
        }
        catch (InvalidProtocolBufferException)
        {
            // A retry could not make a member's malformed record readable.
            return new();
        }
    }

    private static Key GetKey(string runId) => KeyDerivationAlgorithm.HkdfSha256.DeriveKey(Encoding.UTF8.GetBytes(runId), [], "hyperspace-feedback:1"u8, Aead);

    private static byte[] Hash(params string[] parts) => SHA256.HashData(Encoding.UTF8.GetBytes(string.Join('\0', ["hyperspace", .. parts])));

    /// <summary>Returns whether an ID has the form of a task's.</summary>
    public static bool IsTaskId(string id) => TaskIdFormat().IsMatch(id);

    [GeneratedRegex(@"^task_[0-9a-f]{32}\z")]
    private static partial Regex TaskIdFormat();
}
