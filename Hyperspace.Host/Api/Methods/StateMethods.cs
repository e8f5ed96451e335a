using System.Security.Cryptography;
using System.Text;
using Akka.Actor;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Recursive;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.State;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Host.Api.JsonRpc;
using Dto = Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Methods;

/// <summary>Implements the <c>state.*</c> and <c>guard.*</c> API methods.</summary>
internal sealed class StateMethods(PeerActors actors, PeerTasks tasks, TaskResumer resumer, IPeerDirectory directory, PeerOptions options, ActorSystem system)
    : IApiMethods
{
    public IEnumerable<ApiMethod> All() =>
        [
            ApiMethod.Create(async (Dto.StateBegin request, CancellationToken ct) => ApiResults.From(await BeginAsync(request, ct))),
            ApiMethod.Create((Dto.StateGet request, CancellationToken ct) => GetAsync(request, ct)),
            ApiMethod.Create((Dto.StateList request, CancellationToken ct) => ListAsync(request.Limit, request.Before, ct)),
            ApiMethod.Create(async (Dto.StateEnd request, CancellationToken ct) => await ToApiAsync(await EndAsync(request, ct), readsTasks: true, ct)),
            ApiMethod.Create(async (Dto.StateCancel request, CancellationToken ct) => await ToApiAsync(await CancelAsync(request, ct), readsTasks: true, ct)),
            ApiMethod.Create(async (Dto.StateResume request, CancellationToken ct) => await ToApiAsync(await ResumeAsync(request, ct), readsTasks: true, ct)),
            ApiMethod.Create((Dto.GuardCheck request, CancellationToken ct) => CheckAsync(request, ct)),
        ];

    private async Task<Dto.Session> ToApiAsync(SessionView session, bool readsTasks, CancellationToken ct)
    {
        if (readsTasks && session.Trace.Any(step => step.Kind == StepKinds.Task))
        {
            session = await tasks.AddTextAsync(session, ct);
        }

        return ApiResults.From(session);
    }

    private async Task<Dto.Session> GetAsync(Dto.StateGet request, CancellationToken ct)
    {
        var get = new SessionCommands.Get(new SessionId(request.SessionId), request.From, WithTotals: request.WithOutlay);
        var session = await actors.AskAsync<ActorKeys.Sessions, SessionView>(get, cancellationToken: ct);
        return await ToApiAsync(session, request.TaskText, ct) with { Outlay = session.Outlay?.ToDecimal() };
    }

    private Task<SessionView> BeginAsync(Dto.StateBegin request, CancellationToken ct)
    {
        var max = request.Budget.ToLimit(null);
        var id = request.IdempotencyKey is { } key ? new SessionId(DeriveSessionId(actors.Scope.Partition + key)) : system.NewSessionId();
        var begin = new SessionCommands.Begin(id, request.AgentId, max, request.Context.ToText())
        {
            MaxTokens = request.MaxTokens,
            SharedBudget = RequestScope.Caller.SharedBudget,
        };
        return actors.AskAsync<ActorKeys.Sessions, SessionView>(begin, cancellationToken: ct);
    }

    private async Task<IReadOnlyList<Dto.ListedSession>> ListAsync(int limit, string? before, CancellationToken ct)
    {
        var scope = actors.Scope;
        var isShared = directory.HasOtherScopes();
        var listed = await Task.Run(() => SessionList.GetNewest(options, owner => owner is { } known ? scope.Includes(known) : !isShared, limit, before), ct);
        var summaries = await Task.WhenAll(ApiResults.Require(listed).Select(async session => session.Summary ?? await AskActorAsync(session.Id)));
        return ApiResults.MapAll(summaries, ToListedSession);

        async Task<SessionSummary> AskActorAsync(SessionId id) =>
            SessionSummary.From(await actors.AskAsync<ActorKeys.Sessions, SessionView>(new SessionCommands.Get(id, -1), null, ct, ProjectScope.Unrestricted));
    }

    private Task<SessionView> EndAsync(Dto.StateEnd request, CancellationToken ct)
    {
        var end = new SessionCommands.End(new SessionId(request.SessionId), request.Result.ToText(), request.From);
        return actors.AskAsync<ActorKeys.Sessions, SessionView>(end, cancellationToken: ct);
    }

    private Task<SessionView> CancelAsync(Dto.StateCancel request, CancellationToken ct) =>
        actors.AskTasksAsync<SessionView>(new TaskCommands.CancelSession(new(request.SessionId), request.From), PeerTasks.MaxWait, ct);

    private async Task<SessionView> ResumeAsync(Dto.StateResume request, CancellationToken ct)
    {
        await resumer.ResumeSessionAsync(request, ct);
        return await actors.GetStepsAsync(request.SessionId, request.From, ct);
    }

    private async Task<Dto.GuardVerdict> CheckAsync(Dto.GuardCheck request, CancellationToken ct)
    {
        var session = await actors.GetSessionAsync(request.SessionId, ct);
        var check = new SessionCommands.Check(new SessionId(request.SessionId), request.Operation, request.EstimatedCost.ToAmount(session.Budget.Max.Currency));
        var verdict = await actors.AskAsync<ActorKeys.Sessions, GuardVerdict>(check, cancellationToken: ct);
        return new Dto.GuardVerdict(verdict.Allowed, verdict.Code, verdict.Reason, verdict.Remaining.ToDecimal());
    }

    private static Dto.ListedSession ToListedSession(SessionSummary session) =>
        new(
            session.Id.Value,
            session.AgentId,
            session.EndedAt is null ? "active" : "ended",
            ApiResults.From(session.Budget),
            session.StartedAt,
            session.EndedAt,
            session.StepCount,
            session.LastUsedAt,
            ApiResults.From(session.Tasks)
        );

    /// <summary>Derives a session id from the idempotency key that the session was started with.</summary>
    public static string DeriveSessionId(string idempotencyKey) =>
        "ses_" + Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(idempotencyKey)).AsSpan(0, 16));
}

/// <summary>Extension methods that read a session for an API method.</summary>
internal static class SessionQueries
{
    /// <summary>Returns a session's current state, without its trace.</summary>
    public static Task<SessionView> GetSessionAsync(this PeerActors actors, string sessionId, CancellationToken cancellationToken) =>
        actors.GetStepsAsync(sessionId, SessionCommands.NoSteps, cancellationToken);

    /// <summary>Returns a session with its steps from an index on.</summary>
    public static Task<SessionView> GetStepsAsync(this PeerActors actors, string sessionId, int from, CancellationToken cancellationToken) =>
        actors.AskAsync<ActorKeys.Sessions, SessionView>(new SessionCommands.Get(new SessionId(sessionId), from), cancellationToken: cancellationToken);

    /// <summary>Returns a session with its <see cref="SessionView.Totals"/>.</summary>
    public static Task<SessionView> GetTotalsAsync(this PeerActors actors, string sessionId, CancellationToken cancellationToken)
    {
        var get = new SessionCommands.Get(new SessionId(sessionId), SessionCommands.NoSteps, WithTotals: true);
        return actors.AskAsync<ActorKeys.Sessions, SessionView>(get, cancellationToken: cancellationToken);
    }
}
