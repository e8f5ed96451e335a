using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Matrix;
using Hyperspace.Contracts.Wire;
using Microsoft.Extensions.DependencyInjection;

namespace Hyperspace.Actors.Learning.Skills;

/// <summary>The skills that a scope may see.</summary>
/// <param name="Versions">All versions, including those that await review and those that were only found on this machine.</param>
/// <param name="Installations">The installations that have files.</param>
/// <param name="Followed">The followed circles.</param>
/// <param name="Problems">The reasons that followed versions are not installed, by version.</param>
public sealed record SkillSnapshot(
    IReadOnlyList<Skill> Versions,
    IReadOnlyList<SkillInstallation> Installations,
    IReadOnlyList<SkillInstallation> Followed,
    ILookup<string, string> Problems
);

/// <summary>
/// Runs the operations on skills one at a time, and keeps the search index and the followed folders current. The methods throw <see cref="SkillException"/>
/// or a file system's exception. This type is thread-safe.
/// </summary>
public sealed class SkillService(IServiceProvider services, PeerOptions options, IReadOnlyActorRegistry registry) : IDisposable
{
    private const int MaxListedCredentials = 50;

    private readonly SkillLibrary _library = services.GetRequiredService<SkillLibrary>();
    private readonly SkillInstaller _installer = new(services.GetRequiredService<SkillLibrary>());
    private readonly LocalSkills _local = new(services.GetRequiredService<SkillLibrary>().Self, options.SkillFolders.Indexed);
    private readonly SemaphoreSlim _turn = new(1);
    private List<Skill>? _indexed;

    /// <summary>Returns the skills of a scope. A search that starts later finds them.</summary>
    public Task<SkillSnapshot> ListAsync(ProjectScope scope) => InTurnAsync(() => Task.FromResult(CreateSnapshot(UpdateIndex(), scope)));

    /// <summary>Adds a folder as a new version. It replaces this peer's versions, and the version that was installed in that folder.</summary>
    /// <param name="folder">The absolute path.</param>
    /// <param name="audience">The recipients.</param>
    /// <param name="project">The name of the repository, or null.</param>
    /// <param name="examples">The paths of the files whose credentials are only examples.</param>
    /// <param name="replacesAll">Whether to replace all other authors' versions too.</param>
    public Task<Skill> AddAsync(string folder, Audience audience, string? project, IReadOnlyList<string> examples, bool replacesAll)
    {
        var files = SkillFolder.Read(folder);
        SkillFormat.RequireReadableMainFile(files);
        var manifest = new SkillManifest(SkillFormat.Describe(files)) { Project = project ?? "" };
        var found = SkillFormat.FindCredentials(files.ExceptBy(examples, file => file.Path)).Distinct().Take(MaxListedCredentials).ToList();
        if (found.Count > 0)
        {
            throw SkillFormat.Invalid(
                $"it contains credentials at {string.Join(", ", found)}. Nothing was added. Remove them, or pass --examples FILE if they are not real."
            );
        }

        if (!replacesAll)
        {
            RejectOtherProjectsName(manifest.Name, folder, audience, project);
        }

        return InTurnAsync(async () =>
        {
            var source = _installer.Installations.FirstOrDefault(state => SkillFolder.GetFolders(state).Contains(ProjectFolders.Normalize(folder)!));
            return await _library.AddAsync(manifest, files, audience, old => replacesAll || old.Version == source?.Version).ConfigureAwait(false);
        });
    }

    /// <inheritdoc cref="SkillLibrary.RemoveAsync"/>
    public Task RemoveAsync(Skill skill) => ChangeAsync(() => _library.RemoveAsync(skill));

    /// <inheritdoc cref="SkillLibrary.FetchAsync"/>
    public Task<Skill> FetchAsync(string author, string name, CancellationToken cancellationToken) => _library.FetchAsync(author, name, cancellationToken);

    /// <summary>Returns one file of a version, and the paths of all its files.</summary>
    public async Task<(SkillFile File, IReadOnlyList<string> Paths)> ReadAsync(Skill skill, string path, CancellationToken cancellationToken)
    {
        List<SkillFile> files;
        if (skill.Folder is null)
        {
            files = await _library.ReadAsync(skill, path, cancellationToken).ConfigureAwait(false);
        }
        else
        {
            files = SkillFolder.Read(skill.Folder);
        }

        var wanted = files.Find(file => file.Path == path)
            ?? throw new SkillException(ErrorCodes.NotFound, $"The skill has no file '{path}'. Omit the file to list all.");
        var listed = skill.Manifest.Files.Select(file => file.Path);
        return (wanted, [.. listed.Union(files.Select(file => file.Path))]);
    }

    /// <inheritdoc cref="SkillInstaller.InstallAsync"/>
    public async Task<string?> InstallAsync(Skill skill, IReadOnlyList<string> parents, bool isApproved, CancellationToken cancellationToken)
    {
        var files = await _library.ReadAsync(skill, null, cancellationToken).ConfigureAwait(false);
        string? diff = null;
        await ChangeAsync(async () => diff = await _installer.InstallAsync(skill, files, parents, isApproved).ConfigureAwait(false)).ConfigureAwait(false);
        return diff;
    }

    /// <summary>Deletes the installed files that the user has not edited. A followed circle does not install them again.</summary>
    public Task UninstallAsync(SkillInstallation installation) => ChangeAsync(() => _installer.UninstallAsync(installation, isDeclined: true));

    /// <inheritdoc cref="SkillInstaller.FollowAsync"/>
    public Task FollowAsync(Audience circle, IReadOnlyList<string> parents) => ChangeAsync(() => _installer.FollowAsync(circle, parents));

    /// <inheritdoc/>
    public void Dispose() => _turn.Dispose();

    /// <summary>Applies the stored skills to the followed folders and the search index.</summary>
    internal Task UpdateAsync() => ChangeAsync(() => Task.CompletedTask);

    // Sharing a skill replaces its private version wherever both are visible. This peer's clock dated both.
    private static List<Skill> RetireDrafts(List<Skill> visible)
    {
        var shared = visible
            .Where(skill => skill.Audience.CircleId is not null && !skill.IsPending)
            .ToLookup(skill => (skill.Key, skill.Author), skill => skill.Record!.Time);
        return visible.ConvertAll(skill => IsRetired(skill) ? skill with { IsCurrent = false } : skill);

        bool IsRetired(Skill skill)
        {
            if (skill is not { Audience.IsPrivate: true, Record: { } draft })
            {
                return false;
            }

            return shared[(skill.Key, skill.Author)].Any(time => time.CompareTo(draft.Time) > 0);
        }
    }

    // Two repositories of a team can each have their own "deploy".
    private void RejectOtherProjectsName(string name, string folder, Audience audience, string? project)
    {
        var current = _library.Versions.Where(skill => skill.IsCurrent && skill.Author == _library.Self);
        var own = current.FirstOrDefault(skill => skill.Name == name && skill.Audience == audience)?.Manifest;
        if (own is null || own.Project.Length == 0 || own.Project == project)
        {
            return;
        }

        if (GitRepository.Find(folder)?.Name is { } repository && repository != own.Project)
        {
            throw new SkillException(ErrorCodes.Conflict, $"You added '{own.Name}' in {own.Project}. Nothing was added. Rename this skill, or pass --replace.");
        }
    }

    private SkillSnapshot CreateSnapshot(List<Skill> all, ProjectScope scope)
    {
        var visible = all.FindAll(skill => skill.Folder is not null || scope.Includes(skill.Audience, skill.Manifest.Project));
        var installed = _installer.Installations.Where(state => state.Files.Count > 0 && scope.CanCall(new Audience(state.Audience)));
        var followed = _installer.Followed.Where(state => scope.Includes(new Audience(state.Audience)));
        return new SkillSnapshot(RetireDrafts(visible), [.. installed], [.. followed], _installer.Problems);
    }

    private Task<List<Skill>> ChangeAsync(Func<Task> change) =>
        InTurnAsync(async () =>
        {
            await change().ConfigureAwait(false);
            await _installer.UpdateAsync().ConfigureAwait(false);
            return UpdateIndex();
        });

    private async Task<T> InTurnAsync<T>(Func<Task<T>> run)
    {
        await _turn.WaitAsync().ConfigureAwait(false);
        try
        {
            return await run().ConfigureAwait(false);
        }
        catch (Exception e) when (e is not IOException && RecordStore.IsFailure(e))
        {
            throw new IOException(e.Message, e);
        }
        finally
        {
            _turn.Release();
        }
    }

    // A public skill reaches the index through its author's capability record instead.
    private List<Skill> UpdateIndex()
    {
        var stored = _library.Versions;
        var local = _local.Scan(_installer.Installations.Where(state => state.Files.Count > 0).SelectMany(SkillFolder.GetFolders));
        var onlyLocal = local.Where(found => !stored.Exists(skill => skill.Name == found.Name && skill.Author == found.Author));
        List<Skill> all = [.. stored, .. onlyLocal];
        if (_indexed is null || !_indexed.SequenceEqual(all))
        {
            var capabilities = all.Where(skill => skill is { IsCurrent: true, IsPending: false, Audience.IsPublic: false })
                .Select(skill => new Capability(skill.Id, "skill", skill.Name, skill.Manifest.Description, [], skill.Author) { Audience = skill.Audience });
            registry.Get<ActorKeys.Matrix>().Tell(new MatrixCommands.SetSkills([.. capabilities]));
        }

        _indexed = all;
        return all;
    }
}
