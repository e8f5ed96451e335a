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
                .With(r => r.Key, r => r.Shared, r => r.Audience, r => r.Preview, r => r.SessionId, r => r.Tags)
                .Runs((cli, r) => cli.ShowAsync(r, stored => PrintStored(cli.Parsed, stored))),
            new ApiCommand<MemoryRecall>("search", "Search notes, best match first.") { network, mine }
                .With(r => r.SessionId, r => r.Tags)
                .Runs((cli, r) => cli.ShowAsync(r with { Scope = GetScope(cli) ?? r.Scope }, PrintMatches)),
            new ApiCommand<MemoryList>("list", "List your notes and those of your circles, newest first.")
                .With(r => r.SessionId, r => r.Mine)
                .Option(r => r.Before, help: "List the notes that are older than this note, for the next page.")
                .Runs(ListAsync),
            new ApiCommand<MemoryGet>("show", "Show a note's whole text.").Shows(PrintNote),
            new ApiCommand<MemoryForget>("delete", "Permanently delete notes from all peers. Specify one of ID, --key, --session or --all.") { yes }
                .Argument(r => r.Id)
                .With(r => r.Key, r => r.SessionId, r => r.All, r => r.Audience)
                .Runs((cli, r) => DeleteAsync(cli, r, cli.Get(yes))),
            new ApiCommand<MemoryExport>("export", "Export your notes as JSON Lines, newest first.")
                .Option(r => r.WithKey, "--key", "Print only the encryption key of your private notes. Keep this key secret.")
                .Runs(ExportAsync),
            NotesImportCommand.Create(),
            new ApiCommand<MemoryRestore>("restore", "Restore your notes from the network after this peer lost its data.").With(r => r.Key).Shows(Print.Fields),
            new ApiCommand<MemoryGetStatus>("status", "Count the notes and replicas on this peer.").Shows(PrintStatus),
        };

        string? GetScope(CommandContext cli)
        {
            if (cli.Get(mine))
            {
                return "mine";
            }

            return cli.Get(network) ? "network" : null;
        }
    }

    private static void PrintStatus(MemoryState state) =>
        Print.Rows([
            new("searchable notes", state.Searchable),
            new("indexed by meaning", state.Indexed),
            new("your notes", state.Own),
            new("replicas stored here", state.Held),
            new("peers that store replicas", state.Holders),
        ]);

    private static void PrintStored(ParseResult parsed, StoredMemory stored)
    {
        if (stored.Preview is { } preview)
        {
            Print.Fields(preview);
            return;
        }

        var notice = stored.Notice is null ? null : CliErrorTranslator.Translate(parsed, stored.Notice);
        Print.Fields(stored with { Notice = notice, Redacted = null });
    }

    private static async Task ListAsync(CommandContext cli, MemoryList request)
    {
        var notes = await cli.CallAsync(request);
        await cli.PrintAsync(notes, PrintNotes);
        if (!cli.IsJson && notes.Count == request.Limit && await cli.CallAsync(request with { Before = notes[^1].Id, Limit = 1 }) is [_])
        {
            Print.Notices($"Next page: --before {notes[^1].Id}");
        }
    }

    private static void PrintNotes(IReadOnlyList<KeptMemory> notes) =>
        new Table<KeptMemory>("You have no notes. To store one, run 'hyperspace notes add TEXT'.")
            .Label("ID", note => ShortIds.ForNote(note.Id))
            .Text("NOTE", note => note.Content)
            .Label("AUDIENCE", note => note.Audience)
            .Label("WHEN", note => note.At)
            .Optional("FROM", note => PeerNames.Replace(note.Author))
            .Optional("KEY", note => note.Key)
            .Optional("SESSION", note => note.SessionId)
            .Print(notes);

    // A public note can come from the network, where only its whole ID finds it.
    private static void PrintMatches(IReadOnlyList<RecalledMemory> notes) =>
        new Table<RecalledMemory>("No notes match.")
            .Label("ID", note => note.Audience == "public" ? note.Id : ShortIds.ForNote(note.Id))
            .Text("NOTE", note => note.Content)
            .Label("FROM", note => note.Trusted ? PeerNames.Replace(note.Author) : "stranger")
            .Label("WHEN", note => note.At)
            .Optional("AUDIENCE", note => note.Audience)
            .Print(notes);

    private static void PrintNote(KeptMemory note) =>
        Print.Rows([
            new("note", note.Content),
            new("from", PeerNames.Replace(note.Author)),
            new("audience", note.Audience),
            new("tags", note.Tags.Count > 0 ? note.Tags : null),
            new("stored", note.At),
            new("expires", note.ExpiresAt),
            new("session", note.SessionId),
            new("key", note.Key),
            new("ID", note.Id),
        ]);

    private static async Task DeleteAsync(CommandContext cli, MemoryForget request, bool isConfirmed)
    {
        if (!isConfirmed && (request.All || request.SessionId is not null))
        {
            var notes = request.All ? "all your notes" : Print.EscapeLine($"all notes of session {request.SessionId}");
            await Confirmation.ConfirmAsync($"Permanently delete {notes}?", "Nothing was deleted.", $"delete {notes}", cli.Token);
        }

        await cli.ShowAsync(request, result => $"Deleted {result.Forgotten} {(result.Forgotten == 1 ? "note" : "notes")}. {result.Notice}".TrimEnd());
    }

    private static async Task ExportAsync(CommandContext cli, MemoryExport request)
    {
        if (request.WithKey)
        {
            var export = await cli.CallAsync(request with { Limit = 1 });
            string?[] key = [export.Key];
            await cli.ReportAsync(key, key);
            return;
        }

        List<KeptMemory> notes = [];
        var page = await cli.CallAsync(request with { Before = null });
        while (page is { Notes.Count: > 0 })
        {
            notes.AddRange(page.Notes);
            page = await cli.CallAsync(request with { Before = notes[^1].Id });
        }

        await cli.PrintAsync(notes, _ => notes.ForEach(note => Print.Verbatim(Print.ToJson(note))));
    }
}
