namespace Hyperspace.Host.Common;

/// <summary>A tool's description as the API returns it: the provider's own text, followed by the lessons that the provider approved.</summary>
/// <param name="Text">The description without the lessons.</param>
/// <param name="Lessons">The lessons on one line, or an empty string.</param>
internal sealed record ToolDescription(string Text, string Lessons)
{
    /// <summary>The words that precede the lessons.</summary>
    public const string Label = "Provider's notes on calling this tool";

    private const string Separator = $"\n\n{Label}: ";

    /// <summary>Splits the description of a tool that the API returned.</summary>
    public static ToolDescription Parse(string description) =>
        description.LastIndexOf(Separator, StringComparison.Ordinal) is >= 0 and var index
            ? new(description[..index], description[(index + Separator.Length)..])
            : new(description, "");

    /// <summary>Returns the whole description.</summary>
    public override string ToString() => Lessons.Length == 0 ? Text : Text + Separator + Lessons;
}
