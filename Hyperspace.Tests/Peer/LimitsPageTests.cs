using System.Globalization;
using System.Reflection;
using System.Text.RegularExpressions;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Libp2p;

namespace Hyperspace.Tests;

/// <summary>Checks that docs/limits.md matches the <c>…Limits</c> classes.</summary>
public partial class LimitsPageTests
{
    [Fact]
    public void Limits_page_lists_every_limit_with_its_value()
    {
        var listed = File.ReadAllLines(Path.Combine(Repository.Root, "docs", "limits.md"))
            .Where(line => line.StartsWith("| `", StringComparison.Ordinal))
            .Select(line => string.Join('|', line.Split('|')[1..3]));
        var held =
            from type in new[] { typeof(ToolLimits), typeof(ApiLimits), typeof(PeerId) }.SelectMany(part => part.Assembly.GetTypes())
            where type is { IsAbstract: true, IsSealed: true } && type.Name.EndsWith("Limits", StringComparison.Ordinal)
            from field in type.GetFields(BindingFlags.Public | BindingFlags.Static)
            where field.FieldType != typeof(string)
            select $" `{type.Name}.{field.Name}` | {TextOf(field.GetValue(null)!)} ";
        Assert.Equal(held.Order(StringComparer.Ordinal), listed.Order(StringComparer.Ordinal));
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

    private static string TextOf(object value) =>
        value is TimeSpan time ? time.ToString("c", CultureInfo.InvariantCulture) : string.Create(CultureInfo.InvariantCulture, $"{value:N0}");

    [GeneratedRegex(@"(?:Max\w+|\w+Per(?:Second|Minute)\w*) \{ get; init; \} = \d.*")]
    private static partial Regex NumberAsLimit();
}
