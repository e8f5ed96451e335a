using System.Collections.Frozen;
using System.CommandLine;
using System.Text.Json;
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
    public static Option<DirectoryInfo?> CreateOutOption()
    {
        var option = new Option<DirectoryInfo?>("--out")
        {
            Description = "The directory in which to save images, audio and other files from the result (default: the current directory).",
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

    /// <summary>Downloads the files that a value names, unless the command prints JSON. Returns the action that prints their paths.</summary>
    /// <param name="cli">The command.</param>
    /// <param name="value">The output of a task or tool.</param>
    /// <param name="blocks">The result's blocks. The action saves the files that they embed if the value names none.</param>
    /// <param name="folder">The target directory, or null for the current directory.</param>
    public static async Task<Action> DownloadAsync(CommandContext cli, JsonElement? value, IEnumerable<JsonElement> blocks, DirectoryInfo? folder)
    {
        var lines = new List<string>();
        foreach (var file in cli.IsJson ? [] : FileRef.FindAll(value?.GetRawText()))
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

            lines.Add(Print.EscapeLine($"saved {target.Name} ({file.MimeType ?? "unknown type"}, {file.Size} bytes) {file.Name}").TrimEnd());
        }

        return lines.Count > 0 ? () => lines.ForEach(Terminal.Out.WriteLine) : () => SaveBlocks(blocks, folder);
    }

    /// <summary>Saves the files in a list of MCP content blocks and prints their paths.</summary>
    public static void SaveBlocks(IEnumerable<JsonElement> blocks, DirectoryInfo? folder)
    {
        foreach (var block in blocks)
        {
            var (container, member) = block.FindMember("resource") is { ValueKind: JsonValueKind.Object } resource ? (resource, "blob") : (block, "data");
            if (container.FindString(member) is { Length: > 0 } data)
            {
                Save(data, container.FindString("mimeType"), folder);
            }
        }
    }

    /// <summary>Saves a file and prints its path.</summary>
    /// <param name="base64">The file's contents in base64.</param>
    /// <param name="mediaType">The declared media type. Media type parameters are ignored.</param>
    /// <param name="folder">The target directory, or null for the current directory.</param>
    /// <exception cref="IOException">The file cannot be saved in the target directory or the temporary directory.</exception>
    public static void Save(string base64, string? mediaType, DirectoryInfo? folder)
    {
        var type = mediaType?.Split(';')[0].Trim() ?? "";
        try
        {
            var data = Convert.FromBase64String(base64);
            var path = InFolder(folder, target => WriteOrDelete(CreateNew(GetExtension(type), target), data));
            Terminal.Out.WriteLine($"saved {path} ({(type.Length > 0 ? Print.EscapeLine(type) : "unknown type")}, {data.Length} bytes)");
        }
        catch (FormatException)
        {
            Terminal.Error.WriteLine("A file in the result is not valid base64 and was not saved. Use --json to see the raw result.");
        }
    }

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
    private static string WriteOrDelete(FileStream file, byte[] data)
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
