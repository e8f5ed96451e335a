using FsCheck;
using FsCheck.Fluent;
using FsCheck.Xunit;
using Hyperspace.Actors.Guard;
using Hyperspace.Actors.State;
using Hyperspace.Contracts;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Wire;
using static Hyperspace.Tests.State.Sessions;

namespace Hyperspace.Tests.State;

/// <summary>Tests session operations that have an idempotency key.</summary>
public class SessionIdempotencyKeyTests
{
    private static readonly Arbitrary<Step[]> Steps = Gen.ArrayOf(
            from kind in Gen.Elements("reserve", "reserve", "commit", "commit, lost", "release", "release, may have run", "restore")
            from key in Gen.Elements("k", "l")
            from operation in Gen.Elements("a", "a", "b")
            select new Step(kind, key, operation)
        )
        .ToArbitrary();

    [ThoroughProperty(500)]
    public Property Key_allows_one_operation_at_a_time_and_returns_its_result_after_it_runs() => Prop.ForAll(Steps, steps =>
        {
            var session = Begun(1000);
            var known = new Dictionary<string, ExpectedOperation>();
            for (var i = 0; i < steps.Length; i++)
            {
                var (kind, key, operation) = steps[i];
                var (now, answer) = (known.GetValueOrDefault(key), Answer($"answer {i}"));
                var open = now is { IsOpen: true } ? now : null;
                switch (kind)
                {
                    case "reserve":
                        var reserve = new SessionCommands.Reserve(Id, $"r{i}", Micro(1), operation, null, "hash") { IdempotencyKey = key };
                        Assert.Equal(now is null ? null : ErrorCodes.Conflict, session.Execute(reserve).Refusal?.Code);
                        known[key] = now ?? new ExpectedOperation($"r{i}", operation, true, null);
                        break;
                    case "restore":
                        var restored = session.Execute(new SessionCommands.RestoreResult(Id, key, Work(), answer));
                        Assert.Equal(now is { IsOpen: false } ? null : ErrorCodes.Conflict, restored.Refusal?.Code);
                        known = now is { IsOpen: false } ? With(now with { Answer = now.Answer ?? answer }) : known;
                        break;
                    case var _ when open is null:
                        break;
                    case "release" or "release, may have run":
                        session.Execute(new SessionCommands.Release(Id, open.Reservation, Work(ok: false)) { MayHaveRun = kind != "release" });
                        known = kind == "release" ? known.Where(k => k.Key != key).ToDictionary() : With(open with { IsOpen = false });
                        break;
                    default:
                        session.Execute(new SessionCommands.Commit(Id, open.Reservation, Micro(1), Work()) { Result = kind == "commit" ? answer : null });
                        known = With(open with { IsOpen = false, Answer = kind == "commit" ? answer : null });
                        break;
                }

                foreach (var state in new[] { session.State!, Restored(session.State!), Replayed(session) })
                {
                    Check(state, known);
                }

                Dictionary<string, ExpectedOperation> With(ExpectedOperation changed) => new(known) { [key] = changed };
            }
        });

    [Fact]
    public void Oversized_and_oldest_results_are_dropped_but_every_key_is_retained()
    {
        var session = Begun(0, new GuardPolicy { MaxOperationsPerSecond = int.MaxValue });
        var text = new string('x', 100 * 1024);
        const int count = 30;
        for (var i = 0; i < count; i++)
        {
            Do(i, text);
        }

        Do(count, new string('x', SessionLimits.MaxCachedResultBytes + 1));
        var answers = Enumerable.Range(0, count + 1).Select(i => Assert.IsType<IdempotencyLookupResult>(Recall(session.State!, $"k{i}", "a"))).ToList();
        var kept = answers.Where(a => a.Result!.Outcome is not null).ToList();
        Assert.All(answers, a => Assert.NotNull(a.ReservationId));
        Assert.Equal(answers.Skip(count - kept.Count).Take(kept.Count), kept);
        Assert.InRange(session.State!.CachedResultBytes, SessionLimits.MaxResultCacheBytes - (200 * 1024), SessionLimits.MaxResultCacheBytes);
        Assert.Equal(session.State.CachedResultBytes, Restored(session.State).CachedResultBytes);

        // A state restored from a snapshot evicts the same result next.
        var (snapshot, written) = (Restored(session.State), session.Events.Count);
        Do(count + 1, text);
        var continued = session.Events.Skip(written).Aggregate(snapshot, SessionState.Apply);
        Assert.Null(Assert.IsType<IdempotencyLookupResult>(Recall(continued, $"k{count - kept.Count}", "a")).Result!.Outcome);
        Assert.Equal(session.State.CachedResultBytes, continued.CachedResultBytes);

        // Restore is a no-op for a result that was received but was too large to store.
        Assert.Equal(default, session.Execute(new SessionCommands.RestoreResult(Id, $"k{count}", Work(), Answer("again"))));

        void Do(int i, string answer)
        {
            session.Execute(new SessionCommands.Reserve(Id, $"r{i}", Micro(0), "a", null, "hash") { IdempotencyKey = $"k{i}" });
            Assert.Null(session.Execute(new SessionCommands.Commit(Id, $"r{i}", Micro(0), Work()) { Result = Answer(answer) }).Refusal);
        }
    }

    [Fact]
    public void Restored_result_replaces_the_trace_step_that_reported_it_lost()
    {
        var session = Begun(100);
        session.Execute(new SessionCommands.Reserve(Id, "r", Micro(7), "a", "channel", "hash") { IdempotencyKey = "k" });
        session.Execute(new SessionCommands.Commit(Id, "r", Micro(7), Work(ok: false, error: "lost")));
        session.Execute(Reserve("s", 1));
        session.Execute(new SessionCommands.Commit(Id, "s", Micro(1), Work()));
        session.Execute(new SessionCommands.RestoreResult(Id, "k", Work(), Answer("found")));
        Assert.Equal([(0, 7UL, true, null), (1, 1UL, true, null)], session.State!.Trace.Steps.Select(s => (s.Index, s.Cost.MicroUnits, s.Ok, s.Error)));
        Assert.Equal(Micro(8), session.State.Spent);
        Assert.Equal(session.State.Trace.Steps.Sum(TraceText.GetTextBytes), session.State.Trace.TextBytes);
        Assert.Equal(new IdempotencyLookupResult(Id, "r", Micro(7), Micro(7), "channel", Answer("found")), Recall(session.State, "k", "a"));
    }

    private static void Check(SessionState state, Dictionary<string, ExpectedOperation> known)
    {
        foreach (var key in new[] { "k", "l" })
        {
            var expected = known.GetValueOrDefault(key);
            foreach (var operation in new[] { "a", "b" })
            {
                var answer = Recall(state, key, operation);
                if (expected is not null && expected.Operation != operation)
                {
                    Assert.Equal(ErrorCodes.Conflict, Assert.IsType<Refusal>(answer).Code);
                }
                else if (expected is { IsOpen: true })
                {
                    Assert.Null(answer);
                }
                else
                {
                    var recalled = Assert.IsType<IdempotencyLookupResult>(answer);
                    Assert.Equal((expected?.Reservation, expected?.Answer), (recalled.ReservationId, recalled.Result));
                }
            }
        }
    }

    private static object? Recall(SessionState state, string key, string operation) =>
        state.GetRecallReply(new SessionCommands.LookUpIdempotencyKey(Id, key, operation, "hash"));

    private static KeptAnswer Answer(string content) =>
        new()
        {
            Outcome = new ToolOutcome { Ok = true, Content = content },
        };

    private static SessionState Restored(SessionState state) =>
        (SessionState)SessionJournal.Format.FromBytes("session-snapshot:1", SessionJournal.Format.ToBytes(state));

    private static SessionState Replayed(Session session) =>
        session
            .Events.Select(e => (ISessionEvent)SessionJournal.Format.FromBytes(SessionJournal.Format.GetManifest(e), SessionJournal.Format.ToBytes(e)))
            .Aggregate((SessionState?)null, SessionState.Apply)!;

    private sealed record Step(string Kind, string Key, string Operation);

    private sealed record ExpectedOperation(string Reservation, string Operation, bool IsOpen, KeptAnswer? Answer);
}
