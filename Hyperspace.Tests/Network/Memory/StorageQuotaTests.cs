using System.Text.Json;
using Google.Protobuf;
using Hyperspace.Actors.Memory;
using Hyperspace.Actors.Memory.Records;
using Hyperspace.Actors.Memory.Shards;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Runtime.Search;
using Hyperspace.Actors.Tools.Builtin;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Memory;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p.Rpc;
using Hyperspace.Tests.Circles;
using Hyperspace.Tests.Identity;
using Hyperspace.Tests.Network;
using Microsoft.Extensions.DependencyInjection;

namespace Hyperspace.Tests.Memory;

/// <summary>Tests the storage quotas of a replica peer and the errors returned when a quota is exceeded.</summary>
[ThoroughClass]
public class StorageQuotaTests : VirtualTimeTest
{
    [Fact]
    public async Task Replica_rejects_notes_over_quota_retains_stored_notes_and_sells_more_quota()
    {
        var peers = await Network.StartCircleAsync(2, (_, options) => options with { Memory = new() { FreeBytesPerAuthor = 1500 } });
        var (author, replica) = (peers[0], peers[1]);
        var text = new string('x', 1000);
        Assert.Equal(2, (await StoreAsync(author, "first " + text)).ReplicaCount);
        var refused = await StoreAsync(author, "second " + text);
        Assert.Equal(1, refused.ReplicaCount);
        Assert.Contains("memory-storage", refused.Refusal, StringComparison.Ordinal);
        await Network.UntilAsync(async () => await replica.CountHeldAsync() == 1, what: "the replica has the first note");
        Assert.Contains("first " + text, await replica.RecallAllAsync("first"));

        var tool = new MemoryStorageTool(replica.Get<Akka.Hosting.ActorRegistry>(), Network.Time);
        var bought = await tool.RunAsync(
            JsonSerializer.SerializeToElement(new { megabytes = 1 }),
            JsonSerializer.SerializeToElement(new { peerId = author.Id }),
            CancellationToken.None
        );
        Assert.True(bought.Ok, bought.Error);
        Assert.Equal(2, (await StoreAsync(author, "third " + text)).ReplicaCount);

        // The rejected note is replicated again.
        await Network.UntilAsync(async () => await replica.CountHeldAsync() == 3, what: "the replica has the note that it previously rejected");
        Assert.False((await tool.RunAsync(default, JsonSerializer.SerializeToElement(new { peerId = "nobody" }), CancellationToken.None)).Ok);
    }

    [Fact]
    public void Expired_note_is_not_found()
    {
        var (notes, writer) = MemoryPeer.Notes();
        notes.Add(writer.Decide(new MemoryCommands.Store("", "Tool X is broken.", ExpiresAt: MemoryPeer.Now.AddDays(1)), MemoryPeer.Now).Records);
        var question = SearchTokenizer.GetQueryTerms("broken tools");
        Assert.Single(notes.Search(question, NoteFilter.All, MemoryPeer.Now, 10, false).Private.Candidates);
        Assert.Empty(notes.Search(question, NoteFilter.All, MemoryPeer.Now.AddDays(1), 10, false).Private.Candidates);
        Assert.NotNull(writer.Decide(new MemoryCommands.Store("", "x", ExpiresAt: MemoryPeer.Now), MemoryPeer.Now).Refusal);
    }

    [Fact]
    public void Strangers_share_one_quota_that_does_not_limit_members_and_buyers()
    {
        var directory = new FakePeerDirectory("self", PeerRelation.Stranger);
        var quota = new StorageQuota("self", new MemoryOptions { MaxBytes = 64 << 20 }, directory);
        Refusal? Reserve(string author, int days = 0) => quota.Reserve(author, StorageUsage.Of(500, 1), areNotes: true, MemoryPeer.Now.AddDays(days));

        // An old data directory can hold more than the quota.
        quota.Add("old", StorageUsage.Of(500, 20_000));
        Assert.Contains("5 MB for the notes of all strangers", Reserve("new")!.Message, StringComparison.Ordinal);
        directory.Set("member", PeerRelation.Member);
        Assert.Null(Reserve("member"));
        quota.Add(new StorageGrant("buyer", 1 << 20, MemoryPeer.Now.AddDays(1)));
        Assert.Null(Reserve("buyer"));
        Assert.NotNull(Reserve("buyer", days: 2));

        directory.Set("old", PeerRelation.Trusted);
        Assert.Null(Reserve("new"));
        quota.Add("old", StorageUsage.Of(1 << 20, 64));
        Assert.Contains("reached its total storage quota", Reserve("member")!.Message, StringComparison.Ordinal);
    }

    /// <summary>The sizes are those of the smallest note, of a note that just needs an overflow page, and of a large note.</summary>
    [Theory]
    [InlineData(1, 64)]
    [InlineData(600, 32)]
    [InlineData(60_000, 2)]
    public async Task Ten_flooding_identities_cannot_exceed_the_disk_quota_for_strangers(int noteLength, int notesPerRequest)
    {
        var peers = await Network.StartCircleAsync(2);
        var (replica, member, sender) = (peers[0], peers[1], await Network.StartNeighborAsync("sender"));
        var deletions = await Task.WhenAll(Enumerable.Range(100, 10).Select(seed => Task.Run(() => FloodAsync((byte)seed))));

        long GetFileBytes() => new DirectoryInfo(replica.DataDirectory).GetFiles(NoteStore.FileName + "*").Sum(file => file.Length);
        await Network.UntilAsync(() => GetFileBytes() <= StrangerLimits.MaxNoteBytes, what: "the write-ahead log has been truncated");
        Assert.True(GetFileBytes() > StrangerLimits.MaxNoteBytes / 3, $"Only {GetFileBytes()} bytes were accepted.");

        // A full quota blocks neither members nor deletions.
        var stored = await member.AskMemoryAsync<MemoryStored>(new MemoryCommands.Store("", new string('x', 60_000)));
        Assert.Equal(2, stored.ReplicaCount);
        var held = await replica.CountHeldAsync();
        foreach (var records in deletions)
        {
            await PutAsync(sender, replica, records);
        }

        Assert.InRange(await replica.CountHeldAsync(), 1, held / 2);

        async Task<IReadOnlyList<MemoryRecord>> FloodAsync(byte seed)
        {
            var identity = GoldenKeys.CreateIdentity(seed);
            var (notes, writer) = MemoryPeer.Notes(identity, seed);
            var store = new MemoryCommands.Store("", new string('x', noteLength));
            IReadOnlyList<MemoryRecord> batch;
            do
            {
                batch = [.. Enumerable.Range(0, notesPerRequest).Select(_ => writer.Decide(store, MemoryPeer.Now).Note!)];
                notes.Add(batch);
            } while (await PutAsync(sender, replica, batch));

            return writer.Decide(new MemoryCommands.Forget(All: true), MemoryPeer.Now).Records;
        }
    }

    [Fact]
    public async Task Expired_storage_grants_are_deleted()
    {
        var directory = Directory.CreateTempSubdirectory("hyperspace-grants-");
        using (var store = new NoteStore(directory.FullName))
        {
            await store.GrantAsync(new StorageGrant("a", 1, MemoryPeer.Now.AddDays(1)), MemoryPeer.Now);
            await store.GrantAsync(new StorageGrant("b", 1, MemoryPeer.Now.AddDays(3)), MemoryPeer.Now);
            await store.GrantAsync(new StorageGrant("c", 1, MemoryPeer.Now.AddDays(3)), MemoryPeer.Now.AddDays(2));
            Assert.Equal(["b", "c"], store.GetGrants().Select(grant => grant.Author).Order());
        }

        directory.Delete(recursive: true);
    }

    private static async Task<bool> PutAsync(TestPeer sender, TestPeer replica, IEnumerable<MemoryRecord> records)
    {
        var request = new MemoryPutRequest { Envelopes = { records.Select(record => ByteString.CopyFrom(record.Envelope.Bytes.Span)) } };
        var reply = await sender.Network.RunAsync(sender.Rpc.CallUnaryAsync(replica.PeerId, RpcMethods.MemoryPut, request.ToByteArray(), HangGuard.Timeout));
        return MemoryPutReply.Parser.ParseFrom(reply.Span).Code.Length == 0;
    }

    private static Task<MemoryStored> StoreAsync(TestPeer member, string content) =>
        member.AskMemoryAsync<MemoryStored>(new MemoryCommands.Store("", content, Audience.Public));
}
