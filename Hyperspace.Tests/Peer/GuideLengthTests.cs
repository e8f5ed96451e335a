namespace Hyperspace.Tests;

/// <summary>Keeps the manual short, and free of the project's history.</summary>
public class GuideLengthTests
{
    [Fact]
    public void Each_guide_has_at_most_3500_words() => Assert.All(GetGuides(), guide => Assert.InRange(CountWords(guide), 1, 3_500));

    [Theory]
    [InlineData("README.md", 1_200)]
    [InlineData("docs/concepts/design.md", 7_000)]
    [InlineData("docs/reference/benchmarks.md", 2_500)]
    [InlineData("docs/reference/limits.md", 6_000)]
    public void Page_stays_within_its_words(string page, int maxWords) => Assert.InRange(CountWords(Repository.PathOf(page)), 1, maxWords);

    [Fact]
    public void Pages_name_no_commit() =>
        Assert.All(Directory.EnumerateFiles(Repository.PathOf("docs"), "*.md", SearchOption.AllDirectories).Append(Repository.PathOf("README.md")), page =>
            Assert.DoesNotMatch(@"(?i)commit\W+[0-9a-f]{7,}\b", File.ReadAllText(page))
        );

    private static IEnumerable<string> GetGuides() =>
        new[] { "docs/start", "docs/guides" }
            .SelectMany(folder => Directory.EnumerateFiles(Repository.PathOf(folder), "*.md"))
            .Append(Path.Combine(Repository.Root, "README.md"));

    private static int CountWords(string page) => File.ReadAllText(page).Split((char[]?)null, StringSplitOptions.RemoveEmptyEntries).Length;
}
