using Hyperspace.Actors.State;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Wire;
using static Hyperspace.Tests.State.Sessions;

namespace Hyperspace.Tests.State;

public class SessionJournalTests
{
    private static readonly TraceStep Full = new(
        0,
        "tool",
        "peer/search",
        Start,
        TimeSpan.FromMilliseconds(12),
        Micro(3000),
        false,
        "TOOL_FAILED no",
        "{}",
        ""
    );

    private static readonly KeptAnswer StoredResult = new()
    {
        Outcome = new ToolOutcome
        {
            Ok = true,
            Content = "found",
            Structured = "{}",
            DurationUs = 7,
        },
        Receipt = new PaymentAccepted
        {
            RequestId = "r-1",
            AcceptedMicro = 3000,
            SpentMicro = 3000,
        },
    };

    private static readonly Dictionary<string, ISessionEvent> Records = new()
    {
        ["session-begun:1"] = new SessionEvents.Begun(new SessionId("s-1"), "agent", Micro(100), "{}", Start),
        ["session-reserved:1"] = new SessionEvents.AmountReserved("r-1", Micro(30), "peer/search", "peer:USDC", "h", Start),
        ["session-resized:1"] = new SessionEvents.Resized("r-1", Micro(3000)),
        ["session-committed:1"] = new SessionEvents.Committed("r-1", Full),
        ["session-task-refused:1"] = new SessionEvents.TaskRefused(Full with { Cost = Micro(0), Error = null, Input = null, Output = null }),
        ["session-task-replaced:1"] = new SessionEvents.TaskReplaced("t", 1, "c", Start),
        ["session-resumed:1"] = new SessionEvents.Resumed(Micro(3000)),
        ["session-refund-claimed:1"] = new SessionEvents.RefundClaimed("k"),
        ["session-refunded:1"] = new SessionEvents.Refunded("r-1", Micro(3000)),
        ["session-released:1"] = new SessionEvents.Released("r-1", Full with { Cost = Micro(0), Error = null, Input = null, Output = null }),
        ["session-usage-reported:1"] = new SessionEvents.UsageReported("m", Micro(3000), 7),
        ["session-account:1"] = new SessionEvents.InAccount("t", new SessionEvents.RefundClaimed("k")),
        ["session-adopted:1"] = new SessionEvents.Adopted(Begun(100).State!),
        ["session-ended:1"] = new SessionEvents.Ended("done", Start),
        ["session-restored:1"] = new SessionEvents.Restored("k", Full, StoredResult),
    };

    // These bytes must never change, because existing journals must stay readable.
    [Theory]
    [InlineData("session-begun:1", "0a03732d3112056167656e741a08086412045553444322027b7d288081dcb5b9b592ef08")]
    [InlineData("session-reserved:1", "0a03722d311208081e1204555344431a0b706565722f7365617263682209706565723a555344432a0168308081dcb5b9b592ef08")]
    [InlineData(
        "session-committed:1",
        "0a03722d3112420a04746f6f6c120b706565722f736561726368188081dcb5b9b592ef0820c0a9072a0908b8171204555344433a0e544f4f4c5f4641494c4544206e6f42027b7d4a00"
    )]
    [InlineData("session-released:1", "0a03722d3112290a04746f6f6c120b706565722f736561726368188081dcb5b9b592ef0820c0a9072a06120455534443")]
    [InlineData("session-task-refused:1", "0a290a04746f6f6c120b706565722f736561726368188081dcb5b9b592ef0820c0a9072a06120455534443")]
    [InlineData("session-task-replaced:1", "0a01741101000000000000001a0163208081dcb5b9b592ef08")]
    [InlineData("session-resumed:1", "0a0908b817120455534443")]
    [InlineData("session-resized:1", "0a03722d31120908b817120455534443")]
    [InlineData("session-account:1", "0a0174121873657373696f6e2d726566756e642d636c61696d65643a311a030a016b")]
    [InlineData("session-refund-claimed:1", "0a016b")]
    [InlineData("session-refunded:1", "0a03722d31120908b817120455534443")]
    [InlineData("session-usage-reported:1", "0a016d120908b8171204555344431807")]
    [InlineData("session-ended:1", "0a04646f6e65108081dcb5b9b592ef08")]
    [InlineData(
        "session-restored:1",
        "0a016b12420a04746f6f6c120b706565722f736561726368188081dcb5b9b592ef0820c0a9072a0908b8171204555344433a0e544f4f4c5f4641494c4544206e6f42027b7d4a001a1e0a0f08011205666f756e641a027b7d2807120b1203722d3118b81720b817"
    )]
    public void Each_event_round_trips_through_its_frozen_bytes(string manifest, string hex)
    {
        var record = Records[manifest];
        Assert.Equal(manifest, SessionJournal.Format.GetManifest(record));
        Assert.Equal(hex, Convert.ToHexStringLower(SessionJournal.Format.ToBytes(record)));
        Assert.Equal(record, SessionJournal.Format.FromBytes(manifest, Convert.FromHexString(hex)));
    }

    [Fact]
    public void Idempotency_fields_round_trip_through_their_frozen_bytes()
    {
        foreach (
            var (record, hex) in new (ISessionEvent, string)[]
            {
                (
                    (SessionEvents.AmountReserved)Records["session-reserved:1"] with
                    {
                        IdempotencyKey = "k",
                    },
                    "0a03722d311208081e1204555344431a0b706565722f7365617263682209706565723a555344432a0168308081dcb5b9b592ef083a016b"
                ),
                (
                    (SessionEvents.Committed)Records["session-committed:1"] with
                    {
                        Answer = StoredResult,
                    },
                    "0a03722d3112420a04746f6f6c120b706565722f736561726368188081dcb5b9b592ef0820c0a9072a0908b8171204555344433a0e544f4f4c5f4641494c4544206e6f42027b7d4a00221e0a0f08011205666f756e641a027b7d2807120b1203722d3118b81720b817"
                ),
                (
                    (SessionEvents.Committed)Records["session-committed:1"] with
                    {
                        Answer = new KeptAnswer(),
                    },
                    "0a03722d3112420a04746f6f6c120b706565722f736561726368188081dcb5b9b592ef0820c0a9072a0908b8171204555344433a0e544f4f4c5f4641494c4544206e6f42027b7d4a002200"
                ),
                (
                    (SessionEvents.Released)Records["session-released:1"] with
                    {
                        MayHaveRun = true,
                    },
                    "0a03722d3112290a04746f6f6c120b706565722f736561726368188081dcb5b9b592ef0820c0a9072a061204555344431801"
                ),
            }
        )
        {
            Assert.Equal(hex, Convert.ToHexStringLower(SessionJournal.Format.ToBytes(record)));
            Assert.Equal(record, SessionJournal.Format.FromBytes(SessionJournal.Format.GetManifest(record), Convert.FromHexString(hex)));
        }
    }

    [Fact]
    public void Snapshot_without_totals_is_read_from_its_frozen_bytes()
    {
        const string hex =
            "0a240a03732d3112056167656e741a08086412045553444322027b7d288081dcb5b9b592ef081a1a0a01621208080a1204555344431a0161308081dc"
            + "b5b9b592ef081a220a0163120808051204555344431a067365617263682a0168308081dcb5b9b592ef082201612a3a0a04746f6f6c120161188081dc"
            + "b5b9b592ef0820c0a9072a08080f1204555344433a0e544f4f4c5f4641494c4544206e6f42077b2271223a317d3218088081dcb5b9b592ef0810031a"
            + "087365617263680a682001";
        var session = Begun(100);
        session.Execute(Reserve("b", 10));
        session.Execute(Reserve("a", 20, "search", "h"));
        session.Execute(Reserve("c", 5, "search", "h"));
        session.Execute(new SessionCommands.Commit(Id, "a", Micro(15), Work(ok: false, error: "TOOL_FAILED no")));
        var back = (SessionState)SessionJournal.Format.FromBytes("session-snapshot:1", Convert.FromHexString(hex));
        Assert.Equal(session.State!.View(false), back.View(false) with { Trace = session.State.View(false).Trace });
        Assert.Equal(session.State.Trace.Steps, back.Trace.Steps);
        Assert.Equal(session.State.Open.OrderBy(o => o.Key), back.Open.OrderBy(o => o.Key));
        Assert.Equal(session.State.Guard with { FailedAt = null }, back.Guard);
        Assert.Equal(SessionJournal.Format.ToBytes(session.State), SessionJournal.Format.ToBytes(back with { Guard = session.State.Guard }));
    }

    [FsCheck.Xunit.Property]
    public void Each_meter_counts_its_highest_totals_in_any_order_and_across_snapshots((bool Meter, byte Cost, byte Tokens)[] reports)
    {
        var session = Begun(100);
        foreach (var report in reports)
        {
            Assert.Null(session.Execute(new SessionCommands.ReportUsage(Id, $"{report.Meter}", Micro(report.Cost), report.Tokens)).Refusal);
        }

        var restored = (SessionState)SessionJournal.Format.FromBytes("session-snapshot:1", SessionJournal.Format.ToBytes(session.State!));
        var meters = reports.ToLookup(report => report.Meter);
        var spent = (ulong)meters.Sum(meter => meter.Max(report => report.Cost));
        var expected = new BudgetView(Micro(100), Micro(spent), Micro(0), Micro(100 - Math.Min(100, spent)))
        {
            Tokens = meters.Sum(meter => meter.Max(report => report.Tokens)),
        };
        Assert.Equal(expected, session.State!.View(false).Budget);
        Assert.Equal(expected, restored.View(false).Budget);
        Assert.Equal(session.State.GetAllowance("True"), restored.GetAllowance("True"));
    }

    [Fact]
    public void Usage_is_still_counted_after_the_maximum_number_of_meters()
    {
        var session = Begun(100);
        for (var meter = 0; meter < SessionLimits.MaxMeters + 5; meter++)
        {
            Assert.Null(session.Execute(new SessionCommands.ReportUsage(Id, $"{meter}", Micro(1), 1)).Refusal);
        }

        Assert.Equal((SessionLimits.MaxMeters + 5, SessionLimits.MaxMeters), (session.State!.Tokens, session.State.Meters.Count));
        var restored = (SessionState)SessionJournal.Format.FromBytes("session-snapshot:1", SessionJournal.Format.ToBytes(session.State));
        Assert.Equal(Micro(SessionLimits.MaxMeters + 5), restored.Spent);
    }

    [Fact]
    public void Every_event_type_is_registered_in_the_format_and_covered_by_these_tests()
    {
        var events = typeof(SessionEvents).GetNestedTypes().Where(type => type.IsAssignableTo(typeof(ISessionEvent))).ToHashSet();
        Assert.Equal(events, Records.Values.Select(record => record.GetType()).ToHashSet());
        Assert.Subset(SessionJournal.Format.Types.ToHashSet(), events);
        Assert.Subset(SessionJournal.Format.Manifests.ToHashSet(), Records.Keys.ToHashSet());
    }

    [Fact]
    public void Unknown_fields_are_ignored_and_an_unknown_manifest_version_is_rejected()
    {
        var bytes = SessionJournal.Format.ToBytes(Records["session-ended:1"]).Concat(Convert.FromHexString("fa0103787978")).ToArray();
        Assert.Equal(Records["session-ended:1"], SessionJournal.Format.FromBytes("session-ended:1", bytes));
        Assert.Throws<ArgumentException>(() => SessionJournal.Format.FromBytes("session-ended:2", bytes));
    }
}
