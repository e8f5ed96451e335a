using FsCheck;
using FsCheck.Xunit;
using Hyperspace.Actors.Learning.Examples;

namespace Hyperspace.Tests.Learning;

public class MemoryBudgetTests
{
    private const long Limit = 100;

    [Property(MaxTest = 300)]
    public bool Total_stays_within_the_budget_and_the_most_recently_used_entry_is_never_evicted(int seed)
    {
        var random = new Random(seed);
        var sets = MemoryBudget<int>.Empty(Limit);
        var (held, order) = (new Dictionary<int, long>(), new List<int>());
        for (var i = 0; i < 200; i++)
        {
            var owner = random.Next(12);
            if (random.Next(4) == 0)
            {
                sets = sets.Free(owner);
                held.Remove(owner);
                order.Remove(owner);
                continue;
            }

            var bytes = random.Next(random.Next(3) == 0 ? 250 : 60);
            (sets, var evicted) = sets.Use(owner, bytes);
            held[owner] = bytes;
            order.Remove(owner);
            order.Add(owner);

            // Reference model: evict the least recently used entries until the total fits, but always retain the last entry.
            var expected = new List<int>();
            while (order.Count > 1 && order.Sum(other => held[other]) > Limit)
            {
                expected.Add(order[0]);
                order.RemoveAt(0);
            }

            if (!evicted.SequenceEqual(expected) || sets.Bytes != order.Sum(other => held[other]) || sets.Count != held.Count)
            {
                return false;
            }
        }

        return true;
    }

    [Fact]
    public void Single_entry_may_exceed_the_budget()
    {
        var (one, none) = MemoryBudget<string>.Empty(Limit).Use("large", 1_000);
        Assert.Empty(none);
        var (two, evicted) = one.Use("small", 1);
        Assert.Equal(["large"], evicted);
        Assert.Equal((1, 2), (two.Bytes, two.Count));
        Assert.Equal((1, 1), (two.Free("large").Bytes, two.Free("large").Count));
    }

    [Fact]
    public void Entry_reused_during_its_eviction_is_counted_again()
    {
        var (sets, _) = MemoryBudget<string>.Empty(Limit).Use("a", 60);
        (sets, var first) = sets.Use("b", 60);
        (sets, var second) = sets.Use("a", 60);
        Assert.Equal(["a"], first);
        Assert.Equal(["b"], second);
        Assert.Equal(60, sets.Bytes);
    }
}
