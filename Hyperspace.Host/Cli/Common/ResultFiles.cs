using System.Collections.Frozen;
using System.CommandLine;
using System.Text.Json;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Client;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Common;

/// <summary>
/// Saves the binary content of a tool's result to files. File names are generated locally and never taken from the tool's provider. Existing files are never
/// overwritten.
/// </summary>
internal static class ResultFiles
{
    private static readonly FrozenDictionary<string, string> ExtensionsByMediaType = new Dictionary<string, string>(StringComparer.OrdinalIgnoreCase)
    {
        ["image/png"] = ".png",
        ["image/jpeg"] = ".jpg",
        ["image/gif"] = ".gif",
        ["image/webp"] = ".webp",
        ["image/avif"] = ".avif",
        ["image/svg+xml"] = ".svg",
        ["audio/mpeg"] = ".mp3",
        ["audio/wav"] = ".wav",
        ["audio/x-wav"] = ".wav",
        ["audio/ogg"] = ".ogg",
        ["audio/flac"] = ".flac",
        ["audio/mp4"] = ".m4a",
        ["video/mp4"] = ".mp4",
        ["video/webm"] = ".webm",
        ["application/pdf"] = ".pdf",
        ["application/zip"] = ".zip",
        ["application/gzip"] = ".gz",
        ["text/plain"] = ".txt",
        ["text/csv"] = ".csv",
        ["text/markdown"] = ".md",
        ["application/json"] = ".json",
        ["application/x-zip-compressed"] = ".zip",
        ["application/x-gzip"] = ".gz",
        ["application/x-tar"] = ".tar",
        ["image/tiff"] = ".tiff",
        ["application/vnd.openxmlformats-officedocument.wordprocessingml.document"] = ".docx",
        ["application/vnd.openxmlformats-officedocument.spreadsheetml.sheet"] = ".xlsx",
    }.ToFrozenDictionary(StringComparer.OrdinalIgnoreCase);

    /// <summary>
    /// Creates the <c>--out</c> option. The output directory is created while the option is validated, so an invalid path is reported before any payment is
    /// made.
    /// </summary>
    public static Option<DirectoryInfo?> CreateOutOption(string? help = null)
    {
        var option = new Option<DirectoryInfo?>("--out")
        {
            Description = help ?? "The directory in which to save images, audio and other files from the result (default: the current directory).",
            CustomParser = CommonOptions.ParseDirectory,
        };
        option.Validators.Add(r =>
        {
            if (r.GetValue(CommonOptions.Json))
            {
                r.AddError("--out cannot be combined with --json, which saves no files. Remove one of the two options.");
                return;
            }

            var folder = r.GetValueOrDefault<DirectoryInfo?>();
            try
            {
                folder?.Create();
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException)
            {
                r.AddError($"--out: cannot create directory {folder}. Specify another directory.");
            }
        });
        return option;
    }

    /// <summary>Returns the extension for a media type. No type yields the extension of a program.</summary>
    public static string GetExtension(string? mediaType) => ExtensionsByMediaType.GetValueOrDefault(mediaType?.Split(';')[0].Trim() ?? "", ".bin");

    /// <summary>Downloads a result's files, unless the command prints JSON. Returns the action that prints their paths.</summary>
    /// <param name="cli">The command.</param>
    /// <param name="files">A value with the references of the files.</param>
    /// <param name="blocks">The result's blocks. The action saves the files that they embed if none is stored, as after a failure.</param>
    /// <param name="folder">The target directory, or null for the current directory.</param>
    public static async Task<Action> DownloadAsync(CommandContext cli, JsonElement? files, IEnumerable<JsonElement> blocks, DirectoryInfo? folder)
    {
        var lines = new List<string>();
        foreach (var file in cli.IsJson ? [] : FileRef.FindAll(files?.GetRawText()))
        {
            var target = InFolder(folder, path => CreateNew(GetExtension(file.MimeType), path));
            try
            {
                await using (target)
                {
                    await cli.Api.DownloadAsync(new StoredFile(file.Hash, file.Size), target, cli.Token);
                }
            }
            catch
            {
                File.Delete(target.Name);
                throw;
            }

            lines.Add(Describe(target.Name, file));
        }

        return lines.Count > 0 ? () => lines.ForEach(Terminal.Out.WriteLine) : () => SaveBlocks(blocks, folder);
    }

    /// <summary>Prints a line for each file in a value, and then the command that saves them.</summary>
    public static void List(JsonElement value, string command)
    {
        var files = FileRef.FindAll(value.GetRawText());
        foreach (var file in files)
        {
            Terminal.Out.WriteLine(Print.EscapeLine($"{GetName(file)} ({file.MimeType ?? "unknown type"}, {file.Size} bytes)"));
        }

        Print.Notices(files.Count == 0 ? null : $"To save {(files.Count == 1 ? "the file" : "the files")}, run: {command}");
    }

    /// <summary>Returns a file's name for display, without folders and leading dots.</summary>
    public static string GetName(FileRef file) => file.Name?.Split('/', '\\')[^1].TrimStart('.') is { Length: > 0 } name ? name : "file";

    private static void SaveBlocks(IEnumerable<JsonElement> blocks, DirectoryInfo? folder)
    {
        foreach (var file in blocks.Select(FileBlocks.FindFile).OfType<EmbeddedFile>().Where(file => file.Text is null))
        {
            var path = InFolder(folder, target => WriteOrDelete(CreateNew(GetExtension(file.MimeType), target), file.Bytes.Span));
            Terminal.Out.WriteLine(Describe(path, file.Reference));
        }
    }

    private static string Describe(string path, FileRef file) =>
        Print.EscapeLine($"saved {path} ({file.MimeType ?? "unknown type"}, {file.Size} bytes) {file.Name}").TrimEnd();

    private static T InFolder<T>(DirectoryInfo? folder, Func<string, T> write)
    {
        try
        {
            return write(folder?.FullName ?? Terminal.Folder);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // Fall back to the temporary directory, so that a paid result is not lost.
            return write(Path.GetTempPath());
        }
    }

    private static FileStream CreateNew(string extension, string folder)
    {
        for (var number = 1; ; number++)
        {
            var path = Path.Combine(folder, $"result-{number}{extension}");
            if (TryCreateFile(path) is { } file)
            {
                return file;
            }
        }
    }

    /// <summary>Writes all the data to a file, and deletes the file if the write fails.</summary>
    private static string WriteOrDelete(FileStream file, ReadOnlySpan<byte> data)
    {
        try
        {
            using (file)
            {
                file.Write(data);
                return file.Name;
            }
        }
        catch (IOException)
        {
            File.Delete(file.Name);
            throw;
        }
    }

    private static FileStream? TryCreateFile(string path)
    {
        try
        {
            return new FileStream(path, FileMode.CreateNew, FileAccess.Write);
        }
        catch (IOException) when (Path.Exists(path))
        {
            return null;
        }
    }
}
