using FsCheck;
using FsCheck.Fluent;
using FsCheck.Xunit;
using Hyperspace.Actors.Guard;
using Hyperspace.Actors.State;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.State;
using static Hyperspace.Tests.State.Sessions;

namespace Hyperspace.Tests.State;

public class SessionStateTests
{
    [Property(Arbitrary = [typeof(Commands)], MaxTest = 500)]
    public void Spent_and_reserved_amounts_stay_within_the_budget_for_any_command_sequence(Step[] steps)
    {
        var model = new Model(100);
        var session = new Session();
        foreach (var step in steps)
        {
            var expected = model.Do(step);
            var decision = session.Execute(CommandOf(step), TimeSpan.FromMilliseconds(step.Milliseconds));
            Assert.Equal(expected, decision.Refusal?.Code);
            if (session.State is { } state)
            {
                Assert.True(state.Spent + state.Reserved <= state.Begun.Max);
                Assert.Equal(model.Spent, state.Spent.MicroUnits);
                Assert.Equal(model.Reserved, state.Reserved.MicroUnits);
                Assert.Equal(state.Spent.MicroUnits, state.Trace.Steps.Aggregate(0UL, (sum, s) => sum + s.Cost.MicroUnits));
                Assert.Equal(Enumerable.Range(0, state.Trace.Count), state.Trace.Steps.Select(s => s.Index));
                var view = state.View(withTrace: true).Budget;
                Assert.Equal(view.Max, view.Spent + view.Reserved + view.Remaining);
            }
        }
    }

    [Property(Arbitrary = [typeof(Commands)], MaxTest = 200)]
    public void Replaying_the_journal_or_loading_a_snapshot_gives_the_same_state(Step[] steps)
    {
        var session = new Session();
        foreach (var step in steps)
            session.Execute(CommandOf(step), TimeSpan.FromMilliseconds(step.Milliseconds));
        if (session.State is null)
            return;

        var format = SessionJournal.Format;
        var replayed = session
            .Events.Select(e => (ISessionEvent)format.FromBytes(format.GetManifest(e), format.ToBytes(e)))
            .Aggregate((SessionState?)null, SessionState.Apply)!;
        var restored = (SessionState)format.FromBytes("session-snapshot:1", format.ToBytes(session.State));
        foreach (var other in new[] { replayed, restored })
        {
            Assert.Equal(format.ToBytes(session.State), format.ToBytes(other));
            Assert.Equal(session.State.Spent, other.Spent);
            Assert.Equal(session.State.Reserved, other.Reserved);
            Assert.Equal(session.State.Trace.TextBytes, other.Trace.TextBytes);
            Assert.Equal(session.State.Trace.Steps, other.Trace.Steps);
        }
    }

    [Property(Arbitrary = [typeof(Commands)], MaxTest = 300)]
    public void Repeating_an_executed_command_is_a_no_op(Step[] steps)
    {
        var session = new Session();
        foreach (var step in steps)
        {
            var command = CommandOf(step);
            if (session.Execute(command, TimeSpan.FromMilliseconds(step.Milliseconds)).Event is null)
                continue;
            var again = session.Execute(command, TimeSpan.Zero);
            Assert.Null(again.Event);
            Assert.Null(again.Refusal);
        }
    }

    [Fact]
    public void Session_is_not_found_before_it_begins()
    {
        foreach (
            var command in new ISessionMessage[]
            {
                Reserve("r", 1),
                new SessionCommands.Commit(Id, "r", Micro(1), Work()),
                new SessionCommands.Release(Id, "r", Work()),
                new SessionCommands.Check(Id, "a", Micro(1)),
                new SessionCommands.End(Id, null),
                new SessionCommands.Get(Id),
            }
        )
        {
            Assert.Equal(ErrorCodes.SessionNotFound, new Session().Execute(command).Refusal?.Code);
        }
    }

    [Fact]
    public void Repeated_begin_with_different_terms_is_a_conflict()
    {
        var session = Begun(100);
        Assert.Equal(default, session.Execute(new SessionCommands.Begin(Id, "agent", Micro(100), "{}")));
        Assert.Equal(ErrorCodes.Conflict, session.Execute(new SessionCommands.Begin(Id, "agent", Micro(99), "{}")).Refusal?.Code);
        Assert.Equal(ErrorCodes.Conflict, session.Execute(new SessionCommands.Begin(Id, "other", Micro(100), "{}")).Refusal?.Code);
        Assert.Equal(ErrorCodes.Conflict, session.Execute(new SessionCommands.Begin(Id, "agent", Micro(100), null)).Refusal?.Code);
    }

    [Fact]
    public void Ended_session_rejects_new_reservations_but_settles_open_ones()
    {
        var session = Begun(100);
        session.Execute(Reserve("r", 60));
        session.Execute(Reserve("s", 10));
        session.Execute(new SessionCommands.End(Id, "first"));
        session.Execute(new SessionCommands.End(Id, "second"));
        Assert.Equal("first", session.State!.View(false).Result);
        Assert.Equal(ErrorCodes.SessionEnded, session.Execute(Reserve("t", 1)).Refusal?.Code);
        Assert.Null(session.Execute(new SessionCommands.Commit(Id, "r", Micro(50), Work())).Refusal);
        Assert.Null(session.Execute(new SessionCommands.Release(Id, "s", Work())).Refusal);
        Assert.Equal(new BudgetView(Micro(100), Micro(50), Micro(0), Micro(50)), session.State!.View(false).Budget);
    }

    [Fact]
    public void Cost_above_the_reservation_is_rejected_and_changes_nothing()
    {
        var session = Begun(100);
        session.Execute(Reserve("r", 10));
        Assert.Equal(ErrorCodes.BudgetExceeded, session.Execute(new SessionCommands.Commit(Id, "r", Micro(11), Work())).Refusal?.Code);
        Assert.Equal(Micro(10), session.State!.Reserved);
        Assert.Equal(
            ErrorCodes.InvalidAmount,
            session.Execute(new SessionCommands.Commit(Id, "r", new Amount(1, Currency.Parse("EUR")), Work())).Refusal?.Code
        );
        Assert.Equal(ErrorCodes.Conflict, session.Execute(new SessionCommands.Commit(Id, "unknown", Micro(1), Work())).Refusal?.Code);
    }

    [Fact]
    public void Late_refund_is_returned_to_the_budget_exactly_once()
    {
        var session = Begun(100);
        foreach (var (reservation, channel) in new[] { ("a", "c"), ("b", "c"), ("free", null) })
        {
            session.Execute(new SessionCommands.Reserve(Id, reservation, Micro(10), "peer/tool", channel));
            session.Execute(new SessionCommands.Commit(Id, reservation, Micro(10), Work(ok: false, error: "TIMEOUT.")) { MayBeRefunded = true });
        }

        var state = (SessionState)SessionJournal.Format.FromBytes("session-snapshot:1", SessionJournal.Format.ToBytes(session.State!));
        var back = new PaymentStatus("a", PaymentOutcome.Accepted, Micro(0)) { Refunded = Micro(10) };
        Assert.Null(state.DecideRefund(back with { MayBeRefunded = true, Refunded = Micro(0) }));
        Assert.All(
            [
                back with
                {
                    RequestId = "free",
                },
                back with
                {
                    RequestId = "never",
                },
                back with
                {
                    Refunded = Micro(11),
                },
                back with
                {
                    Refunded = new Amount(1, Currency.Parse("EUR")),
                },
            ],
            wrong => Assert.Null(state.DecideRefund(wrong))
        );
        state = SessionState.Apply(state, state.DecideRefund(back)!);
        Assert.Equal((Micro(20), Micro(80)), (state.Spent, state.Remaining));
        Assert.Equal((Micro(0), "TIMEOUT. The amount of 0.00001 USDC was refunded."), (state.Trace[0].Cost, state.Trace[0].Error));
        Assert.Null(state.DecideRefund(back));

        state = SessionState.Apply(state, state.DecideRefund(back with { RequestId = "b", Refunded = Micro(0) })!);
        Assert.Equal((Micro(20), true), (state.Spent, state.Refundable.IsEmpty));
    }

    [Fact]
    public void Amount_in_another_currency_or_above_the_maximum_is_rejected()
    {
        var session = Begun(100);
        Assert.Equal(
            ErrorCodes.InvalidAmount,
            session.Execute(new SessionCommands.Reserve(Id, "r", new Amount(1, Currency.Parse("EUR")), "a", null)).Refusal?.Code
        );
        Assert.Equal(ErrorCodes.BudgetExceeded, session.Execute(Reserve("r", ulong.MaxValue)).Refusal?.Code);
        Assert.Equal(
            ErrorCodes.InvalidAmount,
            new Session().Execute(new SessionCommands.Begin(Id, null, new Amount(ulong.MaxValue, Currency.Usdc), null)).Refusal?.Code
        );
    }

    [Fact]
    public void Free_operation_is_reserved_and_traced()
    {
        var session = Begun(0);
        Assert.Null(session.Execute(Reserve("r", 0)).Refusal);
        session.Execute(new SessionCommands.Commit(Id, "r", Micro(0), Work()));
        Assert.Single(session.State!.Trace.Steps);
    }

    [Fact]
    public void Free_operation_is_allowed_in_a_session_of_any_currency()
    {
        var (session, free) = (new Session(), Micro(0));
        session.Execute(new SessionCommands.Begin(Id, null, new Amount(5, Currency.Parse("EURC")), null));
        Assert.True(session.Check("a", 0).Allowed);
        Assert.Null(session.Execute(new SessionCommands.Reserve(Id, "r", free, "a", null)).Refusal);
        Assert.Null(session.Execute(new SessionCommands.Commit(Id, "r", free, Work())).Refusal);
        Assert.Equal(new Amount(5, Currency.Parse("EURC")), session.State!.Remaining);
    }

    [Fact]
    public void Long_trace_text_is_truncated_at_a_character_boundary_with_a_notice()
    {
        var session = Begun(100);
        session.Execute(Reserve("r", 0));
        session.Execute(
            new SessionCommands.Commit(Id, "r", Micro(0), Work() with { Input = string.Concat(Enumerable.Repeat("🙂", 10_000)), Output = "short" })
        );
        var step = session.State!.Trace[0];
        Assert.InRange(TraceText.GetByteCount(step.Input), 16_000, SessionLimits.MaxStepTextBytes);
        Assert.StartsWith("🙂🙂", step.Input, StringComparison.Ordinal);
        Assert.EndsWith("of 40000 bytes]", step.Input, StringComparison.Ordinal);
        Assert.DoesNotContain('\uFFFD', step.Input!);
        Assert.Equal("short", step.Output);
    }

    [Fact]
    public void Open_reservations_and_contexts_are_bounded()
    {
        Assert.Equal(ErrorCodes.TooLarge, new Session().Execute(new SessionCommands.Begin(Id, null, Micro(1), new string('x', 65_537))).Refusal?.Code);
        var session = Begun(100, new GuardPolicy { MaxOperationsPerSecond = int.MaxValue });
        Assert.Equal(ErrorCodes.TooLarge, session.Execute(new SessionCommands.End(Id, new string('x', 65_537))).Refusal?.Code);
        Assert.Equal(ErrorCodes.InvalidParams, session.Execute(Reserve(new string('x', 257), 0)).Refusal?.Code);

        for (var i = 0; i < SessionLimits.MaxOpenReservations; i++)
            session.Execute(Reserve($"r{i}", 0));
        Assert.Equal(ErrorCodes.RateLimited, session.Execute(Reserve("one more", 0)).Refusal?.Code);
    }

    [Fact]
    public void Check_predicts_the_outcome_of_a_reservation_without_changing_state()
    {
        var session = Begun(100, new GuardPolicy { Deny = ["rm*"] });
        session.Execute(Reserve("r", 60));
        var before = session.State;
        Assert.Equal(new GuardVerdict(true, null, null, Micro(40)), session.Check("a", 40));
        Assert.Equal((false, ErrorCodes.BudgetExceeded), (session.Check("a", 41).Allowed, session.Check("a", 41).Code));
        Assert.Equal(ErrorCodes.OperationDenied, session.Check("rm -r", 0).Code);
        Assert.Same(before, session.State);
        session.Execute(new SessionCommands.End(Id, null));
        Assert.Equal(ErrorCodes.SessionEnded, session.Check("a", 0).Code);
    }

    /// <summary>A random command: its kind, its reservation, its amount and the delay before it.</summary>
    public sealed record Step(int Kind, int Reservation, int Amount, int Milliseconds);

    public static class Commands
    {
        public static Arbitrary<Step[]> Steps() =>
            (
                from kind in Gen.Frequency(
                    (1, Gen.Constant(0)),
                    (10, Gen.Constant(1)),
                    (8, Gen.Constant(2)),
                    (4, Gen.Constant(3)),
                    (1, Gen.Constant(4)),
                    (2, Gen.Constant(5))
                )
                from reservation in Gen.Choose(0, 9)
                from amount in Gen.Choose(0, 45)
                from milliseconds in Gen.Choose(0, 700)
                select new Step(kind, reservation, amount, milliseconds)
            )
                .ArrayOf()
                .Select(steps => steps.Prepend(new Step(0, 0, 0, 0)).ToArray())
                .ToArbitrary();
    }

    private static ISessionMessage CommandOf(Step step) =>
        step.Kind switch
        {
            0 => new SessionCommands.Begin(Id, "agent", Micro(100), "{}"),
            1 => Reserve($"r{step.Reservation}", (ulong)step.Amount),
            2 => new SessionCommands.Commit(Id, $"r{step.Reservation}", Micro((ulong)step.Amount), Work()),
            3 => new SessionCommands.Release(Id, $"r{step.Reservation}", Work()),
            4 => new SessionCommands.End(Id, $"{step.Amount}"),
            _ => new SessionCommands.Get(Id),
        };

    /// <summary>A minimal reference model of the session's budget rules.</summary>
    private sealed class Model(ulong max)
    {
        private readonly Dictionary<int, ulong> _open = [];
        private readonly Dictionary<int, ulong> _settled = [];
        private bool _ended;

        public ulong Spent => _settled.Values.Aggregate(0UL, (a, b) => a + b);

        public ulong Reserved => _open.Values.Aggregate(0UL, (a, b) => a + b);

        public string? Do(Step step)
        {
            var (id, amount) = (step.Reservation, (ulong)step.Amount);
            switch (step.Kind)
            {
                case 1 when _open.TryGetValue(id, out var same):
                    return same == amount ? null : ErrorCodes.Conflict;
                case 1 when _settled.ContainsKey(id):
                    return ErrorCodes.Conflict;
                case 1 when _ended:
                    return ErrorCodes.SessionEnded;
                case 1 when Spent + Reserved + amount > max:
                    return ErrorCodes.BudgetExceeded;
                case 1:
                    _open.Add(id, amount);
                    return null;
                case 2 or 3 when _settled.ContainsKey(id):
                    return null;
                case 2 or 3 when !_open.ContainsKey(id):
                    return ErrorCodes.Conflict;
                case 2 when amount > _open[id]:
                    return ErrorCodes.BudgetExceeded;
                case 2 or 3:
                    _open.Remove(id);
                    _settled.Add(id, step.Kind == 2 ? amount : 0);
                    return null;
                case 4:
                    _ended = true;
                    return null;
                default:
                    return null;
            }
        }
    }
}
