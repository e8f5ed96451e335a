using Hyperspace.Client.Api;
using Hyperspace.Host.Cli.Commands;
using Hyperspace.Host.Cli.Common;

namespace Hyperspace.Tests.CommandLine;

public class TerminalLayoutTests
{
    private static readonly Row[] Rows =
    [
        new("echo", 0.001m, "Returns its input, which is useful for testing a connection between two peers.", "ada"),
        new(new string('n', 38), 1234567.000001m, new string('x', 500), "bob"),
        new("翻訳", 0, string.Concat(Enumerable.Repeat("日本語のテキスト🙂", 30)), new string('p', 36)),
        new("forged", 2, "one\nFAKE\u001b[2J", ""),
    ];

    private static readonly Table<Row> Table = new Table<Row>()
        .Label("NAME", row => row.Name)
        .Number("PRICE", row => row.Price)
        .Text("TEXT", row => row.Text)
        .Label("FROM", row => row.From)
        .Optional("DETAIL", _ => "a detail");

    [Fact]
    public void Table_fits_every_width_and_keeps_names_and_numbers_whole() => Assert.All(Enumerable.Range(40, 160), width =>
        {
            var text = Table.Format(Rows, width);
            Assert.DoesNotContain(text.Split('\n'), line => TextLayout.Measure(line) > width || line.Any(char.IsControl));
            string[] expected = ["Returns its", .. Rows.SelectMany(row => new[] { row.Name, Print.Format(row.Price), row.From })];
            Assert.All(expected, value => Assert.Contains(value, text, StringComparison.Ordinal));
        });

    [Fact]
    public void Redirected_table_has_one_complete_line_for_each_row()
    {
        var lines = Table.Format(Rows, Print.UnlimitedWidth).Split('\n');
        Assert.Equal(Rows.Length + 1, lines.Length);
        Assert.Matches("x{500} +bob +a detail$", lines[2]);
    }

    // The next two listings need a chain or a database, which the peers of terminal.txt lack.
    [Fact]
    public void Transfers_keep_their_address_and_transaction_whole()
    {
        WalletTransfer transfer = new("rent", 8453, "0x" + new string('a', 40), 12.5m, "USDC", null, "confirmed", "0x" + new string('b', 64), null);
        const string Expected = """
            TO                                             AMOUNT  STATUS     ID
            0xaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa  12.5 USDC  confirmed  rent
              transaction:
              0xbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb
            """;
        Assert.Equal(Expected, WalletSendCommand.CreateTable().Format([transfer], 80));
    }

    [Fact]
    public void Cluster_status_has_one_line_for_each_process()
    {
        ClusterProcess leader = new("leader", "hyperspace-0", 48211, "10.42.0.17:7422", 3, 182_004, DateTimeOffset.UnixEpoch);
        const string Expected = """
            HOST            PID  STATE     CALLS  SERVED  SINCE
            hyperspace-0  48211  leader        3  182004  1970-01-01 00:00:00Z
            hyperspace-1  48211  follower      3  182004  1970-01-01 00:00:00Z
            """;
        Assert.Equal(Expected, ClusterCommand.CreateTable(null).Format([leader, leader with { State = "follower", Host = "hyperspace-1" }], 80));
    }

    [Theory]
    [InlineData("one two three four five six seven", "one two three four five six\nseven")]
    [InlineData("label  one two three four five six", "label  one two three four five\n       six")]
    [InlineData("  - one two three four five six", "  - one two three four five\n    six")]
    [InlineData("label  0123456789abcdef0123456789", "label\n  0123456789abcdef0123456789")]
    [InlineData("If so, run 'hyperspace tools list' again.", "If so, run\n'hyperspace tools list' again.")]
    [InlineData("Run: hyperspace circle use team --folder . --json", "Run:\nhyperspace circle use team --folder . --json")]
    [InlineData("日本語日本語日本語日本語日本語日本語", "日本語日本語日本語日本語日本語\n日本語")]
    public void Prose_wraps_under_its_start_and_keeps_ids_and_commands_whole(string text, string expected) => Assert.Equal(expected, TextLayout.Wrap(text, 30));

    [Theory]
    [InlineData(0.5, "now")]
    [InlineData(-5, "5m ago")]
    [InlineData(1439.9, "in 24h")]
    [InlineData(-43_200, "30d ago")]
    public void Time_is_relative(double minutes, string expected) =>
        Assert.Equal(expected, Quantities.Relative(DateTimeOffset.UnixEpoch.AddMinutes(minutes), DateTimeOffset.UnixEpoch));

    private sealed record Row(string Name, decimal Price, string Text, string From);
}
