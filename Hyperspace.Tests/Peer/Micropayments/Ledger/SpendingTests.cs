using Google.Protobuf;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Micropayments.Ledger;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.State;
using Hyperspace.Tests.Micropayments.Channels;

namespace Hyperspace.Tests.Micropayments.Ledger;

public sealed class SpendingTests : IDisposable
{
    private static readonly string Seller = ChannelPair.Payee.PeerId.ToString();
    private readonly JournalFile _journal = new();
    private readonly LedgerStore _ledger;
    private ulong _signed;

    public SpendingTests()
    {
        Add(new PayerChannelEvents.Proposed(Seller, ChannelPair.Terms), new PayerChannelEvents.Confirmed());
        _ledger = LedgerStore.Open(_journal.Options, "self", out _);
    }

    public void Dispose()
    {
        _ledger.Dispose();
        _journal.Dispose();
    }

    [Fact]
    public void Spending_is_net_of_whole_and_partial_refunds()
    {
        Buy("a", "ocr", 10, "ses_1");
        Buy("b", "ocr", 10, "ses_task_7.ses_1");
        Buy("stream", "write", 100, "ses_2", cost: 60);
        Add(new PayerChannelEvents.VoucherIssued("c", 9, 0, null, "ocr"), new PayerChannelEvents.Resolved("c", Accepted: false));
        Add(new PayerChannelEvents.VoucherIssued("tip", 3, 0, null, "Thanks") { Handle = "h" }, new PayerChannelEvents.Resolved("tip", Accepted: true));
        Refund("b", 10);
        Refund("stream", 15);
        Assert.Equal([("write", "45", 1), ("ocr", "10", 1), (null, "3", 1)], Sum(IncomeBy.Tool));
        Assert.Equal([("ses_2", "45", 1), ("ses_1", "10", 1), (null, "3", 1)], Sum(IncomeBy.Session));
        Assert.Equal([(Seller, "58", 3)], Sum(IncomeBy.Seller));
        Assert.Equal(["ocr", "ocr", "refund: ocr"], _ledger.Queries.GetStatement("session:ses_1", null, 0, 10).Lines.Select(line => line.Memo));
    }

    [Fact]
    public void Refund_after_the_period_counts_on_its_own_day()
    {
        var first = _journal.Now;
        Buy("a", "ocr", 10, "ses_1");
        _journal.Now = first.AddDays(1);
        Refund("a", 10);
        Assert.Equal([("ocr", "10", 1)], Sum(IncomeBy.Tool, until: first));
        Assert.Equal([("ocr", "-10", -1)], Sum(IncomeBy.Tool, since: _journal.Now));
        Assert.Equal([("2026-01-03", "-10", -1), ("2026-01-02", "10", 1)], Sum(IncomeBy.Day));
    }

    [Fact]
    public void Refund_on_a_closed_channel_counts_once()
    {
        Buy("a", "ocr", 10, "ses_1");
        Buy("b", "ocr", 10, "ses_1");
        Add(new PayerChannelEvents.Closed(10, 0));
        Add(new PayerChannelEvents.Refunded("b", 10, ByteString.Empty, new SessionId("ses_1"), ChannelPair.ChannelId));
        Assert.Equal([("ocr", "10", 1), (null, "0", 0)], Sum(IncomeBy.Tool));
    }

    [Fact]
    public void Compaction_retains_the_totals_and_the_requests_of_later_refunds()
    {
        Buy("a", "ocr", 10, "ses_1");
        Buy("b", "ocr", 10, "ses_2");
        LedgerProjectionTests.CatchUp(_ledger.Projection);
        var through = _ledger.Position.Ordering;
        _journal.Add("ledger", new LedgerEvents.RoundClosed(1, through, _ledger.Queries.ComputeRound(0, through, _ledger.Queries.GetNetPosition)));
        Refund("b", 10);
        LedgerProjectionTests.CatchUp(_ledger.Projection);
        LedgerProjectionTests.Compact(_journal, _ledger, through);
        Assert.Equal([("ocr", "10", 1)], Sum(IncomeBy.Tool));
        Assert.Equal([("expired", "10", 1), ("ses_2", "0", 0)], Sum(IncomeBy.Session));
        Assert.Equal(1, _ledger.Tables.QueryInt64("SELECT count(*) FROM purchases"));

        // The channel actors are not part of this test.
        var audit = new LedgerAuditor(_journal.Options).Run(null, new(_ledger.Queries.GetChannelBooks(), new ChannelTotals([], [])), default);
        Assert.DoesNotContain(audit.Differences, difference => !difference.StartsWith("Channel ", StringComparison.Ordinal));

        _ledger.Spending.Merge([], long.MaxValue);
        Assert.Equal([("2026-01-01", "10", 1)], Sum(IncomeBy.Day));
    }

    [Fact]
    public void Checkpoint_without_spending_is_restored()
    {
        Buy("a", "ocr", 10, "ses_1");
        LedgerProjectionTests.CatchUp(_ledger.Projection);
        var checkpoint = LedgerCheckpoint.From(_ledger.Tables);
        using var restored = LedgerFile.Open(Path.Combine(_journal.Directory, "restored.db"), out _);
        (checkpoint with { Tables = checkpoint.Tables.ExceptBy(["spending", "purchases"], table => table.Key).ToDictionary() }).Restore(restored);
        Assert.Equal(_ledger.Position, restored.GetPosition());
    }

    [Theory]
    [InlineData(IncomeBy.Buyer, true, 0)]
    [InlineData(IncomeBy.Session, false, 0)]
    [InlineData(IncomeBy.Tool, true, -1)]
    public void Impossible_group_or_period_is_rejected(IncomeBy by, bool isSpending, int days)
    {
        var query = new LedgerCommands.GetIncome(by, _journal.Now, 10, Until: _journal.Now.AddDays(days), IsSpending: isSpending);
        Assert.Equal(ErrorCodes.InvalidParams, Assert.IsType<Refusal>(LedgerQueryHandlers.Handle(_ledger.Income, _ledger.Spending, query)).Code);
    }

    private void Add(params object[] events) => _journal.Add(events.Select(evt => ("payer-channel-" + ChannelPair.Key, evt)));

    private void Buy(string request, string tool, ulong price, string session, ulong cost = 0) =>
        Add(
            new PayerChannelEvents.VoucherIssued(request, price, _signed += price, new SessionId(session), tool),
            new PayerChannelEvents.Resolved(request, Accepted: true, CostMicro: cost)
        );

    private void Refund(string request, ulong micro) => Add(new PayerChannelEvents.Refunded(request, micro, ByteString.Empty));

    private IEnumerable<(string?, string, long)> Sum(IncomeBy by, DateTimeOffset? since = null, DateTimeOffset? until = null)
    {
        LedgerProjectionTests.CatchUp(_ledger.Projection);
        return _ledger.Spending.Sum(new(by, since, 10, Until: until)).Sums.Select(sum => (sum.Name, sum.Amount.Units, sum.Calls));
    }
}
