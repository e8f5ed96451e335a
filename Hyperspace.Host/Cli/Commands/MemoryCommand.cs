using System.CommandLine;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Host.Cli.Common;

namespace Hyperspace.Host.Cli.Commands;

/// <summary><c>hyperspace memory</c>: notes that the network keeps and finds.</summary>
internal static class MemoryCommand
{
    public static Command Create() =>
        new("memory", "Keep notes in the network's memory, and find them.") { Store(), Recall(), List(), Forget(), Export(), Restore(), Status() };

    private static Command Store()
    {
        var text = new Argument<string>("TEXT") { Description = "What is to be kept." };
        var shared = new Option<bool>("--shared") { Description = "Everybody may find it. Else only this peer can read it." };
        var (session, tags) = (Session("The session that it belongs to."), Tags());
        return new Command("store", "Keep a note.") { text, shared, session, tags }.Asks(
            (parsed, client, ct) =>
                client.CallAsync(
                    "memory.store",
                    new JsonObject
                    {
                        ["content"] = parsed.GetValue(text),
                        ["shared"] = parsed.GetValue(shared),
                        ["sessionId"] = parsed.GetValue(session),
                        ["tags"] = ListOf(parsed.GetValue(tags)),
                    },
                    ct
                ),
            Print.Fields
        );
    }

    private static Command Recall()
    {
        var query = new Argument<string>("QUERY") { Description = "What is looked for, in words." };
        var network = new Option<bool>("--network") { Description = "Also among what all peers share; they see hashes of the words." };
        var (session, tags) = (Session("Only notes of this session."), Tags());
        return new Command("recall", "Find notes, the best first.") { query, network, session, tags }.Asks(
            (parsed, client, ct) =>
                client.CallAsync(
                    "memory.recall",
                    new JsonObject
                    {
                        ["query"] = parsed.GetValue(query),
                        ["scope"] = parsed.GetValue(network) ? "network" : "mine",
                        ["sessionId"] = parsed.GetValue(session),
                        ["tags"] = ListOf(parsed.GetValue(tags)),
                    },
                    ct
                ),
            found => Print.Table(found, ["score", "content", "author", "at", "id"])
        );
    }

    private static Command List()
    {
        var session = Session("Only notes of this session.");
        return new Command("list", "Show your notes, the newest first.") { session }.Asks(
            (parsed, client, ct) => client.CallAsync("memory.list", new JsonObject { ["sessionId"] = parsed.GetValue(session) }, ct),
            notes => Print.Table(notes, ["at", "content", "sessionId", "id"])
        );
    }

    private static Command Forget()
    {
        var id = new Argument<string?>("ID") { Description = "A note.", Arity = ArgumentArity.ZeroOrOne };
        var session = Session("All notes of this session.");
        var all = new Option<bool>("--all") { Description = "All notes." };
        return new Command("forget", "Forget notes of yours, everywhere and for good.") { id, session, all }.Asks(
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
    }

    private static Command Export()
    {
        var key = new Option<bool>("--key") { Description = "Print only the key of your private notes: keep it where nobody else reads it." };
        return new Command("export", "Print your notes, a JSON object a line, the newest first.") { key }.Asks(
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
        var key = new Option<string?>("--key") { Description = "The key of your private notes, as 'memory export --key' printed it." };
        return new Command("restore", "Fetch your notes from the network, after this peer's disk was lost.") { key }.Asks(
            (parsed, client, ct) => client.CallAsync("memory.restore", new JsonObject { ["key"] = parsed.GetValue(key) }, ct),
            Print.Fields
        );
    }

    private static Command Status() =>
        new Command("status", "Tell how much memory this peer keeps, and how many peers hold the network's.").Asks(
            (_, client, ct) => client.CallAsync("memory.status", null, ct),
            Print.Fields
        );

    private static Option<string?> Session(string description) => new("--session") { Description = description };

    private static Option<string[]> Tags() => new("--tag") { Description = "A word to filter by; may be repeated." };

    private static JsonArray? ListOf(string[]? tags) => tags is { Length: > 0 } ? [.. tags.Select(tag => JsonValue.Create(tag))] : null;
}
