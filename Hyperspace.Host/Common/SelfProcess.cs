using System.Diagnostics;

namespace Hyperspace.Host.Common;

/// <summary>This program, started once more.</summary>
internal static class SelfProcess
{
    /// <summary>The file to run and the arguments that come first: this process is the program itself, or dotnet or a test host that has loaded it.</summary>
    /// <param name="other">The <c>hyperspace.dll</c> of another build, or its program when that needs no .NET installed; null: this one.</param>
    public static (string File, IReadOnlyList<string> Arguments) Command(string? other = null)
    {
        var program = typeof(SelfProcess).Assembly;
        return other is not null && Path.GetExtension(other) != ".dll" ? (other, [])
            : other is null && Path.GetFileNameWithoutExtension(Environment.ProcessPath) == program.GetName().Name ? (Environment.ProcessPath!, [])
            : ("dotnet", [other ?? program.Location]);
    }

    /// <summary>How to start it with arguments.</summary>
    public static ProcessStartInfo With(IEnumerable<string> arguments, string? other = null)
    {
        var (file, first) = Command(other);
        return new ProcessStartInfo(file, [.. first, .. arguments]);
    }
}
