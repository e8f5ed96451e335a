using System.Globalization;
using System.Reflection;
using System.Text.RegularExpressions;
using System.Xml.Linq;
using Hyperspace.Actors.Memory;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Recursive.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.State;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Queueing;
using Hyperspace.Contracts.Money;
using Hyperspace.Libp2p;

namespace Hyperspace.Tests;

/// <summary>Generates docs/reference/limits.md from the doc comments of the <c>…Limits</c> classes.</summary>
public partial class LimitsPageTests
{
    [Fact]
    public void Limits_page_matches_the_doc_comments()
    {
        var path = Repository.PathOf("docs/reference/limits.md");
        var page = File.ReadAllText(path);
        var introduction = page[..page.IndexOf("\n## ", StringComparison.Ordinal)];
        var expected = introduction + FormatCommonLimits() + string.Concat(ProductAssemblies.Peer.Append(typeof(PeerId).Assembly).SelectMany(FormatSections));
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

    private static string FormatCommonLimits()
    {
        var defaults = new PeerOptions { DataDirectory = "" };
        (string Limit, string Value, string Remedy)[] rows =
        [
            ("The budget of an SDK client's `tool.call`", "1 USDC", "Pass `budget` to the client, or use your own session."),
            ("Your spending per day", $"{Amount.MicroUsdc(defaults.DailyLimitMicro)}", "Run `hyperspace config set daily-limit 20`, and restart the peer."),
            (
                "A seller's daily credit for all strangers",
                $"{Amount.MicroUsdc(defaults.StrangerCreditMicro)}",
                "[Pay your debt](../guides/wallet.md#settle-debts), or [fund the wallet](../guides/wallet.md). A seller can raise `stranger-credit`."
            ),
            (
                "A member's debt",
                $"{Amount.MicroUsdc(defaults.MaxCreditMicro)}",
                "Run `hyperspace ledger settle`. A seller can [raise it](../guides/payments.md#credit)."
            ),
            ("A seller's daily free calls for all strangers", TextOf(defaults.StrangerCalls), "As a seller, set a price or raise `stranger-calls`."),
            (
                "The wait for a provider that keeps failing",
                $"{TextOf(QueueLimits.OutageTimeout.TotalMinutes)} minutes",
                "Add a provider, or resume the task later. See [Failing providers](../guides/waiting.md#failing-providers)."
            ),
            ("A worker's concurrent tasks", "Its `atOnce`", "Further tasks wait. Raise `atOnce`, or start more workers."),
            ("A step's time without progress", $"{TextOf(TaskLimits.StandstillTimeout.TotalMinutes)} minutes", "Report progress, or pass `timeoutMs`."),
            ("The steps of a task and its subtasks", TextOf(TaskLimits.MaxSteps), "Put several items in a step, or run several tasks."),
            ("A task's input", $"{TextOf(TaskLimits.MaxInputBytes)} bytes", "Split the input, or pass a URL."),
            ("A tool's result", $"{TextOf(ToolLimits.MaxResultBytes)} bytes", "Return pages, or a URL."),
            ("The text in a session's trace", $"{TextOf(SessionLimits.MaxTraceTextBytes)} bytes", "Older text is dropped. Save the results that you need."),
            ("A note", $"{TextOf(MemoryLimits.MaxContentLength)} characters", "Store a document as [passages](../guides/memory.md#repeat-an-import)."),
        ];
        return "\n## Limits in ordinary use\n\n| Limit | Default | What to do |\n|---|---|---|\n"
            + string.Concat(rows.Select(row => $"| {row.Limit} | {row.Value} | {row.Remedy} |\n"));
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
