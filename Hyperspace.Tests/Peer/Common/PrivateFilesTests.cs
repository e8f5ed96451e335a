using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Tests.Clusters;

namespace Hyperspace.Tests.Common;

public class PrivateFilesTests
{
    [SkippableFact]
    public void Concurrent_writers_all_succeed_and_leave_one_complete_file()
    {
        Skip.If(OperatingSystem.IsWindows(), "Windows can reject concurrent renames to the same path.");
        using var directories = new TemporaryDirectories();
        var directory = directories.Next();
        var path = Path.Combine(directory, "network");
        Parallel.For(0, 100, writer => PrivateFiles.Write(path, Enumerable.Repeat((byte)writer, 1000).ToArray()));

        Assert.Equal([path], Directory.GetFiles(directory));
        Assert.Equal(1000, Assert.Single(File.ReadAllBytes(path).CountBy(value => value)).Value);
    }
}
