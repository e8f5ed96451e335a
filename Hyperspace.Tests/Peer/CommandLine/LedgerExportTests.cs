using Hyperspace.Client.Api;
using Hyperspace.Host.Cli.Commands;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;
using Microsoft.VisualBasic.FileIO;

namespace Hyperspace.Tests.CommandLine;

public sealed class LedgerExportTests
{
    private static readonly StatementLine Line = new(
        "1",
        "e#1",
        DateTimeOffset.UnixEpoch,
        "settled",
        "",
        new(-0.000001m),
        new(2m),
        "USDC",
        "cash",
        8453,
        "0xab"
    );

    [Theory]
    [InlineData("=1+1", "'=1+1")]
    [InlineData("+1", "'+1")]
    [InlineData("-1", "'-1")]
    [InlineData("  @A1", "'  @A1")]
    [InlineData("＝1", "'＝1")]
    [InlineData("\t=1", @"\t=1")]
    [InlineData("a\r\n=1", @"a\r\n=1")]
    [InlineData("a;=1;\"=2", "a;'=1;'\"=2")]
    [InlineData("é \"a\", b-c", "é \"a\", b-c")]
    public async Task Memo_stays_in_one_cell_and_is_never_a_formula(string memo, string cell)
    {
        var rows = await ExportAsync(_ => new([Line with { Memo = memo }], null, Compacted: false));

        Assert.Equal(["1970-01-01T00:00:00.000Z", "e#1", "settled", "cash", "-0.000001", "2", "USDC", "8453", "0xab", cell], Assert.Single(rows.Skip(1)));
    }

    [Fact]
    public async Task All_pages_follow_one_header_and_the_notice_of_compaction()
    {
        var large = Line with { Amount = new("-12345678901234567890123", IsText: true) };

        var rows = await ExportAsync(after =>
            after is null ? new([large], "1", Compacted: true) : new([large with { Currency = "WEI" }], null, Compacted: true)
        );

        Assert.All(rows, row => Assert.Equal(10, row.Length));
        Assert.Equal(
            [("kind", "amount"), ("compacted", ""), ("settled", "-12345678901234567.890123"), ("settled", "-12345678901234567890123")],
            rows.Select(row => (row[2], row[4]))
        );
    }

    [ThoroughFact]
    public async Task Closed_credit_channel_is_not_called_settled_until_the_user_records_a_payment()
    {
        await using var network = TestNetwork.OnRealTime();
        var (buyer, seller, _) = await network.StartTradeAsync(areStrangers: true);
        var channel = await buyer.OpenChannelAsync(seller, 1);
        await buyer.PayAsync(channel, 0.25m);

        var closed = await Cli.RunAsync(null, "channel", "close", channel, "--data", buyer.DataDirectory);
        await buyer.CallAsync("ledger.paid", new { peer = seller.Id, amount = 0.1m });
        var rows = Parse((await Cli.RunAsync(null, "ledger", "export", "--data", buyer.DataDirectory)).Output);

        Assert.Matches(@"on credit +0\.25 USDC\s+ID.*\s+This channel ran on credit", closed.Output);
        Assert.DoesNotMatch("settled|refunded", closed.Output);
        Assert.Equal([("-0.1", "-0.1"), ("0.1", "-0.15")], rows.Where(row => row[2] == "settled").Select(row => (row[4], row[5])));
    }

    private static async Task<List<string[]>> ExportAsync(Func<string?, LedgerLinePage> read)
    {
        await using var output = new StringWriter();
        await LedgerExportCommand.WriteAsync(after => Task.FromResult(read(after)), output, json: false);
        return Parse(output.ToString());
    }

    private static List<string[]> Parse(string csv)
    {
        using var parser = new TextFieldParser(new StringReader(csv)) { Delimiters = [","], TrimWhiteSpace = false };
        var rows = new List<string[]>();
        while (parser.ReadFields() is { } row)
        {
            rows.Add(row);
        }

        return rows;
    }
}
