using System.Diagnostics;

namespace Hyperspace.Actors.Common;

/// <summary>
/// Fault injection for crash recovery tests: named points at which the process kills itself, as with <c>kill -9</c>. Disabled unless the
/// <c>HYPERSPACE_FAULT</c> environment variable names a file at startup. The process dies when it reaches the point named in that file, which may be written at
/// any time.
/// </summary>
internal static class FaultPoints
{
    /// <summary>The name of the environment variable that enables fault injection.</summary>
    public const string EnvironmentVariable = "HYPERSPACE_FAULT";

    private static readonly string? TriggerFile = Environment.GetEnvironmentVariable(EnvironmentVariable);

    /// <summary>Whether fault points are enabled.</summary>
    public static bool IsArmed => TriggerFile is not null;

    /// <summary>Kills the process if the trigger file names this point.</summary>
    public static void Hit(string point)
    {
        if (TriggerFile is not null && File.Exists(TriggerFile) && File.ReadAllText(TriggerFile) == point)
        {
            Process.GetCurrentProcess().Kill();
            Thread.Sleep(Timeout.Infinite);
        }
    }
}
