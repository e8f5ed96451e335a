using System.ComponentModel;
using System.Diagnostics;
using System.Text;
using System.Text.Json;
using Hyperspace.Actors.Common;

namespace Hyperspace.Actors.Tools.Runners.Review;

/// <summary>A file to review.</summary>
/// <param name="Name">As the answer names it.</param>
/// <param name="Text">All of it.</param>
/// <param name="Lines">The lines that count; null: all.</param>
internal sealed record ReviewedFile(string Name, string Text, IReadOnlyCollection<int>? Lines)
{
    /// <summary>The ending that tells its language, also of a shell script without one.</summary>
    public string Extension =>
        Path.GetExtension(Name) is { Length: > 0 } extension ? extension.ToLowerInvariant()
        : Text.StartsWith("#!", StringComparison.Ordinal) && Text.Split('\n')[0].TrimEnd().EndsWith("sh", StringComparison.Ordinal) ? ".sh"
        : "";
}

/// <summary>Runs linters on copies of files in a folder that has nothing else: nothing of the project is read as configuration, or run.</summary>
internal static class LinterRun
{
    private const int MaxOutput = 4 * 1024 * 1024;

    // What a program needs to find its runtime; secrets of this peer's environment stay here.
    private static readonly string[] Inherited = OperatingSystem.IsWindows()
        ? ["PATH", "SystemRoot", "TEMP", "TMP", "USERPROFILE", "APPDATA", "LOCALAPPDATA"]
        : ["PATH", "HOME", "LANG", "TMPDIR"];

    /// <summary>Where a program is installed, but for one in a folder of reviewed files; null: nowhere.</summary>
    public static string? Find(string program, Func<string, bool> isReviewed) =>
        (Environment.GetEnvironmentVariable("PATH") ?? "")
            .Split(Path.PathSeparator)
            .Where(folder => Path.IsPathFullyQualified(folder) && !isReviewed(folder))
            .Select(folder => Path.Combine(folder, OperatingSystem.IsWindows() ? $"{program}.exe" : program))
            .FirstOrDefault(File.Exists);

    /// <summary>Has a linter review files.</summary>
    /// <param name="linter">The linter.</param>
    /// <param name="program">Where it is.</param>
    /// <param name="files">The files; findings name them by index.</param>
    /// <param name="cancellationToken">Ends it.</param>
    public static async Task<LinterReview> RunAsync(Linter linter, string program, IReadOnlyList<ReviewedFile> files, CancellationToken cancellationToken)
    {
        var folder = Directory.CreateTempSubdirectory("hyperspace-review-");
        try
        {
            var names = new List<string>();
            foreach (var (file, i) in files.Select((file, i) => (file, i)))
            {
                // A number and an ending: a name of a stranger's choice can't be taken for an option.
                var name = $"{i}{Path.DirectorySeparatorChar}file{file.Extension}";
                folder.CreateSubdirectory($"{i}");
                await File.WriteAllTextAsync(Path.Combine(folder.FullName, name), file.Text, cancellationToken).ConfigureAwait(false);
                names.Add(name);
            }

            var (output, errors) = await OutputOfAsync(program, [.. linter.Arguments, .. names], folder.FullName, cancellationToken).ConfigureAwait(false);
            List<LintFinding> findings = [.. linter.Read(output).Where(finding => finding.File >= 0 && finding.File < files.Count)];

            // Linters end with 1 when they found something, and some also when they failed.
            return new LinterReview(linter, files, findings, findings.Count == 0 && errors.Length > 0 ? CutText.ToLength(errors.Trim(), 500) : null);
        }
        catch (Exception e) when (e is Win32Exception or JsonException or IOException)
        {
            return new LinterReview(linter, files, [], e.Message);
        }
        finally
        {
            folder.Delete(recursive: true);
        }
    }

    private static async Task<(string Output, string Errors)> OutputOfAsync(
        string program,
        IEnumerable<string> arguments,
        string folder,
        CancellationToken cancellationToken
    )
    {
        var start = new ProcessStartInfo(program, arguments)
        {
            WorkingDirectory = folder,
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
            CreateNoWindow = true,
        };
        start.Environment.Clear();
        foreach (var name in Inherited)
        {
            if (Environment.GetEnvironmentVariable(name) is { } value)
            {
                start.Environment[name] = value;
            }
        }

        using var process = Process.Start(start)!;
        try
        {
            process.StandardInput.Close();
            var read = await Task.WhenAll(
                    BoundedReader.ReadUpToAsync(process.StandardOutput.BaseStream, MaxOutput, cancellationToken),
                    BoundedReader.ReadUpToAsync(process.StandardError.BaseStream, MaxOutput, cancellationToken)
                )
                .ConfigureAwait(false);
            return read.Any(stream => stream.IsCut)
                ? throw new IOException("it says too much; review fewer files at a time.")
                : (Encoding.UTF8.GetString(read[0].Bytes), Encoding.UTF8.GetString(read[1].Bytes));
        }
        finally
        {
            if (!process.HasExited)
            {
                process.Kill(entireProcessTree: true);
            }
        }
    }
}
