namespace Hyperspace.Contracts.Tasks;

/// <summary>Validates task type names. The names are restricted because they are used in entity IDs, gossip topic names and tool names.</summary>
public static class TaskTypes
{
    /// <summary>The maximum length of a task type, in characters.</summary>
    public const int MaxLength = 64;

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
