namespace Hyperspace.Actors.Runtime.Configuration;

/// <summary>The folders in which coding agents look for skills.</summary>
/// <param name="Installed">The folders to which skills are installed. Together they reach every supported client.</param>
/// <param name="Indexed">The folders whose skills are searched.</param>
public sealed record SkillFolders(IReadOnlyList<string> Installed, IReadOnlyList<string> Indexed)
{
    /// <summary>The environment variable that replaces the home directory for skills. The value <c>off</c> selects none.</summary>
    public const string HomeVariable = "HYPERSPACE_SKILLS_HOME";

    /// <summary>No folders.</summary>
    public static SkillFolders None { get; } = new([], []);
}
