using System.CommandLine;
using Hyperspace.Client.Api;
using Hyperspace.Host.Cli.Common;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>The <c>hyperspace notes</c> command. The API calls the store of notes the memory.</summary>
internal static class NotesCommand
{
    public static Command Create()
    {
        var network = new Option<bool>("--network") { Description = "Also search all public notes. Strangers see only short hashes of the query's words." };
        var mine = new Option<bool>("--mine") { Description = "Only search your own notes (default: also the notes of your circles)." };
        var yes = new Option<bool>("--yes", "-y") { Description = "Delete several notes without asking for confirmation." };
        return new("notes", "Store and search notes: facts that agents can look up later.")
        {
            new ApiCommand<MemoryStore>("add", "Store a note. It is private unless you share it.")
                .Argument(r => r.Content, "TEXT", "The text of the note.")
                .With(r => r.Shared, r => r.Audience, r => r.Preview, r => r.SessionId, r => r.Tags)
                .Runs((cli, r) => cli.ShowAsync(r, stored => PrintStored(cli.Parsed, stored))),
            new ApiCommand<MemoryRecall>("search", "Search notes, best match first.") { network, mine }
                .With(r => r.SessionId, r => r.Tags)
                .Runs((cli, r) => cli.ShowAsync(cli.Get(mine) || cli.Get(network) ? r with { Scope = cli.Get(mine) ? "mine" : "network" } : r, PrintMatches)),
            new ApiCommand<MemoryList>("list", "List your notes, newest first.")
                .With(r => r.SessionId)
                .ShowsTable(x => x.At, x => x.Content, x => x.Audience, x => x.SessionId, x => x.Id),
            new ApiCommand<MemoryForget>("delete", "Permanently delete your notes from all peers. Specify one of ID, --session or --all.") { yes }
                .Argument(r => r.Id)
                .With(r => r.SessionId, r => r.All)
                .Runs((cli, r) => DeleteAsync(cli, r, cli.Get(yes))),
            new ApiCommand<MemoryExport>("export", "Export your notes as JSON Lines, newest first.")
                .Option(r => r.WithKey, "--key", "Print only the encryption key of your private notes. Keep this key secret.")
                .Runs(ExportAsync),
            NotesImportCommand.Create(),
            new ApiCommand<MemoryRestore>("restore", "Restore your notes from the network after this peer lost its data.").With(r => r.Key).Shows(Print.Fields),
            new ApiCommand<MemoryGetStatus>("status", "Count the notes and replicas on this peer.").Shows(Print.Fields),
        };
    }

    private static void PrintStored(ParseResult parsed, StoredMemory stored) =>
        Print.Fields(
            (object?)stored.Preview
                ?? stored with
                {
                    Notice = stored.Notice is { } notice ? CliErrorTranslator.Translate(parsed, notice) : null,
                    Redacted = null,
                }
        );

    private static void PrintMatches(IReadOnlyList<RecalledMemory> notes)
    {
        var rows = notes.Select(note => note.Trusted ? note : note with { Author = $"stranger {note.Author}" });
        Print.Table(rows, x => x.Score, x => x.Content, x => x.Author, x => x.Audience, x => x.At, x => x.Id);
    }

    private static async Task DeleteAsync(CommandContext cli, MemoryForget request, bool isConfirmed)
    {
        if (!isConfirmed && (request.All || request.SessionId is not null))
        {
            var notes = request.All ? "all your notes" : Print.EscapeLine($"all notes of session {request.SessionId}");
            await Confirmation.ConfirmAsync($"Permanently delete {notes}?", "Nothing was deleted.", $"delete {notes}", cli.Token);
        }

        await cli.ShowAsync(request, result => $"Deleted {result.Forgotten} {(result.Forgotten == 1 ? "note" : "notes")}.");
    }

    private static async Task ExportAsync(CommandContext cli, MemoryExport request)
    {
        if (request.WithKey)
        {
            string?[] key = [(await cli.CallAsync(request with { Limit = 1 })).Key];
            await cli.ReportAsync(key, key);
            return;
        }

        List<KeptMemory> notes = [];
        while (await cli.CallAsync(request with { Before = notes.LastOrDefault()?.Id }) is { Notes.Count: > 0 } page)
        {
            notes.AddRange(page.Notes);
        }

        await cli.PrintAsync(notes, _ => notes.ForEach(note => Print.Lines(Print.ToJson(note))));
    }
}
