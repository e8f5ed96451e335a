using System.Text.RegularExpressions;
using Hyperspace.Actors.Runtime.Search;
using Hyperspace.Contracts;

namespace Hyperspace.Tests.Identity;

/// <summary>Keeps the lists in docs/reference/protocol.md complete.</summary>
public class ProtocolPageTests
{
    private static readonly string Page = File.ReadAllText(Path.Combine(Repository.Root, "docs", "reference", "protocol.md"));
    private static readonly string[] Schemas = Directory.GetFiles(GoldenKeys.WireFolder, "*.proto");

    [Fact]
    public void Method_table_lists_every_method() =>
        Assert.Equal(typeof(RpcMethods).GetFields().Select(field => $"{field.GetValue(null)}").Order(), Find("Methods", @"(?m)^\| \[?`([\w.]+)`").Order());

    [Fact]
    public void Method_table_names_only_messages_of_the_schemas()
    {
        var schemas = string.Concat(Schemas.Select(File.ReadAllText));
        Assert.All(Find("Methods", @"`([A-Z]\w+)`"), name => Assert.Contains($"message {name} {{", schemas, StringComparison.Ordinal));
    }

    [Fact]
    public void Schema_list_has_every_file() => Assert.Equal(Schemas.Select(Path.GetFileName).Order(), Find("Schemas", @"`(\w+\.proto)`").Order());

    [Fact]
    public void Listed_stop_words_yield_no_term() => Assert.Empty(SearchTokenizer.GetStems(Assert.Single(Find("Terms", "(?s)```text(.*?)```"))));

    private static IEnumerable<string> Find(string heading, string pattern)
    {
        var section = Regex.Match(Page, $@"(?ms)^#+ {heading}$(.*?)(^#|\z)").Groups[1].Value;
        return Regex.Matches(section, pattern).Select(match => match.Groups[1].Value);
    }
}
