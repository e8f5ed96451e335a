using System.Security.Cryptography;
using System.Text;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Skills;

/// <summary>One version of a skill. Do not modify its manifest.</summary>
/// <param name="Manifest">The name, description and files.</param>
/// <param name="Version">The SHA-256 hash of the author and the manifest, in hex.</param>
/// <param name="Author">The signer's peer ID.</param>
/// <param name="Audience">The peers that receive the version.</param>
public sealed record Skill(SkillManifest Manifest, string Version, string Author, Audience Audience)
{
    /// <summary>The name, which is also the name of an installed folder.</summary>
    public string Name => Manifest.Name;

    /// <summary>The key that all versions share. A ruling on this key applies to all their records.</summary>
    public string Key { get; } = Hash("skill/" + Manifest.Name.ToLowerInvariant());

    /// <summary>The capability ID, which is the same for all versions by one author for one audience.</summary>
    public string Id => $"{Author}/skill/{Name}{(Audience.IsPublic ? "" : "@" + Hash(Audience.Value + Folder)[..8])}";

    /// <summary>The signed manifest, or null for a skill that was only found on this machine.</summary>
    public SignedEnvelope? Record { get; init; }

    /// <summary>The folder of a skill that was only found on this machine, or null. The manifest of such a skill lists only SKILL.md.</summary>
    public string? Folder { get; init; }

    /// <summary>Whether the version awaits review.</summary>
    public bool IsPending { get; init; }

    /// <summary>Whether an admin wrote or approved the version.</summary>
    public bool IsEndorsed { get; init; }

    /// <summary>Whether no accepted version replaces this version.</summary>
    public bool IsCurrent { get; init; } = true;

    /// <summary>Whether followers install the version: it is endorsed, and no endorsed version replaces it.</summary>
    public bool IsReleased { get; init; }

    /// <summary>Reads a verified envelope. Returns null if the manifest is invalid or does not fit its slot.</summary>
    internal static Skill? Read(SignedEnvelope? record)
    {
        if (record is not { Type: EnvelopeTypes.Skill })
        {
            return null;
        }

        var manifest = record.TryParse(SkillManifest.Parser);
        if (manifest is null || SkillFormat.Validate(manifest) is not null)
        {
            return null;
        }

        var author = record.Author.ToString();
        var skill = new Skill(manifest, GetVersion(author, record.Payload.Span), author, record.Audience) { Record = record };
        return record.Slot == skill.Slot ? skill : null;
    }

    internal string Slot => $"{Key}#{Version}";

    internal static string GetVersion(string author, ReadOnlySpan<byte> manifest) =>
        Convert.ToHexStringLower(SHA256.HashData([.. Encoding.UTF8.GetBytes(author), .. manifest]));

    internal static string Hash(string text) => Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(text)));

    /// <summary>Returns the slots of a file's parts. They depend only on the content, so an unchanged file is neither signed nor sent again.</summary>
    internal IEnumerable<string> GetSlots(SkillEntry file) =>
        Enumerable
            .Range(0, ((int)file.Size + SkillLimits.PartBytes - 1) / SkillLimits.PartBytes)
            .Select(i => $"{Key}#{Convert.ToHexStringLower(file.Sha256.Span)}.{i}");

    /// <summary>Returns whether this version names another version as one that it replaces.</summary>
    public bool Replaces(string version) => Manifest.Replaces.Any(hash => Convert.ToHexStringLower(hash.Span) == version);
}

/// <summary>A skill cannot be read or written. Skills are files, so callers handle this failure together with those of the disk.</summary>
/// <param name="code">One of the <see cref="ErrorCodes"/>.</param>
/// <param name="message">The cause and the remedy.</param>
public sealed class SkillException(string code, string message) : IOException(message)
{
    /// <summary>One of the <see cref="ErrorCodes"/>.</summary>
    public string Code => code;
}
