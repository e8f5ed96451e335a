using Hyperspace.Actors.Guard;
using Hyperspace.Actors.State;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Wire;
using static Hyperspace.Tests.State.Sessions;

namespace Hyperspace.Tests.State;

public class LongSessionTests
{
    private const int Calls = SessionLimits.MaxSteps + 5;

    // The first steps are a private one, a lost one and a refundable one. The state has passed through a snapshot.
    private static readonly Lazy<SessionState> Full = new(() =>
    {
        var session = Begun(1_000_000, new GuardPolicy { MaxOperationsPerSecond = int.MaxValue });
        for (var i = 0; i < Calls; i++)
        {
            var step = Work(ok: i is not (1 or 2)) with { Kind = i == 0 ? StepKinds.Private : StepKinds.Tool };
            Assert.Null(session.Execute(Buy($"r{i}", $"k{i}")).Refusal);
            session.Execute(new SessionCommands.Commit(Id, $"r{i}", Micro(1), step) { Result = step.Ok ? new KeptAnswer() : null, MayBeRefunded = i == 2 });
        }

        return (SessionState)SessionJournal.Format.FromBytes("session-snapshot:1", SessionJournal.Format.ToBytes(session.State!));
    });

    [Fact]
    public void Full_trace_drops_its_oldest_steps_and_keeps_its_totals()
    {
        var view = Full.Value.View(withTrace: true);
        Assert.Equal((Calls, Micro(Calls), true), (view.StepCount, view.Budget.Spent, view.HasPrivateSteps));
        Assert.Equal(Enumerable.Range(5, SessionLimits.MaxSteps), view.Trace.Select(step => step.Index));
        Assert.Equal(Micro(Calls - 1), Full.Value.Trace.Totals[(StepKinds.Tool, "a")]);
        Assert.Equal(SessionLimits.MaxSteps + 2, Full.Value.IdempotentOperations.Count);
    }

    [Theory]
    [InlineData(Calls - 2, 2)]
    [InlineData(-3, 3)]
    [InlineData(int.MinValue, SessionLimits.MaxSteps)]
    [InlineData(SessionCommands.NoSteps, 0)]
    public void Trace_is_read_from_an_index(int from, int count) =>
        Assert.Equal(Enumerable.Range(Calls - count, count), Full.Value.Trace.From(from).Select(step => step.Index));

    [Fact]
    public void Dropped_step_is_never_charged_again()
    {
        Assert.Equal(ErrorCodes.AlreadyServed, Assert.IsType<Refusal>(Full.Value.GetRecallReply(new(Id, "k0", "a", "h"))).Code);
        Assert.Equal(ErrorCodes.Conflict, Decide(Buy("new", "k0")).Refusal?.Code);
        Assert.Equal(ErrorCodes.Conflict, Decide(Buy("r0", "new")).Refusal?.Code);
        Assert.Equal(SessionDecision.NoChange, Decide(new SessionCommands.Commit(Id, "r0", Micro(1), Work())));
        Assert.NotNull(Decide(Buy("new", "new")).Event);
    }

    [Fact]
    public void Dropped_step_still_gets_its_lost_result_or_its_refund()
    {
        Assert.Equal("r1", Assert.IsType<IdempotencyLookupResult>(Full.Value.GetRecallReply(new(Id, "k1", "a", "h"))).ReservationId);
        var state = SessionState.Apply(Full.Value, Decide(new SessionCommands.RestoreResult(Id, "k1", Work(), new KeptAnswer())).Event!);
        state = SessionState.Apply(state, state.DecideRefund(new PaymentStatus("r2", PaymentOutcome.Accepted, Micro(0)) { Refunded = Micro(1) })!);
        Assert.Equal((Micro(Calls - 1), Micro(Calls - 2)), (state.Spent, state.Trace.Totals[(StepKinds.Tool, "a")]));
        Assert.Empty(state.Trace.Unsettled);
        Assert.True(state.RetiredKeys.Contains("k1") && state.RetiredKeys.Contains("k2"));
    }

    [Fact]
    public void Full_trace_drops_its_oldest_text_and_keeps_the_last_result()
    {
        const string Recovered = TraceStep.RecoveredPrefix + "resultId 1]";
        var text = new string('x', 8_000);
        var trace = new SessionTrace().Add(Work() with { Output = $"{Recovered}\n{text}" });
        trace = Enumerable.Repeat(Work() with { Output = text }, 600).Aggregate(trace, (earlier, step) => earlier.Add(step));
        Assert.Equal((Recovered, TraceContent.Omitted, text), (trace[0].Output, trace[1].Output, trace[^1].Output));
        Assert.InRange(trace.Steps.Sum(TraceText.GetTextBytes), SessionLimits.MaxTraceTextBytes - 9_000, SessionLimits.MaxTraceTextBytes);
    }

    [Fact]
    public void Key_is_forgotten_only_after_both_a_full_generation_and_a_day()
    {
        var ids = Fill(Fill(UsedIds.Empty.Add("old", Start)).Add("next", Start));
        Assert.True(ids.Add("soon", Start.AddHours(23)).Contains("old"));
        var later = ids.Add("later", Start.AddDays(1)).Add("much later", Start.AddDays(9));
        Assert.Equal((false, true), (later.Contains("old"), later.Contains("next")));

        static UsedIds Fill(UsedIds ids) => ids with { Current = ids.Current with { Count = SessionLimits.MinRememberedIds } };
    }

    private static SessionCommands.Reserve Buy(string id, string key) => new(Id, id, Micro(1), "a", "channel", "h") { IdempotencyKey = key };

    private static SessionDecision Decide(ISessionMessage command) => SessionState.Decide(Full.Value, command, new GuardPolicy(), Start.AddHours(1));
}
