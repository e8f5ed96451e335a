using System.CommandLine;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Configuration;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Backups;

/// <summary><c>hyperspace backup</c> and <c>hyperspace restore</c>.</summary>
internal static class BackupCommands
{
    /// <summary>Standard output or input instead of a file, for a program that encrypts.</summary>
    private const string Pipe = "-";

    private const long Megabyte = 1_000_000;

    public static IEnumerable<Command> All() => [Write(), Restore()];

    private static Command Write()
    {
        var file = new Argument<string>("FILE")
        {
            Description = "The archive to write, which must not exist; - for standard output, as for a program that encrypts it.",
        };
        return new Command("backup", "Write keys, settings and databases of a peer into one file, while it runs.") { file }.Does(
            async (parsed, cancellationToken) =>
            {
                var (data, target) = (parsed.GetValue(CommonOptions.Data)!.FullName, parsed.GetValue(file)!);
                if (target == Pipe)
                {
                    await using var output = Console.OpenStandardOutput();
                    await Backup.WriteAsync(data, output, Tell, cancellationToken);
                    return 0;
                }

                // Whole or not at all.
                var unfinished = Path.GetFullPath(target) + ".unfinished";
                BackupManifest manifest;
                try
                {
                    await using (var archive = new FileStream(unfinished, OwnerOnly()))
                    {
                        manifest = await Backup.WriteAsync(data, archive, Tell, cancellationToken);
                        archive.Flush(flushToDisk: true);
                    }

                    File.Move(unfinished, target, overwrite: false);
                }
                catch (Exception e) when (e is IOException or UnauthorizedAccessException)
                {
                    throw new CommandException($"The backup could not be written: {e.Message}");
                }
                finally
                {
                    if (File.Exists(unfinished))
                    {
                        File.Delete(unfinished);
                    }
                }

                Done(
                    parsed,
                    manifest,
                    target,
                    $"{target} has the backup of {manifest.PeerId}{JournalsElsewhere(data)}. "
                        + "It holds the keys of its money: only you can read the file, and whoever copies it must keep it so."
                );
                return 0;
            }
        );
    }

    private static Command Restore()
    {
        var file = new Argument<string>("FILE") { Description = "The archive; - for standard input." };
        return new Command("restore", "Make the data directory of a peer anew from a backup.") { file }.Does(
            async (parsed, cancellationToken) =>
            {
                var (data, source) = (parsed.GetValue(CommonOptions.Data)!.FullName, parsed.GetValue(file)!);
                try
                {
                    await using var archive = source == Pipe ? await BufferAsync(cancellationToken) : File.OpenRead(source);
                    var manifest = await Backup.RestoreAsync(archive, data, Tell, cancellationToken);
                    Done(
                        parsed,
                        manifest,
                        source,
                        $"{data} has {manifest.PeerId} as of {manifest.CreatedAt:u}. "
                            + "Start it only if the peer that the backup is of runs nowhere else: two with the same keys spend the same money."
                    );
                    return 0;
                }
                catch (Exception e) when (e is IOException or UnauthorizedAccessException)
                {
                    throw new CommandException($"The backup could not be restored: {e.Message}");
                }
            }
        );
    }

    private static string JournalsElsewhere(string dataDirectory)
    {
        var mark = Path.Combine(dataDirectory, DatabaseOptions.MarkFile);
        return File.Exists(mark) ? $" without its journals, and so without its money: back up {File.ReadAllText(mark)} with pg_dump" : "";
    }

    private static FileStreamOptions OwnerOnly()
    {
        var options = new FileStreamOptions { Mode = FileMode.Create, Access = FileAccess.Write };
        if (!OperatingSystem.IsWindows())
        {
            options.UnixCreateMode = UnixFileMode.UserRead | UnixFileMode.UserWrite;
        }

        return options;
    }

    /// <summary>An archive is read from its end.</summary>
    private static async Task<Stream> BufferAsync(CancellationToken cancellationToken)
    {
        var options = OwnerOnly();
        (options.Access, options.Options) = (FileAccess.ReadWrite, FileOptions.DeleteOnClose);
        var buffer = new FileStream(Path.Combine(Path.GetTempPath(), Path.GetRandomFileName()), options);
        await using var input = Console.OpenStandardInput();
        await input.CopyToAsync(buffer, cancellationToken);
        buffer.Position = 0;
        return buffer;
    }

    /// <summary>Large files take a while, and people wait.</summary>
    private static void Tell(string file, long bytes)
    {
        if (!Console.IsErrorRedirected && bytes > Megabyte)
        {
            Console.Error.WriteLine($"{file}, {bytes / Megabyte} MB …");
        }
    }

    private static void Done(ParseResult parsed, BackupManifest manifest, string file, string sentence)
    {
        if (parsed.GetValue(CommonOptions.Json))
        {
            var fields = new JsonObject
            {
                ["peerId"] = manifest.PeerId,
                ["createdAt"] = manifest.CreatedAt,
                ["file"] = file,
            };
            Print.Fields(fields, json: true);
        }
        else
        {
            Console.Out.WriteLine(sentence);
        }
    }
}
