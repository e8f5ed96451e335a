using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Memory;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Memory;

[ThoroughClass]
public class PartitionTests : VirtualTimeTest
{
    [Theory]
    [InlineData(-3)]
    [InlineData(3)]
    public async Task Peer_with_hours_of_clock_skew_stores_and_recalls_notes(int hours)
    {
        var peers = await Network.StartCircleAsync(4);
        peers[0].Clock.Skew = TimeSpan.FromHours(hours);
        var stored = await peers[0].AskMemoryAsync<MemoryStored>(new MemoryCommands.Store("", "The bakery opens at six.", Audience.Public));
        Assert.InRange(stored.ReplicaCount, 3, 4);
        await peers[1].PublishNoteAsync("The bakery closes at noon.");
        string[] both = ["The bakery closes at noon.", "The bakery opens at six."];
        Assert.Equal(both, await peers[0].RecallAllAsync("bakeries"));
        Assert.Equal(both, await peers[2].RecallAllAsync("bakeries"));
    }

    [Fact]
    public async Task Healed_partition_retains_all_stored_notes_and_does_not_restore_forgotten_notes()
    {
        var peers = await Network.StartCircleAsync(6);
        var before = new List<string>();
        for (var i = 0; i < 8; i++)
        {
            before.Add(await peers[i % 6].PublishNoteAsync($"Lighthouse {i} of old."));
        }

        Network.Partition([.. peers.Take(3)]);
        for (var i = 0; i < 6; i++)
        {
            await peers[i].PublishNoteAsync($"Lighthouse {i} of the partition.");
        }

        // On each side, one peer forgets a note that also has replicas on the other side.
        await peers[0].AskMemoryAsync<MemoriesForgotten>(new MemoryCommands.Forget(before[0]));
        await peers[4].AskMemoryAsync<MemoriesForgotten>(new MemoryCommands.Forget(before[4]));
        string[] expected =
        [
            .. new[] { 1, 2, 3, 5, 6, 7 }.Select(i => $"Lighthouse {i} of old."),
            .. Enumerable.Range(0, 6).Select(i => $"Lighthouse {i} of the partition."),
        ];

        Network.Heal();
        await Network.UntilAsync(
            async () =>
            {
                var found = await Task.WhenAll(peers.Select(member => member.RecallAllAsync("lighthouses")));
                return found.All(notes => notes.SequenceEqual(expected.Order()));
            },
            what: "every peer finds the same notes"
        );
    }
}
