using System.Text.RegularExpressions;

namespace Hyperspace.Tests;

/// <summary>Checks the areas of <c>.ci/run</c> against the test classes of all projects.</summary>
public partial class GateTests
{
    private static readonly string[] Projects = ["Interop", "Libp2p", "Network", "Peer"];

    private static readonly string[] AreaWords =
    [
        .. File.ReadLines(Repository.PathOf(".ci/areas"))
            .Where(line => !line.StartsWith('#'))
            .SelectMany(line => line.Split(' ', StringSplitOptions.RemoveEmptyEntries).Skip(1)),
    ];

    private static readonly string[] Classes =
    [
        .. from project in Projects
        from file in Directory.EnumerateFiles(Repository.PathOf($"Hyperspace.Tests/{project}"), "*.cs", SearchOption.AllDirectories)
        let source = File.ReadAllText(file)
        where TestAttribute().IsMatch(source)
        select $"{FileNamespace().Match(source).Groups[1]}.{Path.GetFileNameWithoutExtension(file)}",
    ];

    [Fact]
    public void Every_test_class_has_an_area() => Assert.All(Classes, name => Assert.Contains(AreaWords, word => Matches(name, word)));

    [Fact]
    public void Every_word_of_an_area_matches_a_test_class() => Assert.All(AreaWords, word => Assert.Contains(Classes, name => Matches(name, word)));

    private static bool Matches(string name, string word) => name.Contains($".{word}", StringComparison.Ordinal);

    [GeneratedRegex(@"(?m)^ +\[\w*(Fact|Theory|Property)[\](]")]
    private static partial Regex TestAttribute();

    [GeneratedRegex("(?m)^namespace (.+);")]
    private static partial Regex FileNamespace();
}
