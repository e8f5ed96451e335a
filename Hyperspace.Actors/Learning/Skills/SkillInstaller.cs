using DiffPlex.Renderer;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Skills;

/// <summary>Installs skills, on request and for followed circles. It alone decides what needs the user's approval. This type is not thread-safe.</summary>
internal sealed class SkillInstaller(SkillLibrary library)
{
    // A diff takes quadratic time, so a larger file is shown as new.
    private const int MaxComparedLength = 100_000;
    private const int ShortVersionLength = 12;

    private readonly Dictionary<string, Problem> _problems = [];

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
        var old = FindInstalled(next) ?? next.Clone();
        next.Files.AddRange(SkillFolder.Claim(old, files));

        // No admin has vouched for another peer's public skill, so its text needs approval too.
        var needsTextApproval = skill.Audience.IsPublic && skill.Author != library.Self;
        var parts = files.Select(GetPartToApprove).OfType<SkillFile>().ToList();

        // A field or a hook can be a restriction, so removing the last one is a change too.
        if (!parts.Exists(part => part.Path == SkillFormat.MainFile) && ReadInstalled(SkillFormat.MainFile) is not null)
        {
            parts.Add(new(SkillFormat.MainFile, []));
        }

        var approved = Installations.Where(state => state.Name == next.Name && state.Audience == next.Audience).SelectMany(state => state.Approved);
        var changed = isApproved ? [] : parts.ExceptBy(approved, GetFingerprint).ToList();
        if (changed.Count > 0)
        {
            return string.Concat(changed.Select(part => Diff(ReadInstalled(part.Path), part)));
        }

        next.Approved.AddRange(parts.Select(GetFingerprint));
        await ReplaceAsync(old, next, skill, files).ConfigureAwait(false);
        return null;

        SkillFile? GetPartToApprove(SkillFile file) => needsTextApproval ? file : SkillFormat.GetExecutablePart(file);

        SkillFile? ReadInstalled(string path)
        {
            var file = SkillFolder.ReadFile(Path.Combine(SkillFolder.GetFolders(next)[0], path), path);
            return file is null ? null : GetPartToApprove(file);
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
        if (parents.Count > 0)
        {
            await SaveAsync(new SkillInstallation { Audience = circle.Value, Parents = { parents } }).ConfigureAwait(false);
            return;
        }

        foreach (var state in Followed.Where(state => state.Audience == circle.Value).ToList())
        {
            await SaveAsync(new SkillInstallation(state) { IsPinned = true }).ConfigureAwait(false);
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
            var settled = known.Where(state => state.Parents[0] == followed.Parents[0] || IsDeclined(state));
            var newNames = versions.Select(named => named.Key).Except(settled.Select(state => state.Name));
            var added = newNames.Select(name => new SkillInstallation(followed) { Name = name });
            foreach (var state in known.Concat(added))
            {
                await UpdateAsync(state, versions[state.Name]).ConfigureAwait(false);
            }
        }
    }

    /// <summary>Returns the earlier installation of the same skill in the same folders, or null if the place is free.</summary>
    private SkillInstallation? FindInstalled(SkillInstallation next)
    {
        var old = State.GetValueOrDefault(GetKey(next));
        if (old is not null && old.Audience == next.Audience && old.Parents.Equals(next.Parents))
        {
            return old;
        }

        if (old is { Files.Count: > 0 })
        {
            throw new SkillException(ErrorCodes.Conflict, $"Another skill named '{next.Name}' is installed there. Run 'hyperspace skills uninstall' first.");
        }

        return null;
    }

    private async Task ReplaceAsync(SkillInstallation old, SkillInstallation next, Skill skill, List<SkillFile> files)
    {
        // After a crash, the files of both versions must be recognized as ours.
        await SaveAsync(new SkillInstallation(next) { Files = { old.Files.Except(next.Files) } }).ConfigureAwait(false);
        var onDisk = old;
        try
        {
            SkillFolder.Write(old, files);
            onDisk = new SkillInstallation(next)
            {
                Version = skill.Version,
                RecordId = skill.Record!.Id,
                IsPinned = !skill.IsCurrent && !skill.IsReleased,
            };

            // The approval also holds for the version's other destinations.
            foreach (var (key, _) in _problems.Where(pair => pair.Value.Blocks(skill)).ToList())
            {
                _problems.Remove(key);
            }

            _problems.Remove(GetProblemKey(next));
        }
        finally
        {
            await SaveAsync(onDisk).ConfigureAwait(false);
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
                var diff = await InstallAsync(only, files, state.Parents, isApproved: false).ConfigureAwait(false);
                if (diff is not null)
                {
                    var text = $"Its executable content needs your approval: hyperspace skills install {only.Version[..ShortVersionLength]}";
                    _problems[GetProblemKey(state)] = new Problem(only.Version, text, IsFinal: true);
                }
            }
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            _problems[GetProblemKey(state)] = new Problem(released.FirstOrDefault()?.Version ?? state.Version, e.Message, IsFinal: false);
        }
    }

    private static string GetKey(SkillInstallation state) =>
        state.Name.Length == 0 ? state.Audience + state.Parents[0] : Path.Combine(state.Parents[0], state.Name);

    private static string GetProblemKey(SkillInstallation state) => state.Audience + GetKey(state);

    private static bool IsDeclined(SkillInstallation state) => state is { IsPinned: true, Files: [] };

    private static string GetFingerprint(SkillFile part) => Skill.Hash($"{part.Entry.Sha256.ToBase64()} {part.IsExecutable} {part.Path}");

    private static string Diff(SkillFile? old, SkillFile file)
    {
        var heading = $"=== {file.Path} ({file.Bytes.Length} bytes{(file.IsExecutable ? ", executable" : "")})\n";
        if (file.IsBinary)
        {
            return $"{heading}Binary content with the SHA-256 hash {Convert.ToHexStringLower(file.Entry.Sha256.Span)}\n";
        }

        if (old is null || old.Bytes.Length + file.Bytes.Length > MaxComparedLength || old.Entry.Sha256 == file.Entry.Sha256)
        {
            return $"{heading}+{file.ReadText().TrimEnd().ReplaceLineEndings("\n+")}\n";
        }

        return heading + UnidiffRenderer.GenerateUnidiff(old.ReadText(), file.ReadText(), "installed", "new", ignoreWhitespace: false);
    }

    private bool IsDue(SkillInstallation state, Skill released)
    {
        var isBlocked = _problems.TryGetValue(GetProblemKey(state), out var problem) && problem.Blocks(released);
        if (state.IsPinned || isBlocked)
        {
            return false;
        }

        // A folder that the user has deleted stays deleted.
        return state.Version.Length == 0 || (released.Replaces(state.Version) && SkillFolder.GetFolders(state).Exists(Directory.Exists));
    }

    private async Task SaveAsync(SkillInstallation state)
    {
        await library.SaveAsync(GetKey(state), state).ConfigureAwait(false);
        State[GetKey(state)] = state;
    }

    private sealed record Problem(string Version, string Text, bool IsFinal)
    {
        public bool Blocks(Skill skill) => IsFinal && Version == skill.Version;
    }
}
