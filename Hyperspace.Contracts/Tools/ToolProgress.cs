namespace Hyperspace.Contracts.Tools;

/// <summary>A running tool's report of its progress.</summary>
/// <param name="Progress">The amount of work done, in a unit that the tool chooses.</param>
/// <param name="Total">The total amount of work, or null if it is unknown.</param>
/// <param name="Message">A description of the current step on one line, or null if there is none.</param>
public sealed record ToolProgress(double Progress, double? Total, string? Message);
