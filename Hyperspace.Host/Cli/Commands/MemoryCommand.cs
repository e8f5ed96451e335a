using System.CommandLine;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Host.Cli.Common;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>The <c>hyperspace memory</c> command, which stores and searches notes in the network's distributed memory.</summary>
internal static class MemoryCommand
{
    public static Command Create() =>
        new("memory", "Store and search notes in the network's distributed memory.")
        {
            Store(),
            Recall(),
            List(),
            Forget(),
            Export(),
            MemoryImportCommand.Create(),
            Restore(),
            Status(),
        };

    private static Command Store()
    {
        var text = new Argument<string>("TEXT") { Description = "The text of the note." };
        var shared = new Option<bool>("--shared") { Description = "Share the note with the default circle of the current folder." };
        var audience = new Option<string?>("--audience")
        {
            Description = "The peers that can read the note: 'private', 'public' or a circle's name (default: private).",
        };
        var preview = new Option<bool>("--preview") { Description = "Show the data that would leave this peer and its recipients, without storing the note." };
        var (session, tags) = (CreateSessionOption("The session that the note belongs to (default: none)."), CreateTagOption());
        return new Command("store", "Store a note.") { text, shared, audience, preview, session, tags }.WithApiCall(
            (parsed, client, ct) =>
                client.CallAsync(
                    "memory.store",
                    new JsonObject
                    {
                        ["content"] = parsed.GetValue(text),
                        ["shared"] = parsed.GetValue(shared),
                        ["preview"] = parsed.GetValue(preview),
                        ["sessionId"] = parsed.GetValue(session),
                        ["tags"] = ToJsonArray(parsed.GetValue(tags)),
                    }.WithAudience(parsed.GetValue(audience)),
                    ct
                ),
            (parsed, stored) =>
            {
                stored!["notice"] = (string?)stored["notice"] is { } notice ? CliErrorTranslator.Translate(parsed, notice) : null;
                stored.AsObject().Remove("redacted");
                Print.Fields(stored["preview"] ?? stored);
            }
        );
    }

    private static Command Recall()
    {
        var query = new Argument<string>("QUERY") { Description = "The search query." };
        var network = new Option<bool>("--network")
        {
            Description = "Also search all public notes, including those of strangers. Strangers see only short hash prefixes of the query's words.",
        };
        var mine = new Option<bool>("--mine") { Description = "Only search your own notes (default: also the notes of your circles)." };
        var (session, tags) = (CreateSessionOption("Only search the notes of this session (default: all sessions)."), CreateTagOption());
        return new Command("recall", "Search notes, best match first.") { query, network, mine, session, tags }.WithApiCall(
            (parsed, client, ct) =>
                client.CallAsync(
                    "memory.recall",
                    new JsonObject
                    {
                        ["query"] = parsed.GetValue(query),
                        ["scope"] =
                            parsed.GetValue(mine) ? "mine"
                            : parsed.GetValue(network) ? "network"
                            : "circles",
                        ["sessionId"] = parsed.GetValue(session),
                        ["tags"] = ToJsonArray(parsed.GetValue(tags)),
                    },
                    ct
                ),
            found => Print.Table(new JsonArray([.. found!.AsArray().Select(MarkStranger)]), ["score", "content", "author", "audience", "at", "id"])
        );
    }

    private static Command List()
    {
        var session = CreateSessionOption("Only list the notes of this session (default: all sessions).");
        return new Command("list", "List your notes, newest first.") { session }.WithApiCall(
            (parsed, client, ct) => client.CallAsync("memory.list", new JsonObject { ["sessionId"] = parsed.GetValue(session) }, ct),
            notes => Print.Table(notes, ["at", "content", "audience", "sessionId", "id"])
        );
    }

    private static Command Forget()
    {
        var id = new Argument<string?>("ID") { Description = "The ID of the note to delete.", Arity = ArgumentArity.ZeroOrOne };
        var session = CreateSessionOption("Delete all notes of this session. Asks for confirmation.");
        var all = new Option<bool>("--all") { Description = "Delete all your notes. Asks for confirmation." };
        var command = new Command("forget", "Permanently delete your notes from all peers. Specify one of ID, --session or --all.")
        {
            id,
            session,
            all,
        }.WithApiCall(
            (parsed, client, ct) =>
                client.CallAsync(
                    "memory.forget",
                    new JsonObject
                    {
                        ["id"] = parsed.GetValue(id),
                        ["sessionId"] = parsed.GetValue(session),
                        ["all"] = parsed.GetValue(all),
                    },
                    ct
                ),
            Print.Fields
        );
        return command.WithDeleteConfirmation(parsed =>
            parsed.GetValue(all) ? "all your notes"
            : parsed.GetValue(session) is { } sessionId ? $"all notes of session {sessionId}"
            : null
        );
    }

    private static Command Export()
    {
        var key = new Option<bool>("--key") { Description = "Print only the encryption key of your private notes. Keep this key secret." };
        return new Command("export", "Export your notes as JSON Lines, newest first.") { key }.WithApiCall(
            async (parsed, client, ct) =>
            {
                if (parsed.GetValue(key))
                {
                    var exported = await client.CallAsync("memory.export", new JsonObject { ["limit"] = 1, ["withKey"] = true }, ct);
                    return new JsonArray(exported!["key"]!.DeepClone());
                }

                var notes = new JsonArray();
                for (string? before = null; ; before = notes[^1]!["id"]!.GetValue<string>())
                {
                    var page = (await client.CallAsync("memory.export", new JsonObject { ["before"] = before }, ct))!["notes"]!.AsArray();
                    if (page.Count == 0)
                    {
                        return notes;
                    }

                    foreach (var note in page)
                    {
                        notes.Add(note!.DeepClone());
                    }
                }
            },
            lines =>
            {
                foreach (var line in lines!.AsArray())
                {
                    Console.Out.WriteLine(line!.GetValueKind() == JsonValueKind.String ? line.GetValue<string>() : line.ToJsonString());
                }
            }
        );
    }

    private static Command Restore()
    {
        var key = new Option<string?>("--key")
        {
            Description = "The encryption key of your private notes, as printed by 'hyperspace memory export --key' (default: this peer's current key).",
        };
        return new Command("restore", "Restore your notes from the network after this peer lost its data.") { key }.WithApiCall(
            (parsed, client, ct) => client.CallAsync("memory.restore", new JsonObject { ["key"] = parsed.GetValue(key) }, ct),
            Print.Fields
        );
    }

    private static Command Status() =>
        new Command("status", "Show the storage that notes use on this peer, and the number of peers that store notes for the network.").WithApiCall(
            (_, client, ct) => client.CallAsync("memory.status", null, ct),
            Print.Fields
        );

    private static JsonNode MarkStranger(JsonNode? note)
    {
        var row = note!.DeepClone();
        row["author"] = (row["trusted"]!.GetValue<bool>() ? "" : "stranger ") + row["author"]!.GetValue<string>();
        return row;
    }

    private static Option<string?> CreateSessionOption(string description) => new("--session") { Description = description };

    private static Option<string[]> CreateTagOption() => new("--tag") { Description = "A tag for filtering notes. Can be repeated (default: none)." };

    private static JsonArray? ToJsonArray(string[]? tags) => tags is { Length: > 0 } ? [.. tags.Select(tag => JsonValue.Create(tag))] : null;
}
