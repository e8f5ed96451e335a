using System.Diagnostics;

namespace Hyperspace.Host.Common;

/// <summary>Builds the command line that starts another instance of this program.</summary>
internal static class SelfProcess
{
    /// <summary>
    /// Returns the executable and the initial arguments that start this program. These depend on whether the program was started directly or was loaded by
    /// <c>dotnet</c> or a test host.
    /// </summary>
    /// <param name="otherBuild">The path of another build's <c>hyperspace.dll</c> or self-contained executable, or null for this build.</param>
    public static (string File, IReadOnlyList<string> Arguments) GetCommand(string? otherBuild = null)
    {
        var program = typeof(SelfProcess).Assembly;
        return otherBuild is not null && Path.GetExtension(otherBuild) != ".dll" ? (otherBuild, [])
            : otherBuild is null && Path.GetFileNameWithoutExtension(Environment.ProcessPath) == program.GetName().Name ? (Environment.ProcessPath!, [])
            : ("dotnet", [otherBuild ?? program.Location]);
    }

    /// <summary>Creates the process start info for running this program, or another build of it, with the given arguments.</summary>
    public static ProcessStartInfo CreateStartInfo(IEnumerable<string> arguments, string? otherBuild = null)
    {
        var (file, first) = GetCommand(otherBuild);
        return new ProcessStartInfo(file, [.. first, .. arguments]);
    }
}
