namespace Hyperspace.Tests.Clusters;

/// <summary>The data directories of one test, which are deleted together on disposal.</summary>
internal sealed class TemporaryDirectories : IDisposable
{
    private readonly DirectoryInfo _parent = Directory.CreateTempSubdirectory("hyperspace-cluster-");
    private int _count;

    public string Next() => _parent.CreateSubdirectory($"{_count++}").FullName;

    public void Dispose() => _parent.Delete(recursive: true);
}
