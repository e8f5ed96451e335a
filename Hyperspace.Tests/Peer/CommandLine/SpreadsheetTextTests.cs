using Hyperspace.Host.Cli.Batch;

namespace Hyperspace.Tests.CommandLine;

public class SpreadsheetTextTests
{
    [Theory]
    [InlineData("007", "7")]
    [InlineData("1.50", "1.5")]
    [InlineData("1.50", "1,5")]
    [InlineData("1234.5", "1,234.50")]
    [InlineData("1234.5", "1.234,50")]
    [InlineData("1e5", "1.00E+05")]
    [InlineData("+441865000000", "441865000000")]
    [InlineData("4006381333931", "4.00638E+12")]
    [InlineData("1234567890123456789", "1234567890123450000")]
    [InlineData("3.14159265358979323", "3.141592654")]
    [InlineData("50%", "50.00%")]
    [InlineData("50%", "0.5")]
    [InlineData("$5", "$5.00")]
    [InlineData("(5)", "-5")]
    [InlineData("12.50-", "-12.5")]
    [InlineData("12.345%", "12.35%")]
    [InlineData("37:30", "37:30:00")]
    [InlineData("45:30.5", "45:30.50")]
    [InlineData("true", "TRUE")]
    [InlineData("false", "FALSCH")]
    [InlineData("2024-01-05", "1/5/2024")]
    [InlineData("2024-01-05", "05/01/24")]
    [InlineData("2024-01-25", "25.01.2024")]
    [InlineData("2024-01-05", "45296")]
    [InlineData("05/01/2024", "5/1/2024")]
    [InlineData("2024-01-05 10:20:30", "1/5/2024 10:20")]
    [InlineData("5 January 2024", "05-Jan-24")]
    [InlineData("1-2", "02-Jan")]
    [InlineData("9:05", "09:05:00 AM")]
    [InlineData("two\nlines ", "two\r\nlines")]
    public void Rewritten_value_is_no_edit(string original, string cell) => Assert.True(SpreadsheetText.MayBeRewrite(original, cell));

    [Theory]
    [InlineData("7", "007")]
    [InlineData("007", "8")]
    [InlineData("1.5", "5.1")]
    [InlineData("1.5", "15")]
    [InlineData("1.54", "1.5")]
    [InlineData("5", "-5")]
    [InlineData("5", "5%")]
    [InlineData("$5", "£5")]
    [InlineData("4006381333931", "4006381333932")]
    [InlineData("1234567890123456789", "1234567890123456788")]
    [InlineData("true", "FALSE")]
    [InlineData("2024-01-05", "2024-05-01")]
    [InlineData("2024-01-05", "1/6/2024")]
    [InlineData("01/02/2024", "02/01/2024")]
    [InlineData("gas", "Gas")]
    [InlineData("March", "May")]
    [InlineData("", "0")]
    public void Changed_value_is_an_edit(string original, string cell) => Assert.False(SpreadsheetText.MayBeRewrite(original, cell));

    [Theory]
    [InlineData("IT", "DE", true)]
    [InlineData("007", "8", true)]
    [InlineData("A-1", "A-2", true)]
    [InlineData("2024-01-05", "1/6/2024", true)]
    [InlineData("2024-01-05", "2024年1月5日 (金)", false)]
    public void Only_an_unknown_format_hides_a_changed_input(string original, string cell, bool isChanged) =>
        Assert.Equal(isChanged, SpreadsheetText.IsCertainlyChanged(original, cell));
}
