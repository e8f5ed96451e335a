using System.Text.Json.Nodes;
using Hyperspace.Client.Api;
using Hyperspace.Host.Api.Health;
using Hyperspace.Host.Common;
using Hyperspace.Host.Process;
using Hyperspace.Tests.CommandLine;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Memory;

/// <summary>Tests the import of exported notes, and the loss of their key.</summary>
[ThoroughClass]
public sealed class NoteRecoveryTests : RealTimeTest
{
    [Fact]
    public async Task Import_keeps_a_sessions_order_and_finishes_after_a_refused_note()
    {
        var peer = await Network.StartAsync("peer");
        var file = Path.Combine(peer.DataDirectory, "notes.jsonl");

        // Only the order of storing tells notes of the same time apart. A note with an earlier note's text waits for that note.
        List<string> texts = [.. Enumerable.Range(0, 70).Select(i => $"Note {i}"), "ok", "ok", "Last"];
        await WriteAsync([.. texts.Take(40), ""]);
        Assert.Matches("line 1: content is empty.* 40 notes were imported", (await ImportAsync()).Errors.ReplaceLineEndings(" "));

        await WriteAsync(texts);
        Assert.Contains("33 imported, 40 already stored", (await ImportAsync()).Output);
        Assert.Equal(texts, (await peer.CallAsync(new MemoryList(Limit: 100))).Select(note => note.Content).Reverse());

        Task<CliResult> ImportAsync() => Cli.RunAsync(null, "notes", "import", file, "--data", peer.DataDirectory);
        Task WriteAsync(List<string> notes) =>
            File.WriteAllLinesAsync(
                file,
                notes.Select((text, i) => $$"""{"content":"{{text}}","sessionId":"s","at":"2020-01-0{{(i > 70 ? 2 : 1)}}T00:00:00Z"}""").Reverse()
            );
    }

    [Fact]
    public async Task List_of_more_than_a_page_names_the_next_page()
    {
        var peer = await Network.StartAsync("peer");
        await peer.CallAsync("memory.store", new { content = "The oldest note" });
        await Task.WhenAll(Enumerable.Range(0, 100).Select(i => peer.CallAsync("memory.store", new { content = $"Note {i}" })));

        var first = await Cli.RunAsync(null, "notes", "list", "--data", peer.DataDirectory);
        var next = await Cli.RunAsync(null, "notes", "list", "--before", first.Errors.Split("--before")[1].Trim(), "--data", peer.DataDirectory);

        Assert.DoesNotContain("The oldest note", first.Output);
        Assert.Contains("The oldest note", next.Output);
        Assert.DoesNotContain("Next page", next.Errors);
    }

    [Fact]
    public async Task Exported_notes_are_imported_once_with_their_times_tags_and_keys()
    {
        var source = await Network.StartAsync("source");
        var target = await Network.StartAsync("target");
        var expiresAt = DateTimeOffset.UtcNow.AddDays(1);
        await source.CallAsync(
            "memory.store",
            new
            {
                content = "Port 80.",
                sessionId = "s",
                tags = (string[])["net"],
                at = "2020-01-02T03:04:05Z",
            }
        );
        await source.CallAsync(
            "memory.store",
            new
            {
                content = "Port 443.\nÜber TLS.",
                key = "k",
                audience = "public",
                expiresAt,
            }
        );
        var exported = (await source.CallAsync("memory.export"))["notes"]!.AsArray();
        var file = Path.Combine(source.DataDirectory, "notes.jsonl");
        string[] lines =
        [
            .. exported.Select(note => note!.ToJsonString()),
            """{"content":"Gone.","at":"2020-01-01T00:00:00Z","expiresAt":"2021-01-01T00:00:00Z"}""",
        ];

        await File.WriteAllLinesAsync(file, [.. lines, """{"text":"Not a note."}"""]);
        var refused = await ImportAsync();
        Assert.Contains("Invalid note in line 4", refused.Output, StringComparison.Ordinal);
        Assert.Empty((await target.CallAsync("memory.list")).AsArray());

        await File.WriteAllLinesAsync(file, [.. lines, lines[0]]);
        var counts = JsonNode.Parse((await ImportAsync()).Output)!.ToJsonString();
        var imported = (await target.CallAsync("memory.list")).AsArray();
        var id = (string)imported[0]!["id"]!;
        Assert.Equal($$"""{"imported":2,"existing":1,"expired":1,"madePrivate":["{{id}}"]}""", counts);
        Assert.Equal(exported.Select(Describe), imported.Select(Describe));
        Assert.All(imported, note => Assert.Equal("private", (string?)note!["audience"]));

        string[] retry = ["notes", "import", file, "--keep-audience", "--data", target.DataDirectory];
        Assert.Matches($"private on this peer: {id}\\s+.*notes delete ID", (await Cli.RunAsync(null, retry)).Errors);
        await target.CallAsync("memory.forget", new { id });
        Assert.Equal("", (await Cli.RunAsync(null, retry)).Errors);
        Assert.Equal("k", (string?)(await target.CallAsync("memory.list"))[0]!["key"]);
        Assert.Equal(["public", "private"], (await target.CallAsync("memory.list")).AsArray().Select(note => (string?)note!["audience"]));

        Task<CliResult> ImportAsync() => Cli.RunAsync(null, "notes", "import", file, "--json", "--data", target.DataDirectory);
        static string Describe(JsonNode? note) => $"{note!["content"]} {note["at"]} {note["sessionId"]} {note["tags"]} {note["expiresAt"]}";
    }

    [Fact]
    public async Task Missing_memory_key_is_not_replaced_and_doctor_names_a_missing_or_wrong_key()
    {
        var peer = await Network.StartAsync("peer");
        await peer.CallAsync("memory.store", new { content = "The cellar key hangs behind the clock." });
        var path = Path.Combine(peer.DataDirectory, "memory.key");
        var key = await File.ReadAllTextAsync(path);
        File.Delete(path);
        Assert.EndsWith("memory.key is missing.", await DiagnoseKeysAsync(), StringComparison.Ordinal);
        await peer.StopAsync();

        var refused = await Assert.ThrowsAsync<CommandException>(peer.StartAsync);
        Assert.Contains("memory.key is missing. Restore the file from a backup", refused.Message, StringComparison.Ordinal);
        Assert.EndsWith("memory.key is missing.", DirectoryFindings.CheckKeys(peer.DataDirectory, PeerStores.All)?.Problem, StringComparison.Ordinal);
        Assert.False(File.Exists(path));

        await File.WriteAllTextAsync(path, new string('7', 64));
        await peer.StartAsync();
        Assert.StartsWith("memory.key cannot decrypt 1 of", await DiagnoseKeysAsync(), StringComparison.Ordinal);
        Assert.Equal(1, (int)(await peer.CallAsync("memory.restore", new { key }))["restored"]!);
        Assert.Null(await DiagnoseKeysAsync());

        async Task<string?> DiagnoseKeysAsync() =>
            (string?)(await peer.CallAsync("node.diagnose"))["findings"]!.AsArray().SingleOrDefault(finding => (string?)finding!["part"] == "keys")?["problem"];
    }
}
