using System.CommandLine;
using System.Text.Json;
using Hyperspace.Client.Api;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Common;
using Hyperspace.Libp2p;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>The <c>hyperspace notes import</c> command, which stores the notes that <c>hyperspace notes export</c> printed.</summary>
internal static class NotesImportCommand
{
    private static readonly JsonSerializerOptions LineFormat = new(JsonSerializerDefaults.Web)
    {
        RespectNullableAnnotations = true,
        RespectRequiredConstructorParameters = true,
    };

    public static Command Create()
    {
        var file = new Argument<string>("FILE") { Description = "The output of 'hyperspace notes export'. Use - to read from standard input." };
        var keepAudience = new Option<bool>("--keep-audience") { Description = "Share each note with its original audience (default: all notes are private)." };
        return new Command("import", "Import exported notes. Notes that already exist are skipped.") { file, keepAudience }.Runs(async cli =>
            await ImportAsync(cli, await ReadAsync(cli.Get(file), cli.Token), cli.Get(keepAudience))
        );
    }

    /// <summary>Reads all notes, oldest first, so that an invalid line is found before anything is stored.</summary>
    private static async Task<List<(int Line, ExportedNote Note)>> ReadAsync(string path, CancellationToken cancellationToken)
    {
        var notes = new List<(int Line, ExportedNote Note)>();
        var number = 0;
        try
        {
            using var reader = path == "-" ? new StreamReader(Terminal.OpenStandardInput()) : new StreamReader(path);
            while (await reader.ReadLineAsync(cancellationToken) is { } line)
            {
                number++;
                if (!string.IsNullOrWhiteSpace(line))
                {
                    // With --json, the export is one array.
                    var parsed = JsonSerializer.Deserialize<ExportedNote?[]>(line.TrimStart().StartsWith('[') ? line : $"[{line}]", LineFormat)!;
                    notes.AddRange(parsed.Select(note => (number, note ?? throw new JsonException())));
                }
            }
        }
        catch (JsonException)
        {
            throw new CommandException(
                $"Invalid note in line {number}: expected JSON with 'content' and 'at', as printed by 'hyperspace notes export'. Nothing was imported."
            );
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or ArgumentException)
        {
            throw new CommandException($"Cannot read the notes: {e.Message}");
        }

        // The export is newest first, and the order of a session's notes affects searches.
        notes.Reverse();
        return [.. notes.OrderBy(entry => entry.Note.At)];
    }

    private static async Task ImportAsync(CommandContext cli, List<(int Line, ExportedNote Note)> notes, bool keepsAudience)
    {
        var imported = 0;
        var existing = 0;
        var expired = 0;
        var madePrivate = new HashSet<string>();

        // An earlier release also exported overwritten notes. They stay current for the readers that lack the update.
        var updates = notes.Where(entry => entry.Note.ExpiresAt is null).Select(entry => (entry.Note.Id, entry.Note.Audience)).ToHashSet();
        foreach (var (line, note) in notes.Where(entry => entry.Note.ReplacedBy is null || !updates.Contains((entry.Note.ReplacedBy, entry.Note.Audience))))
        {
            if (note.ExpiresAt <= RealTime.Clock.GetUtcNow())
            {
                expired++;
                continue;
            }

            var request = new MemoryStore(Values.ToElement(note.Content), note.SessionId, Tags: note.Tags, ExpiresAt: note.ExpiresAt, At: note.At)
            {
                Owner = note.Owner,
                Audience = keepsAudience ? note.Audience : "private",
                Key = keepsAudience || note.Audience == "private" ? note.Key : null,
            };
            StoredMemory stored;
            try
            {
                stored = await cli.CallAsync(request);
            }
            catch (CommandException e)
            {
                throw new CommandException(
                    $"Cannot import the note in line {line}: {e.Message} {imported} notes were imported. They are skipped when you run the command again.",
                    e.Code
                );
            }

            // With an explicit audience, the only notice is that the note already exists.
            if (stored.Notice is null)
            {
                imported++;
            }
            else
            {
                existing++;
            }

            if (note.Audience != "private" && stored.Audience == "private")
            {
                madePrivate.Add(stored.Id);
            }
        }

        await cli.ReportAsync(
            new
            {
                imported,
                existing,
                expired,
                madePrivate,
            },
            $"Notes: {imported} imported, {existing} already stored, {expired} expired."
        );
        if (madePrivate.Count > 0 && !cli.IsJson)
        {
            Print.Notices(
                $"These notes were shared in the export, but are private on this peer: {string.Join(' ', madePrivate)}",
                "An import never changes an existing note. To share them, delete each with 'hyperspace notes delete ID', then import with --keep-audience."
            );
        }
    }

    private sealed record ExportedNote(
        string Content,
        DateTimeOffset At,
        string? Id = null,
        string? Key = null,
        string Audience = "private",
        string? SessionId = null,
        IReadOnlyList<string>? Tags = null,
        string? ReplacedBy = null,
        DateTimeOffset? ExpiresAt = null,
        string? Owner = null
    );
}
