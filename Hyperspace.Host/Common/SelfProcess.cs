using System.Diagnostics;

namespace Hyperspace.Host.Common;

/// <summary>Builds the command line that starts another instance of this program.</summary>
internal static class SelfProcess
{
    /// <summary>
    /// Returns the executable and its leading arguments. The current process may be the program itself, or dotnet or a test host that loaded it.
    /// </summary>
    /// <param name="other">The path of another build's <c>hyperspace.dll</c> or self-contained executable, or null for this build.</param>
    public static (string File, IReadOnlyList<string> Arguments) Command(string? other = null)
    {
        var program = typeof(SelfProcess).Assembly;
        return other is not null && Path.GetExtension(other) != ".dll" ? (other, [])
            : other is null && Path.GetFileNameWithoutExtension(Environment.ProcessPath) == program.GetName().Name ? (Environment.ProcessPath!, [])
            : ("dotnet", [other ?? program.Location]);
    }

    /// <summary>Creates the start info that runs this program, or another build, with the given arguments.</summary>
    public static ProcessStartInfo With(IEnumerable<string> arguments, string? other = null)
    {
        var (file, first) = Command(other);
        return new ProcessStartInfo(file, [.. first, .. arguments]);
    }
}
