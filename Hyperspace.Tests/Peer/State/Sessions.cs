using Hyperspace.Actors.Guard;
using Hyperspace.Actors.State;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.State;

namespace Hyperspace.Tests.State;

/// <summary>Helpers for session tests.</summary>
internal static class Sessions
{
    public static readonly SessionId Id = new("s-1");
    public static readonly DateTimeOffset Start = new(2026, 1, 2, 3, 4, 5, TimeSpan.Zero);

    public static Amount Micro(ulong micro) => Amount.MicroUsdc(micro);

    public static SessionCommands.Reserve Reserve(string reservation, ulong amount, string operation = "a", string? inputHash = null) =>
        new(Id, reservation, Micro(amount), operation, null, inputHash);

    public static TraceStep Work(bool ok = true, string? error = null) =>
        new(0, "tool", "a", Start, TimeSpan.FromMilliseconds(12), Micro(0), ok, error, "{\"q\":1}", ok ? "found" : null);

    public static Session Begun(ulong max, GuardPolicy? policy = null)
    {
        var session = new Session(policy);
        session.Execute(new SessionCommands.Begin(Id, "agent", Micro(max), "{}"));
        return session;
    }

    /// <summary>A session without an actor. It consists of the state, an in-memory journal and a clock that the test advances.</summary>
    public sealed class Session(GuardPolicy? policy = null)
    {
        private readonly GuardPolicy _policy = policy ?? new GuardPolicy();
        private DateTimeOffset _now = Start;

        public SessionState? State { get; private set; }

        public List<ISessionEvent> Events { get; } = [];

        public SessionDecision Execute(ISessionMessage command, TimeSpan? after = null)
        {
            _now += after ?? TimeSpan.Zero;
            var decision = SessionState.Decide(State, command, _policy, _now);
            if (decision.Event is { } evt)
            {
                Events.Add(evt);
                State = SessionState.Apply(State, evt);
            }

            return decision;
        }

        public GuardVerdict Check(string operation, ulong cost) => State!.Check(new SessionCommands.Check(Id, operation, Micro(cost)), _policy, _now);
    }
}
