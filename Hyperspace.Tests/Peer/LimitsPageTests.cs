using System.Globalization;
using System.Reflection;
using System.Text.RegularExpressions;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Contracts.Money;

namespace Hyperspace.Tests;

/// <summary>Generates the values of docs/reference/limits.md. A comment after each value names its constant or default option.</summary>
public partial class LimitsPageTests
{
    private static readonly (long Size, string Name)[] ByteUnits =
    [
        (1L << 30, "GiB"),
        (1_000_000_000, "GB"),
        (1 << 20, "MiB"),
        (1_000_000, "MB"),
        (1 << 10, "KiB"),
        (1, "bytes"),
    ];

    private static readonly (long Size, string Name)[] TimeUnits = [(86_400, "day"), (3_600, "hour"), (60, "minute"), (1, "second")];

    [Fact]
    public void Limits_page_has_the_values_of_the_code()
    {
        var path = Repository.PathOf("docs/reference/limits.md");
        var page = File.ReadAllText(path);
        Assert.Matches(ValueCell(), page);
        var types = ProductAssemblies.Peer.Append(typeof(Amount).Assembly).Distinct().SelectMany(assembly => assembly.GetTypes()).ToLookup(type => type.Name);
        var expected = ValueCell()
            .Replace(page, cell => Format(Assert.Single(types[cell.Groups["type"].Value]), cell.Groups["member"].Value) + cell.Groups["comment"].Value);
        if (Environment.GetEnvironmentVariable("HYPERSPACE_UPDATE_DOCS") == "1")
        {
            File.WriteAllText(path, expected);
        }

        Assert.True(
            expected == File.ReadAllText(path),
            "docs/reference/limits.md is out of date. Run: dotnet test --filter LimitsPageTests -e HYPERSPACE_UPDATE_DOCS=1"
        );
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

    private static string Format(Type type, string member)
    {
        var value =
            type == typeof(PeerOptions)
                ? type.GetProperty(member)?.GetValue(new PeerOptions { DataDirectory = "" })
                : type.GetField(member, BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.Static)?.GetValue(null);
        Assert.True(value is not null, $"{type.Name}.{member} does not exist.");
        if (value is TimeSpan time)
        {
            var count = Count((long)time.TotalSeconds, TimeUnits);
            return count.StartsWith("1 ", StringComparison.Ordinal) ? count : $"{count}s";
        }

        var number = Convert.ToInt64(value, CultureInfo.InvariantCulture);
        if (member.EndsWith("Micro", StringComparison.Ordinal))
        {
            return $"{Amount.MicroUsdc((ulong)number)}";
        }

        return member.Contains("Bytes", StringComparison.Ordinal) ? Count(number, ByteUnits) : $"{number:N0}";
    }

    // The largest unit that divides the value keeps it exact.
    private static string Count(long value, (long Size, string Name)[] units)
    {
        var unit = units.First(unit => value % unit.Size == 0);
        return $"{value / unit.Size:N0} {unit.Name}";
    }

    [GeneratedRegex(@"(?<=\| )[^|<]*(?<comment><!--(?<type>\w+)\.(?<member>\w+)-->)")]
    private static partial Regex ValueCell();

    [GeneratedRegex(@"(?:Max\w+|\w+Per(?:Second|Minute)\w*) \{ get; init; \} = \d.*")]
    private static partial Regex NumberAsLimit();
}
