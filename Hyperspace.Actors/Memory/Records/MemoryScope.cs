using System.Buffers.Binary;
using System.Security.Cryptography;
using System.Text;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.State;

namespace Hyperspace.Actors.Memory.Records;

/// <summary>
/// Identifies the notes that one author wrote in one session. These notes are stored in the same partition (vnode), because a note's search score also depends
/// on the notes before and after it.
/// </summary>
/// <param name="Author">The author's peer id.</param>
/// <param name="Key">The scope key, as 32 lowercase hex digits.</param>
internal readonly record struct MemoryScope(string Author, string Key)
{
    /// <summary>The size of a scope key, in bytes.</summary>
    public const int KeyBytes = 16;

    private static readonly byte[] Domain = Encoding.ASCII.GetBytes("hyperspace-memory-scope:2");

    /// <summary>The vnode that stores the scope's notes.</summary>
    public int Vnode => GetVnode(Convert.FromHexString(Key));

    /// <summary>Returns the scope under which a session's notes for one circle, or for the public, are stored together.</summary>
    public static MemoryScope ForSharedNotes(string author, SessionId session, Audience audience)
    {
        var hash = SHA256.HashData([.. Domain, .. Encoding.UTF8.GetBytes($"{author}\n{audience.Value}\n{session.Value}")]);
        return new MemoryScope(author, Convert.ToHexStringLower(hash, 0, KeyBytes));
    }

    /// <summary>Returns the vnode for a scope key.</summary>
    public static int GetVnode(ReadOnlySpan<byte> key) => (int)(BinaryPrimitives.ReadUInt64BigEndian(key) % MemoryLimits.VnodeCount);
}

/// <summary>
/// Formats and parses the note ids used in the API. An id consists of the note's storage partition, or vnode (3 hex digits), followed by the id of its signed
/// envelope (64 hex digits). A note can therefore be located from its id alone.
/// </summary>
internal static class NoteId
{
    /// <summary>The minimum length of a prefix that can stand for the id of a local note.</summary>
    public const int ShortLength = 8;

    private const int VnodeDigits = 3;
    private const int Length = VnodeDigits + 64;

    /// <summary>Builds a note's ID. A circle note is on no ring, so its ID is only that of its envelope.</summary>
    public static string Format(RecordRoute route, MemoryScope scope, string envelopeId) =>
        route == RecordRoute.Circle ? envelopeId : scope.Vnode.ToString("x3", System.Globalization.CultureInfo.InvariantCulture) + envelopeId;

    /// <summary>Returns the envelope ID in a note's ID, or null if the ID is invalid.</summary>
    public static string? GetEnvelopeId(string? id)
    {
        if (id is null)
        {
            return null;
        }

        var isCircleNote = id.Length == Length - VnodeDigits && IsPrefix(id);
        return isCircleNote ? id : Parse(id)?.EnvelopeId;
    }

    /// <summary>Returns whether a string has the form of a shortened note id.</summary>
    public static bool IsPrefix(string id) => id.Length is >= ShortLength and < Length && id.All(char.IsAsciiHexDigitLower);

    /// <summary>Returns whether a note's id starts with a prefix for which <see cref="IsPrefix"/> is true.</summary>
    public static bool HasPrefix(NoteInfo note, string prefix) =>
        note.Id.AsSpan().StartsWith(prefix.AsSpan(note.Route == RecordRoute.Circle ? 0 : VnodeDigits))
        && Format(note.Route, note.Scope, note.Id).StartsWith(prefix, StringComparison.Ordinal);

    /// <summary>Splits a note id into the note's storage partition (vnode) and the id of its signed envelope. Returns null if the note id is invalid.</summary>
    public static (int Vnode, string EnvelopeId)? Parse(string id)
    {
        if (id.Length != Length || !id.All(char.IsAsciiHexDigitLower))
        {
            return null;
        }

        var vnode = Convert.ToInt32(id[..VnodeDigits], 16);
        return vnode < MemoryLimits.VnodeCount ? (vnode, id[VnodeDigits..]) : null;
    }
}
