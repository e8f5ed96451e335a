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

        var words = string.Concat(lower.EnumerateRunes().Select(rune => Rune.IsLetterOrDigit(rune) || rune.Value is '.' or '_' ? rune.ToString() : " "));
        var full = JoinWords(words.Replace("..", " ", StringComparison.Ordinal));
        if (full.Length == 0 || IsTaskType(full))
        {
            return full.Length == 0 ? Default : full;
        }

        var ascii = JoinWords(string.Concat(full.Select(c => char.IsAscii(c) && c != '-' ? c : ' ')));
        var name = ascii.Length == 0 ? "tag" : ascii[..Math.Min(ascii.Length, MaxLength - HashLength - 1)].TrimEnd('-');
        return $"{name}-{Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(lower)), 0, HashLength / 2)}";

        static string JoinWords(string text) => string.Join('-', text.Split(' ', StringSplitOptions.RemoveEmptyEntries)).Trim('.', '_', '-');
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
}
