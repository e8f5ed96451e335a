namespace Hyperspace.Contracts.SelfImproving;

/// <summary>The lessons that one run received.</summary>
/// <param name="Lessons">The lessons' IDs.</param>
/// <param name="IsHeldOut">Whether the run received no lessons from feedback, for comparison.</param>
/// <param name="Share">The probability with which the run was held out, or 0 if it is not part of the comparison.</param>
public sealed record LessonExposure(IReadOnlyList<string> Lessons, bool IsHeldOut, double Share);
