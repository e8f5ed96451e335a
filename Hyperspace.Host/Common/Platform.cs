using System.Runtime.InteropServices;
using System.Text;

namespace Hyperspace.Host.Common;

/// <summary>Adapts the process to its operating system before any command runs.</summary>
internal static class Platform
{
    /// <summary>Makes pipes and files use UTF-8 instead of the locale's encoding.</summary>
    public static void UseUnicode()
    {
        // Unlike UTF-8, this setting leaves the code page of the user's console unchanged.
        if (OperatingSystem.IsWindows())
        {
            Console.InputEncoding = Encoding.Unicode;
            Console.OutputEncoding = Encoding.Unicode;
        }

        if (Console.IsInputRedirected)
        {
            Console.SetIn(new StreamReader(Console.OpenStandardInput()));
        }

        if (Console.IsOutputRedirected)
        {
            Console.SetOut(new StreamWriter(Console.OpenStandardOutput()) { AutoFlush = true });
        }

        if (Console.IsErrorRedirected)
        {
            Console.SetError(new StreamWriter(Console.OpenStandardError()) { AutoFlush = true });
        }
    }

    /// <summary>Returns an error with its remedy if a required native library cannot be loaded, or null.</summary>
    public static string? ValidateLibraries()
    {
        var missing = Array.Find(["libsodium", "e_sqlite3"], name => !NativeLibrary.TryLoad(name, typeof(Platform).Assembly, null, out _));
        var remedy = OperatingSystem.IsWindows()
            ? $"Install the Microsoft Visual C++ Redistributable: winget install Microsoft.VCRedist.2015+.{RuntimeInformation.RuntimeIdentifier.Split('-')[^1]}"
            : "Hyperspace needs macOS 12, musl, or glibc 2.34 (Ubuntu 22.04, Debian 12, RHEL 9). If this system qualifies, install Hyperspace again.";
        return missing is null ? null : $"Cannot load the library {missing}. {remedy}";
    }
}
