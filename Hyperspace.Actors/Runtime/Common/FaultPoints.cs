using System.Diagnostics;

namespace Hyperspace.Actors.Runtime.Common;

/// <summary>
/// Injects crashes for recovery tests by killing the process at named points in the code, as with <c>kill -9</c>. To enable fault injection, set the
/// <c>HYPERSPACE_FAULT</c> environment variable to a file path before startup. A test can then write a point's name to that file at any time. The process dies
/// when it next reaches that point.
/// </summary>
internal static class FaultPoints
{
    /// <summary>The name of the environment variable that enables fault injection.</summary>
    public const string EnvironmentVariable = "HYPERSPACE_FAULT";

    private static readonly string? TriggerFile = Environment.GetEnvironmentVariable(EnvironmentVariable);

    /// <summary>Whether fault points are enabled.</summary>
    public static bool IsArmed => TriggerFile is not null;

    /// <summary>Kills the process if fault injection is enabled and a test has selected this point.</summary>
    public static void Hit(string point)
    {
        if (TriggerFile is not null && File.Exists(TriggerFile) && File.ReadAllText(TriggerFile) == point)
        {
            Process.GetCurrentProcess().Kill();
            Thread.CurrentThread.Join();
        }
    }
}
