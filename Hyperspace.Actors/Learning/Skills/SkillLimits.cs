namespace Hyperspace.Actors.Learning.Skills;

/// <summary>The limits of skills.</summary>
internal static class SkillLimits
{
    /// <summary>The maximum size of a file, in bytes. A file fits in one RPC frame.</summary>
    public const int MaxFileBytes = 4_000_000;

    /// <summary>The maximum size of a skill, in bytes. Every member stores every skill of its circle.</summary>
    public const int MaxSkillBytes = 16_000_000;

    /// <summary>The maximum number of files and folders in a skill.</summary>
    public const int MaxFiles = 1000;

    /// <summary>The maximum length of a description, in characters.</summary>
    public const int MaxDescriptionLength = 4096;

    /// <summary>The size of the parts in which a file is stored, in bytes.</summary>
    public const int PartBytes = 15 * 1024;

    /// <summary>The number of earlier versions that an author retains for a circle, besides the version that followers use.</summary>
    public const int MaxEarlierVersions = 4;
}
