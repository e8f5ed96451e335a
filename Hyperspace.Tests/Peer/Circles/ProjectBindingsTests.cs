using Hyperspace.Actors.Network.Access;
using Hyperspace.Contracts.Circles;

namespace Hyperspace.Tests.Circles;

public sealed class ProjectBindingsTests : IDisposable
{
    private const string Origin = "git@example.com:one/backend.git";
    private static readonly Audience Default = Audience.ForCircle("default");
    private static readonly Audience Client = Audience.ForCircle("client");
    private readonly GitFolders _git = new();
    private readonly List<ProjectBinding> _bindings = [];

    public void Dispose() => _git.Dispose();

    [Theory]
    [InlineData("git@example.com:team/Shop.git")]
    [InlineData("https://ada:secret@Example.com/team/shop/")]
    [InlineData("ssh://git@example.com:2222/team/shop.git")]
    public void Remote_is_the_same_in_every_notation(string url)
    {
        var repository = GitRepository.Find(Path.Combine(_git.Create("clone", url), "src"))!;
        Assert.Equal(("example.com/team/shop", "team/shop"), (repository.Remote, repository.Name));
        Assert.Equal((true, false), (ProjectScope.Matches(repository.Name, "shop"), ProjectScope.Matches(repository.Name, "other/shop")));
    }

    [Fact]
    public void Repositories_with_the_same_last_name_are_different_projects()
    {
        string[] folders =
        [
            _git.Create("a", Origin),
            _git.Create("b", "git@example.com:two/backend.git"),
            _git.Create("one/backend"),
            _git.Create("two/backend"),
        ];
        Bind(folders[0], Client);
        Bind(folders[2], Client);
        Assert.Distinct(folders.Select(folder => Resolve(folder).Project));
        Assert.Equal([Client, Default, Client, Default], folders.Select(folder => Resolve(folder).Audience));
    }

    [Theory]
    [InlineData("work/backend", false)]
    [InlineData("work/backend", true)]
    [InlineData("work", false)]
    [InlineData("work", true)]
    public void Worktrees_clones_and_nested_repositories_have_the_audience_of_their_project(string bound, bool isPrivate)
    {
        var project = _git.Create("work/backend", Origin);
        Bind(_git[bound], isPrivate ? Audience.Private : Client);
        string[] copies =
        [
            _git.AddWorktree("work/backend", "fix"),
            _git.Create("fix/vendor/library", "https://example.com/other/library"),
            _git.Clone("work/backend", "local"),
            _git.Clone("work/backend", "shallow", "https://example.com/one/backend", "--depth=1"),
            Directory.CreateSymbolicLink(_git["link"], project).FullName,
        ];
        Assert.Equal((ScopeKind.Bound, isPrivate), (Resolve(project).Kind, Resolve(project).IsPrivateProject));
        Assert.All(copies, copy => Assert.Equal(Resolve(project).Audience, Resolve(Path.Combine(copy, "src")).Audience));
    }

    [Theory]
    [InlineData(Origin)]
    [InlineData(null)]
    public void Choice_follows_a_moved_repository_only_by_its_remote_and_does_not_pass_to_its_successor(string? origin)
    {
        Bind(_git.Create("current", origin), Client);
        Directory.Move(_git["current"], _git["moved"]);
        Assert.Equal(origin is not null, Resolve(_git["moved"]).Audience == Client);
        Assert.Equal(origin is null, Resolve(_git["moved"]).IsPrivateProject);
        Assert.Equal(ScopeKind.Unbound, Resolve(_git.Create("current", "git@example.com:two/backend.git")).Kind);
    }

    [Fact]
    public void Fork_or_template_copy_is_private_until_it_is_bound()
    {
        Bind(_git.Create("backend", Origin), Client);
        var copy = _git.Clone("backend", "copy", "git@example.com:two/backend.git");
        var fork = _git.Clone("backend", "fork", "git@example.com:ada/backend.git", "--depth=1");
        _git.Git("fork", "remote", "add", "upstream", Origin);
        Assert.All([copy, fork], folder => Assert.True(Resolve(folder) is { Kind: ScopeKind.Unbound, IsPrivateProject: true }));
        Assert.Equal("one/backend", Resolve(fork).Project);

        var written = Resolve(copy).Audience;
        Bind(copy, Default);
        Assert.Equal((Default, Client), (Resolve(copy).Audience, Resolve(_git["backend"]).Audience));
        Assert.Equal((true, false), (Resolve(copy).Includes(written), Resolve(_git["backend"]).Includes(written)));
    }

    [Fact]
    public void Choice_for_a_subfolder_applies_to_that_subfolder_of_every_worktree()
    {
        Bind(_git.Create("backend", Origin), Client);
        Bind(_git["backend/secret"], Audience.Private);
        Assert.Equal(Client, Resolve(_git.AddWorktree("backend", "fix")).Audience);
        Assert.True(Resolve(_git["fix/secret/src"]).IsPrivateProject);
    }

    [Theory]
    [InlineData(true, ScopeKind.Bound)]
    [InlineData(false, ScopeKind.Unbound)]
    public void Private_folder_is_private_in_any_case_of_its_letters(bool ignoresCase, ScopeKind expected)
    {
        Bind(_git["Work"], Audience.Private);
        var scope = Resolve(Directory.CreateDirectory(_git["work/src"]).FullName, ignoresCase);
        Assert.Equal((expected, true), (scope.Kind, scope.IsPrivateProject));
    }

    [Fact]
    public void Folder_that_cannot_be_identified_is_private()
    {
        Bind(_git["secret"], Audience.Private);
        Assert.All(["relative", _git["deleted-worktree"], Directory.CreateDirectory(_git["renamed-secret"]).FullName], folder =>
            Assert.Equal(ScopeKind.Unbound, Resolve(folder).Kind)
        );
    }

    [Fact]
    public void Folder_with_a_clone_of_another_circles_repository_contains_another_project()
    {
        Bind(_git.Create("backend", Origin), Client);
        var (projects, folder) = (new ProjectBindings(_bindings, new(Default, ScopeKind.Default)), _git.Create("team"));
        Assert.False(projects.HasOtherProject(folder, Resolve(folder), allowsUnbound: true));
        _git.Clone("backend", "team/reference", Origin);
        Assert.True(projects.HasOtherProject(folder, Resolve(folder), allowsUnbound: true));
    }

    [Fact]
    public void Private_repository_stays_private_when_its_folder_and_its_remote_are_renamed()
    {
        Bind(_git.Create("work/secret", Origin), Audience.Private);
        Bind(_git["work"], Client);
        Directory.Move(_git["work/secret"], _git["work/renamed"]);
        _git.Git("work/renamed", "remote", "set-url", "origin", "git@example.com:one/renamed.git");
        Assert.True(Resolve(_git["work/renamed"]).IsPrivateProject);
    }

    [Fact]
    public void Local_clone_and_nested_repository_of_a_repointed_checkout_are_not_listed()
    {
        Bind(_git.Create("backend", Origin), Client);
        string[] folders = [_git["backend"], _git.Clone("backend", "local"), _git.Create("backend/library")];
        Assert.All(folders, folder => Assert.True(Resolve(folder).IsListed));
        _git.Git("backend", "remote", "set-url", "origin", "git@example.com:ada/side.git");
        Assert.All(folders, folder => Assert.False(Resolve(folder).IsListed));
    }

    [Fact]
    public void Choice_for_a_subfolder_does_not_pass_to_the_successor_of_its_repository()
    {
        _git.Create("backend", Origin);
        Bind(_git["backend/src"], Client);
        Directory.Move(_git["backend"], _git["old"]);
        _git.Create("backend", "git@example.com:ada/side.git");
        Assert.Equal(ScopeKind.Unbound, Resolve(_git["backend/src"]).Kind);
    }

    private void Bind(string folder, Audience audience) => _bindings.Add(new(folder, audience, ProjectBindings.Scan(folder)));

    private ProjectScope Resolve(string folder, bool ignoresCase = false) =>
        new ProjectBindings(_bindings, new(Default, ScopeKind.Default)) { IgnoresCase = ignoresCase }.Resolve(folder);
}
