using System.CommandLine;
using System.Globalization;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Host.Api.Methods;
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
        AllowTrailingCommas = true,
        ReadCommentHandling = JsonCommentHandling.Skip,
        Converters = { new TimeConverter() },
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
        // A read from a terminal ignores cancellation.
        var text = await Task.Run(() => UserFile.ReadTextOrInput(path, UserFileLimits.MaxNotesBytes), cancellationToken).WaitAsync(cancellationToken);
        var notes = Parse(Encoding.UTF8.GetBytes(text));

        // The export is newest first, and the order of a session's notes affects searches.
        notes.Reverse();
        return [.. notes.OrderBy(entry => entry.Note.At)];
    }

    // The export has a note on each line. With --json, it is one array.
    private static List<(int Line, ExportedNote Note)> Parse(ReadOnlySpan<byte> json)
    {
        List<(int Line, ExportedNote Note)> notes = [];
        var options = new JsonReaderOptions
        {
            AllowMultipleValues = true,
            AllowTrailingCommas = true,
            CommentHandling = JsonCommentHandling.Skip,
        };
        var reader = new Utf8JsonReader(json, options);
        var line = 1;
        var counted = 0;
        try
        {
            while (reader.Read())
            {
                line += json[counted..(int)reader.TokenStartIndex].Count((byte)'\n');
                counted = (int)reader.TokenStartIndex;
                if (reader.TokenType is not (JsonTokenType.StartArray or JsonTokenType.EndArray))
                {
                    notes.Add((line, ReadNote(ref reader, line)));
                }
            }
        }
        catch (JsonException e)
        {
            throw new CommandException($"Invalid note: {UserFile.Describe(e)} Nothing was imported.");
        }

        return notes;
    }

    private static ExportedNote ReadNote(ref Utf8JsonReader reader, int line)
    {
        var note = JsonElement.ParseValue(ref reader);
        try
        {
            return note.Deserialize<ExportedNote>(LineFormat) ?? throw new JsonException();
        }
        catch (JsonException e)
        {
            var cause = e.Path switch
            {
                "$.at" or "$.expiresAt" => $"'{e.Path[2..]}' must be a time such as 2027-01-31T10:00:00Z",
                ['$', '.', .. var member] => $"'{member}' has the wrong type",
                _ => "expected JSON with 'content' and 'at'",
            };
            throw new CommandException($"Invalid note in line {line}: {cause}. Compare it with the output of 'hyperspace notes export'. Nothing was imported.");
        }
    }

    private static async Task ImportAsync(CommandContext cli, List<(int Line, ExportedNote Note)> notes, bool keepsAudience)
    {
        var result = await StoreAsync(cli, notes, keepsAudience);
        await cli.ReportAsync(result, $"Notes: {result.Imported} imported, {result.Existing} already stored, {result.Expired} expired.");
        if (result.MadePrivate.Count > 0 && !cli.IsJson)
        {
            Print.Notices(
                $"These notes were shared in the export, but are private on this peer: {string.Join(' ', result.MadePrivate)}",
                "An import never changes an existing note. To share them, delete each with 'hyperspace notes delete ID', then import with --keep-audience."
            );
        }
    }

    private static async Task<ImportResult> StoreAsync(CommandContext cli, List<(int Line, ExportedNote Note)> notes, bool keepsAudience)
    {
        using var progress = ProgressIndicator.Start("Importing");
        var imported = 0;
        var existing = 0;
        var madePrivate = new HashSet<string>();

        // An earlier release also exported overwritten notes. They stay current for the readers that lack the update.
        var updates = notes.Where(entry => entry.Note.ExpiresAt is null).Select(entry => (entry.Note.Id, entry.Note.Audience)).ToHashSet();
        var now = RealTime.Clock.GetUtcNow();
        var isExpired = notes
            .Where(entry => entry.Note.ReplacedBy is null || !updates.Contains((entry.Note.ReplacedBy, entry.Note.Audience)))
            .ToLookup(entry => entry.Note.ExpiresAt <= now);
        var expired = isExpired[true].Count();

        // The peer makes a note wait for an earlier one with its key or its text, and the following notes would overtake it.
        var calls = cli.Api.CallEachAsync(
            isExpired[false],
            entry => ToRequest(entry.Note, keepsAudience),
            cli.Token,
            entry => [entry.Note.Key, (entry.Note.Content, entry.Note.SessionId ?? "")]
        );
        await foreach (var ((line, note), call) in calls)
        {
            StoredMemory stored;
            try
            {
                stored = await call;
            }
            catch (CommandException e) when (e.Code == ErrorCodes.InvalidParams && note.ExpiresAt <= RealTime.Clock.GetUtcNow())
            {
                expired++;
                continue;
            }
            catch (CommandException e)
            {
                throw new CommandException(
                    $"Cannot import the note in line {line}: {e.Message} {imported} notes were imported. They are skipped when you run the command again.",
                    e.Code
                );
            }

            if (stored.Notice != MemoryMethods.DuplicateNotice)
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

        return new(imported, existing, expired, madePrivate);
    }

    private static MemoryStore ToRequest(ExportedNote note, bool keepsAudience) =>
        new(Values.ToElement(note.Content), note.SessionId, Tags: note.Tags, ExpiresAt: note.ExpiresAt, At: note.At)
        {
            Owner = note.Owner,
            Audience = keepsAudience ? note.Audience : "private",
            Key = keepsAudience || note.Audience == "private" ? note.Key : null,
        };

    /// <summary>Reads a time that starts with its year, such as 2027-01-31 10:00. In other dates, the order of day and month is ambiguous.</summary>
    private sealed class TimeConverter : JsonConverter<DateTimeOffset>
    {
        public override DateTimeOffset Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
            reader.GetString() is [_, _, _, _, '-', ..] text && DateTimeOffset.TryParse(text, CultureInfo.InvariantCulture, out var time)
                ? time
                : throw new JsonException();

        public override void Write(Utf8JsonWriter writer, DateTimeOffset value, JsonSerializerOptions options) => writer.WriteStringValue(value);
    }

    private sealed record ImportResult(int Imported, int Existing, int Expired, HashSet<string> MadePrivate);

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
