namespace Hyperspace.Host.CodingAgents;

/// <summary>The paths of a client's own instruction files in a project.</summary>
/// <param name="Pattern">A regular expression for the paths, relative to the folder to which the files apply.</param>
/// <param name="HiddenFolder">The name of the hidden folder that the pattern enters, or null.</param>
/// <param name="PersonalFile">The name of the file that belongs to the user instead of the team, or null.</param>
internal sealed record InstructionPaths(string Pattern, string? HiddenFolder = null, string? PersonalFile = null);
