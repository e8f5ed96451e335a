namespace Hyperspace.Host.Common;

/// <summary>Limits of the files that commands read.</summary>
internal static class UserFileLimits
{
    /// <summary>The maximum size of a plan, a schema, a chains file, a dotenv file or a cluster's keys.</summary>
    public const int MaxJsonBytes = 16 << 20;

    /// <summary>The maximum size of an MCP client's configuration, in which some clients also store their history.</summary>
    public const int MaxClientFileBytes = 64 << 20;

    /// <summary>The maximum size of a file for <c>notes import</c>. Import a larger export in parts, each with whole lines.</summary>
    public const int MaxNotesBytes = 128 << 20;
}
