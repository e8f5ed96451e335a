using Hyperspace.Actors.Access;

namespace Hyperspace.Tests.Circles;

public sealed class ProjectNamesTests : IDisposable
{
    private readonly string _root = Directory.CreateTempSubdirectory("projects").FullName;

    public void Dispose() => Directory.Delete(_root, recursive: true);

    [Theory]
    [InlineData("git@example.com:team/Shop.git", "shop")]
    [InlineData("https://user:secret@example.com/team/shop/", "shop")]
    [InlineData("/srv/shop/.", "shop")]
    [InlineData("/srv/shop/.git", "shop")]
    [InlineData("..", "my-clone")]
    [InlineData(null, "my-clone")]
    public void Folder_in_a_repository_is_named_after_the_origin_or_the_root(string? origin, string expected)
    {
        var clone = CreateRepository(origin);
        Assert.Equal(expected, ProjectNames.Find(Path.Combine(clone, "src", "app")));
    }

    [Fact]
    public void Worktree_has_the_name_of_its_repository()
    {
        var linked = Directory.CreateDirectory(Path.Combine(CreateRepository("git@example.com:shop.git"), ".git", "worktrees", "fix")).FullName;
        File.WriteAllText(Path.Combine(linked, "commondir"), "../..\n");
        var worktree = Directory.CreateDirectory(Path.Combine(_root, "fix")).FullName;
        File.WriteAllText(Path.Combine(worktree, ".git"), $"gitdir: {linked}\n");
        Assert.Equal("shop", ProjectNames.Find(worktree));
    }

    [Theory]
    [InlineData(null)]
    [InlineData("relative/folder")]
    public void Missing_or_relative_folder_has_no_project(string? folder) => Assert.Null(ProjectNames.Find(folder));

    private string CreateRepository(string? origin)
    {
        var git = Directory.CreateDirectory(Path.Combine(_root, "my-clone", ".git"));
        var remote = origin is null ? "" : $"[remote \"origin\"]\n\turl = {origin}\n";
        File.WriteAllText(Path.Combine(git.FullName, "config"), $"[remote \"fork\"]\n\turl = git@example.com:other.git\n{remote}[core]\n\tbare = false\n");
        return git.Parent!.FullName;
    }
}
