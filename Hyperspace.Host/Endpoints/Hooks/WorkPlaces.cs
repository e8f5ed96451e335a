using Hyperspace.Actors.Learning.Lessons.Triggers;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts.Circles;

namespace Hyperspace.Host.Endpoints.Hooks;

/// <summary>Decides which of the folders in a hook's event count as places of the session's work.</summary>
internal sealed class WorkPlaces(HookInput input, ProjectBindings projects)
{
    private static readonly HashSet<string> DependencyFolders = new(
        "node_modules site-packages _deps homebrew .asdf .cache .cargo .gradle .m2 .npm .nuget .nvm .pub-cache .pyenv .rbenv .rustup .terraform .venv".Split(),
        StringComparer.OrdinalIgnoreCase
    );

    private static readonly string[] ScratchRoots =
    [
        .. new[] { Path.GetTempPath(), "/tmp", "/var/tmp", "/dev", "/proc" }.Select(ProjectFolders.Normalize).OfType<string>(),
    ];

    private readonly string? _checkout = GitRepository.Find(input.Folder)?.Root;

    /// <summary>Returns the working tree of the session's folder, or null if it has none, and then the other places.</summary>
    /// <param name="action">The requested action, or null for any other event.</param>
    public List<string?> List(AgentAction? action)
    {
        var nonGitFolder = _checkout is null ? ProjectFolders.Normalize(input.Folder ?? "") : null;
        var folder = input.ToolFolder;
        var entered = Filter([folder, .. action?.ListFolders(folder) ?? []]).Select(path => GitRepository.Find(path)?.Root);
        var edited = Filter(action?.ListEditedFolders(folder) ?? []).Select(path => LocateEdit(path, nonGitFolder));
        var read = Filter([input.FileFolder, .. action?.ListNamedFolders(folder) ?? [], .. ScriptPaths.ListFolders(action, folder)]).Select(LocateRead);
        var places = entered.Concat(edited).Concat(read).OfType<string>().ToList();

        // A folder outside Git is a place of work too, unless it is the parent of the repositories that the agent enters.
        if (nonGitFolder is not null && places.Exists(place => !FilePaths.IsInside(nonGitFolder, place)))
        {
            places.Add(nonGitFolder);
        }

        return [_checkout, .. places.Distinct()];
    }

    private IEnumerable<string> Filter(IEnumerable<string?> folders) =>
        from folder in folders.OfType<string>().Distinct()
        where folder != _checkout
        let path = ProjectFolders.Normalize(folder)
        where path is not null && !IsTooling(folder)
        select path;

    private bool IsTooling(string folder)
    {
        var names = Path.GetRelativePath(input.Folder ?? folder, folder).Split(Path.DirectorySeparatorChar);
        var isConfiguration = FilePaths.IsInside(input.Adapter.Folder, folder) || FilePaths.IsInside(input.Adapter.SharedSkillsFolder, folder);
        if (!isConfiguration && !names.Any(DependencyFolders.Contains))
        {
            return false;
        }

        // Some agents keep worktrees of the user's repositories beside their configuration.
        return GitRepository.Find(folder) is not { } repository || repository.Root == repository.MainRoot;
    }

    // If the project itself is in a temporary workspace, its neighbors in that workspace are real work.
    private bool IsScratch(string folder) =>
        ScratchRoots.FirstOrDefault(root => FilePaths.IsInside(root, folder)) is { } scratch
        && (_checkout is null || GetFirstName(scratch, folder) != GetFirstName(scratch, _checkout));

    private static string GetFirstName(string root, string path) => Path.GetRelativePath(root, path).Split(Path.DirectorySeparatorChar)[0];

    private string? LocateEdit(string folder, string? nonGitFolder) =>
        GitRepository.Find(folder) switch
        {
            { } repository => repository.Root,
            null when IsScratch(folder) => null,
            null when nonGitFolder is not null && FilePaths.IsInside(nonGitFolder, folder) => nonGitFolder,
            null => folder,
        };

    // A read can only keep a session private. Reading the team's repository does not make other work the team's.
    private string? LocateRead(string folder)
    {
        var checkout = GitRepository.Find(folder)?.Root;
        if (checkout is not null && checkout == _checkout)
        {
            return null;
        }

        var place = projects.Resolve(folder);
        if (place.IsListed)
        {
            return place.Audience == projects.Resolve(input.Folder).Audience ? null : checkout ?? folder;
        }

        // A repository inside the session's own, such as a submodule, is a dependency.
        var isDependency = place.Kind != ScopeKind.Bound && _checkout is not null && FilePaths.IsInside(_checkout, folder);
        return isDependency ? null : checkout;
    }
}
