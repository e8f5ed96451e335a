using System.ComponentModel;
using System.Diagnostics;
using System.Text;
using System.Text.RegularExpressions;

namespace Hyperspace.Actors.Runtime.Common;

/// <summary>Finds and starts other programs, with the same behavior on every operating system.</summary>
public static partial class Programs
{
    private const string BatchVariable = "HYPERSPACE_BATCH_COMMAND";
    private const UnixFileMode Executable = UnixFileMode.UserExecute | UnixFileMode.GroupExecute | UnixFileMode.OtherExecute;

    private static readonly string[] WindowsExtensions = [".com", ".exe", ".bat", ".cmd"];

    private static readonly string[] InheritedVariables = OperatingSystem.IsWindows()
        ?
        [
            "PATH",
            "PATHEXT",
            "HOME",
            "LANG",
            "SystemRoot",
            "SystemDrive",
            "ComSpec",
            "TEMP",
            "TMP",
            "USERPROFILE",
            "USERNAME",
            "HOMEDRIVE",
            "HOMEPATH",
            "APPDATA",
            "LOCALAPPDATA",
            "ProgramData",
            "ProgramFiles",
            "ProgramFiles(x86)",
            "PROCESSOR_ARCHITECTURE",
            "NUMBER_OF_PROCESSORS",
        ]
        : ["PATH", "HOME", "LANG", "TMPDIR"];

    /// <summary>Passes only the variables that a program needs to find its runtime, files and locale. The peer's environment may contain secrets.</summary>
    public static void RestrictEnvironment(ProcessStartInfo start)
    {
        foreach (var name in start.Environment.Keys.Except(InheritedVariables, OperatingSystem.IsWindows() ? StringComparer.OrdinalIgnoreCase : null).ToList())
        {
            start.Environment.Remove(name);
        }
    }

    /// <summary>Returns the full path of a command's executable file, or null if there is none. A bare name is searched on the PATH.</summary>
    /// <param name="command">A name or a path. On Windows, the extension is optional.</param>
    /// <param name="isAllowed">Selects the PATH's folders to search. By default, all are searched.</param>
    public static string? Find(string command, Func<string, bool>? isAllowed = null)
    {
        var path = (Environment.GetEnvironmentVariable("PATH") ?? "").Split(Path.PathSeparator, StringSplitOptions.RemoveEmptyEntries);
        var needsExtension = OperatingSystem.IsWindows() && !WindowsExtensions.Contains(Path.GetExtension(command).ToLowerInvariant());
        var files =
            from folder in Path.GetFileName(command) == command ? path.Where(isAllowed ?? (_ => true)) : [""]
            from extension in needsExtension ? WindowsExtensions : [""]
            select Path.GetFullPath(Path.Combine(folder.Trim('"'), command + extension));
        return files.FirstOrDefault(file =>
            File.Exists(FilePaths.ResolveLinks(file)) && (OperatingSystem.IsWindows() || (File.GetUnixFileMode(file) & Executable) != 0)
        );
    }

    /// <summary>Starts a program, which may be a Windows batch file such as <c>npx</c>. Redirected streams use UTF-8.</summary>
    /// <exception cref="Win32Exception">The program cannot be started.</exception>
    public static Process Start(ProcessStartInfo start)
    {
        start.StandardInputEncoding = start.RedirectStandardInput ? new UTF8Encoding() : null;
        start.StandardOutputEncoding = start.RedirectStandardOutput ? Encoding.UTF8 : null;
        start.StandardErrorEncoding = start.RedirectStandardError ? Encoding.UTF8 : null;
        start.FileName = Find(start.FileName) ?? start.FileName;
        if (OperatingSystem.IsWindows() && Path.GetExtension(start.FileName).ToLowerInvariant() is ".bat" or ".cmd")
        {
            // cmd.exe expands variables only once, so a % in an argument stays as it is.
            start.Environment[BatchVariable] = string.Join(' ', start.ArgumentList.Prepend(start.FileName).Select(QuoteForBatch));
            start.ArgumentList.Clear();
            start.FileName = Path.Combine(Environment.SystemDirectory, "cmd.exe");
            start.Arguments = $"/d /v:off /c %{BatchVariable}%";
        }

        return Process.Start(start)!;
    }

    // .NET escapes a quote with a backslash, which cmd.exe takes for the end of the quoted text.
    internal static string QuoteForBatch(string argument)
    {
        if (argument.AsSpan().ContainsAny('\r', '\n'))
        {
            throw new Win32Exception("A batch file cannot receive an argument with a line break. Pass the value in an environment variable.");
        }

        return $"\"{BackslashesAndQuote().Replace(argument, "$1$1$2$2")}\"";
    }

    [GeneratedRegex("""(\\*)("|$)""")]
    private static partial Regex BackslashesAndQuote();
}
