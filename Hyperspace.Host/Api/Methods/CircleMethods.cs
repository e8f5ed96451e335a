using Hyperspace.Actors.Guard.Tokens;
using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts.Circles;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Hyperspace.Libp2p;
using Dto = Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Methods;

/// <summary>Implements the <c>circle.*</c> and <c>trust.*</c> API methods.</summary>
internal sealed class CircleMethods(PeerActors actors, IPeerDirectory directory, ISwitch network, LessonInventory lessons, ScopedTokens tokens) : IApiMethods
{
    // Joining and announcing a change wait for other peers.
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan JoinTimeout = TimeSpan.FromMinutes(10);

    public IEnumerable<ApiMethod> All() =>
        [
            ApiMethod.Create((Dto.CircleCreate r, CancellationToken ct) => CreateAsync(r, ct)),
            ApiMethod.Create((Dto.CircleInvite r, CancellationToken ct) => InviteAsync(r, ct)),
            ApiMethod.Create((Dto.CircleJoin r, CancellationToken ct) => JoinAsync(r, ct)),
            ApiMethod.Create((Dto.CircleList _, CancellationToken ct) => AskForCirclesAsync(new CircleCommands.List(), ct)),
            ApiMethod.Create((Dto.CircleMembers r, CancellationToken ct) => ListMembersAsync(r, ct)),
            ApiMethod.Create(
                (Dto.CirclePromote r, CancellationToken ct) =>
                    AskForChangeAsync(new CircleCommands.SetRole(r.Name, r.PeerId, Enum.Parse<CircleRole>(r.Role, ignoreCase: true)), ct)
            ),
            ApiMethod.Create(
                (Dto.CircleRemove r, CancellationToken ct) =>
                    AskForChangeAsync(new CircleCommands.SetRole(r.Name, r.PeerId, CircleRole.None, r.Compromised, IncludesDevices(r)), ct)
            ),
            ApiMethod.Create((Dto.CircleTickets r, CancellationToken ct) => AskForTicketsAsync(new CircleCommands.ListTickets(r.Name), ct)),
            ApiMethod.Create((Dto.CircleRevoke r, CancellationToken ct) => AskForTicketsAsync(new CircleCommands.Revoke(r.Name, r.TicketId), ct)),
            ApiMethod.Create((Dto.CircleRecover r, CancellationToken ct) => AskForCircleAsync(new CircleCommands.Recover(r.Name, r.RecoveryKey, r.From), ct)),
            ApiMethod.Create((Dto.CircleReplaceRecoveryKey r, CancellationToken ct) => AskForChangeAsync(new CircleCommands.ReplaceRecoveryKey(r.Name), ct)),
            ApiMethod.Create((Dto.CircleLeave r, CancellationToken ct) => AskForCirclesAsync(new CircleCommands.Leave(r.Name), ct)),
            ApiMethod.Create((Dto.CircleSetDefault r, CancellationToken ct) => AskForCirclesAsync(ToCommand(r), ct)),
            ApiMethod.Create(
                (Dto.CircleConfigure r, CancellationToken ct) => AskForCircleAsync(new CircleCommands.Configure(r.Name, r.ShareResults, r.ReviewLessons), ct)
            ),
            ApiMethod.Create((Dto.CircleGetDefault _, CancellationToken _) => Task.FromResult(GetDefault())),
            ApiMethod.Create((Dto.TrustSet r, CancellationToken ct) => SetTrustAsync(r, ct)),
            ApiMethod.Create((Dto.TrustList _, CancellationToken ct) => AskForTrustAsync(new CircleCommands.List(), ct)),
        ];

    private async Task<Dto.Circle> CreateAsync(Dto.CircleCreate request, CancellationToken cancellationToken)
    {
        var created = await AskAsync<CircleCreated>(new CircleCommands.Create(request.Name), cancellationToken);
        await MentionLeftBehindAsync(created.Circle.Name, cancellationToken);
        return WithRecoveryKey(ToApi(created.Circle), created.RecoveryKey);
    }

    private async Task<Dto.Circle> JoinAsync(Dto.CircleJoin request, CancellationToken cancellationToken)
    {
        var joined = await AskForCircleAsync(new CircleCommands.Join(request.Ticket, request.ReplaceUnused), cancellationToken);
        await MentionLeftBehindAsync(joined.Name, cancellationToken);
        return joined;
    }

    // Nothing enters a new circle without consent, so the notice names the command that gives it.
    private async Task MentionLeftBehindAsync(string circle, CancellationToken cancellationToken)
    {
        List<string> notices = [];
        var earlier = await lessons.ListAsync(directory.Complete(new(Audience.Private)), taskType: null, cancellationToken);
        if (earlier.Count(entry => entry.Lesson is { Audience.IsPrivate: true, IsDelivered: true }) is > 0 and var count)
        {
            var reach = directory.Circles.Count > 1 ? $" Agents in {circle} receive only those of their own project." : "";
            notices.Add(
                $"Your earlier lessons ({count}) stay private.{reach} "
                    + $"To review and share them, run 'hyperspace lessons publish --all --circle private --audience {circle}'."
            );
        }

        notices.AddRange(
            from token in await tokens.ListAsync()
            where token is { Scope: TokenScope.Review or TokenScope.Remote, Audience: { } audience } && directory.FindCircle(audience) is null
            select $"The token {token.Name} cannot use this circle. To move it, run 'hyperspace token update {token.Name} --circle {circle}'."
        );
        RequestScope.Notice = notices.Count == 0 ? null : string.Join(' ', notices);
    }

    private async Task<Dto.CircleInvitation> InviteAsync(Dto.CircleInvite request, CancellationToken cancellationToken)
    {
        var canWrite = request.Role is null ? request.GuestSeconds is null : request.Role == "member";
        var stay = request.GuestSeconds * TimeSpan.FromSeconds(1);
        var lifetime = TimeSpan.FromSeconds(request.ExpiresInSeconds);
        var invite = new CircleCommands.Invite(request.Name, lifetime, request.Reusable, canWrite, stay, request.DeviceOf);
        var issued = await AskAsync<TicketIssued>(invite, cancellationToken);
        if (issued.Outdated.Count > 0)
        {
            RequestScope.Notice = $"These members must sync before they can honor the ticket: {string.Join(", ", issued.Outdated)}.";
        }

        return new Dto.CircleInvitation(issued.Ticket, issued.ExpiresAt, issued.Id);
    }

    private async Task<IReadOnlyList<Dto.CircleMember>> ListMembersAsync(Dto.CircleMembers request, CancellationToken cancellationToken)
    {
        var circle = await AskAsync<CircleView>(new CircleCommands.Get(request.Name), cancellationToken);
        return ApiResults.MapAll(circle.Members, ToApi);
    }

    private Dto.DefaultAudience GetDefault()
    {
        var audience = actors.Scope.Audience;
        return new Dto.DefaultAudience(directory.GetAudienceName(audience), directory.FindCircle(audience)?.SharesResults ?? false);
    }

    private async Task<IReadOnlyList<Dto.TrustSetting>> SetTrustAsync(Dto.TrustSet request, CancellationToken cancellationToken)
    {
        var peer = await FindPeerAsync(request.PeerId, cancellationToken);
        var relation = Enum.Parse<PeerRelation>(request.Relation, ignoreCase: true);
        return await AskForTrustAsync(new CircleCommands.SetRelation(peer, relation), cancellationToken);
    }

    private Task<T> AskAsync<T>(object command, CancellationToken cancellationToken) =>
        actors.AskAsync<ActorKeys.Circles, T>(command, command is CircleCommands.Join ? JoinTimeout : Timeout, cancellationToken);

    private async Task<Dto.Circle> AskForCircleAsync(object command, CancellationToken cancellationToken) =>
        ToApi(await AskAsync<CircleView>(command, cancellationToken));

    private async Task<Dto.Circle> AskForChangeAsync(object command, CancellationToken cancellationToken)
    {
        var changed = await AskAsync<CircleChanged>(command, cancellationToken);
        return WithRecoveryKey(ToApi(changed.Circle) with { Effects = changed.Effects }, changed.RecoveryKey);
    }

    // The key admits an admin from any machine and outlives every token, so only the owner receives it.
    private static Dto.Circle WithRecoveryKey(Dto.Circle circle, string? key)
    {
        if (key is null || RequestScope.Caller.IsOwner)
        {
            return circle with { RecoveryKey = key };
        }

        var remedy = $"Nobody has the circle's new recovery key. To get one, run 'hyperspace circle replace-recovery-key {circle.Name}' now.";
        return circle with { Effects = [.. circle.Effects ?? [], remedy] };
    }

    private async Task<IReadOnlyList<Dto.Circle>> AskForCirclesAsync(object command, CancellationToken cancellationToken) =>
        [.. (await AskAsync<CircleList>(command, cancellationToken)).Circles.Select(ToApi)];

    private async Task<IReadOnlyList<Dto.TrustSetting>> AskForTrustAsync(object command, CancellationToken cancellationToken)
    {
        var list = await AskAsync<CircleList>(command, cancellationToken);
        return [.. list.Trusted.Select(peer => new Dto.TrustSetting(peer, "trusted")), .. list.Blocked.Select(peer => new Dto.TrustSetting(peer, "blocked"))];
    }

    private async Task<IReadOnlyList<Dto.OpenTicket>> AskForTicketsAsync(object command, CancellationToken cancellationToken)
    {
        var list = await AskAsync<TicketList>(command, cancellationToken);
        return [.. list.Tickets.Select(t => new Dto.OpenTicket(t.Id, t.IssuedBy, GetName(t.Role), t.ExpiresAt, t.IsReusable, t.IsForGuests))];
    }

    private static bool? IncludesDevices(Dto.CircleRemove request) =>
        request switch
        {
            { AllDevices: true, Device: true } => throw JsonRpcException.BadParams("'device' and 'allDevices' exclude each other. Pass one of them."),
            { AllDevices: true } => true,
            { Device: true } => false,
            _ => null,
        };

    private static CircleCommands.SetDefault ToCommand(Dto.CircleSetDefault request)
    {
        // A binding lets a coding agent's text out, so the agent cannot make one. Binding a folder is the same choice as listing it.
        if ((RequestScope.Caller.IsCodingAgent || request.Folder is not null) && request.Name != PeerDirectoryExtensions.PrivateName)
        {
            RequestScope.Caller.RequirePerson();
        }

        if (request.Folder is null)
        {
            return new(request.Name, null, []);
        }

        // A choice in a linked worktree replaces the choice for its repository, and outlives the worktree.
        var folder = ProjectFolders.Normalize(request.Folder) ?? throw JsonRpcException.BadParams("Invalid 'folder': expected an absolute path.");
        if (GitRepository.Find(folder) is { } repository)
        {
            folder = repository.Map(folder, repository.MainRoot);
        }

        return new(request.Name, folder, ProjectBindings.Scan(folder));
    }

    private async Task<string> FindPeerAsync(string idOrName, CancellationToken cancellationToken)
    {
        if (PeerId.TryParse(idOrName, out var peer))
        {
            return peer.ToString();
        }

        var circles = (await AskAsync<CircleList>(new CircleCommands.List(), cancellationToken)).Circles;
        var named = circles.SelectMany(circle => circle.Members).Where(m => m.DisplayName == idOrName || m.DisplayName.Split('#')[0] == idOrName);
        return named.Select(m => m.PeerId).Distinct().ToList() switch
        {
            [var only] => only,
            [] => throw JsonRpcException.BadParams($"'{idOrName}' is neither a peer ID nor a member's display name. Call circle.members to list the members."),
            var all => throw JsonRpcException.BadParams($"{all.Count} members are named '{idOrName}'. Pass a peer ID: {string.Join(", ", all)}."),
        };
    }

    private Dto.Circle ToApi(CircleView circle)
    {
        var self = circle.Members.FirstOrDefault(member => directory.GetRelation(member.PeerId) == PeerRelation.Self);
        return new Dto.Circle(
            circle.Name,
            self is null ? "removed" : GetName(self.Role),
            circle.Members.Count,
            circle.IsDefault,
            circle.SharesResults,
            circle.Folders,
            circle.IsReviewed,
            circle.Records,
            [.. circle.Problems.Select(problem => $"{problem.Problem} {problem.Remedy}")]
        );
    }

    private Dto.CircleMember ToApi(CircleMemberView member) =>
        new(
            member.PeerId,
            member.DisplayName,
            GetName(member.Role),
            directory.GetRelation(member.PeerId) switch
            {
                PeerRelation.Self => "this peer",
                PeerRelation.Blocked => "blocked",
                _ => network.ConnectedPeers.Concat(network.LimitedPeers).Contains(PeerId.Parse(member.PeerId)) ? "online" : "offline",
            },
            member.Person,
            member.Version,
            member.LastSync,
            member.ExpiresAt
        );

    private static string GetName(CircleRole role) => role.ToString().ToLowerInvariant();
}
