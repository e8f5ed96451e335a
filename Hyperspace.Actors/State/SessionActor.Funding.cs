using Akka.Actor;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.State;

namespace Hyperspace.Actors.State;

/// <content>
/// Draws a task's budget from the parent session. A command without cover waits for the next draw, and later commands wait behind it to keep their order.
/// </content>
internal sealed partial class SessionActor
{
    private static readonly TimeSpan DrawTimeout = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan DrawRetryDelay = TimeSpan.FromSeconds(1);

    private readonly Queue<(ISessionMessage Command, IActorRef Caller)> _unfunded = new();
    private SessionFunding _funding = SessionFunding.Initial;
    private SessionCommands.Draw? _draw;
    private IActorRef? _dequeuedCaller;

    private IActorRef Caller => _dequeuedCaller ?? Sender;

    private void ExecuteWhenFunded(ISessionMessage command)
    {
        // Another tenant's command must not hold a part of the budget, even briefly.
        if (CheckScope(command) is { } refusal)
            Reply(refusal);
        else if (_unfunded.Count == 0 && _funding.Covers(_state, command))
            OnCommand(command);
        else
            _unfunded.Enqueue((command, Sender));
        DrawIfNeeded();
    }

    private void DrawIfNeeded()
    {
        if (_draw is not null || (_unfunded.Count == 0 && !_funding.IsOutdated(_state)))
            return;
        (_funding, var draw) = _funding.Request(_state!, _unfunded.Select(waiting => waiting.Command));
        _draw = draw;
        var commands = _unfunded.Count;
        _commits.Defer(() =>
            _registry
                .Get<ActorKeys.Sessions>()
                .AskEntityAsync<Drawn>(draw, DrawTimeout)
                .PipeTo(Self, success: reply => new DrawCompleted(draw, commands, reply), failure: e => new DrawCompleted(draw, commands, Unanswered(e)))
        );

        static Refusal Unanswered(Exception e) => new(ErrorCodes.Timeout, $"The paying session did not respond, and nothing was paid. Retry. {e.Message}");
    }

    private void OnDrawCompleted(DrawCompleted done)
    {
        // A reply to a request from before a restart may be outdated.
        if (!ReferenceEquals(done.Request, _draw))
            return;
        _draw = null;
        if (done.Reply.Value is { } drawn)
            _funding = _funding.OnDrawn(drawn);
        else if (done.Reply.Refusal is { Code: not (ErrorCodes.SessionEnded or ErrorCodes.SessionNotFound) })
            Timers.StartSingleTimer(typeof(RetryDraw), new RetryDraw(), DrawRetryDelay);
        for (var i = 0; _unfunded.TryPeek(out var next); i++)
        {
            var isCovered = _funding.Covers(_state, next.Command);
            if (!isCovered && i >= done.Commands)
                break;
            _dequeuedCaller = _unfunded.Dequeue().Caller;

            // Outside costs were already paid, so they count in any case.
            if (!isCovered && done.Reply.Refusal is { } refusal && next.Command is not SessionCommands.ReportUsage)
                Reply(refusal);
            else
                OnCommand(next.Command);
        }

        _dequeuedCaller = null;
        DrawIfNeeded();
    }

    // After a failed draw, the parent may hold more than this session uses.
    private void OnRetryDraw()
    {
        if (_draw is not null)
            return;
        _funding = _funding with { Expected = null };
        DrawIfNeeded();
    }

    private sealed record RetryDraw;

    private sealed record DrawCompleted(SessionCommands.Draw Request, int Commands, Reply<Drawn> Reply);
}
