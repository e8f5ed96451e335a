namespace Hyperspace.Tests;

/// <summary>Limits the length of the guides: the README and every page in docs/ that is not a reference.</summary>
public class GuideLengthTests
{
    private static readonly HashSet<string> References =
    [
        "announcement",
        "api",
        "architecture",
        "benchmarks",
        "command-line",
        "hostile-input",
        "libp2p",
        "limits",
        "net",
        "platforms",
        "protocol",
        "protocol-optional",
        "testing",
    ];

    [Fact]
    public void Each_guide_has_at_most_3500_words() => Assert.All(GetGuides(), guide => Assert.InRange(CountWords(guide), 1, 3_500));

    [Fact]
    public void Guides_name_no_commit() => Assert.All(GetGuides(), guide => Assert.DoesNotMatch(@"(?i)commit\W+[0-9a-f]{7,}\b", File.ReadAllText(guide)));

    private static IEnumerable<string> GetGuides() =>
        Directory
            .EnumerateFiles(Path.Combine(Repository.Root, "docs"), "*.md")
            .Where(page => !References.Contains(Path.GetFileNameWithoutExtension(page)))
            .Append(Path.Combine(Repository.Root, "README.md"));

    private static int CountWords(string page) => File.ReadAllText(page).Split((char[]?)null, StringSplitOptions.RemoveEmptyEntries).Length;
}
