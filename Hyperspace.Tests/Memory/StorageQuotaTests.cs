using System.Text.Json;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Memory.Records;
using Hyperspace.Actors.Memory.Shards;
using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Memory;
using Microsoft.Extensions.DependencyInjection;

namespace Hyperspace.Tests.Memory;

/// <summary>Tests the storage quotas of a replica peer and the errors returned when a quota is exceeded.</summary>
public class StorageQuotaTests
{
    [Fact]
    public async Task Replica_rejects_notes_over_quota_retains_stored_notes_and_sells_more_quota()
    {
        await using var mesh = await MemoryMesh.StartAsync(2, new MemoryOptions { FreeBytesPerAuthor = 1500 });
        var (author, replica) = (mesh.Members[0], mesh.Members[1]);
        var text = new string('x', 1000);
        Assert.Equal(2, (await StoreAsync(author, "first " + text)).ReplicaCount);
        var refused = await StoreAsync(author, "second " + text);
        Assert.Equal(1, refused.ReplicaCount);
        Assert.Contains("memory-storage", refused.Refusal, StringComparison.Ordinal);
        await Eventually.TrueAsync(async () => await HeldAsync(replica) == 1, what: "the replica has the first note");
        Assert.Contains("first " + text, await replica.RecallAsync("first"));

        var tool = new MemoryStorageTool(replica.Engine.Services.GetRequiredService<Akka.Hosting.ActorRegistry>(), TimeProvider.System);
        var bought = await tool.RunAsync(
            JsonSerializer.SerializeToElement(new { megabytes = 1 }),
            JsonSerializer.SerializeToElement(new { peerId = author.Node.LocalPeer.ToString() }),
            CancellationToken.None
        );
        Assert.True(bought.Ok, bought.Error);
        Assert.Equal(2, (await StoreAsync(author, "third " + text)).ReplicaCount);

        // The rejected note is replicated again.
        await Eventually.TrueAsync(async () => await HeldAsync(replica) == 3, what: "the replica has the note that it previously rejected");
        Assert.False((await tool.RunAsync(default, JsonSerializer.SerializeToElement(new { peerId = "nobody" }), CancellationToken.None)).Ok);
    }

    [Fact]
    public void Expired_note_is_not_found()
    {
        var notes = MemoryPeer.Notes();
        notes.Apply(notes.Decide(new MemoryCommands.Store("", "Tool X is broken.", ExpiresAt: MemoryPeer.Now.AddDays(1)), MemoryPeer.Now).Records);
        var question = MemoryPeer.Words.GetQueryTerms("broken tools");
        Assert.Single(notes.Search(question, NoteFilter.All, MemoryPeer.Now, 10).Private.Candidates);
        Assert.Empty(notes.Search(question, NoteFilter.All, MemoryPeer.Now.AddDays(1), 10).Private.Candidates);
        Assert.NotNull(notes.Decide(new MemoryCommands.Store("", "x", ExpiresAt: MemoryPeer.Now), MemoryPeer.Now).Refusal);
    }

    [Fact]
    public void Strangers_can_use_half_of_the_quota_and_the_rest_is_for_replica_peers_and_buyers()
    {
        var quota = new StorageQuota("self", new MemoryOptions { MaxBytes = 64 << 20, FreeBytesPerAuthor = 1 << 20 });
        var note = MemoryPeer.Notes().Decide(new MemoryCommands.Store("", "x"), MemoryPeer.Now).Records;
        var author = note[0].Scope.Author;
        Refusal? Refused(bool isReplica = false) => quota.CheckQuota(note, peer => peer == "holder" || (isReplica && peer == author), MemoryPeer.Now);

        quota.Add("holder", 20 << 20);
        quota.Add("stranger", 31 << 20);
        Assert.Null(Refused());
        quota.Add("another", 1 << 20);
        Assert.Contains("peers that host replicas", Refused()!.Message, StringComparison.Ordinal);
        Assert.Null(Refused(isReplica: true));
        quota.Add(new StorageGrant(author, 1, MemoryPeer.Now.AddDays(1)), MemoryPeer.Now);
        Assert.Null(Refused());
        quota.Add("holder", 12 << 20);
        Assert.Contains("reached its total storage quota", Refused()!.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Expired_storage_grants_are_deleted()
    {
        var directory = Directory.CreateTempSubdirectory("hyperspace-grants-");
        await using (var store = new NoteStore(directory.FullName))
        {
            await store.GrantAsync(new StorageGrant("a", 1, MemoryPeer.Now.AddDays(1)), MemoryPeer.Now);
            await store.GrantAsync(new StorageGrant("b", 1, MemoryPeer.Now.AddDays(3)), MemoryPeer.Now);
            await store.GrantAsync(new StorageGrant("c", 1, MemoryPeer.Now.AddDays(3)), MemoryPeer.Now.AddDays(2));
            Assert.Equal(["b", "c"], store.GetGrants().Select(grant => grant.Author).Order());
        }

        directory.Delete(recursive: true);
    }

    private static async Task<int> HeldAsync(MemoryMesh.Member member) => (await member.AskAsync<MemoryStatus>(new MemoryCommands.GetStatus())).StoredRecords;

    private static Task<MemoryStored> StoreAsync(MemoryMesh.Member member, string content) =>
        member.AskAsync<MemoryStored>(new MemoryCommands.Store("", content, Shared: true));
}
