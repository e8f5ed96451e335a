using System.Security.Cryptography;
using System.Text;

namespace Hyperspace.Contracts.Tasks;

/// <summary>Validates and normalizes task types. The names are restricted because they are used in entity IDs, gossip topic names and tool names.</summary>
public static class TaskTypes
{
    /// <summary>The maximum length of a task type, in characters.</summary>
    public const int MaxLength = 64;

    /// <summary>The task type of runs and lessons that have no tag.</summary>
    public const string Default = "general";

    private const int HashLength = 8;
    private const int MaxHashedNameLength = MaxLength - HashLength - 1;

    /// <summary>
    /// Converts any tag to a valid task type, with the same result on every peer. A valid task type is unchanged. Otherwise, letters are converted to lower
    /// case and other characters to hyphens. If a non-ASCII letter is removed or the name is truncated, a hash is appended so that tags stay distinct.
    /// </summary>
    public static string Normalize(string? tag)
    {
        var lower = (tag ?? "").Trim().ToLowerInvariant();
        if (IsTaskType(lower))
        {
            return lower;
        }

        var words = string.Concat(lower.EnumerateRunes().Select(rune => IsWordCharacter(rune) ? rune.ToString() : " "));
        var full = JoinWords(words.Replace("..", " ", StringComparison.Ordinal));
        if (full.Length == 0)
        {
            return Default;
        }

        if (IsTaskType(full))
        {
            return full;
        }

        var hash = SHA256.HashData(Encoding.UTF8.GetBytes(lower));
        return $"{ToShortAsciiName(full)}-{Convert.ToHexStringLower(hash, 0, HashLength / 2)}";
    }

    /// <summary>Returns whether a string is a valid task type.</summary>
    public static bool IsTaskType(string? text) =>
        text is { Length: >= 1 and <= MaxLength }
        && (char.IsAsciiLetterLower(text[0]) || char.IsAsciiDigit(text[0]))
        && text.All(c => char.IsAsciiLetterLower(c) || char.IsAsciiDigit(c) || c is '.' or '_' or '-')
        && !text.Contains("..", StringComparison.Ordinal);

    /// <summary>Creates the refusal for an invalid task type.</summary>
    public static Refusal CreateRefusal() =>
        new(
            ErrorCodes.InvalidParams,
            "Invalid taskType: expected 1 to 64 lowercase letters, digits, dots, underscores or hyphens. Start with a letter or digit, and do not use '..'."
        );

    private static bool IsWordCharacter(Rune rune) => Rune.IsLetterOrDigit(rune) || rune.Value is '.' or '_';

    private static string JoinWords(string text) => string.Join('-', text.Split(' ', StringSplitOptions.RemoveEmptyEntries)).Trim('.', '_', '-');

    private static string ToShortAsciiName(string name)
    {
        var words = string.Concat(name.Select(c => char.IsAscii(c) && c != '-' ? c : ' '));
        var ascii = JoinWords(words);
        if (ascii.Length == 0)
        {
            return "tag";
        }

        return ascii[..Math.Min(ascii.Length, MaxHashedNameLength)].TrimEnd('-');
    }
}
