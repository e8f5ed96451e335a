using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Matrix;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Tools.Invocation;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Matrix;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Actors.Recursive.Common;

/// <summary>The peer services that tasks depend on.</summary>
internal sealed record TaskServices(
    IReadOnlyActorRegistry Registry,
    IPeerDirectory Directory,
    TimeProvider Time,
    OutcomeLog Outcomes,
    SessionCancellations Cancellations
)
{
    private static readonly TimeSpan SessionAskTimeout = TimeSpan.FromSeconds(20);
    private static readonly TimeSpan SearchTimeout = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan RetryDelay = TimeSpan.FromSeconds(1);

    /// <summary>Sends a request to a registered actor and returns its reply. A timeout is returned as a refusal.</summary>
    public async Task<Reply<TReply>> AskAsync<TKey, TReply>(object message, TimeSpan timeout)
        where TReply : class
    {
        if (!Registry.TryGet<TKey>(out var actor))
        {
            return new Refusal(ErrorCodes.Internal, $"The {typeof(TKey).Name} component is not running on this peer.");
        }

        try
        {
            return await actor.AskEntityAsync<TReply>(message, timeout).ConfigureAwait(false);
        }
        catch (AskTimeoutException)
        {
            return new Refusal(ErrorCodes.Timeout, $"The {message.GetType().Name} request timed out after {timeout.TotalSeconds:0} seconds.");
        }
    }

    /// <summary>Sends an idempotent request that a task cannot proceed without, and repeats it after each timeout.</summary>
    public async Task<Reply<TReply>> AskUntilAnsweredAsync<TKey, TReply>(object message, TimeSpan? timeout = null)
        where TReply : class
    {
        var started = Time.GetTimestamp();
        while (true)
        {
            var reply = await AskAsync<TKey, TReply>(message, timeout ?? SessionAskTimeout).ConfigureAwait(false);
            if (reply.Refusal?.Code != ErrorCodes.Timeout || Time.GetElapsedTime(started) >= TaskLimits.StandstillTimeout)
            {
                return reply;
            }

            await Task.Delay(RetryDelay, Time).ConfigureAwait(false);
        }
    }

    /// <summary>Returns the capabilities that match a task's text, best first. The text does not leave this machine.</summary>
    public async Task<Reply<MatrixHits>> RankAsync(string text, IEnumerable<string> capabilityIds, ProjectScope scope)
    {
        var query = Truncation.ToBytes(text.Trim(), MatrixRecords.MaxQueryLength);
        var search = new MatrixCommands.Search(query, [], MatrixValidation.MaxLimit) { Among = [.. capabilityIds], Scope = scope };
        if (query.Length == 0)
        {
            return new MatrixHits([]);
        }

        return await AskUntilAnsweredAsync<ActorKeys.Matrix, MatrixHits>(search, SearchTimeout).ConfigureAwait(false);
    }

    /// <summary>Returns the status of the handler that works in a session. A handler whose status is unavailable counts as running.</summary>
    public async Task<HandlerStatus> GetHandlerStatusAsync(SessionId session)
    {
        var get = new SessionCommands.Get(session.GetRoot(), SessionCommands.NoSteps) { Scope = ProjectScope.Unrestricted };
        var root = await AskSessionAsync<SessionView>(get).ConfigureAwait(false);
        if (root.Value?.IsCanceled ?? Cancellations.Contains(session))
        {
            return HandlerStatus.Canceled;
        }

        // A local task keeps running in a session that has ended.
        if (TaskCommands.FindOwner(session) is { } owner)
        {
            var account = await AskAsync<ActorKeys.Tasks, TaskMessages.Account>(new TaskMessages.GetAccount(owner), SessionAskTimeout).ConfigureAwait(false);
            return account.Value?.Handlers ?? HandlerStatus.Running;
        }

        return root is { Value.Status: SessionStatus.Ended } or { Refusal.Code: ErrorCodes.SessionNotFound } ? HandlerStatus.Ended : HandlerStatus.Running;
    }

    /// <summary>Sends a request to a session and returns its reply.</summary>
    public Task<Reply<TReply>> AskSessionAsync<TReply>(ISessionMessage message)
        where TReply : class => AskAsync<ActorKeys.Sessions, TReply>(message, SessionAskTimeout);
}
