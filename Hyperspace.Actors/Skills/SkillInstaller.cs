using DiffPlex.Renderer;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Skills;

/// <summary>Installs skills, on request and for followed circles. It alone decides what needs the user's approval. This type is not thread-safe.</summary>
internal sealed class SkillInstaller(SkillLibrary library)
{
    // A diff takes quadratic time, so a larger file is shown as new.
    private const int MaxComparedLength = 100_000;

    private readonly Dictionary<string, (string Version, string Text, bool IsFinal)> _problems = [];

    /// <summary>The installations, including those whose files were removed.</summary>
    public IEnumerable<SkillInstallation> Installations => State.Values.Where(state => state.Name.Length > 0);

    /// <summary>The followed circles, once for each destination.</summary>
    public IEnumerable<SkillInstallation> Followed => State.Values.Where(state => state is { Name: "", IsPinned: false });

    private Dictionary<string, SkillInstallation> State => field ??= library.LoadInstallations().ToDictionary(GetKey);

    /// <summary>The reasons that followed versions are not installed, by version.</summary>
    public ILookup<string, string> Problems => _problems.Values.Distinct().ToLookup(problem => problem.Version, problem => problem.Text);

    /// <summary>Installs a version and returns null, or changes nothing and returns the diff that the user must approve.</summary>
    public async Task<string?> InstallAsync(Skill skill, List<SkillFile> files, IEnumerable<string> parents, bool isApproved)
    {
        var next = new SkillInstallation
        {
            Name = skill.Name,
            Audience = skill.Audience.Value,
            Parents = { parents },
        };
        var old = State.GetValueOrDefault(GetKey(next));
        if (old is null || old.Audience != next.Audience || !old.Parents.Equals(next.Parents))
        {
            old = old is { Files.Count: > 0 }
                ? throw new SkillException(
                    ErrorCodes.Conflict,
                    $"Another skill named '{skill.Name}' is installed there. Run 'hyperspace skills uninstall' first."
                )
                : next.Clone();
        }

        next.Files.AddRange(SkillFolder.Claim(old, files));

        // No admin has vouched for another peer's public skill, so its text needs approval too.
        Func<SkillFile, SkillFile?> select = skill.Audience.IsPublic && skill.Author != library.Self ? file => file : SkillFormat.GetExecutablePart;
        var parts = files.Select(select).OfType<SkillFile>().ToList();
        SkillFile? ReadInstalled(string path) =>
            SkillFolder.ReadFile(Path.Combine(SkillFolder.GetFolders(next)[0], path), path) is { } file ? select(file) : null;

        // A field or a hook can be a restriction, so removing the last one is a change too.
        if (!parts.Exists(part => part.Path == SkillFormat.MainFile) && ReadInstalled(SkillFormat.MainFile) is not null)
        {
            parts.Add(new(SkillFormat.MainFile, []));
        }

        var approved = Installations.Where(state => (state.Name, state.Audience) == (next.Name, next.Audience)).SelectMany(state => state.Approved);
        if (!isApproved && parts.ExceptBy(approved, GetFingerprint).ToList() is [_, ..] changed)
        {
            return string.Concat(changed.Select(part => Diff(ReadInstalled(part.Path), part)));
        }

        // After a crash, the files of both versions must be recognized as ours.
        next.Approved.AddRange(parts.Select(GetFingerprint));
        await SaveAsync(new(next) { Files = { old.Files.Except(next.Files) } }).ConfigureAwait(false);
        try
        {
            SkillFolder.Write(old, files);
            old = new(next)
            {
                Version = skill.Version,
                RecordId = skill.Record!.Id,
                IsPinned = !skill.IsCurrent && !skill.IsReleased,
            };

            // The approval also holds for the version's other destinations.
            _problems.Where(p => p.Value.IsFinal && p.Value.Version == skill.Version).ToList().ForEach(p => _problems.Remove(p.Key));
            _problems.Remove(next.Audience + GetKey(next));
            return null;
        }
        finally
        {
            await SaveAsync(old).ConfigureAwait(false);
        }
    }

    /// <summary>Deletes the installed files that the user has not edited. A followed circle installs the skill again unless the user declined it.</summary>
    public Task UninstallAsync(SkillInstallation installed, bool isDeclined)
    {
        SkillFolder.Write(installed, []);
        var removed = new SkillInstallation(installed) { Version = "", IsPinned = isDeclined };
        removed.Files.Clear();
        return SaveAsync(removed);
    }

    /// <summary>Follows a circle's skills in one more destination, or stops following them everywhere if there are no folders.</summary>
    public async Task FollowAsync(Audience circle, IReadOnlyList<string> parents)
    {
        _problems.Clear();
        var stopped = Followed.Where(state => state.Audience == circle.Value).Select(state => new SkillInstallation(state) { IsPinned = true });
        foreach (var state in parents.Count == 0 ? stopped.ToList() : [new() { Audience = circle.Value, Parents = { parents } }])
        {
            await SaveAsync(state).ConfigureAwait(false);
        }
    }

    /// <summary>Applies the released versions and the withdrawals of the followed circles.</summary>
    public async Task UpdateAsync()
    {
        foreach (var followed in Followed.ToList())
        {
            var versions = library
                .Versions.Where(skill => skill.Audience.Value == followed.Audience && (!skill.IsPending || skill.Author == library.Self))
                .ToLookup(skill => skill.Name);
            var known = Installations.Where(state => state.Audience == followed.Audience).ToList();
            var settled = known.Where(state => state.Parents[0] == followed.Parents[0] || state is { IsPinned: true, Files: [] }).Select(state => state.Name);
            foreach (
                var state in known.Concat(versions.ExceptBy(settled, named => named.Key).Select(named => new SkillInstallation(followed) { Name = named.Key }))
            )
            {
                await UpdateAsync(state, versions[state.Name]).ConfigureAwait(false);
            }
        }
    }

    private async Task UpdateAsync(SkillInstallation state, IEnumerable<Skill> versions)
    {
        var released = versions.Where(skill => skill.IsReleased).ToList();
        var isKnown = versions.Any(skill => skill.Version == state.Version || skill.Replaces(state.Version));
        var isWithdrawn = state.Files.Count > 0 && (!isKnown || library.IsTakenDown(state));
        try
        {
            if (isWithdrawn)
            {
                await UninstallAsync(state, isDeclined: false).ConfigureAwait(false);
            }

            if (released is [var only] && (isWithdrawn || IsDue(state, only)))
            {
                var files = await library.ReadAsync(only, null, CancellationToken.None).ConfigureAwait(false);
                if (await InstallAsync(only, files, state.Parents, isApproved: false).ConfigureAwait(false) is not null)
                {
                    _problems[state.Audience + GetKey(state)] = (
                        only.Version,
                        $"Its executable content needs your approval: hyperspace skills install {only.Version[..12]}",
                        true
                    );
                }
            }
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            _problems[state.Audience + GetKey(state)] = (released.FirstOrDefault()?.Version ?? state.Version, e.Message, false);
        }
    }

    private static string GetKey(SkillInstallation state) =>
        state.Name.Length == 0 ? state.Audience + state.Parents[0] : Path.Combine(state.Parents[0], state.Name);

    private static string GetFingerprint(SkillFile part) => Skill.Hash($"{part.Entry.Sha256.ToBase64()} {part.IsExecutable} {part.Path}");

    private static string Diff(SkillFile? old, SkillFile file)
    {
        var before = old?.Bytes.Length + file.Bytes.Length <= MaxComparedLength && old!.Entry.Sha256 != file.Entry.Sha256 ? old.ReadText() : null;
        var heading = $"=== {file.Path} ({file.Bytes.Length} bytes{(file.IsExecutable ? ", executable" : "")})\n";
        if (file.IsBinary)
        {
            return $"{heading}Binary content with the SHA-256 hash {Convert.ToHexStringLower(file.Entry.Sha256.Span)}\n";
        }

        if (before is null)
        {
            return $"{heading}+{file.ReadText().TrimEnd().ReplaceLineEndings("\n+")}\n";
        }

        return heading + UnidiffRenderer.GenerateUnidiff(before, file.ReadText(), "installed", "new", ignoreWhitespace: false);
    }

    // A folder that the user has deleted stays deleted.
    private bool IsDue(SkillInstallation state, Skill released) =>
        !state.IsPinned
        && (state.Version.Length == 0 || (released.Replaces(state.Version) && SkillFolder.GetFolders(state).Exists(Directory.Exists)))
        && !(_problems.TryGetValue(state.Audience + GetKey(state), out var problem) && problem.IsFinal && problem.Version == released.Version);

    private async Task SaveAsync(SkillInstallation state)
    {
        await library.SaveAsync(GetKey(state), state).ConfigureAwait(false);
        State[GetKey(state)] = state;
    }
}
