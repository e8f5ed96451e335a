namespace Hyperspace.Tests;

/// <summary>Assertions on Unix file modes.</summary>
internal static class UnixFiles
{
    /// <summary>The skip reason for tests that need file modes.</summary>
    public const string Missing = "Windows does not have Unix file modes.";

    /// <summary>Asserts that only the owner can read and write a file. On Windows, skips the rest of the test, so call this method last.</summary>
    public static void AssertOwnerOnly(string path)
    {
        if (OperatingSystem.IsWindows())
        {
            throw new SkipException(Missing);
        }

        Assert.Equal((path, UnixFileMode.UserRead | UnixFileMode.UserWrite), (path, File.GetUnixFileMode(path)));
    }
}
