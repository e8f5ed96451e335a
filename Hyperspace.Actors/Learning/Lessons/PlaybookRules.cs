using System.Buffers.Binary;
using System.Security.Cryptography;
using System.Text;
using System.Text.RegularExpressions;
using Hyperspace.Actors.Learning.Privacy;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Lessons;

/// <summary>The validation rules for playbook lessons (bullets), their IDs and their scores.</summary>
public static partial class PlaybookRules
{
    /// <summary>The maximum number of playbook lessons in one submission.</summary>
    public const int MaxInsights = 16;

    /// <summary>The maximum number of lessons in a context. The same limit applies to strangers' lessons in a playbook.</summary>
    public const int MaxBullets = 512;

    /// <summary>The minimum number of people who must rate a lesson as wrong before agents stop receiving it.</summary>
    public const int MinVotesToDemote = 2;

    /// <summary>The maximum length of a playbook lesson's text, in UTF-8 bytes.</summary>
    public const int MaxTextBytes = 1_024;

    /// <summary>The maximum number of sources listed for a playbook lesson.</summary>
    public const int MaxSources = 16;

    /// <summary>The maximum size of a signed lesson or vote, in bytes.</summary>
    public const int MaxEnvelopeBytes = 16 * 1024;

    /// <summary>The maximum number of tools that a lesson lists.</summary>
    public const int MaxTools = 32;

    /// <summary>The maximum length of a tool id in a lesson, in UTF-8 bytes.</summary>
    public const int MaxToolIdBytes = 200;

    /// <summary>The maximum number of lessons that one lesson replaces.</summary>
    public const int MaxReplaced = 16;

    /// <summary>The maximum number of phrases that say when a lesson applies.</summary>
    public const int MaxPhrases = 8;

    /// <summary>The maximum length of such a phrase, in UTF-8 bytes.</summary>
    public const int MaxPhraseBytes = 256;

    private const int MaxToolHashLength = 64;
    private const int BulletIdLength = 32;
    private const int MaxSectionLength = 32;

    /// <summary>
    /// Computes the id of a playbook lesson, which is the same on every peer. The id is a hash of the task type, the section and the text. Spacing and
    /// final punctuation are ignored. The id of a correction also covers the ids that it replaces, so corrections cannot form a cycle.
    /// </summary>
    public static string ComputeBulletId(string taskType, string section, string text, IEnumerable<string>? replaces = null)
    {
        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        Span<byte> length = stackalloc byte[sizeof(int)];
        ReadOnlySpan<string> parts = [taskType, section, Normalize(text), .. replaces ?? []];
        foreach (var part in parts)
        {
            var bytes = Encoding.UTF8.GetBytes(part);
            BinaryPrimitives.WriteInt32BigEndian(length, bytes.Length);
            hash.AppendData(length);
            hash.AppendData(bytes);
        }

        return Convert.ToHexStringLower(hash.GetHashAndReset(), 0, BulletIdLength / 2);
    }

    /// <summary>Returns a lesson's ID, which is also the slot of its records.</summary>
    public static string GetBulletId(LessonRecord lesson) => ComputeBulletId(lesson.TaskType, lesson.Section, lesson.Text, lesson.Replaces);

    /// <summary>Returns the share of helpful evidence, from 0 to 1. One item of each kind is added as a prior, so an unrated lesson scores 0.5.</summary>
    public static double GetScore(double helpful, double harmful) => (helpful + 1) / (helpful + harmful + 2);

    /// <summary>Returns true if the string has the format of a playbook lesson's id.</summary>
    public static bool IsBulletId(string? text) => text is { Length: BulletIdLength } && text.All(char.IsAsciiHexDigitLower);

    /// <summary>
    /// Returns true if the string is valid text for a lesson. The text must be a single non-empty line within the size limit. It must have single spaces
    /// between words and no invisible characters.
    /// </summary>
    public static bool IsValidText(string? text)
    {
        if (string.IsNullOrWhiteSpace(text) || text.Length > MaxTextBytes || Encoding.UTF8.GetByteCount(text) > MaxTextBytes)
        {
            return false;
        }

        var hasWords = text.AsSpan().ContainsAnyExcept(".! ");
        var hasExtraSpaces = text.AsSpan().Trim().Length != text.Length || text.Contains("  ", StringComparison.Ordinal);
        if (!hasWords || hasExtraSpaces)
        {
            return false;
        }

        var isPrintableAscii = !text.AsSpan().ContainsAnyExceptInRange(' ', '~');
        if (isPrintableAscii)
        {
            return true;
        }

        return text.EnumerateRunes().All(VisibleText.IsVisible) && text == NormalizeSpaces(text);
    }

    /// <summary>Returns true if a lesson can list the string as a tool id.</summary>
    public static bool IsValidToolId(string id) => IsValidText(id) && Encoding.UTF8.GetByteCount(id) <= MaxToolIdBytes;

    /// <summary>Trims the string and replaces each sequence of Unicode space characters with a single space.</summary>
    public static string NormalizeSpaces(string text) => Spaces().Replace(text, " ").Trim();

    /// <summary>Returns whether a lesson can name the string as its project.</summary>
    public static bool IsValidProject(string? name) => name?.Length <= GitRepository.MaxNameLength && IsValidText(name);

    /// <summary>Returns whether the content of a lesson is within all limits.</summary>
    public static bool IsValid(LessonRecord lesson) =>
        IsValidSection(lesson.Section) && IsValidText(lesson.Text) && HasValidOrigin(lesson) && HasValidCounts(lesson) && HasValidItems(lesson);

    private static bool IsValidSection(string section) =>
        section.Length is >= 1 and <= MaxSectionLength && section.All(c => char.IsAsciiLetterLower(c) || c == '-');

    private static bool HasValidOrigin(LessonRecord lesson)
    {
        var hasValidProject = lesson.Project.Length == 0 || IsValidProject(lesson.Project);
        var hasValidTexts = new[] { lesson.Source, lesson.HeldReason, lesson.Reviewer }.All(text => text.Length == 0 || IsValidText(text));
        return hasValidProject && hasValidTexts && lesson.Origin >= TextOrigin.Agent && lesson.Location.Length <= MaxToolIdBytes;
    }

    private static bool HasValidCounts(LessonRecord lesson) =>
        lesson.Sources.Count <= MaxSources
        && lesson.Replaces.Count <= MaxReplaced
        && lesson.Causes.Count <= MaxSources
        && lesson.Basis is null or { Replaces.Count: <= MaxReplaced, HeldReason.Length: <= MaxPhraseBytes }
        && lesson.Tools.Count <= MaxTools
        && lesson.Files.Count <= LessonFiles.MaxFiles
        && lesson.AppliesWhen.Count <= MaxPhrases;

    private static bool HasValidItems(LessonRecord lesson) =>
        lesson.Sources.All(TrajectoryRules.IsTrajectoryId)
        && lesson.Files.All(LessonFiles.IsValid)
        && lesson.Replaces.All(IsBulletId)
        && (lesson.Basis is null or { HeldReason.Length: 0 } || IsValidText(lesson.Basis.HeldReason))
        && lesson.AppliesWhen.All(phrase => IsValidText(phrase) && Encoding.UTF8.GetByteCount(phrase) <= MaxPhraseBytes)
        && lesson.Tools.All(tool => IsValidToolId(tool.Id) && tool.DefinitionHash.Length <= MaxToolHashLength);

    private static string Normalize(string text)
    {
        // Case counts, or a second report could turn "-d" into "-D" and keep the lesson's votes.
        var line = IsValidText(text) ? text : string.Join(' ', text.Split((char[]?)null, StringSplitOptions.RemoveEmptyEntries));
        return line.TrimEnd('.', '!', ' ');
    }

    [GeneratedRegex(@"\p{Zs}+", RegexOptions.CultureInvariant)]
    private static partial Regex Spaces();
}
