namespace Hyperspace.Tests;

/// <summary>Limits the length of the guides: the README and the pages of docs/start and docs/guides.</summary>
public class GuideLengthTests
{
    [Fact]
    public void Each_guide_has_at_most_3500_words() => Assert.All(GetGuides(), guide => Assert.InRange(CountWords(guide), 1, 3_500));

    [Fact]
    public void Guides_name_no_commit() => Assert.All(GetGuides(), guide => Assert.DoesNotMatch(@"(?i)commit\W+[0-9a-f]{7,}\b", File.ReadAllText(guide)));

    private static IEnumerable<string> GetGuides() =>
        new[] { "docs/start", "docs/guides" }
            .SelectMany(folder => Directory.EnumerateFiles(Repository.PathOf(folder), "*.md"))
            .Append(Path.Combine(Repository.Root, "README.md"));

    private static int CountWords(string page) => File.ReadAllText(page).Split((char[]?)null, StringSplitOptions.RemoveEmptyEntries).Length;
}
