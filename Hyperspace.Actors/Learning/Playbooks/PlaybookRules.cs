using System.Buffers.Binary;
using System.Globalization;
using System.Security.Cryptography;
using System.Text;
using System.Text.RegularExpressions;
using Hyperspace.Actors.Access;
using Hyperspace.Actors.Learning.Trajectories;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Playbooks;

/// <summary>The validation rules for playbook lessons (bullets), their outcome counts and their pruning records (tombstones).</summary>
public static partial class PlaybookRules
{
    /// <summary>The maximum number of playbook lessons in one submission.</summary>
    public const int MaxInsights = 16;

    /// <summary>
    /// The maximum number of lessons in one playbook update. An update can also list up to this many removed (pruned) lessons. The limit is small because an
    /// update is signed as a whole. The entire update must therefore be stored as long as any lesson in it is needed.
    /// </summary>
    public const int MaxBulletsPerDelta = 4;

    /// <summary>The maximum length of a playbook lesson's text, in UTF-8 bytes.</summary>
    public const int MaxTextBytes = 1_024;

    /// <summary>The maximum number of sources listed for a playbook lesson.</summary>
    public const int MaxSources = 16;

    /// <summary>
    /// The maximum number of authors whose ratings are stored individually in a tombstone. A tombstone is the record that a playbook lesson was pruned.
    /// </summary>
    public const int MaxAuthorsSeen = 24;

    /// <summary>The maximum size of a signed playbook update, in bytes.</summary>
    public const int MaxEnvelopeBytes = 12 * 1024;

    /// <summary>The maximum value of one author's counter.</summary>
    public const ulong MaxCount = 1_000_000;

    /// <summary>The maximum number of tools that a lesson lists.</summary>
    public const int MaxTools = 32;

    /// <summary>The maximum length of a tool id in a lesson, in UTF-8 bytes.</summary>
    public const int MaxToolIdBytes = 200;

    /// <summary>The maximum number of lessons that one lesson replaces.</summary>
    public const int MaxReplaced = 16;

    private const int MaxToolHashLength = 64;
    private const int BulletIdLength = 32;
    private const int MaxPeerIdLength = 64;

    /// <summary>
    /// Computes the id of a playbook lesson, which is the same on every peer. The id is a hash of the task type, the section and the text. Case, spacing and
    /// final punctuation are ignored. The id of a correction also covers the ids that it replaces, so corrections cannot form a cycle.
    /// </summary>
    public static string ComputeBulletId(string taskType, string section, string text, IEnumerable<string>? replaces = null)
    {
        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        Span<byte> length = stackalloc byte[sizeof(int)];
        foreach (var part in (ReadOnlySpan<string>)[taskType, section, Normalize(text), .. replaces ?? []])
        {
            var bytes = Encoding.UTF8.GetBytes(part);
            BinaryPrimitives.WriteInt32BigEndian(length, bytes.Length);
            hash.AppendData(length);
            hash.AppendData(bytes);
        }

        return Convert.ToHexStringLower(hash.GetHashAndReset(), 0, BulletIdLength / 2);
    }

    /// <summary>Returns the id of the lesson that a record rates or retracts.</summary>
    public static string GetBulletId(string taskType, BulletCount count) =>
        count.RetractedId.Length > 0 ? count.RetractedId : ComputeBulletId(taskType, count.Section, count.Text, count.Replaces);

    /// <summary>Returns whether an entry retracts its author's lesson or vote.</summary>
    public static bool IsRetraction(BulletCount count) => count is { RetractedId.Length: > 0, Mark: BulletMark.None };

    /// <summary>Returns true if the string has the format of a playbook lesson's id.</summary>
    public static bool IsBulletId(string? text) => text is { Length: BulletIdLength } && text.All(char.IsAsciiHexDigitLower);

    /// <summary>
    /// Returns true if the string is valid text for a lesson. The text must be a single non-empty line within the size limit. It must have single spaces
    /// between words and no invisible characters.
    /// </summary>
    public static bool IsValidText(string? text) =>
        !string.IsNullOrWhiteSpace(text)
        && text.Length <= MaxTextBytes
        && Encoding.UTF8.GetByteCount(text) <= MaxTextBytes
        && text.EnumerateRunes().All(IsVisible)
        && Normalize(text).Length > 0
        && text == NormalizeSpaces(text);

    /// <summary>Returns true if a lesson can list the string as a tool id.</summary>
    public static bool IsValidToolId(string id) => IsValidText(id) && Encoding.UTF8.GetByteCount(id) <= MaxToolIdBytes;

    /// <summary>Trims the string and replaces each sequence of Unicode space characters with a single space.</summary>
    public static string NormalizeSpaces(string text) => Spaces().Replace(text, " ").Trim();

    /// <summary>
    /// Converts the string to a single line and removes invisible characters. The result may still fail <see cref="IsValidText"/>.
    /// </summary>
    public static string Sanitize(string text)
    {
        var line = new StringBuilder(Math.Min(text.Length, MaxTextBytes));
        foreach (var rune in text.EnumerateRunes())
        {
            if (Rune.IsWhiteSpace(rune))
            {
                line.Append(' ');
            }
            else if (IsVisible(rune))
            {
                line.Append(rune);
            }
        }

        return string.Join(' ', line.ToString().Split(' ', StringSplitOptions.RemoveEmptyEntries));
    }

    /// <summary>Validates a playbook update. Returns a refusal, or null if the update is valid.</summary>
    public static Refusal? Validate(PlaybookDelta delta)
    {
        if (!TrajectoryRules.IsTaskType(delta.TaskType))
        {
            return TrajectoryRules.InvalidTaskType();
        }

        return delta.Bullets.Count + delta.Tombstones.Count == 0 || Math.Max(delta.Bullets.Count, delta.Tombstones.Count) > MaxBulletsPerDelta
                ? new Refusal(
                    ErrorCodes.TooLarge,
                    $"The playbook update has {delta.Bullets.Count} bullets (lessons) and {delta.Tombstones.Count} tombstones (deletions). "
                        + $"An update must be non-empty and have at most {MaxBulletsPerDelta} of each."
                )
            : !delta.Bullets.All(IsValidBullet)
                ? new Refusal(
                    ErrorCodes.InvalidParams,
                    "Invalid bullet (lesson) in the playbook update. The section name may contain only a-z and '-', and the text must be a single "
                        + "line of visible characters. The helpful, harmful and neutral counts must not exceed their maximum. "
                        + "Each source must be a trajectory id. Also check the project name, the tool ids and the ids of the lessons that this one replaces."
                )
            : !delta.Tombstones.All(IsValidTombstone)
                ? new Refusal(
                    ErrorCodes.InvalidParams,
                    $"Invalid tombstone (the record of a deleted playbook lesson): expected the lesson's id and valid feedback counts per author. "
                        + $"The counts must be sorted by author, with at most {MaxAuthorsSeen} authors."
                )
            : null;
    }

    private static bool IsValidBullet(BulletCount bullet) =>
        (
            bullet.RetractedId.Length > 0
                ? IsBulletId(bullet.RetractedId) && bullet.Section.Length + bullet.Text.Length == 0
                : bullet.Section is { Length: >= 1 and <= 32 } && bullet.Section.All(c => char.IsAsciiLetterLower(c) || c == '-') && IsValidText(bullet.Text)
        )
        && IsWithinLimits(BulletEvidence.From(bullet))
        && bullet.Sources.Count <= MaxSources
        && bullet.Sources.All(TrajectoryRules.IsTrajectoryId)
        && (bullet.Mark == BulletMark.None || bullet.RetractedId.Length > 0)
        && (bullet.Project.Length == 0 || (bullet.Project.Length <= GitRepository.MaxNameLength && IsValidText(bullet.Project)))
        && bullet.Replaces.Count <= MaxReplaced
        && bullet.Replaces.All(IsBulletId)
        && bullet.Tools.Count <= MaxTools
        && bullet.Tools.All(tool => IsValidToolId(tool.Id) && tool.DefinitionHash.Length <= MaxToolHashLength);

    private static bool IsValidTombstone(BulletTombstone tombstone) =>
        IsBulletId(tombstone.BulletId)
        && tombstone.Seen.Count is >= 1 and <= MaxAuthorsSeen
        && tombstone.Seen.All(seen =>
            seen.Author.Length is >= 1 and <= MaxPeerIdLength && seen.Author.All(char.IsAsciiLetterOrDigit) && IsValidNonEmpty(BulletEvidence.From(seen))
        )
        && tombstone.Seen.Zip(tombstone.Seen.Skip(1), (a, b) => string.CompareOrdinal(a.Author, b.Author) < 0).All(isInOrder => isInOrder)
        && (tombstone.Others is null || (tombstone.Others.Author.Length == 0 && IsValidNonEmpty(BulletEvidence.From(tombstone.Others))));

    private static bool IsValidNonEmpty(BulletEvidence evidence) => IsWithinLimits(evidence) && evidence.Total > 0;

    private static bool IsWithinLimits(BulletEvidence evidence) => evidence.Helpful <= MaxCount && evidence.Harmful <= MaxCount && evidence.Neutral <= MaxCount;

    /// <summary>
    /// Returns true if the character is visible. Control, format and private-use characters are rejected, because they can hide text that a model reads but a
    /// person cannot see. Unpaired surrogates are rejected as invalid text.
    /// </summary>
    private static bool IsVisible(Rune rune) =>
        rune != Rune.ReplacementChar
        && !IsBlankCodePoint(rune.Value)
        && Rune.GetUnicodeCategory(rune)
            is not (
                UnicodeCategory.Control
                or UnicodeCategory.Format
                or UnicodeCategory.PrivateUse
                or UnicodeCategory.OtherNotAssigned
                or UnicodeCategory.LineSeparator
                or UnicodeCategory.ParagraphSeparator
            );

    /// <summary>
    /// Returns true for characters that render as blank even though they belong to a Unicode category of visible characters. One such character is the blank
    /// Braille pattern. The others are the letters and marks listed as Default_Ignorable_Code_Point in Unicode's DerivedCoreProperties.txt.
    /// </summary>
    private static bool IsBlankCodePoint(int codePoint) =>
        codePoint
            is 0x034F // combining grapheme joiner
                or 0x115F
                or 0x1160
                or 0x3164
                or 0xFFA0 // Hangul fillers
                or 0x17B4
                or 0x17B5 // Khmer inherent vowels
                or (>= 0x180B and <= 0x180F) // Mongolian variation selectors
                or 0x2800
                or (>= 0xFE00 and <= 0xFE0F)
                or (>= 0xE0100 and <= 0xE01EF); // variation selectors

    private static string Normalize(string text)
    {
        var words = text.ToLowerInvariant().Split((char[]?)null, StringSplitOptions.RemoveEmptyEntries);
        return string.Join(' ', words).TrimEnd('.', '!', ' ');
    }

    [GeneratedRegex(@"\p{Zs}+", RegexOptions.CultureInvariant)]
    private static partial Regex Spaces();
}
