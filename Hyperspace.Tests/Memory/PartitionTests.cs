using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Memory;

namespace Hyperspace.Tests.Memory;

public class PartitionTests
{
    [Theory]
    [InlineData(-3)]
    [InlineData(3)]
    public async Task Peer_with_hours_of_clock_skew_stores_and_recalls_notes(int hours)
    {
        await using var mesh = await MemoryMesh.StartAsync(4, time: i => i == 1 ? new SkewedClock(TimeSpan.FromHours(hours)) : TimeProvider.System);
        var stored = await mesh.Members[0].AskAsync<MemoryStored>(new MemoryCommands.Store("", "The bakery opens at six.", Audience.Public));
        Assert.InRange(stored.ReplicaCount, 3, 4);
        await mesh.Members[1].StoreAsync("The bakery closes at noon.");
        string[] both = ["The bakery closes at noon.", "The bakery opens at six."];
        Assert.Equal(both, await mesh.Members[0].RecallAsync("bakeries"));
        Assert.Equal(both, await mesh.Members[2].RecallAsync("bakeries"));
    }

    [Fact]
    public async Task Healed_partition_retains_all_stored_notes_and_does_not_restore_forgotten_notes()
    {
        await using var mesh = await MemoryMesh.StartAsync(6);
        var before = new List<string>();
        for (var i = 0; i < 8; i++)
        {
            before.Add(await mesh.Members[i % 6].StoreAsync($"Lighthouse {i} of old."));
        }

        var (left, right) = (mesh.Members.Take(3).ToList(), mesh.Members.Skip(3).ToList());
        mesh.Partition(left, right);
        for (var i = 0; i < 6; i++)
        {
            await mesh.Members[i].StoreAsync($"Lighthouse {i} of the partition.");
        }

        // On each side, one peer forgets a note that also has replicas on the other side.
        await mesh.Members[0].AskAsync<MemoriesForgotten>(new MemoryCommands.Forget(before[0]));
        await mesh.Members[4].AskAsync<MemoriesForgotten>(new MemoryCommands.Forget(before[4]));
        string[] expected =
        [
            .. new[] { 1, 2, 3, 5, 6, 7 }.Select(i => $"Lighthouse {i} of old."),
            .. Enumerable.Range(0, 6).Select(i => $"Lighthouse {i} of the partition."),
        ];

        mesh.Join(left, right);
        await Eventually.TrueAsync(
            async () =>
            {
                var found = await Task.WhenAll(mesh.Members.Select(member => member.RecallAsync("lighthouses")));
                return found.All(notes => notes.SequenceEqual(expected.Order()));
            },
            what: "every peer finds the same notes"
        );
    }

    private sealed class SkewedClock(TimeSpan offset) : TimeProvider
    {
        public override DateTimeOffset GetUtcNow() => base.GetUtcNow() + offset;
    }
}
