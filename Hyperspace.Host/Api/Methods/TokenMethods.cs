using System.Security.Cryptography;
using Hyperspace.Actors.Guard.Tokens;
using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Learning.Recording;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Microsoft.AspNetCore.Hosting.Server;
using Microsoft.AspNetCore.Hosting.Server.Features;
using Microsoft.AspNetCore.Http.Features;
using Dto = Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Methods;

/// <summary>Implements the <c>token.*</c> and <c>dashboard.link</c> API methods.</summary>
internal sealed class TokenMethods(
    ScopedTokens tokens,
    IPeerDirectory directory,
    IServer server,
    PeerOptions options,
    TaskTypeMethods learning,
    LessonInventory lessons,
    ReviewDesk desk
) : IApiMethods
{
    private const decimal DefaultLimitUsdc = 1;
    private const int LinkSuffixLength = 8;

    public IEnumerable<ApiMethod> All() =>
        [
            ApiMethod.Create((Dto.TokenCreate r, CancellationToken ct) => CreateAsync(r, ct)),
            ApiMethod.Create(async (Dto.TokenList _, CancellationToken _) => ApiResults.MapAll(await tokens.ListAsync(), token => ToApi(token))),
            ApiMethod.Create((Dto.TokenUpdate r, CancellationToken _) => UpdateAsync(r)),
            ApiMethod.Create((Dto.TokenRevoke r, CancellationToken ct) => RevokeAsync(r.Name, ct)),
            ApiMethod.Create((Dto.DashboardLink _, CancellationToken _) => CreateLinkAsync()),
        ];

    private static TokenScope ReadScope(Dto.TokenCreate request)
    {
        var scope = Enum.Parse<TokenScope>(request.Scope, ignoreCase: true);
        if (request.Limit is not null && scope is TokenScope.Metrics or TokenScope.Search or TokenScope.Review)
        {
            throw JsonRpcException.BadParams("A limit requires the scope 'agent', 'provider', 'remote' or 'models'. Other tokens cannot spend.");
        }

        return request.Remote && scope == TokenScope.Metrics
            ? throw JsonRpcException.BadParams("Metrics are served only on this machine. Omit --remote, or export them with OTLP.")
            : scope;
    }

    private static TokenGrant? ReadGrant(TokenScope scope, Dto.TokenCreate request)
    {
        var grant = new TokenGrant([.. (request.TaskTypes ?? []).Distinct()], [.. (request.Tools ?? []).Distinct()]);
        if (scope is not (TokenScope.Remote or TokenScope.Review) && grant is { TaskTypes: [], Tools: [] })
        {
            return null;
        }

        if (
            scope is TokenScope.Metrics or TokenScope.Search
            || (scope is TokenScope.Models or TokenScope.Review && !grant.Tools.All(TokenGrant.IsProviderObject))
        )
        {
            throw JsonRpcException.BadParams("Task types and tools require the scope 'agent', 'provider' or 'remote'.");
        }

        if (grant.TaskTypes.Count == 0)
        {
            throw JsonRpcException.BadParams(
                "A token that is remote, reviews or names tools needs a task type. Pass --task-type, such as --task-type support."
            );
        }

        return grant.TaskTypes.All(TaskTypes.IsTaskType) ? grant : throw JsonRpcException.FromRefusal(TaskTypes.CreateRefusal());
    }

    // The repository check applies neither to a circle's token nor to a program, which an agent could become with any token of these scopes.
    private static void RequireApproval(TokenScope scope, Audience? audience, TokenGrant? grant, bool isRemote)
    {
        var teaches = scope is TokenScope.Agent or TokenScope.Provider || grant is not null;
        var mayShare = teaches && (RequestScope.Caller.IsCodingAgent || audience is { IsPrivate: false });

        // A review link acts as a person.
        if (mayShare || scope == TokenScope.Review || (isRemote && RequestScope.Caller.IsCodingAgent))
        {
            RequestScope.Caller.RequirePerson();
        }
    }

    private async Task<Dto.TokenInfo> UpdateAsync(Dto.TokenUpdate request)
    {
        if (request is { Limit: null, ExpiresInSeconds: null, Audience: null })
        {
            throw JsonRpcException.BadParams("No change was given. Pass a limit (--limit), a lifetime (--expires) or a circle (--circle).");
        }

        Audience? circle = request.Audience is null ? null : directory.ResolveAudience(request.Audience);
        if (circle is { CircleId: null })
        {
            throw JsonRpcException.BadParams("A token can move only to a circle. Pass a circle's name, or create another token.");
        }

        if (await tokens.FindByNameAsync(request.Name) is { } known)
        {
            RequireApproval(known.Scope, circle ?? known.Audience, known.Grant, known.IsRemote || known.IsAkkaKey);
        }

        var lifetime = request.ExpiresInSeconds is { } seconds ? TimeSpan.FromSeconds(seconds) : (TimeSpan?)null;
        return await WarnAsync(ToApi(await tokens.UpdateAsync(request.Name, request.Limit?.ToAmount(Currency.Usdc), lifetime, circle)));
    }

    private async Task<Dto.TokenInfo> RevokeAsync(string name, CancellationToken cancellationToken)
    {
        var token = ToApi(await tokens.RevokeAsync(name));
        if (token.Scope != "review")
        {
            return token;
        }

        var own =
            from entry in await lessons.ListAsync(ProjectScope.Unrestricted, taskType: null, cancellationToken)
            where entry.Lesson is { IsGenerated: true, ReplacedBy: null } && directory.GetRelation(entry.Author) == PeerRelation.Self
            where entry.Lesson.Reviewer == name || desk.HasRated(name, entry.Lesson.Sources)
            select entry.Id;
        return token with { Lessons = [.. own] };
    }

    private async Task<Dto.CreatedToken> CreateAsync(Dto.TokenCreate request, CancellationToken cancellationToken)
    {
        var scope = ReadScope(request);
        var grant = ReadGrant(scope, request);
        var project = directory.GetRequestScope();

        // A remote agent has no project, and must keep its lessons when the peer's default circle changes.
        var isBound = scope is TokenScope.Remote or TokenScope.Review || project is { Kind: ScopeKind.Bound, Audience.Owner.Length: > 0 };
        Audience? bound = isBound ? project.Audience : null;
        var audience = request.Audience is null ? bound : directory.ResolveAudience(request.Audience);
        if (audience is { IsPublic: true })
        {
            throw JsonRpcException.BadParams("A token cannot be bound to the public. Pass a circle's name, or 'private'.");
        }

        RequireApproval(scope, audience, grant, request.Remote);

        // Private text of a circle's project belongs to that circle, which a private token must not read.
        if (audience is { IsPrivate: true } && !project.IsPrivateProject)
        {
            audience = Audience.Private;
        }

        if (scope == TokenScope.Provider && audience == Audience.Private)
        {
            throw JsonRpcException.BadParams("A provider's private offers would receive the tasks of every circle. Pass a circle's name.");
        }

        if (grant is null && scope is not (TokenScope.Metrics or TokenScope.Search))
        {
            await RequireUnusedAsync(request.Name, cancellationToken);
        }

        var limit = (request.Limit ?? DefaultLimitUsdc).ToAmount(Currency.Usdc);
        var lifetime = TimeSpan.FromSeconds(request.ExpiresInSeconds);
        var (token, secret) = await tokens.CreateAsync(request.Name, scope, lifetime, limit, audience, grant, request.Remote);
        var created = await WarnAsync(ToApi(token));
        var warning = tokens.FindSuccessionWarning(token.Value!);
        return new(warning is null ? created : created with { Warnings = [.. created.Warnings!, warning] }, secret);
    }

    // A name alone must not grant existing data.
    private async Task RequireUnusedAsync(string name, CancellationToken cancellationToken)
    {
        var taskType = ScopedToken.GetDefaultTaskType(name);
        if (await FindSharingAsync(name, [taskType]) is not [] || await learning.HasDataAsync(taskType, cancellationToken))
        {
            throw JsonRpcException.BadParams(
                $"The task type '{taskType}' is in use, and the token would get it by its name. Choose another name, or grant it with --task-type {taskType}."
            );
        }
    }

    private async Task<List<string>> FindSharingAsync(string name, IEnumerable<string> taskTypes) =>
        [.. from other in await tokens.ListAsync(taskTypes) where other.Name != name select other.Name];

    private async Task<Dto.TokenInfo> WarnAsync(Dto.TokenInfo token)
    {
        List<string> warnings = [];
        var daily = (decimal)options.DailyLimitMicro / Amount.Scale;
        var remaining = token.Limit - token.Spent;
        var others = await tokens.SumRemainingAsync() - ((await tokens.FindByNameAsync(token.Name))?.Remaining.ToDecimal() ?? 0);
        if (remaining > Math.Max(0, (daily - others) / 2))
        {
            warnings.Add(
                $"The token may not reach its limit in one day: it can spend half of what other tenants leave of the peer's daily limit of {daily} USDC. "
                    + "To raise that, run 'hyperspace config set daily-limit USDC'."
            );
        }

        if (token.Scope == "review" && options.RemoteListener is null)
        {
            warnings.Add("The link opens only on the remote listener, which is off. Start the peer with --remote-listen.");
        }

        if (token is { Remote: true, Scope: not ("review" or "remote") } && options is { RemoteListener: null, Remote: null })
        {
            warnings.Add("No other machine can reach the peer yet. Start it with --remote-listen.");
        }

        if (await FindSharingAsync(token.Name, token.TaskTypes ?? []) is { Count: > 0 } sharing)
        {
            warnings.Add($"The token shares a task type, with its runs and lessons, with: {string.Join(", ", sharing)}.");
        }

        return token with
        {
            Warnings = warnings,
        };
    }

    private async Task<Dto.DashboardAddress> CreateLinkAsync()
    {
        // A dashboard session can approve.
        RequestScope.Caller.RequirePerson();
        var name = $"link-{RandomNumberGenerator.GetHexString(LinkSuffixLength, lowercase: true)}";
        var (link, code) = await tokens.CreateAsync(name, TokenScope.Link, DashboardLimits.CodeLifetime);
        var origin = server.Features.GetRequiredFeature<IServerAddressesFeature>().Addresses.First();
        return new Dto.DashboardAddress($"{origin}/#code={code}", ToApi(link).ExpiresAt!.Value);
    }

    private Dto.TokenInfo ToApi(Reply<ScopedToken> reply)
    {
        if (reply.Value is not { } token)
        {
            throw JsonRpcException.FromRefusal(reply.Refusal!);
        }

        return new Dto.TokenInfo(
            token.Name,
            ApiResults.FormatEnum(token.Scope),
            token.Audience is { } audience ? directory.GetAudienceName(audience) ?? audience.Value : null,
            token.CanSpend ? token.Limit.ToDecimal() : null,
            token.Spent.ToDecimal(),
            token.Reserved.ToDecimal(),
            token.ExpiresAt,
            (token.Scope == TokenScope.Models ? token.Grant : token.GetGrant())?.TaskTypes,
            token.Grant?.Tools,
            Remote: token.IsRemote || token.IsAkkaKey
        );
    }
}
