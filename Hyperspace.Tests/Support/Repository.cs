using System.Runtime.CompilerServices;

namespace Hyperspace.Tests;

/// <summary>The source tree from which the tests were built.</summary>
public static class Repository
{
    /// <summary>Gets the absolute path of the folder that holds the solution.</summary>
    public static string Root { get; } = FindRoot();

    /// <summary>Returns the absolute form of a path that is relative to <see cref="Root"/>.</summary>
    public static string PathOf(string path) => Path.GetFullPath(path, Root);

    private static string FindRoot([CallerFilePath] string file = "") => Path.GetFullPath("../../..", file);
}
