using Hyperspace.Contracts.Circles;

namespace Hyperspace.Actors.Learning.Lessons;

/// <summary>A lesson that was derived from runs.</summary>
/// <param name="Tool">The tool before whose calls the lesson applies.</param>
/// <param name="Text">The lesson.</param>
/// <param name="Replaces">The ID of the lesson that it corrects, or null.</param>
/// <param name="Hold">The reason that the lesson waits for a person, or null.</param>
public sealed record DerivedLesson(string Tool, string Text, string? Replaces = null, string? Hold = null)
{
    /// <summary>The reason for holding a lesson whose runs had outside text.</summary>
    internal const string OutsideText = "it may rest on a stranger's text";

    /// <summary>A hash of each error that the lesson is about.</summary>
    internal IReadOnlyList<string> Causes { get; init; } = [];

    /// <summary>The tool's signature, or an empty string if it is unknown.</summary>
    internal string Signature { get; init; } = "";

    /// <summary>Returns whether another lesson has the same content. The causes follow from it.</summary>
    public bool Equals(DerivedLesson? other) => other is not null && (Tool, Text, Replaces, Hold) == (other.Tool, other.Text, other.Replaces, other.Hold);

    /// <inheritdoc/>
    public override int GetHashCode() => HashCode.Combine(Tool, Text);
}

/// <summary>The runs that may be compared, because their lessons go to the same playbook and readers.</summary>
internal sealed record ReflectionTopic(string TaskType, Audience Audience, string? Project);
