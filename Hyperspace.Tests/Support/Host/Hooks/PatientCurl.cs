namespace Hyperspace.Tests.Host.Hooks;

/// <summary>Replaces a hook's short timeout, so that a test's result does not depend on the machine's load.</summary>
internal static class PatientCurl
{
    /// <summary>Writes a wrapper for curl to a folder, and returns a <c>PATH</c> that starts with that folder. Skips the test without curl.</summary>
    public static string CreatePath(string folder)
    {
        var path = Environment.GetEnvironmentVariable("PATH")!;
        var curl = path.Split(Path.PathSeparator).Select(entry => Path.Combine(entry, "curl")).FirstOrDefault(File.Exists);
        Skip.If(curl is null, "The test needs curl and a POSIX shell.");
        var wrapper = Path.Combine(Directory.CreateDirectory(folder).FullName, "curl");

        // A child process writes the file: executing it would fail while a fork of this process still held it open for writing.
        using var writer = System.Diagnostics.Process.Start(
            "/bin/sh",
            ["-c", "printf %s \"$1\" > \"$2\" && chmod +x \"$2\"", "sh", $"#!/bin/sh\nexec '{curl}' \"$@\" -m 600\n", wrapper]
        );
        writer.WaitForExit();
        return $"{folder}{Path.PathSeparator}{path}";
    }
}
