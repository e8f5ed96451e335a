namespace Hyperspace.Benchmarks.Compare;

/// <summary>Locates the program of another Hyperspace build.</summary>
internal static class BuildLocator
{
    private const string Program = "hyperspace.dll";

    /// <summary>
    /// Returns the program directly in the folder (as created by <c>build.fsx -- pack</c>) or the newest release build in a checkout, or null if neither
    /// exists.
    /// </summary>
    public static string? FindProgram(DirectoryInfo folder)
    {
        var here = Path.Combine(folder.FullName, Program);
        if (File.Exists(Path.Combine(folder.FullName, "libcoreclr.so")) || File.Exists(Path.Combine(folder.FullName, "libcoreclr.dylib")))
        {
            // The build is self-contained, so dotnet cannot run it. Use its native executable.
            return Path.ChangeExtension(here, null);
        }

        var builds = new DirectoryInfo(Path.Combine(folder.FullName, "Hyperspace.Host", "bin", "Release"));
        return File.Exists(here) ? here
            : !builds.Exists ? null
            : builds
                .EnumerateFiles(Program, SearchOption.AllDirectories)
                .Where(file => file.Directory!.Name != "ref")
                .MaxBy(file => file.LastWriteTimeUtc)
                ?.FullName;
    }
}
