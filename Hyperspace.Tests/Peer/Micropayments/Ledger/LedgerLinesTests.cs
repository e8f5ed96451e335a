using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Micropayments.Fetch;
using Hyperspace.Actors.Micropayments.Ledger;
using Hyperspace.Contracts.Money;

namespace Hyperspace.Tests.Micropayments.Ledger;

public sealed class LedgerLinesTests
{
    [Fact]
    public void Pages_cover_all_lines_and_a_compacted_cursor_is_rejected()
    {
        using var journal = new JournalFile();
        journal.Add(
            Enumerable
                .Range(0, 3)
                .Select(i =>
                    ("channels", (object)new ChannelListEvents.ExternalPaymentRecorded("p", Amount.MicroUsdc(10), IsReceived: true, $"r{i}", Memo: null))
                )
        );
        using var ledger = LedgerStore.Open(journal.Options, "self", out _);
        LedgerProjectionTests.CatchUp(ledger.Projection);
        var first = ledger.Queries.GetLines(0, 3)!;
        var rest = ledger.Queries.GetLines(first.Next, 10)!;
        Assert.Equal(["10", "-10", "20", "-20", "30", "-30"], first.Lines.Concat(rest.Lines).Select(line => line.Balance.Units));
        Assert.Equal((false, 0), (rest.Compacted, rest.Next));

        LedgerProjectionTests.Compact(journal, ledger, 2);

        Assert.Null(ledger.Queries.GetLines(first.Next, 10));
        var retained = ledger.Queries.GetLines(0, 1)!;
        Assert.True(retained.Compacted);
        Assert.Equal(rest.Lines.Skip(1), retained.Lines.Concat(ledger.Queries.GetLines(retained.Next, 10)!.Lines));
    }

    [Theory]
    [InlineData(64, true)]
    [InlineData(62, false)]
    public void Reference_of_an_http_purchase_is_recorded_only_if_it_is_a_hash(int digits, bool isHash)
    {
        var reference = "0x" + new string('a', digits);
        var book = new FetchBook("payee", 5, new string('1', 40), Currency.Usdc, 10, new("s"), "url");

        Assert.Equal(isHash ? reference : null, FetchPostings.FromEvent(book, new FetchEvents.Paid("k", 1, reference))!.Transaction?.Hash);
    }
}
