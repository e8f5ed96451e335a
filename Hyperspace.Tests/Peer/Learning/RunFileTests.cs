using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Runtime.Persistence.SharedTables;
using Hyperspace.Tests.Learning.Trajectories;

namespace Hyperspace.Tests.Learning;

public class RunFileTests
{
    [Fact]
    public void Mirror_of_an_earlier_version_is_recognized_and_read_again_in_full()
    {
        using var files = new RunFiles();
        var position = new StorePosition(Guid.NewGuid(), 7);
        using (var earlier = StoreMirror.Open(RunFile.Shared with { Tables = ["runs", "contents", "holdout", "playbooks", "erasures"] }, files.Folder))
        {
            earlier.SetPosition(position);
        }

        using var mirror = StoreMirror.Open(RunFile.Shared, files.Folder);

        Assert.Equal(position, mirror.PositionOfKnownTables);
        Assert.Null(mirror.Position);
    }
}
