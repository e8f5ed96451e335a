using Hyperspace.Actors.Tools.Builtin;

namespace Hyperspace.Tests.Tools;

public sealed class ToolFoldersTests : IDisposable
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("hyperspace-folders-");

    public void Dispose() => _directory.Delete(recursive: true);

    [Theory]
    [InlineData("work", "work/data")]
    [InlineData("work", "to-data/")]
    [InlineData("work", "to-work/data")]
    [InlineData("to-work", "work/data")]
    public void Data_directory_is_inaccessible_even_when_configured_through_a_link(string folder, string data)
    {
        _directory.CreateSubdirectory("work/data");
        File.WriteAllText(At("work/open.csv"), "");
        File.WriteAllText(At("work/data/own.csv"), "");
        Directory.CreateSymbolicLink(At("to-work"), At("work"));
        Directory.CreateSymbolicLink(At("to-data"), "to-work/data");

        var folders = new ToolFolders([At(folder)], At(data));
        Assert.NotNull(folders.Resolve("open.csv").Path);
        Assert.Contains("the peer's data directory", folders.Resolve("data/own.csv").Refusal?.Message, StringComparison.Ordinal);
        Assert.Equal(["open.csv"], folders.EnumerateFiles(At(folder)).Select(folders.GetRelativeName));
    }

    [Theory]
    [InlineData("/etc/passwd", "outside the folders")]
    [InlineData("../outside.md", "outside the folders")]
    [InlineData(".ssh/hidden.md", "cannot read hidden files, links")]
    [InlineData("link.md", "cannot read hidden files, links")]
    public void Outside_hidden_and_linked_files_are_refused(string file, string reason)
    {
        _directory.CreateSubdirectory("work/.ssh");
        File.WriteAllText(At("outside.md"), "");
        File.WriteAllText(At("work/.ssh/hidden.md"), "");
        File.CreateSymbolicLink(At("work/link.md"), At("outside.md"));

        Assert.Contains(reason, new ToolFolders([At("work")], At("data")).Resolve(file).Refusal?.Message, StringComparison.Ordinal);
    }

    private string At(string path) => Path.Combine(_directory.FullName, path);
}
