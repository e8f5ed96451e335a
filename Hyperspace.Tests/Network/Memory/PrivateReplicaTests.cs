using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Memory;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Memory;

/// <summary>Tests which peers store the replicas of encrypted notes.</summary>
[ThoroughClass]
public class PrivateReplicaTests : VirtualTimeTest
{
    [Fact]
    public async Task Strangers_fill_up_the_replicas_until_members_join_and_then_delete_forgotten_notes()
    {
        var peers = await Network.StartStrangersAsync(5);
        var author = peers[0];
        var stored = await StoreAsync(author, "s");
        Assert.Equal((1, 2), (stored.ReplicaCount, stored.PublicReplicaCount));
        var held = await Task.WhenAll(peers.Select(member => member.CountHeldAsync()));
        var (strangers, members) = (peers.Where((_, i) => held[i] == 1).ToList(), peers.Where((_, i) => i > 0 && held[i] == 0).ToList());

        await Network.CreateCircleAsync([author, members[0]]);
        await Network.UntilAsync(async () => await members[0].CountHeldAsync() == 1, what: "the new member has the existing note");
        await members[1].JoinAsync(author);
        await Network.UntilAsync(async () => await members[1].CountHeldAsync() == 1, what: "the second member has the existing note");

        await author.AskMemoryAsync<MemoriesForgotten>(new MemoryCommands.Forget(stored.Id));
        foreach (var replica in strangers.Concat(members))
        {
            await Network.UntilAsync(
                async () => await author.GetOwnRecordsAsync(replica) is [Actors.Memory.Records.ForgetRecord],
                what: "the replica has replaced the note with its tombstone"
            );
        }
    }

    [ThoroughFact]
    public async Task Three_members_store_all_replicas_beside_ten_strangers()
    {
        var peers = await Network.StartStrangersAsync(13);
        await Network.CreateCircleAsync([.. peers.Take(3)]);
        var stored = await Task.WhenAll(Enumerable.Range(0, 20).Select(i => StoreAsync(peers[0], $"s{i}")));
        Assert.All(stored, note => Assert.Equal((3, 0), (note.ReplicaCount, note.PublicReplicaCount)));
        var held = await Task.WhenAll(peers.Select(member => member.CountHeldAsync()));
        Assert.Equal([0, 20, 20, .. new int[10]], held.ToList());
    }

    [ThoroughFact]
    public async Task Notes_survive_the_loss_of_the_members_disks_one_after_another_without_the_strangers()
    {
        var peers = await Network.StartCircleAsync(3);
        var strangers = await Network.StartStrangersAsync(2);
        var author = peers[0];
        await Task.WhenAll(Enumerable.Range(0, 10).Select(i => author.StoreAsync($"Cellar {i}.", sessionId: $"s{i}")));
        var key = (await author.CallAsync("memory.export", new { withKey = true }))!["key"]!.GetValue<string>();
        foreach (var stranger in strangers)
        {
            await stranger.LoseMemoryAsync();
        }

        foreach (var replica in peers.Skip(1).ToList())
        {
            await replica.LoseMemoryAsync();
            await replica.StartAsync();
            await Network.PollAsync(() => replica.CallAsync("memory.status"), status => status!["held"]!.GetValue<int>() == 10);
        }

        await author.LoseMemoryAsync();
        await author.StartAsync();
        await Network.UntilConnectedAsync();
        Assert.Equal(10, (await author.CallAsync("memory.restore", new { key }))!["restored"]!.GetValue<int>());
    }

    private static Task<MemoryStored> StoreAsync(TestPeer author, string session) =>
        author.AskMemoryAsync<MemoryStored>(new MemoryCommands.Store(session, "The cellar key hangs behind the clock."));
}
