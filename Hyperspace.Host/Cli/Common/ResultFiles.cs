using System.Collections.Frozen;
using System.CommandLine;
using System.Text.Json.Nodes;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Common;

/// <summary>Saves what of an answer is no text: under names of our own, whatever the provider calls it, and over no file that is there.</summary>
internal static class ResultFiles
{
    private static readonly FrozenDictionary<string, string> Endings = new Dictionary<string, string>(StringComparer.OrdinalIgnoreCase)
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
    }.ToFrozenDictionary(StringComparer.OrdinalIgnoreCase);

    /// <summary>Where files are saved; made before anything is paid for.</summary>
    public static Option<DirectoryInfo?> OutOption()
    {
        var option = new Option<DirectoryInfo?>("--out")
        {
            Description = "Where pictures, sound and other files of the answer are saved; the current directory unless given.",
            CustomParser = CommonOptions.Folder,
        };
        option.Validators.Add(r =>
        {
            if (r.GetValue(CommonOptions.Json))
            {
                r.AddError("--json prints files in base64 and saves none; leave out --out or --json.");
                return;
            }

            var folder = r.GetValueOrDefault<DirectoryInfo?>();
            try
            {
                folder?.Create();
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException)
            {
                r.AddError($"--out: {folder} is no directory and can't be made one; name another.");
            }
        });
        return option;
    }

    /// <summary>Saves the files among MCP content blocks and tells where they are.</summary>
    public static void SaveBlocks(JsonNode? blocks, DirectoryInfo? folder)
    {
        foreach (var block in (blocks as JsonArray ?? []).OfType<JsonObject>())
        {
            var (holder, member) = block["resource"] is JsonObject resource ? (resource, "blob") : (block, "data");
            if (TextOf(holder, member) is { Length: > 0 } data)
            {
                Save(data, TextOf(holder, "mimeType"), folder);
            }
        }
    }

    /// <summary>Saves a file and tells where it is.</summary>
    /// <param name="base64">What it holds.</param>
    /// <param name="mediaType">What it is said to be; parameters don't matter.</param>
    /// <param name="folder">Where; the current directory unless given.</param>
    /// <exception cref="CommandException">It can be saved nowhere.</exception>
    public static void Save(string base64, string? mediaType, DirectoryInfo? folder)
    {
        var type = mediaType?.Split(';')[0].Trim() ?? "";
        try
        {
            var data = Convert.FromBase64String(base64);
            var path = Write(data, Endings.GetValueOrDefault(type, ".bin"), folder?.FullName ?? Environment.CurrentDirectory);
            Console.Out.WriteLine($"saved {path} ({(type.Length > 0 ? Print.OnOneLine(type) : "of no known type")}, {data.Length} bytes)");
        }
        catch (FormatException)
        {
            Console.Error.WriteLine("A file of the answer is not in base64 and was not saved; --json shows it as it came.");
        }
    }

    private static string Write(byte[] data, string ending, string folder)
    {
        try
        {
            return WriteNew(data, ending, folder);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // What was paid for must not be lost to a directory that can't be written.
            try
            {
                return WriteNew(data, ending, Path.GetTempPath());
            }
            catch (Exception again) when (again is IOException or UnauthorizedAccessException)
            {
                throw new CommandException($"A file of the answer can be saved neither in {folder} nor in {Path.GetTempPath()}: {e.Message}");
            }
        }
    }

    private static string WriteNew(byte[] data, string ending, string folder)
    {
        for (var number = 1; ; number++)
        {
            var path = Path.Combine(folder, $"result-{number}{ending}");
            if (Create(path) is { } file)
            {
                WriteWhole(file, data);
                return path;
            }
        }
    }

    /// <summary>All of the data, or no file.</summary>
    private static void WriteWhole(FileStream file, byte[] data)
    {
        try
        {
            using (file)
            {
                file.Write(data);
            }
        }
        catch (IOException)
        {
            File.Delete(file.Name);
            throw;
        }
    }

    private static FileStream? Create(string path)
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

    private static string? TextOf(JsonObject json, string name) => json[name] is JsonValue value && value.TryGetValue(out string? text) ? text : null;
}
