using Hyperspace.Host.Api.Health;
using Hyperspace.Host.Cli.Commands;
using Hyperspace.Host.Cli.Common;

namespace Hyperspace.Tests.CommandLine;

public class StatusCommandTests
{
    [Fact]
    public void Warning_is_not_counted_as_a_problem()
    {
        const string One = "1 (run 'hyperspace doctor' for details)";
        Field[] expected = [new("problems", One), new("warnings", One)];
        Assert.Equal(expected, StatusCommand.SummarizeFindings([Findings.Broken("parts", "", ""), Findings.Warning("circles", "", "")]));
    }
}
