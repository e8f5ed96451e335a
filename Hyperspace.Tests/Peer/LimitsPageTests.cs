using System.Globalization;
using System.Reflection;
using System.Text.RegularExpressions;
using System.Xml.Linq;
using Hyperspace.Libp2p;

namespace Hyperspace.Tests;

/// <summary>Generates docs/limits.md from the doc comments of the <c>…Limits</c> classes.</summary>
public partial class LimitsPageTests
{
    [Fact]
    public void Limits_page_matches_the_doc_comments()
    {
        var path = Repository.PathOf("docs/limits.md");
        var page = File.ReadAllText(path);
        var introduction = page[..page.IndexOf("\n## ", StringComparison.Ordinal)];
        var expected = introduction + string.Concat(ProductAssemblies.Peer.Append(typeof(PeerId).Assembly).SelectMany(FormatSections));
        if (Environment.GetEnvironmentVariable("HYPERSPACE_UPDATE_DOCS") == "1")
        {
            File.WriteAllText(path, expected);
        }

        Assert.True(expected == File.ReadAllText(path), "docs/limits.md is out of date. Run: dotnet test --filter LimitsPageTests -e HYPERSPACE_UPDATE_DOCS=1");
    }

    [Fact]
    public void Libp2p_options_use_named_limits_instead_of_numeric_literals()
    {
        var numbers =
            from file in Directory.EnumerateFiles(Path.Combine(Repository.Root, "Hyperspace.Libp2p"), "*Options.cs", SearchOption.AllDirectories)
            from Match found in NumberAsLimit().Matches(File.ReadAllText(file))
            select $"{Path.GetFileName(file)}: {found.Value}";
        Assert.Empty(numbers);
    }

    private static IEnumerable<string> FormatSections(Assembly assembly)
    {
        var classes = assembly.GetTypes().Where(type => type is { IsAbstract: true, IsSealed: true } && type.Name.EndsWith("Limits", StringComparison.Ordinal));
        foreach (var type in classes.OrderBy(type => type.FullName, StringComparer.Ordinal))
        {
            var source = ReadSource(type);
            yield return $"\n## {type.Name}\n\n{GetSummary(source, type)}\n\n| Limit | Value | Description |\n|---|---|---|\n";
            var fields = type.GetFields(BindingFlags.Public | BindingFlags.Static).Where(field => field.FieldType != typeof(string));
            foreach (var field in fields.OrderBy(field => field.MetadataToken))
            {
                yield return $"| `{field.Name}` | {TextOf(field.GetValue(null)!)} | {GetSummary(source, field)} |\n";
            }
        }
    }

    // The host has no XML documentation file, so the comments come from the source.
    private static string ReadSource(Type type)
    {
        var parts = type.Namespace!.Split('.');
        var folder = Path.Combine([Repository.Root, $"{parts[0]}.{parts[1]}", .. parts[2..]]);
        return Directory
            .EnumerateFiles(folder, "*.cs", SearchOption.AllDirectories)
            .Select(File.ReadAllText)
            .Single(text => text.Contains($"class {type.Name}\n", StringComparison.Ordinal));
    }

    private static string GetSummary(string source, MemberInfo member)
    {
        var comment = Regex.Match(source, $@"(?m)(?:^ *///(.*)\n)+[^=/\n]* {member.Name}(?: =|$)");
        var summary = XElement.Parse($"<doc>{string.Concat(comment.Groups[1].Captures)}</doc>").Element("summary");
        Assert.True(summary is not null, $"{member.DeclaringType?.Name} {member.Name} needs a doc comment with a summary.");
        return string.Concat(summary.Nodes().Select(ToMarkdown)).Trim();
    }

    private static string ToMarkdown(XNode node) =>
        node switch
        {
            XElement element when element.Attribute("cref") is { } target => $"`{target.Value}`",
            XElement element => $"`{element.Value}`",
            _ => node.ToString(),
        };

    private static string TextOf(object value) =>
        value is TimeSpan time ? time.ToString("c", CultureInfo.InvariantCulture) : string.Create(CultureInfo.InvariantCulture, $"{value:#,0.###}");

    [GeneratedRegex(@"(?:Max\w+|\w+Per(?:Second|Minute)\w*) \{ get; init; \} = \d.*")]
    private static partial Regex NumberAsLimit();
}
