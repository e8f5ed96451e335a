using Hyperspace.Contracts.Circles;

namespace Hyperspace.Actors.Learning.Lessons;

/// <summary>A lesson that was derived from runs.</summary>
/// <param name="Tool">The tool before whose calls the lesson applies.</param>
/// <param name="Text">The lesson.</param>
/// <param name="Replaces">The ID of the lesson that it corrects, or null.</param>
/// <param name="Hold">The reason that the lesson waits for a person, or null.</param>
public sealed record DerivedLesson(string Tool, string Text, string? Replaces = null, string? Hold = null);

/// <summary>The runs that may be compared, because their lessons go to the same playbook and readers.</summary>
internal sealed record ReflectionTopic(string TaskType, Audience Audience, string? Project);
