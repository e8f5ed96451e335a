using Hyperspace.Actors.Guard;
using Hyperspace.Contracts;
using Hyperspace.Contracts.State;
using static Hyperspace.Tests.State.Sessions;

namespace Hyperspace.Tests.Guard;

public class GuardPolicyTests
{
    [Theory]
    [InlineData("read", true)]
    [InlineData("peer/search", true)]
    [InlineData("peer/", true)]
    [InlineData("peer/delete", false)]
    [InlineData("reading", false)]
    [InlineData("", false)]
    public void Lists_match_exact_names_and_prefixes_and_deny_overrides_allow(string operation, bool allowed)
    {
        var policy = new GuardPolicy { Allow = ["read", "peer/*"], Deny = ["peer/delete"] };
        Assert.Equal(allowed ? null : ErrorCodes.OperationDenied, policy.Check(SessionRateLimitState.Empty, operation, null, Start)?.Code);
    }

    [Fact]
    public void Operations_above_the_per_second_limit_are_rate_limited()
    {
        var session = Begun(100, new GuardPolicy { MaxOperationsPerSecond = 3 });
        for (var i = 0; i < 3; i++)
            Assert.Null(session.Execute(Reserve($"r{i}", 1), TimeSpan.FromMilliseconds(100)).Refusal);
        Assert.Equal(ErrorCodes.RateLimited, session.Execute(Reserve("r3", 1)).Refusal?.Code);
        Assert.Equal(ErrorCodes.RateLimited, session.Check("a", 0).Code);
        Assert.Null(session.Execute(Reserve("r3", 1), TimeSpan.FromSeconds(1)).Refusal);
    }

    [Fact]
    public void Clock_moving_backward_starts_a_new_rate_window()
    {
        var state = SessionRateLimitState.Empty.RecordStart(Start).RecordStart(Start);
        Assert.Equal((2, 0), (state.GetOperationCount(Start), state.GetOperationCount(Start.AddHours(-1))));
        Assert.Equal(1, state.RecordStart(Start.AddHours(-1)).GetOperationCount(Start.AddHours(-1)));
    }

    [Fact]
    public void Repeatedly_failing_call_is_rejected_as_a_loop_until_another_call_succeeds()
    {
        var session = Begun(100, new GuardPolicy { MaxRepeatedFailures = 3 });
        for (var i = 0; i < 3; i++)
            Call(session, $"r{i}", "search", "h1", Work(ok: false, error: "TOOL_FAILED no such index"));
        Assert.Equal(ErrorCodes.LoopDetected, session.Execute(Reserve("r3", 0, "search", "h1")).Refusal?.Code);
        Assert.Null(session.Execute(Reserve("other input", 0, "search", "h2")).Refusal);
        Assert.Null(session.Execute(Reserve("other operation", 0, "fetch", "h1")).Refusal);
        Assert.Null(session.Execute(Reserve("not looked at", 0, "search")).Refusal);
        session.Execute(new SessionCommands.Commit(Id, "other input", Micro(0), Work()));
        Assert.Null(session.Execute(Reserve("again", 0, "search", "h1")).Refusal);
    }

    [Fact]
    public void Poll_that_was_rejected_as_a_loop_is_tried_again_after_a_pause()
    {
        var session = Begun(100, new GuardPolicy { MaxRepeatedFailures = 1 });
        var failed = Work(ok: false, error: "TOOL_FAILED down");
        Call(session, "first", "poll", "h", failed);
        Assert.Equal(ErrorCodes.LoopDetected, session.Execute(Reserve("early", 0, "poll", "h"), TimeSpan.FromSeconds(4)).Refusal?.Code);
        Call(session, "trial", "poll", "h", failed with { StartedAt = Start.AddSeconds(6) });
        Assert.Equal(ErrorCodes.LoopDetected, session.Execute(Reserve("early", 0, "poll", "h"), TimeSpan.FromSeconds(5)).Refusal?.Code);
        Call(session, "recovered", "poll", "h", Work());
        Call(session, "next", "poll", "h", Work());
    }

    [Theory]
    [InlineData("PEER_UNREACHABLE it is away")]
    [InlineData("TIMEOUT after 5 s")]
    [InlineData("PAYMENT_PENDING nobody knows")]
    public void Network_failures_do_not_trigger_loop_detection(string error)
    {
        var session = Begun(100, new GuardPolicy { MaxRepeatedFailures = 2 });
        for (var i = 0; i < 10; i++)
            Call(session, $"r{i}", "search", "h1", Work(ok: false, error: error));
    }

    private static void Call(Session session, string reservation, string operation, string inputHash, TraceStep step)
    {
        Assert.Null(session.Execute(Reserve(reservation, 0, operation, inputHash), TimeSpan.FromSeconds(1)).Refusal);
        Assert.Null(session.Execute(new SessionCommands.Release(Id, reservation, step)).Refusal);
    }
}
