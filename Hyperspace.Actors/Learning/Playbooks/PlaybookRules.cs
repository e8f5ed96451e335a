using System.Buffers.Binary;
using System.Globalization;
using System.Security.Cryptography;
using System.Text;
using System.Text.RegularExpressions;
using Hyperspace.Actors.Learning.Trajectories;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Playbooks;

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
    private const int MinTestGain = 2;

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

        return text.EnumerateRunes().All(IsVisible) && text == NormalizeSpaces(text);
    }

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

    /// <summary>Returns whether a lesson can name the string as its project.</summary>
    public static bool IsValidProject(string? name) => name?.Length <= GitRepository.MaxNameLength && IsValidText(name);

    /// <summary>Returns whether the counts of a test are consistent.</summary>
    public static bool IsValid(HeldOutTest? test) =>
        test is { Tasks: > 0, PassedWith: >= 0, PassedWithout: >= 0 } && Math.Max(test.PassedWith, test.PassedWithout) <= test.Tasks;

    /// <summary>Returns whether a test's gain is unlikely to be chance, even if as many tasks as possible had different results.</summary>
    public static bool ShowsGain(HeldOutTest test)
    {
        var gain = (long)test.PassedWith - test.PassedWithout;
        var passes = (long)test.PassedWith + test.PassedWithout;
        var failures = (2L * test.Tasks) - passes;
        var maxDifferingTasks = Math.Min(passes, failures);
        return gain >= MinTestGain && 2 * gain * gain >= maxDifferingTasks;
    }

    /// <summary>Returns whether the content of a lesson is within all limits.</summary>
    public static bool IsValid(LessonRecord lesson) =>
        IsValidSection(lesson.Section) && IsValidText(lesson.Text) && HasValidOrigin(lesson) && HasValidCounts(lesson) && HasValidItems(lesson);

    private static bool IsValidSection(string section) =>
        section.Length is >= 1 and <= MaxSectionLength && section.All(c => char.IsAsciiLetterLower(c) || c == '-') && !PlaybookSections.IsCounted(section);

    private static bool HasValidOrigin(LessonRecord lesson)
    {
        var hasValidSource = lesson.Source.Length == 0 || IsValidText(lesson.Source);
        var hasValidProject = lesson.Project.Length == 0 || IsValidProject(lesson.Project);
        return hasValidSource && hasValidProject && lesson.Origin >= TextOrigin.Agent && lesson.Location.Length <= MaxToolIdBytes;
    }

    private static bool HasValidCounts(LessonRecord lesson) =>
        lesson.Sources.Count <= MaxSources
        && lesson.Replaces.Count <= MaxReplaced
        && lesson.Tools.Count <= MaxTools
        && lesson.Files.Count <= LessonFiles.MaxFiles
        && lesson.AppliesWhen.Count <= MaxPhrases;

    private static bool HasValidItems(LessonRecord lesson) =>
        lesson.Sources.All(TrajectoryRules.IsTrajectoryId)
        && lesson.Files.All(LessonFiles.IsValid)
        && lesson.Replaces.All(IsBulletId)
        && lesson.AppliesWhen.All(phrase => IsValidText(phrase) && Encoding.UTF8.GetByteCount(phrase) <= MaxPhraseBytes)
        && lesson.Tools.All(tool => IsValidToolId(tool.Id) && tool.DefinitionHash.Length <= MaxToolHashLength);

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
        // Case counts, or a second report could turn "-d" into "-D" and keep the lesson's votes.
        var line = IsValidText(text) ? text : string.Join(' ', text.Split((char[]?)null, StringSplitOptions.RemoveEmptyEntries));
        return line.TrimEnd('.', '!', ' ');
    }

    [GeneratedRegex(@"\p{Zs}+", RegexOptions.CultureInvariant)]
    private static partial Regex Spaces();
}
