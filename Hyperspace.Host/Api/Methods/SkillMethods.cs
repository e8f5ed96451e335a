using Hyperspace.Actors.Guard;
using Hyperspace.Actors.Learning.Skills;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Matrix;
using Hyperspace.Contracts.Records;
using Hyperspace.Contracts.Tools;
using Hyperspace.Contracts.Wire;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Hyperspace.Libp2p;
using Dto = Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Methods;

/// <summary>Implements the <c>skills.*</c> API methods.</summary>
internal sealed class SkillMethods(
    SkillService skills,
    PeerActors actors,
    IPeerDirectory directory,
    PeerOptions options,
    OutcomeLog outcomes,
    UsageLog usage,
    CircleModeration moderation
) : IApiMethods
{
    private const int MaxDescriptionLength = 1024;
    private const int MinHashPrefixLength = 8;
    private const int ShortVersionLength = 12;

    public IEnumerable<ApiMethod> All() =>
        [
            Create((Dto.SkillsAdd request, CancellationToken ct) => AddAsync(request, ct)),
            Create((Dto.SkillsList request, CancellationToken _) => ListAsync(request.All)),
            Create((Dto.SkillsShow request, CancellationToken ct) => ShowAsync(request, ct)),
            Create((Dto.SkillsInstall request, CancellationToken ct) => InstallAsync(request, ct)),
            Create((Dto.SkillsRemove request, CancellationToken ct) => RemoveAsync(request, ct)),
            Create((Dto.SkillsFollow request, CancellationToken _) => FollowAsync(request)),
        ];

    /// <summary>Brings the search index up to date, and returns the test for the hits that the caller may receive.</summary>
    public async Task<Func<MatrixHit, bool>> PrepareSearchAsync()
    {
        var visible = await ListSearchableAsync();
        return hit => !MatrixCommands.SetSkills.Owns(hit.Capability.Id) || visible.Contains(hit.Capability.Id);
    }

    /// <summary>Returns the IDs of the stored skills that the caller's searches may find.</summary>
    public async Task<HashSet<string>> ListSearchableAsync()
    {
        var snapshot = await GetVisibleAsync();
        return [.. snapshot.Versions.Where(skill => skill is { IsPending: false, IsCurrent: true } && !IsWithheld(skill)).Select(skill => skill.Id)];
    }

    /// <summary>Counts a vote on a search result as evidence about the current version, if the result is a stored skill.</summary>
    public async Task RecordVoteAsync(string id, bool isUseful, Audience audience)
    {
        var visible = await GetVisibleAsync();
        var votes =
            from skill in visible.Versions
            where skill is { IsCurrent: true, IsPending: false } && skill.Id == id
            let readers = audience == skill.Audience ? audience : actors.Scope.Private
            select new Outcome(OutcomeKind.Skill, skill.Version, Outcome.ResultOf(isUseful), readers);
        outcomes.Record(votes);
    }

    private static ApiMethod Create<TRequest, TResult>(Func<TRequest, CancellationToken, Task<TResult>> handler)
        where TRequest : Dto.IRequest<TResult> =>
        ApiMethod.Create(
            async (TRequest request, CancellationToken ct) =>
            {
                try
                {
                    return await handler(request, ct);
                }
                catch (Exception e) when (e is IOException or UnauthorizedAccessException)
                {
                    throw JsonRpcException.FromRefusal(
                        e is SkillException known
                            ? new(known.Code, e.Message)
                            : new(ErrorCodes.JournalFailed, $"{e.Message} Check the disk and the folder, then retry.")
                    );
                }
            }
        );

    private static IEnumerable<string> GetFolders(SkillInstallation state) => state.Parents.Select(parent => Path.Combine(parent, state.Name));

    private static void RequireOwner(bool isNeeded, string action)
    {
        if (isNeeded && !RequestScope.Caller.IsOwner)
        {
            throw new SkillException(ErrorCodes.OperationDenied, $"The token's scope does not allow it to {action}. Ask the user to do it.");
        }
    }

    // No agent reads a version that awaits review. A search token belongs to another peer, and a bound token to one audience.
    private async Task<SkillSnapshot> GetVisibleAsync()
    {
        await usage.WaitAsync();
        var all = await skills.ListAsync(actors.Scope);
        var caller = RequestScope.Caller;
        return all with { Versions = [.. all.Versions.Where(IsVisible)] };

        bool IsVisible(Skill skill)
        {
            var mayRead = skill.IsPending ? IsOwn(skill) || caller.IsPerson : skill.Folder is null || caller.Audience is null;
            return mayRead && (!skill.Audience.IsPrivate || caller.MayCall(Dto.Allow.Agent | Dto.Allow.Dashboard));
        }
    }

    private bool IsWithheld(Skill skill)
    {
        var histories = outcomes.Find(OutcomeKind.Skill, skill.Version);
        var isRestored = histories.Count > 0 && skill.Audience.CircleId is { } circle && moderation.IsRestored(circle, skill.Key);
        return OutcomeEvidence.Weigh(histories, [skill.Audience], directory, outcomes.Self, outcomes.Today, isRestored).WithheldReason is not null;
    }

    private bool IsOwn(Skill skill) => directory.GetRelation(skill.Author) == PeerRelation.Self;

    private async Task<Dto.SkillInfo> AddAsync(Dto.SkillsAdd request, CancellationToken cancellationToken)
    {
        var visible = await GetVisibleAsync();
        var isIndexed = visible.Versions.Any(skill => skill.Folder == request.Path);
        RequireOwner(!isIndexed || request.Examples is not null, "add this folder");

        // A skill is work in the repository that holds it.
        if (GitRepository.Find(request.Path) is { } repository)
        {
            RequestScope.Begin(RequestScope.Caller with { Checkouts = [.. RequestScope.Caller.Checkouts, repository.Root] });
        }

        var audience = directory.ResolveAudience(request.Audience);
        if (request.Audience is null && !audience.IsPrivate && IsBoundElsewhere(request.Path, audience))
        {
            throw new SkillException(
                ErrorCodes.OperationDenied,
                "The folder belongs to another circle or a private project. Nothing was added. Name the audience."
            );
        }

        // A skill has no origin, so it can neither be held nor labeled.
        var scope = actors.GetWritingScope(request.Audience);
        if (scope.Limit(audience, scope.Origin) != audience)
        {
            var reason = scope.IsConfined ? "the agent worked outside the circle's repositories" : "the caller has read a stranger's text";
            throw new SkillException(ErrorCodes.OperationDenied, $"Nothing was shared: {reason}. Ask the user to add the skill.");
        }

        // The refusal of a credential names this option, and an agent would simply retry with it.
        if (request.Examples is { Count: > 0 } && !audience.IsPrivate)
        {
            RequestScope.Caller.RequirePerson();
        }

        var skill = await skills.AddAsync(request.Path, audience, directory.GetProjectFor(request.Audience), request.Examples ?? [], request.Replace);
        if (audience.IsPublic)
        {
            await AdvertiseAsync(skill, audience, cancellationToken);
        }

        var added = ToApi(skill, await GetVisibleAsync());
        string[] confinement = scope.IsConfined && request.Audience is null ? [scope.ExplainConfinement()] : [];
        return added with { Warnings = [.. added.Warnings, .. confinement, .. SkillFormat.GetWarnings(skill.Manifest)] };
    }

    private bool IsBoundElsewhere(string folder, Audience audience)
    {
        var source = directory.Projects.Resolve(folder);
        return source.Kind == ScopeKind.Bound && source.Audience != audience;
    }

    private async Task AdvertiseAsync(Skill skill, Audience audience, CancellationToken cancellationToken)
    {
        var description = Redactor.Apply(UntrustedText.ToLine(skill.Manifest.Description, MaxDescriptionLength), audience);
        var offer = new ToolCommands.RegisterCapability("skill", skill.Name, description, []) { Audience = new OfferAudience(audience) };
        await actors.AskAsync<ActorKeys.Tools, ToolRegistered>(offer, cancellationToken: cancellationToken);
    }

    private async Task<Dto.SkillPage> ListAsync(bool includesReplaced)
    {
        var all = await GetVisibleAsync();
        var listed = all.Versions.Where(s => includesReplaced || s.IsCurrent || s.IsReleased || all.Installations.Any(state => state.Version == s.Version));
        var orphans = all
            .Installations.ExceptBy(all.Versions.Select(skill => skill.Version), state => state.Version)
            .Select(state => new Skill(new() { Name = state.Name }, state.Version, "", new(state.Audience)) { IsCurrent = false });
        var described = listed.Concat(orphans).Select(skill => ToApi(skill, all));
        var ordered = described.OrderBy(skill => skill.Name, StringComparer.Ordinal).ThenByDescending(skill => skill.Number);
        var followed = all.Followed.Select(state => directory.FindCircle(new Audience(state.Audience))?.Name);
        return new Dto.SkillPage([.. ordered], [.. followed.OfType<string>().Distinct()]);
    }

    private async Task<Dto.SkillContent> ShowAsync(Dto.SkillsShow request, CancellationToken cancellationToken)
    {
        var all = await GetVisibleAsync();
        var skill = await ResolveAsync(request.Name, all, cancellationToken);
        var (file, paths) = await skills.ReadAsync(skill, request.File, cancellationToken);

        if (!RequestScope.Caller.IsPerson && file.Path == SkillFormat.MainFile)
        {
            usage.Record(OutcomeKind.Skill, skill.Version, skill.Audience);
        }

        // A local skill has not passed the check for credentials.
        var text = file.IsBinary ? null : file.ReadText();
        if (text is not null && skill.Folder is not null)
        {
            text = Redactor.Apply(text, Audience.Private);
        }

        return new(ToApi(skill, all), paths, text, directory.In(actors.Scope).IsTrusted(skill.Author, skill.Audience));
    }

    private async Task<Dto.SkillInstallResult> InstallAsync(Dto.SkillsInstall request, CancellationToken cancellationToken)
    {
        var all = await GetVisibleAsync();
        var skill = await ResolveAsync(request.Name, all, cancellationToken);
        RequireOwner(skill.Audience.IsPublic && !IsOwn(skill), "install another peer's public skill");
        if (skill.Folder is not null || (skill.IsPending && !IsOwn(skill)))
        {
            throw new SkillException(
                ErrorCodes.Conflict,
                skill.IsPending ? "The version awaits review. Ask an admin to approve it." : $"The skill is already at {skill.Folder}."
            );
        }

        if (request.Approve is not null)
        {
            RequestScope.Caller.RequirePerson();
        }

        var known = all
            .Installations.Where(state => state.Name == skill.Name)
            .Concat(all.Followed)
            .FirstOrDefault(state => state.Audience == skill.Audience.Value);
        var parents = GetParents(request.Into, skill.Audience, known);
        var isApproved = request.Approve == skill.Version;
        var diff = await skills.InstallAsync(skill, parents, isApproved, cancellationToken);
        return new(ToApi(skill, await GetVisibleAsync()), diff);
    }

    private async Task<Dto.SkillRemoval> RemoveAsync(Dto.SkillsRemove request, CancellationToken cancellationToken)
    {
        var all = await GetVisibleAsync();
        var installed = all.Installations.Where(state => state.Name == request.Name).ToList();
        var own = all
            .Versions.Where(s => !request.UninstallOnly && s.Name == request.Name && s.Folder is null && IsOwn(s))
            .DistinctBy(s => s.Audience)
            .ToList();
        if (installed.Count + own.Count == 0)
        {
            throw new SkillException(ErrorCodes.NotFound, $"This peer has no skill '{request.Name}' to remove. An admin can take down another member's skill.");
        }

        await Task.WhenAll(installed.Select(skills.UninstallAsync).Concat(own.Select(skills.RemoveAsync)));
        if (own.Exists(skill => skill.Audience.IsPublic))
        {
            await actors.AskAsync<ActorKeys.Tools, ToolRegistered>(
                new ToolCommands.UnregisterCapability("skill", request.Name),
                cancellationToken: cancellationToken
            );
        }

        return new(own.ConvertAll(skill => directory.GetAudienceName(skill.Audience)), [.. installed.SelectMany(GetFolders).Where(Directory.Exists)]);
    }

    private async Task<Dto.SkillPage> FollowAsync(Dto.SkillsFollow request)
    {
        var circle = ResolveCircle(request);
        await skills.FollowAsync(circle, request.Stop ? [] : GetParents(request.Into, circle, known: null));
        return await ListAsync(includesReplaced: false);
    }

    private Audience ResolveCircle(Dto.SkillsFollow request)
    {
        // A circle whose join is pending has no name yet. Only the peer's owner can pass folders.
        if (request.Into is not null && request.Audience is not null && Audience.FromWire(request.Audience) is { CircleId: not null } pending)
        {
            return pending;
        }

        var audience = request.Audience is null ? actors.Scope.Audience : directory.ResolveAudience(request.Audience);
        return directory.FindCircle(audience)?.Audience
            ?? throw JsonRpcException.BadParams("Only a circle's skills can be followed. Join a circle, or name one.");
    }

    private List<string> GetParents(IReadOnlyList<string>? requested, Audience audience, SkillInstallation? known)
    {
        RequireOwner(requested is not null, "choose folders");
        var chosen = requested ?? known?.Parents;
        if (chosen is null && audience.Owner.Length > 0 && directory.Circles.Any(circle => circle.Id != audience.Owner))
        {
            throw JsonRpcException.BadParams(
                "Agents in other circles' projects would load the skill from your home directory. Pass --into with a project's folder, or with ~."
            );
        }

        if ((chosen ?? options.SkillFolders.Installed) is not { Count: > 0 } parents)
        {
            throw JsonRpcException.BadParams("This peer has no home directory for skills. Pass --into with a folder.");
        }

        var normalized = parents.Select(parent => ProjectFolders.Normalize(parent) ?? throw JsonRpcException.BadParams($"'{parent}' is not an absolute path."));
        return [.. normalized.Distinct()];
    }

    private async Task<Skill> ResolveAsync(string name, SkillSnapshot all, CancellationToken cancellationToken)
    {
        // Approved versions take precedence over pending ones, and stored versions over local folders.
        var matches = all
            .Versions.Where(skill => IsNamedBy(skill, name))
            .OrderBy(skill => skill.IsPending)
            .ThenBy(skill => skill.Folder is not null)
            .ThenBy(skill => skill.Audience.CircleId is null)
            .GroupBy(skill => (skill.IsPending, skill.Folder is null))
            .FirstOrDefault();
        if (matches is not null)
        {
            var versions = matches.DistinctBy(skill => skill.Manifest.Files).ToList();
            if (versions.Count == 1)
            {
                return versions[0];
            }

            throw new SkillException(ErrorCodes.Conflict, $"'{name}' has several versions. Pass one of them: {string.Join(", ", versions.Select(Describe))}.");
        }

        // An ID of a skill that is not public must not be sent to anybody.
        if (name.Split('/') is [var author, "skill", var published] && MayFetch(name, author))
        {
            return await skills.FetchAsync(author, published, cancellationToken);
        }

        throw new SkillException(ErrorCodes.NotFound, $"This project has no skill '{name}'. Call skills.list, or pass an ID from matrix.search.");
    }

    private static bool IsNamedBy(Skill skill, string name)
    {
        var hasName = skill.Name == name || (skill.Id == name && !skill.IsPending);
        return (skill.IsCurrent && hasName) || IsPrefixOf(skill.Version) || IsPrefixOf(skill.Record?.Id);

        bool IsPrefixOf(string? hash) => name.Length >= MinHashPrefixLength && hash is not null && hash.StartsWith(name, StringComparison.Ordinal);
    }

    private bool MayFetch(string id, string author) =>
        !MatrixCommands.SetSkills.Owns(id)
        && PeerId.TryParse(author, out _)
        && directory.GetRelation(author) is not (PeerRelation.Self or PeerRelation.Blocked);

    private string Describe(Skill skill)
    {
        var source = skill.Folder ?? $"{directory.GetDisplayName(skill.Author)}, {directory.GetAudienceName(skill.Audience)}";
        return $"{skill.Version[..ShortVersionLength]} ({source})";
    }

    private Dto.SkillInfo ToApi(Skill skill, SkillSnapshot all)
    {
        var rivals =
            from other in all.Versions
            where other.Key == skill.Key && other.Version != skill.Version && skill.IsCurrent && other.IsCurrent
            select DescribeRival(skill, other);
        var status = skill switch
        {
            { Folder: not null } => "local",
            { Record: null, Audience.IsPublic: true } => "pinned",
            { Record: null } when !all.Versions.Any(other => other.Replaces(skill.Version)) => "withdrawn",
            { IsCurrent: false } => "replaced",
            { IsPending: true } => "pending",
            _ => IsWithheld(skill) ? "withheld" : "current",
        };
        var installations = all.Installations.Where(state => state.Version == skill.Version);
        var histories = outcomes.Find(OutcomeKind.Skill, skill.Version).Where(history => Counts(history.Audience));
        var uses = usage.GetTotal(OutcomeKind.Skill, skill.Version, Counts);
        return new Dto.SkillInfo(
            skill.Id,
            skill.Name,
            skill.Manifest.Description,
            skill.Key,
            skill.Version,
            skill.Manifest.Number,
            skill.Author,
            directory.GetAudienceName(skill.Audience),
            status,
            skill.IsEndorsed,
            skill.Folder is { } folder ? [folder] : [.. installations.SelectMany(GetFolders)],
            [.. rivals, .. all.Problems[skill.Version]],
            LessonStats.SumSkill(histories.SelectMany(history => history.Days).Append(uses))
        );

        bool Counts(Audience audience) => OutcomeEvidence.Counts(audience, [skill.Audience]);
    }

    private string DescribeRival(Skill skill, Skill other)
    {
        if (other.Audience != skill.Audience || other.Folder is not null || skill.Folder is not null)
        {
            return $"Name clash with {Describe(other)}.";
        }

        if (other.IsPending)
        {
            return $"{Describe(other)} awaits review. Read it with 'hyperspace skills show {other.Version[..ShortVersionLength]}'.";
        }

        if (skill.Replaces(other.Version))
        {
            return $"Replaces {Describe(other)} when an admin approves it.";
        }

        if (other.Replaces(skill.Version))
        {
            return $"{Describe(other)} is a proposed update.";
        }

        return $"Concurrent with {Describe(other)}. To resolve this, add a merged version with --replace.";
    }
}
