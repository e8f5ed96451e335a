namespace Hyperspace.Actors.Learning.Hooks;

/// <summary>Limits of the hooks that add lessons to a coding agent's context.</summary>
public static class HookLimits
{
    /// <summary>The maximum size of the search query that is taken from a prompt or an error, in UTF-8 bytes.</summary>
    public const int MaxQueryBytes = 2000;

    /// <summary>The maximum number of agent sessions whose state is held in memory.</summary>
    public const int MaxSessions = 256;

    /// <summary>The maximum number of shown lessons that a session tracks. The oldest lesson is evicted first.</summary>
    public const int MaxShownLessons = 512;

    /// <summary>The maximum number of projects whose opening a context remembers. The oldest project is evicted first.</summary>
    public const int MaxProjects = 16;

    /// <summary>The maximum number of bytes at the end of a transcript that are searched for an exit code or a missed prompt.</summary>
    public const int MaxTranscriptBytes = 4 * 1024 * 1024;

    /// <summary>The maximum time that a hook waits for the peer.</summary>
    public static readonly TimeSpan Timeout = TimeSpan.FromSeconds(2);

    /// <summary>The time after which an idle session's state is discarded.</summary>
    public static readonly TimeSpan IdleRetention = TimeSpan.FromHours(24);
}
