using System.Diagnostics;

namespace Hyperspace.Actors.Common;

/// <summary>
/// Named steps at which a process can be killed as by <c>kill -9</c>, so that tests can show that it recovers from each. Off unless the environment
/// variable <c>HYPERSPACE_FAULT</c> names a file when the process starts: it then dies at the step whose name stands in that file, which may be
/// written at any time.
/// </summary>
internal static class FaultPoints
{
    /// <summary>The environment variable.</summary>
    public const string Variable = "HYPERSPACE_FAULT";

    private static readonly string? Order = Environment.GetEnvironmentVariable(Variable);

    /// <summary>Whether fault points are enabled.</summary>
    public static bool IsArmed => Order is not null;

    /// <summary>Kills the process if this step is selected.</summary>
    public static void Hit(string point)
    {
        if (Order is not null && File.Exists(Order) && File.ReadAllText(Order) == point)
        {
            Process.GetCurrentProcess().Kill();
            Thread.Sleep(Timeout.Infinite);
        }
    }
}
