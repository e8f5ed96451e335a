using System.Diagnostics;
using System.Text.Json.Nodes;
using Google.Protobuf;
using Hyperspace.Actors.Memory.Records;
using Hyperspace.Actors.Runtime.Persistence.Sqlite;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;
using Hyperspace.Host.Cli.Backups;
using Hyperspace.Tests.Network;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Memory;

/// <summary>Tests that deleted notes and lessons leave no text on disk and do not return.</summary>
[ThoroughClass]
public sealed class ErasureTests : VirtualTimeTest
{
    [Fact]
    public async Task Forgotten_notes_and_deleted_lessons_are_in_no_file_of_the_author_or_the_replica()
    {
        var author = await Network.StartAsync("author");
        var replica = await Network.StartAsync("replica");
        await JoinAsync(author, replica);
        for (var i = 0; i < 40; i++)
        {
            var audience = i % 2 == 0 ? "public" : TestNetwork.CircleName;
            await author.CallAsync(
                "memory.store",
                new
                {
                    content = $"The word is zebra{i}x.",
                    sessionId = "secrets",
                    audience,
                }
            );
        }

        await author.CallAsync("memory.store", new { content = "The word is zebra100x.", audience = "public" });
        var lesson = await author.CallAsync("lessons.add", new { text = "Always pass zebra200x to the linker." });
        await WaitForLessonsAsync(replica, 1);
        await replica.CallAsync("lessons.rate", new { id = (string)lesson["id"]!, rating = "helpful" });
        Assert.NotEmpty((await author.CallAsync("shared.list", new { query = "zebra200x" })).AsArray());
        Assert.Equal(42, FindWords(author, replica).Select(found => found.Word).Distinct().Count());
        Assert.Contains(FindWords(replica), found => found.File.StartsWith("memory.db", StringComparison.Ordinal));

        await author.CallAsync("memory.forget", new { sessionId = "secrets" });
        await author.CallAsync("lessons.delete", new { id = (string)lesson["id"]! });

        await Network.PollAsync(
            async () =>
            {
                // A read updates the cache of lessons without its usual delay.
                await Task.WhenAll(author.CallAsync("lessons.list"), replica.CallAsync("lessons.list"));
                return string.Join(", ", FindWords(author, replica).Where(found => found.Word != "zebra100x").Select(found => $"{found.Word} in {found.File}"));
            },
            remains => remains.Length == 0
        );
        Assert.Contains(FindWords(replica), found => found.Word == "zebra100x");
    }

    [Fact]
    public async Task Notes_and_lessons_that_were_deleted_after_a_backup_do_not_return_with_the_backup()
    {
        var author = await Network.StartAsync("author");
        var replica = await Network.StartAsync("replica");
        await JoinAsync(author, replica);
        foreach (var audience in (string[])["private", "public", TestNetwork.CircleName])
        {
            await author.CallAsync(
                "memory.store",
                new
                {
                    content = "Forget me.",
                    sessionId = "old",
                    audience,
                }
            );
        }

        var lesson = await author.CallAsync("lessons.add", new { text = "Always deploy on Fridays." });
        using var archive = new MemoryStream();
        await Backup.WriteAsync(author.DataDirectory, archive, (_, _) => { }, default);
        await author.CallAsync("memory.forget", new { all = true });
        await author.CallAsync("lessons.delete", new { id = (string)lesson["id"]! });
        await author.CallAsync("memory.store", new { content = "Written after the backup." });
        await WaitForLessonsAsync(replica, 0);
        await author.StopAsync();

        var restored = Network.Add("author");
        archive.Position = 0;
        await Backup.RestoreAsync(archive, restored.DataDirectory, (_, _) => { }, default);
        await restored.StartAsync();
        await restored.ConnectAsync(replica);

        await Network.PollAsync(
            () => restored.CallAsync("memory.list"),
            notes => notes.AsArray().Select(note => (string?)note!["content"]).SequenceEqual(["Written after the backup."])
        );
        await WaitForLessonsAsync(restored, 0);
    }

    [Fact]
    public void Eraser_removes_the_copies_that_page_splits_leave_and_preserves_row_ids()
    {
        var directory = Directory.CreateTempSubdirectory("hyperspace-eraser-");
        var (path, random) = (Path.Combine(directory.FullName, "memory.db"), new Random(1));
        using (var file = NoteStore.Shared.Open(path))
        {
            file.Execute("BEGIN; INSERT INTO grants (rowid, author, bytes, until_ms) VALUES (7, '', 1, 1)");
            for (var i = 0; i < 3000; i++)
            {
                var text = $"zebra{i % 2}x".PadLeft(random.Next(200, 400)).PadRight(500 - random.Next(100));
                file.Execute("INSERT INTO records VALUES (0, $id, $author, $text)", ("$id", random.NextInt64()), ("$author", $"{i % 2}"), ("$text", text));
            }

            file.Execute("DELETE FROM records WHERE author = '0'; COMMIT; PRAGMA wal_checkpoint(TRUNCATE)");
            Assert.Contains(FindWords(directory.FullName), found => found.Word == "zebra0x");

            using (var eraser = new SqliteEraser(path))
            {
                eraser.Request();
            }

            Assert.Equal([("memory.db", "zebra1x")], FindWords(directory.FullName));
            using var rowId = file.Command("SELECT rowid FROM grants");
            Assert.Equal(7L, rowId.ExecuteScalar());
        }

        directory.Delete(recursive: true);
    }

    [Fact]
    public void Erasure_in_a_large_file_resumes_after_a_crash()
    {
        var (live, crashed, random) = (Directory.CreateTempSubdirectory("hyperspace-"), Directory.CreateTempSubdirectory("hyperspace-"), new Random(1));
        using (var database = new SqliteDatabase(Path.Combine(live.FullName, "a.db"), "CREATE TABLE notes (id PRIMARY KEY, text) WITHOUT ROWID"))
        {
            database.Write(file =>
            {
                file.Execute($"CREATE TABLE padding AS SELECT zeroblob({SqliteEraser.MaxRebuiltBytes})");
                for (var i = 0; i < 3000; i++)
                {
                    file.Execute("INSERT INTO notes VALUES ($0, $1)", random.Next(), $"zebra{i % 2}x".PadLeft(random.Next(200, 400)).PadRight(450));
                }

                // Leaves traces reliably, as page splits sometimes do.
                file.Connection.Execute("PRAGMA secure_delete=OFF");
                file.Execute("DELETE FROM notes WHERE text LIKE '%zebra0x%'");
                database.Erase();
            });
            File.Copy(Path.Combine(live.FullName, "a.db"), Path.Combine(crashed.FullName, "a.db"));
        }

        Assert.Contains(("a.db", "zebra0x"), FindWords(crashed.FullName));
        using (var reopened = new SqliteDatabase(Path.Combine(crashed.FullName, "a.db"), ""))
        {
            _ = reopened.Writer;
        }

        Assert.All([live, crashed], folder => Assert.Equal([("a.db", "zebra1x")], FindWords(folder.FullName)));
        Array.ForEach([live, crashed], folder => folder.Delete(recursive: true));
    }

    [Fact]
    public async Task Replica_cannot_prolong_a_restore_with_junk_or_repeated_records()
    {
        var peers = await Network.StartCircleAsync(2);
        var (author, replica, pages) = (peers[0], peers[1], 0);
        await author.PublishNoteAsync("The ferry leaves at noon.");
        var note = Assert.Single(await author.GetOwnRecordsAsync(replica));
        replica.Rpc.Replace(RpcMethods.MemoryOwn, (_, _) => ReplyAsync());

        Assert.Equal(note.Id, Assert.Single(await author.GetOwnRecordsAsync(replica)).Id);
        Assert.Equal(2, pages);

        async IAsyncEnumerable<ReadOnlyMemory<byte>> ReplyAsync()
        {
            await Task.Yield();
            var reply = new MemoryOwnReply { Id = ByteString.CopyFrom((byte)++pages) };
            reply.Envelopes.AddRange(pages < 100 ? [ByteString.Empty, ByteString.CopyFrom(note.Envelope.Bytes.Span)] : []);
            yield return reply.ToByteArray();
        }
    }

    private async Task JoinAsync(TestPeer author, TestPeer replica)
    {
        await Network.CreateCircleAsync([author, replica]);
        await Network.PollAsync(() => author.CallAsync("memory.status"), status => (int)status["holders"]! == 2);
    }

    private Task<JsonNode> WaitForLessonsAsync(TestPeer peer, int count) =>
        Network.PollAsync(() => peer.CallAsync("lessons.list"), list => list["lessons"]!.AsArray().Count == count);

    internal static List<(string File, string Word)> FindWords(params TestPeer[] peers) => [.. peers.SelectMany(peer => FindWords(peer.DataDirectory))];

    // Another process reads the files, because closing a file in this process would release SQLite's locks on it.
    private static List<(string File, string Word)> FindWords(string directory)
    {
        var start = new ProcessStartInfo("grep", ["-r", "-a", "-o", "-s", "-E", "zebra[0-9]+x", "."])
        {
            WorkingDirectory = directory,
            RedirectStandardOutput = true,
        };
        using var grep = Process.Start(start)!;
        var lines = grep.StandardOutput.ReadToEnd().Split('\n', StringSplitOptions.RemoveEmptyEntries);
        return [.. lines.Distinct().Select(line => line[2..].Split(':')).Select(parts => (parts[0], parts[1]))];
    }
}
