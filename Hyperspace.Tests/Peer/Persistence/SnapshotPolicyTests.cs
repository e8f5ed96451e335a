using Hyperspace.Actors.Runtime.Persistence.Journal;

namespace Hyperspace.Tests.Persistence;

public class SnapshotPolicyTests
{
    [Fact]
    public void Snapshots_of_a_large_state_write_no_more_bytes_than_the_events_between_them()
    {
        var pace = new SnapshotPolicy(minEvents: 10);
        var (written, snapshots) = (0L, 0L);
        for (var i = 0; i < 10_000; i++)
        {
            // The state stays at the size of 100 events, because new events replace old content.
            pace.RecordEvent(50);
            written += 50;
            if (pace.TryBeginSnapshot(5_000))
            {
                snapshots += 5_000;
            }
        }

        Assert.Equal(written, snapshots);

        var due = Enumerable
            .Range(0, 30)
            .Count(_ =>
            {
                pace.RecordEvent(50);
                return pace.TryBeginSnapshot(1);
            });
        Assert.Equal(3, due);
    }
}
