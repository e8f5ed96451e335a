namespace Hyperspace.Contracts.SelfImproving;

/// <summary>
/// An action before which a lesson applies. A trigger has at most one of a command, an edit and a tool. In every field, <c>*</c> is a wildcard.
/// </summary>
/// <param name="Command">The words that one shell command contains, starting with the program.</param>
/// <param name="Edit">A glob of the edited file's path.</param>
/// <param name="Tool">The name of the called tool.</param>
/// <param name="Contains">Text that the edit adds, or that the arguments contain. A tool's arguments read as <c>name=value</c>.</param>
/// <param name="Unless">Texts, any of which makes the action fine.</param>
public sealed record LessonTrigger(
    string? Command = null,
    string? Edit = null,
    string? Tool = null,
    string? Contains = null,
    IReadOnlyList<string>? Unless = null
)
{
    /// <summary>Texts, any of which makes the action fine.</summary>
    public IReadOnlyList<string> Unless { get; init; } = Unless ?? [];

    /// <summary>Returns whether another trigger has the same content.</summary>
    public bool Equals(LessonTrigger? other) =>
        other is not null
        && Command == other.Command
        && Edit == other.Edit
        && Tool == other.Tool
        && Contains == other.Contains
        && Unless.SequenceEqual(other.Unless);

    /// <inheritdoc/>
    public override int GetHashCode() => HashCode.Combine(Command, Edit, Tool, Contains);
}
