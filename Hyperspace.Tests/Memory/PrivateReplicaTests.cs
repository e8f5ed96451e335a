using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Memory;

namespace Hyperspace.Tests.Memory;

/// <summary>Tests which peers store the replicas of encrypted notes.</summary>
public class PrivateReplicaTests
{
    [Fact]
    public async Task Strangers_fill_up_the_replicas_until_members_join_and_then_delete_forgotten_notes()
    {
        await using var mesh = await MemoryMesh.StartAsync(5, isStranger: _ => true);
        var author = mesh.Members[0];
        var stored = await StoreAsync(author, "s");
        Assert.Equal((1, 2), (stored.ReplicaCount, stored.PublicReplicaCount));
        var held = await Task.WhenAll(mesh.Members.Select(member => member.CountHeldAsync()));
        var (strangers, members) = (mesh.Members.Where((_, i) => held[i] == 1).ToList(), mesh.Members.Where((_, i) => i > 0 && held[i] == 0).ToList());

        author.SetMutualRelation(members[0], PeerRelation.Member);
        await Eventually.TrueAsync(async () => await members[0].CountHeldAsync() == 1, what: "the new member has the existing note");
        author.SetMutualRelation(members[1], PeerRelation.Member);
        await Eventually.TrueAsync(async () => await members[1].CountHeldAsync() == 1, what: "the second member has the existing note");

        await author.AskAsync<MemoriesForgotten>(new MemoryCommands.Forget(stored.Id));
        foreach (var replica in strangers.Concat(members))
        {
            await Eventually.TrueAsync(
                async () => await author.GetOwnRecordsAsync(replica) is [Actors.Memory.Records.ForgetRecord],
                what: "the replica has replaced the note with its tombstone"
            );
        }
    }

    [ThoroughFact]
    public async Task Three_members_store_all_replicas_beside_ten_strangers()
    {
        await using var mesh = await MemoryMesh.StartAsync(13, isStranger: i => i >= 3);
        var stored = await Task.WhenAll(Enumerable.Range(0, 20).Select(i => StoreAsync(mesh.Members[0], $"s{i}")));
        Assert.All(stored, note => Assert.Equal((3, 0), (note.ReplicaCount, note.PublicReplicaCount)));
        var held = await Task.WhenAll(mesh.Members.Select(member => member.CountHeldAsync()));
        Assert.Equal([0, 20, 20, .. new int[10]], held.ToList());
    }

    [ThoroughFact]
    public async Task Notes_survive_the_loss_of_the_members_disks_one_after_another_without_the_strangers()
    {
        await using var network = await MemoryNetwork.StartAsync(3);
        var strangers = new[] { await network.JoinAsync("stranger0"), await network.JoinAsync("stranger1") };
        await network.WaitForConvergenceAsync();
        var author = network.Members[0];
        await Task.WhenAll(Enumerable.Range(0, 10).Select(i => author.StoreAsync($"Cellar {i}.", sessionId: $"s{i}")));
        var key = (await author.CallAsync("memory.export", new { withKey = true }))!["key"]!.GetValue<string>();
        foreach (var stranger in strangers)
        {
            await network.LoseMemoryAsync(stranger);
        }

        foreach (var replica in network.Members.Skip(1).ToList())
        {
            await network.LoseMemoryAsync(replica);
            var restarted = await network.JoinAsync(replica.Name);
            await Eventually.PollAsync(() => restarted.CallAsync("memory.status"), status => status!["held"]!.GetValue<int>() == 10);
        }

        await network.LoseMemoryAsync(author);
        var again = await network.JoinAsync(author.Name);
        await Eventually.PollAsync(() => again.CallAsync("memory.status"), status => status!["holders"]!.GetValue<int>() >= 3);
        Assert.Equal(10, (await again.CallAsync("memory.restore", new { key }))!["restored"]!.GetValue<int>());
    }

    private static Task<MemoryStored> StoreAsync(MemoryMesh.Member author, string session) =>
        author.AskAsync<MemoryStored>(new MemoryCommands.Store(session, "The cellar key hangs behind the clock."));
}
