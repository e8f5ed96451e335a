using FsCheck.Xunit;
using Google.Protobuf;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Micropayments.Ledger;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Actors.Runtime.Persistence.Sqlite;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Tests.Micropayments.Channels;

namespace Hyperspace.Tests.Micropayments.Ledger;

public class LedgerProjectionTests
{
    private const string Self = "self";

    [ThoroughProperty(25, EndSize = 80)]
    public void Projection_produces_the_same_tables_for_any_page_sizes_and_interruptions(Move[] moves, byte[] pages)
    {
        using var journal = new JournalFile();
        var peer = TwoPeers.After([.. moves, Move.Pay, Move.Arrive, Move.DeliverResponses]).A;
        journal.Add(peer.Journal);
        journal.Add("ledger", new LedgerEvents.RoundClosed(5_000, 3, [new RoundLine("q", "USDC", 1, 2)]));
        var whole = Path.Combine(journal.Directory, "whole.db");
        using (var ledger = LedgerFile.Open(whole, out _))
        using (var reader = new SqliteJournalReader(Path.Combine(journal.Directory, SqliteJournals.PaymentsFile)))
        {
            CatchUp(new LedgerProjection(reader, ledger), LedgerProjection.PageSize);
        }

        var cut = Path.Combine(journal.Directory, "cut.db");
        foreach (var size in pages.Append((byte)250))
        {
            using var ledger = LedgerFile.Open(cut, out _);
            using var reader = new SqliteJournalReader(Path.Combine(journal.Directory, SqliteJournals.PaymentsFile));
            using (ledger.Connection.BeginTransaction())
            {
                // Simulate a crash in the middle of a page. No part of the page is committed.
                var page = new LedgerPage(ledger);
                page.Skip("lost");
                page.Flush();
            }

            new LedgerProjection(reader, ledger).ProjectPage((size % 7) + 1);
        }

        using (var ledger = LedgerFile.Open(cut, out var replaced))
        using (var reader = new SqliteJournalReader(Path.Combine(journal.Directory, SqliteJournals.PaymentsFile)))
        {
            Assert.Null(replaced);
            CatchUp(new LedgerProjection(reader, ledger), 3);
        }

        Assert.Equal(JournalFile.Dump(whole), JournalFile.Dump(cut));
    }

    [ThoroughProperty(10, EndSize = 60)]
    public void Compacted_ledger_keeps_its_totals_and_equals_a_rebuild_without_the_old_events(Move[] moves, byte[] steps)
    {
        using var journal = new JournalFile();
        var events = TwoPeers.After([.. moves, Move.Pay, Move.Arrive, Move.DeliverResponses]).A.Journal.ToList();
        using var ledger = LedgerStore.Open(journal.Options, Self, out _);
        var (through, round) = (0L, 0);
        foreach (var chunk in events.Chunk((events.Count / 3) + 1))
        {
            journal.Add(chunk);
            CatchUp(ledger.Projection, LedgerProjection.PageSize);
            var lines = ledger.Queries.ComputeRound(through, ledger.Position.Ordering, ledger.Queries.GetNetPosition);
            journal.Add("ledger", new LedgerEvents.RoundClosed(++round, through = ledger.Position.Ordering, lines));
        }

        CatchUp(ledger.Projection, LedgerProjection.PageSize);
        var before = GetTotals(ledger);
        foreach (var limit in steps.Take(2).Select(step => step % through).Order().Append(through))
        {
            Compact(journal, ledger, limit);
            Assert.Equal(before, GetTotals(ledger));

            // The channel actors are not part of this test.
            Assert.DoesNotContain(Audit(journal, ledger).Differences, difference => !difference.StartsWith("Channel ", StringComparison.Ordinal));
        }

        Assert.Equal(0, ledger.Tables.QueryInt64("SELECT count(*) FROM lines"));
    }

    [Fact]
    public void Compaction_keeps_open_rounds_and_the_amounts_that_buyers_paid()
    {
        using var journal = new JournalFile();
        journal.Add("channel-list", new ChannelListEvents.ExternalPaymentRecorded(ChannelPair.PayerId.Value, Amount.MicroUsdc(15), true, null, null));
        journal.Add(Payments(3));
        using var ledger = LedgerStore.Open(journal.Options, Self, out _);
        CatchUp(ledger.Projection, LedgerProjection.PageSize);
        var before = GetTotals(ledger);
        Compact(journal, ledger, long.MaxValue);
        Assert.Equal((2, before), (ledger.Tables.GetCheckpoint(), GetTotals(ledger)));
        Assert.Empty(Audit(journal, ledger).Differences);

        ledger.Income.MergeDaysBefore(long.MaxValue);
        var month = Assert.Single(ledger.Income.Sum(IncomeBy.Day, null, 10).Sums);
        Assert.Equal(("2026-01-01", 3, "15"), (month.Name, month.Calls, month.Paid!.Units));
    }

    [Fact]
    public void Statements_are_paged_with_a_running_balance_and_balances_are_filtered_by_prefix()
    {
        using var journal = new JournalFile();
        journal.Add(Payments(5));
        using var ledger = LedgerStore.Open(journal.Options, Self, out _);
        CatchUp(ledger.Projection);
        var account = Account.Peer(ChannelPair.Payer.PeerId.ToString()).Name;
        var first = ledger.Queries.GetStatement(account, null, 0, 2);
        var rest = ledger.Queries.GetStatement(account, "USDC", first.Next, 10);
        Assert.Equal(["10", "20"], first.Lines.Select(l => l.Balance.Units));
        Assert.Equal(["30", "40", "50"], rest.Lines.Select(l => l.Balance.Units));
        Assert.Equal(["40", "50"], ledger.Queries.GetStatement(account, null, 0, 2, latest: true).Lines.Select(l => l.Balance.Units));
        Assert.Equal(0, rest.Next);
        Assert.All(rest.Lines, line => Assert.Equal(("10", "USDC", "earned"), (line.Amount.Units, line.Amount.Currency, line.Kind)));
        Assert.Equal("payee-channel-" + ChannelPair.ChannelId + "#2", first.Lines[0].EntryId);
        Assert.Equal(journal.Now, first.Lines[0].Time);
        Assert.Equal("r0", first.Lines[0].Memo);
        Assert.Empty(ledger.Queries.GetStatement(account, "EUR", 0, 10).Lines);

        var all = ledger.Queries.GetBalances("", "", 10);
        Assert.Equal(["channel:" + ChannelPair.ChannelId, "income", account], all.Balances.Select(b => b.Account));
        Assert.Equal(new LedgerBalance("income", new("-50", "USDC"), new("0", "USDC"), new("50", "USDC")), all.Balances[1]);
        Assert.Null(all.Next);
        var page = ledger.Queries.GetBalances("", "", 2);
        Assert.Equal("income", page.Next);
        Assert.Equal([account], ledger.Queries.GetBalances("", page.Next!, 2).Balances.Select(b => b.Account));
        Assert.Equal([account], ledger.Queries.GetBalances("peer:", "", 2).Balances.Select(b => b.Account));
    }

    [Fact]
    public void Income_is_summed_by_tool_buyer_and_day_net_of_refunds()
    {
        using var journal = new JournalFile();
        var id = "payee-channel-" + ChannelPair.ChannelId;
        journal.Add(Payments(1));
        journal.Add(id, Sold("a", 30, 40, "search"));
        journal.Add(id, Sold("b", 5, 45, "translate"));
        journal.Now = journal.Now.AddDays(1);
        journal.Add(id, Sold("c", 30, 75, "search"));
        journal.Add(id, new PayeeChannelEvents.Refunded("c", 30, ByteString.Empty, "search"));
        journal.Add(id, new PayeeChannelEvents.Metered("d", 2, 2, "write"));
        journal.Add(id, new PayeeChannelEvents.Metered("d", 3, 5, "write"));
        using var ledger = LedgerStore.Open(journal.Options, Self, out _);
        CatchUp(ledger.Projection);
        Assert.Equal([("search", "30", 1), (null, "10", 1), ("translate", "5", 1), ("write", "5", 1)], Sums(ledger.Income.Sum(IncomeBy.Tool, null, 10)));
        Assert.Equal([(ChannelPair.Payer.PeerId.ToString(), "50", 4)], Sums(ledger.Income.Sum(IncomeBy.Buyer, null, 10)));
        Assert.Equal([("2026-01-03", "5", 1), ("2026-01-02", "45", 3)], Sums(ledger.Income.Sum(IncomeBy.Day, null, 10)));
        Assert.Equal([("write", "5", 1), ("search", "0", 0)], Sums(ledger.Income.Sum(IncomeBy.Tool, journal.Now, 10)));
        Assert.Equal([("0", "50")], PaidAndOwed(IncomeBy.Buyer));

        // Money that is received pays the oldest debt first. Money that this peer pays is not income.
        var buyer = ChannelPair.PayerId.Value;
        journal.Add("channel-list", new ChannelListEvents.ExternalPaymentRecorded(buyer, Amount.MicroUsdc(47), IsReceived: true, null, null));
        journal.Add("channel-list", new ChannelListEvents.ExternalPaymentRecorded(buyer, Amount.MicroUsdc(9), IsReceived: false, null, null));
        CatchUp(ledger.Projection);
        Assert.Equal([("2", "3"), ("45", "0")], PaidAndOwed(IncomeBy.Day));
        Assert.Equal([("47", "3")], PaidAndOwed(IncomeBy.Buyer));
        Assert.True(Audit(journal, ledger).Ok);

        IEnumerable<(string, string)> PaidAndOwed(IncomeBy by) => ledger.Income.Sum(by, null, 10).Sums.Select(s => (s.Paid!.Units, s.Owed!.Units));

        static IEnumerable<(string?, string, long)> Sums(LedgerIncome income) => income.Sums.Select(s => (s.Name, s.Amount.Units, s.Calls));

        static PayeeChannelEvents.VoucherTaken Sold(string request, ulong price, ulong cumulative, string tool) =>
            new(request, price, cumulative, ByteString.Empty) { ForRun = true, Tool = tool };
    }

    [Fact]
    public void Batched_events_become_separate_entries()
    {
        using var journal = new JournalFile();
        var events = Payments(3).Select(e => e.Event).ToList();
        journal.Add("payee-channel-" + ChannelPair.ChannelId, events[0]);
        journal.Add("payee-channel-" + ChannelPair.ChannelId, new ChannelBatch(events[1..]));
        using var ledger = LedgerStore.Open(journal.Options, Self, out _);
        CatchUp(ledger.Projection);
        Assert.Equal(
            ["#2", "#2.1", "#2.2"],
            ledger.Queries.GetStatement("income", null, 0, 10).Lines.Select(l => l.EntryId[("payee-channel-" + ChannelPair.ChannelId).Length..])
        );
        Assert.Equal((2L, 3L), (ledger.Position.Events, ledger.Position.Entries));
        Assert.True(Audit(journal, ledger).Ok);
    }

    [Fact]
    public void Unknown_events_are_counted_and_a_missing_event_is_reported()
    {
        using var journal = new JournalFile();
        journal.Add(Payments(2));
        journal.Add("payee-channel-" + ChannelPair.ChannelId, SerializerIds.Micropayments, "voucher-taken:9", [1, 2]);
        journal.Add("payee-channel-" + ChannelPair.ChannelId, SerializerIds.Micropayments, "voucher-taken:1", [0xff]);
        journal.Add("somebody-else", 4711, "", [1]);
        journal.Run("DELETE FROM journal WHERE ordering = 3");
        using var ledger = LedgerStore.Open(journal.Options, Self, out _);
        CatchUp(ledger.Projection);
        Assert.Equal([new("serializer 4711", 1), new("voucher-taken:1", 1), new("voucher-taken:9", 1)], ledger.Queries.GetSkippedEvents());
        Assert.Equal(6, ledger.Position.Events);
        Assert.Equal(1, ledger.Position.Entries);

        var audit = new LedgerAuditor(journal.Options).Run(null, Statements(ledger), default);
        Assert.False(audit.Ok);
        Assert.Contains(audit.Differences, d => d.Contains("is missing event 3", StringComparison.Ordinal));
        Assert.Equal(3, audit.Skipped.Count);
    }

    [Fact]
    public void Ledger_is_rebuilt_when_corrupt_outdated_or_from_a_different_journal()
    {
        using var journal = new JournalFile();
        var path = Path.Combine(journal.Directory, LedgerFile.FileName);
        journal.Add(Payments(3));
        void Reopen(string? because)
        {
            using var ledger = LedgerStore.Open(journal.Options, Self, out var replaced);
            CatchUp(ledger.Projection);
            Assert.Equal(because, replaced);
            Assert.Equal("-30", ledger.Queries.GetAccountBalances("income")[0].Balance.Units);
        }

        Reopen(null);
        Reopen(null);
        File.WriteAllBytes(path, [.. Enumerable.Repeat((byte)7, 9000)]);
        Reopen("it is corrupt");
        using (var file = LedgerFile.Open(path, out _))
        {
            file.Execute("PRAGMA user_version = 99");
        }

        Reopen("it has a different schema version");
        journal.Run("UPDATE journal SET ordering = ordering + 100");
        Reopen("it was built from a different journal");
    }

    [SkippableFact]
    public void Ledger_file_has_owner_only_permissions()
    {
        using var journal = new JournalFile();
        using var ledger = LedgerStore.Open(journal.Options, Self, out _);
        foreach (var path in Directory.GetFiles(journal.Directory, LedgerFile.FileName + "*"))
        {
            UnixFiles.AssertOwnerOnly(path);
        }
    }

    [Fact]
    public void Audit_detects_tampering_with_the_ledger()
    {
        using var journal = new JournalFile();
        journal.Add(Payments(4));
        using var ledger = LedgerStore.Open(journal.Options, Self, out _);
        CatchUp(ledger.Projection);
        var audit = Audit(journal, ledger);
        Assert.True(audit.Ok, string.Join("; ", audit.Differences));
        Assert.Equal((6L, 4L, 1, 0), (audit.Events, audit.Entries, audit.Channels, audit.Busy));
        Assert.False(File.Exists(Path.Combine(journal.Directory, LedgerAuditor.FileName)));

        using var file = LedgerFile.Open(Path.Combine(journal.Directory, LedgerFile.FileName), out _);
        foreach (
            var (tamper, undo, expected) in new[]
            {
                (
                    "UPDATE lines SET amount = '11' WHERE account = 'income' AND id < 3 * 1048576",
                    "UPDATE lines SET amount = '-10' WHERE account = 'income' AND id < 3 * 1048576",
                    "sum to"
                ),
                (
                    "UPDATE balances SET credits = '41' WHERE account = 'income'",
                    "UPDATE balances SET credits = '40' WHERE account = 'income'",
                    "balances: the ledger has row (income, USDC, 0, 41)"
                ),
                ("INSERT INTO skipped VALUES ('x', 1)", "DELETE FROM skipped", "skipped: the ledger has row (x, 1), which the journal does not produce"),
                (
                    "UPDATE entries SET memo = 'm' WHERE number = 3 * 65536",
                    "UPDATE entries SET memo = 'r1' WHERE number = 3 * 65536",
                    "entries: the ledger has row (196608"
                ),
                ("INSERT INTO positions VALUES ('q', 'USDC', 3)", "DELETE FROM positions", "positions"),
            }
        )
        {
            file.Execute(tamper);
            var found = Audit(journal, ledger);
            Assert.False(found.Ok);
            Assert.Contains(found.Differences, d => d.Contains(expected, StringComparison.Ordinal));
            file.Execute(undo);
            Assert.True(Audit(journal, ledger).Ok);
        }

        var other = new ChannelStatements(ledger.Queries.GetChannelBooks(), new ChannelTotals([], []));
        Assert.Contains(
            "but the channel reports nothing",
            Assert.Single(new LedgerAuditor(journal.Options).Run(null, other, default).Differences),
            StringComparison.Ordinal
        );
        Assert.True(new LedgerAuditor(journal.Options).Run("income", other, default).Ok);
    }

    [Property(MaxTest = 15, EndSize = 80)]
    public void Audit_finds_no_differences_after_any_history(Move[] moves)
    {
        var peer = TwoPeers.After(moves).A;
        using var journal = new JournalFile();
        journal.Add(peer.Journal);
        using var ledger = LedgerStore.Open(journal.Options, Self, out _);
        CatchUp(ledger.Projection);
        var totals = new ChannelTotals([.. peer.Paying.Values.SelectMany(p => p.GetHistory().Channels)], [.. peer.Receiving.Values.Select(r => r.ToView())]);
        var audit = new LedgerAuditor(journal.Options).Run(null, new ChannelStatements(ledger.Queries.GetChannelBooks(), totals), default);
        Assert.True(audit.Ok, string.Join("; ", audit.Differences));
        Assert.Equal(totals.Paying.Count + totals.Receiving.Count, audit.Channels);
    }

    internal static void CatchUp(LedgerProjection projection, int pageSize = LedgerProjection.PageSize)
    {
        while (projection.ProjectPage(pageSize) > 0) { }
    }

    /// <summary>Returns the events of a channel opened to this peer, with the given number of payments of 10 each.</summary>
    internal static IEnumerable<(string PersistenceId, object Event)> Payments(int count)
    {
        var id = "payee-channel-" + ChannelPair.ChannelId;
        yield return (id, new PayeeChannelEvents.Opened(ChannelPair.PayerId, ChannelPair.Terms));
        for (var i = 0; i < count; i++)
        {
            yield return (id, new PayeeChannelEvents.VoucherTaken($"r{i}", 10, (ulong)(i + 1) * 10, Google.Protobuf.ByteString.Empty));
        }

        yield return (id, new PayeeChannelEvents.Delivered("r0"));
    }

    internal static void Compact(JournalFile journal, LedgerStore ledger, long limit)
    {
        var position = LedgerCompaction.FindPosition(ledger.Tables, limit);
        if (position > ledger.Tables.GetCheckpoint())
        {
            using var compaction = LedgerCompaction.Prepare(journal.Options, position, default);
            journal.Run(
                "INSERT INTO snapshot VALUES ($id, $at, 0, $bytes, 'ledger-checkpoint:1', 0); DELETE FROM journal WHERE ordering <= $at",
                ("$id", LedgerCheckpoint.PersistenceId),
                ("$at", position),
                ("$bytes", LedgerJournal.Format.ToBytes(compaction.CreateCheckpoint(ledger.Tables)))
            );
            compaction.Apply(ledger.Tables);
        }
    }

    private static string GetTotals(LedgerStore ledger) =>
        string.Join(
            '\n',
            ledger
                .Queries.GetBalances("", "", LedgerQueries.MaxRows)
                .Balances.GroupBy(b => b.Account.StartsWith("session:", StringComparison.Ordinal) ? "sessions" : b.Account)
                .Select(account => $"{account.Key} {account.Sum(b => (long)LedgerPage.ParseAmount(b.Balance.Units))}")
                .Concat(ledger.Income.Sum(IncomeBy.Buyer, null, 10).Sums.Select(sum => sum.ToString()))
                .Concat(ledger.Spending.Sum(new(IncomeBy.Tool, null, 10)).Sums.Select(sum => sum.ToString()))
        );

    private static LedgerAudit Audit(JournalFile journal, LedgerStore ledger) => new LedgerAuditor(journal.Options).Run(null, Statements(ledger), default);

    private static ChannelStatements Statements(LedgerStore ledger) =>
        new(
            ledger.Queries.GetChannelBooks(),
            new ChannelTotals(
                [],
                [
                    .. ledger
                        .Queries.GetChannelBooks()
                        .Values.OfType<PayeeBook>()
                        .Select(b => new PayeeChannelView(
                            b.ChannelId,
                            b.Payer,
                            true,
                            default,
                            Hyperspace.Contracts.Money.Amount.MicroUsdc(b.AcceptedMicro),
                            Hyperspace.Contracts.Money.Amount.MicroUsdc(b.SpentMicro),
                            b.Vouchers,
                            false,
                            default
                        )),
                ]
            )
        );
}
