using System.Diagnostics;
using Hyperspace.Actors.Runtime.Common;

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
        if (otherBuild is not null && Path.GetExtension(otherBuild) != ".dll")
        {
            return (otherBuild, []);
        }

        if (otherBuild is null && Path.GetFileNameWithoutExtension(Environment.ProcessPath) == program.GetName().Name)
        {
            return (Environment.ProcessPath!, []);
        }

        return ("dotnet", [otherBuild ?? program.Location]);
    }

    /// <summary>
    /// Returns the command that starts the installed version without a shell's PATH, also after an upgrade. That is the installer's link, a package manager's
    /// link on the PATH, or else this program.
    /// </summary>
    public static string[] GetInstalledCommand()
    {
        var (file, arguments) = GetCommand();
        var name = Path.GetFileName(file);
        var versions = Path.GetFullPath(Path.Combine(AppContext.BaseDirectory, ".."));
        var link = Path.GetFullPath(Path.Combine("../../bin", name), versions);
        var isVersioned = arguments is [] && Path.GetFileName(versions) == name;
        if (isVersioned && File.Exists(link) && FilePaths.IsInside(versions, FilePaths.ResolveLinks(link)))
        {
            return [link];
        }

        if (Programs.Find(name) is { } found && (file == name || FilePaths.ResolveLinks(found) == file))
        {
            return [found, .. arguments];
        }

        return [file, .. arguments];
    }

    /// <summary>Identifies the build that <see cref="GetInstalledCommand"/> starts. The value changes when the build is replaced or deleted.</summary>
    public static string IdentifyInstalledBuild() =>
        string.Join(
            ' ',
            from file in (string[])[Path.GetFullPath(GetInstalledCommand()[^1]), typeof(SelfProcess).Assembly.Location]
            let target = FilePaths.ResolveLinks(file)
            select (target, File.GetLastWriteTimeUtc(target).Ticks)
        );

    /// <summary>Creates the process start info for running this program, or another build of it, with the given arguments.</summary>
    public static ProcessStartInfo CreateStartInfo(IEnumerable<string> arguments, string? otherBuild = null)
    {
        var (file, first) = GetCommand(otherBuild);
        return new ProcessStartInfo(file, [.. first, .. arguments]);
    }
}
