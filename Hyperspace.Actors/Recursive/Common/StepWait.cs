namespace Hyperspace.Actors.Recursive.Common;

/// <summary>The reason that a step waits.</summary>
/// <param name="Text">The reason as the step's progress message.</param>
/// <param name="IsBlocked">Whether the user may have to act. False for a step that only waits for its turn.</param>
internal sealed record StepWait(string Text, bool IsBlocked = false);
