using System.ComponentModel;
using System.Diagnostics;
using System.Text;
using System.Text.Json;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Tools.Common;

namespace Hyperspace.Actors.Tools.Builtin.Review;

/// <summary>A file to review.</summary>
/// <param name="Name">The file name to show in the report.</param>
/// <param name="Text">The file's complete content.</param>
/// <param name="Lines">The line numbers to report findings for, or null for all lines.</param>
internal sealed record ReviewedFile(string Name, string Text, IReadOnlyCollection<int>? Lines)
{
    /// <summary>The file extension that identifies the language. A shell script without an extension is detected by its shebang.</summary>
    public string Extension
    {
        get
        {
            if (Path.GetExtension(Name) is { Length: > 0 } extension)
            {
                return extension.ToLowerInvariant();
            }

            if (Text.StartsWith("#!", StringComparison.Ordinal) && Text.Split('\n')[0].TrimEnd().EndsWith("sh", StringComparison.Ordinal))
            {
                return ".sh";
            }

            return "";
        }
    }
}

/// <summary>
/// Runs linters on copies of the files in an otherwise empty temporary folder, so that no project file is loaded as configuration or executed.
/// </summary>
internal static class LinterRunner
{
    private const int MaxOutputBytes = 4 * 1024 * 1024;

    /// <summary>
    /// Searches PATH for a program, skipping any folder that is part of the code being reviewed. Returns the full path, or null if the program is not found.
    /// </summary>
    public static string? FindExecutable(string program, Func<string, bool> isReviewed) =>
        Programs.Find(program, folder => Path.IsPathFullyQualified(folder) && !isReviewed(folder));

    /// <summary>Runs a linter on a set of files.</summary>
    /// <param name="linter">The linter to run.</param>
    /// <param name="program">The path of the linter's executable.</param>
    /// <param name="files">The files to check. Findings refer to them by index.</param>
    /// <param name="cancellationToken">Cancels the run.</param>
    public static async Task<LinterReview> RunAsync(Linter linter, string program, IReadOnlyList<ReviewedFile> files, CancellationToken cancellationToken)
    {
        var folder = Directory.CreateTempSubdirectory("hyperspace-review-");
        try
        {
            var names = new List<string>();
            foreach (var (file, i) in files.Select((file, i) => (file, i)))
            {
                // Use only an index and the extension, so that an untrusted file name cannot be parsed as an option.
                var name = $"{i}{Path.DirectorySeparatorChar}file{file.Extension}";
                folder.CreateSubdirectory($"{i}");
                await File.WriteAllTextAsync(Path.Combine(folder.FullName, name), file.Text, cancellationToken).ConfigureAwait(false);
                names.Add(name);
            }

            var (output, errors) = await RunProcessAsync(program, [.. linter.Arguments, .. names], folder.FullName, cancellationToken).ConfigureAwait(false);
            List<LintFinding> findings = [.. linter.ParseOutput(output).Where(finding => finding.FileIndex >= 0 && finding.FileIndex < files.Count)];

            // The exit code is ambiguous: linters exit with code 1 when they have findings, and some also do on failure.
            return new LinterReview(linter, files, findings, findings.Count == 0 && errors.Length > 0 ? Truncation.ToLength(errors.Trim(), 500) : null);
        }
        catch (Exception e) when (e is Win32Exception or JsonException or IOException or InvalidDataException)
        {
            return new LinterReview(linter, files, [], FailureReasons.Describe(e));
        }
        finally
        {
            folder.Delete(recursive: true);
        }
    }

    private static async Task<(string Output, string Errors)> RunProcessAsync(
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
        Programs.RestrictEnvironment(start);
        using var process = Programs.Start(start);
        try
        {
            process.StandardInput.Close();
            var read = await Task.WhenAll(
                    BoundedReader.ReadUpToAsync(process.StandardOutput.BaseStream, MaxOutputBytes, cancellationToken),
                    BoundedReader.ReadUpToAsync(process.StandardError.BaseStream, MaxOutputBytes, cancellationToken)
                )
                .ConfigureAwait(false);
            if (read.Any(stream => stream.IsCut))
            {
                throw new InvalidDataException("the output is too large; review fewer files at a time.");
            }

            return (Encoding.UTF8.GetString(read[0].Bytes), Encoding.UTF8.GetString(read[1].Bytes));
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
