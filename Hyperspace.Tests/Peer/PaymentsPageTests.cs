using System.Text.RegularExpressions;

namespace Hyperspace.Tests;

/// <summary>Checks that the tests named in PaymentFailures.md exist.</summary>
public partial class PaymentsPageTests
{
    [Fact]
    public void Every_documented_way_to_lose_money_names_existing_tests()
    {
        var page = File.ReadAllText(Path.Combine(Repository.Root, "Hyperspace.Tests", "Peer", "PaymentFailures.md"));
        var rows = page[page.IndexOf("## Known ways to lose money", StringComparison.Ordinal)..]
            .Split('\n')
            .Where(line => line.StartsWith("| ", StringComparison.Ordinal))
            .Skip(1)
            .ToList();
        var tests = (
            from file in Directory.EnumerateFiles(Repository.PathOf("Hyperspace.Tests"), "*.cs", SearchOption.AllDirectories)
            from match in TestMethod().Matches(File.ReadAllText(file))
            select match.Groups[1].Value
        ).ToHashSet(StringComparer.Ordinal);
        Assert.True(rows.Count >= 17);
        Assert.All(rows, row => Assert.NotEmpty(Name().Matches(row.Split('|')[2])));
        Assert.All(rows, row =>
            Assert.Subset(tests, Name().Matches(row.Split('|')[2]).Select(match => match.Groups[1].Value).ToHashSet(StringComparer.Ordinal))
        );
    }

    [GeneratedRegex("`([A-Za-z0-9_]+)`")]
    private static partial Regex Name();

    [GeneratedRegex(@"\]\s+public (?:async )?\w+ (\w+)\(")]
    private static partial Regex TestMethod();
}
