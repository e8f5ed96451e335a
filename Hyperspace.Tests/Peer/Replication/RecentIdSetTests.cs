using FsCheck;
using FsCheck.Xunit;
using Hyperspace.Actors.Network.Replication;

namespace Hyperspace.Tests.Replication;

public class RecentIdSetTests
{
    [Property(MaxTest = 100)]
    public bool Set_retains_the_most_recent_ids_and_stays_bounded(PositiveInt seed, PositiveInt count)
    {
        var random = new Random(seed.Get);
        var ids = Enumerable.Range(0, count.Get * 4).Select(_ => Enumerable.Range(0, IdSet.IdBytes).Select(_ => (byte)random.Next(256)).ToArray()).ToList();
        var (latest, maxCount) = (RecentIdSet.Empty(minCount: 10), 0);
        foreach (var some in ids.Chunk(3))
        {
            latest = latest.Add(IdSet.Create(some));
            maxCount = Math.Max(maxCount, latest.All.Count);
        }

        return ids.TakeLast(10).All(id => latest.All.Contains(id)) && maxCount <= 2 * (10 + 2);
    }
}
