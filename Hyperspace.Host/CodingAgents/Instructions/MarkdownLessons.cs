using System.Text;
using System.Text.RegularExpressions;
using Hyperspace.Actors.Learning.Playbooks;
using Markdig;
using Markdig.Extensions.Tables;
using Markdig.Extensions.Yaml;
using Markdig.Syntax;

namespace Hyperspace.Host.CodingAgents.Instructions;

/// <summary>Splits Markdown into lessons that can be read on their own. Each lesson starts with its headings and the sentence that introduces it.</summary>
internal sealed partial class MarkdownLessons
{
    // Leaves room for redaction marks.
    private const int MaxBytes = PlaybookRules.MaxTextBytes - 64;
    private const int MaxCodeLength = 600;
    private const int MaxProseLength = 400;
    private const int MaxLeadLength = 240;
    private const int MinRuleLength = 60;

    private static readonly MarkdownPipeline Pipeline = new MarkdownPipelineBuilder().UseYamlFrontMatter().UsePipeTables().UsePreciseSourceLocation().Build();
    private readonly string _markdown;

    /// <param name="markdown">The document.</param>
    /// <param name="location">The folder to which the document applies, or an empty string for the whole project.</param>
    /// <exception cref="ArgumentException">The document is nested too deeply.</exception>
    public MarkdownLessons(string markdown, string location)
    {
        var headings = new List<(int Level, string Text)> { (0, location) };
        var section = new List<Block>();
        foreach (var block in Markdown.Parse(_markdown = TagLine().Replace(markdown, "${code}"), Pipeline))
        {
            if (block is YamlFrontMatterBlock header)
            {
                headings.Add(
                    (0, Clean(Globs().Match(header.Lines.ToString()).Groups[1].Value).Replace("\"", "", StringComparison.Ordinal).Trim('[', ']', '-', ' '))
                );
            }
            else if (block is HeadingBlock || (block is ParagraphBlock && BoldLine().IsMatch(GetSource(block))))
            {
                var level = (block as HeadingBlock)?.Level ?? int.MaxValue;
                AddSection();
                headings.RemoveAll(heading => heading.Level >= level);
                headings.Add((level, HeadingNoise().Replace(Clean(GetSource(block).Split('\n')[0].TrimStart('#')), "")));
            }
            else if (
                block is not (ThematicBreakBlock or LinkReferenceDefinitionGroup)
                && Render(block) is var text
                && (text is null || !Boilerplate().IsMatch(text))
            )
            {
                section.Add(block);
            }
        }

        AddSection();

        void AddSection()
        {
            var path = string.Join(" › ", headings.Select(heading => heading.Text).Where(text => text.Length > 0).Distinct());
            Add(path.Length == 0 ? "" : $"{path}: ", section);
            section.Clear();
        }
    }

    /// <summary>The lessons, in the document's order.</summary>
    public List<string> Lessons { get; } = [];

    /// <summary>The number of diagrams, examples and sentences that do not fit in a lesson.</summary>
    public int Skipped { get; private set; }

    private static string Clean(string text) => PlaybookRules.Sanitize(Markup().Replace(text, "${keep}"));

    private static bool Fits(string text) => Encoding.UTF8.GetByteCount(text) <= MaxBytes;

    private static string Join(string first, string next) =>
        first is "" or [.., ' '] ? first + next : $"{first}{(".:;,!?。".Contains(first[^1]) ? "" : ";")} {next}";

    private static bool IsRule(string text) => text.Length >= MinRuleLength && !BackReference().IsMatch(text);

    private void Add(string context, IEnumerable<Block> blocks)
    {
        var passage = "";
        foreach (var block in blocks)
        {
            var text = Render(block);
            var isIntroduced = passage.EndsWith(':') || (block is ListBlock && passage is [.., not '.'] and { Length: < MinRuleLength });
            var joined = Join(passage, text ?? "");

            // Steps, rows and examples depend on their neighbours. The rules of a plain list do not.
            var isSeparate = block switch
            {
                ListBlock { IsOrdered: false } => true,
                ListItemBlock { Parent: ListBlock { IsOrdered: false } } => IsRule(text!),
                ParagraphBlock => IsRule(text!) && joined.Length > MaxProseLength,
                _ => false,
            };
            if (text is not null && (isIntroduced || !isSeparate || passage.Length is > 0 and < MinRuleLength) && Fits(context + joined))
            {
                passage = joined;
                continue;
            }

            // A rule still holds without its example.
            var lead = "";
            if (isIntroduced && (text is not null || !IsRule(passage)))
            {
                lead = passage.Length <= MaxLeadLength ? passage : SentenceEnd().Split(passage)[^1];
            }

            Pack(context, passage[..^lead.Length].TrimEnd(':'));
            (passage, Skipped) = text is null ? ("", Skipped + 1) : (Join(lead, text), Skipped);
            if (block is ContainerBlock parts and not TableRow && (block is ListBlock || !Fits(context + passage)))
            {
                Add(Join(context + lead, ""), parts);
                passage = "";
            }
        }

        Pack(context, passage);
    }

    private void Pack(string context, string passage)
    {
        var text = "";
        var topic = Join(context + SentenceEnd().Split(passage)[0], "… ");
        foreach (var piece in SentenceEnd().Split(passage).Where(sentence => sentence.Any(char.IsLetterOrDigit) && !sentence.EndsWith(':')))
        {
            if (!Fits(context + piece))
            {
                Skipped++;
            }
            else if (text.Length > 0 && Fits(Join(text, piece)))
            {
                Lessons[^1] = text = Join(text, piece);
            }
            else
            {
                // The rest of a long passage repeats its first sentence, which names the subject.
                Lessons.Add(text = text.Length > 0 && topic.Length <= MaxProseLength && Fits(topic + piece) ? topic + piece : context + piece);
            }
        }
    }

    /// <summary>Returns a block as one line, or null for a diagram or a long example.</summary>
    private string? Render(Block block) =>
        block switch
        {
            CodeBlock code => RenderCode(code.Lines.ToString(), (code as FencedCodeBlock)?.Info ?? ""),
            TableRow { IsHeader: true } => "",
            TableRow row => string.Join(", ", ((TableRow)row.Parent![0]).Zip(row, (name, cell) => $"{Render(name)}: {Render(cell)}".Trim(':', ' '))),
            ContainerBlock parts => parts
                .Select(part => Render(part) ?? "(example omitted)")
                .Where(text => text.Length > 0)
                .Aggregate(parts is ListItemBlock { Parent: ListBlock { IsOrdered: true } list } ? $"({list.IndexOf(block) + 1}) " : "", Join),
            _ => Clean(GetSource(block)),
        };

    private static string? RenderCode(string code, string language)
    {
        var lines = code.Replace("\\\n", " ", StringComparison.Ordinal).Split('\n').Select(PlaybookRules.Sanitize).Where(line => line.Length > 0).ToList();
        if (language is "mermaid" || code.AsSpan().ContainsAnyInRange('─', '▼'))
        {
            return null;
        }

        if (language is "sh" or "bash" or "shell" or "zsh" or "console" or "powershell")
        {
            return lines
                .Select(line =>
                    line switch
                    {
                        ['#', ..] => $"{line.Trim('#', ' ', ':', '.')}:",
                        _ when line.Split(" # ", 2) is [var command, var remark] => $"`{command}` ({remark}).",
                        _ => $"`{line}`.",
                    }
                )
                .Aggregate("", Join);
        }

        return code.Length <= MaxCodeLength ? $"`{string.Join(" ⏎ ", lines)}`" : null;
    }

    private string GetSource(Block block) => _markdown.Substring(block.Span.Start, Math.Clamp(block.Span.Length, 0, _markdown.Length - block.Span.Start));

    // Code stays as it is. Comments, images, quote marks, check boxes and bold marks are removed.
    [GeneratedRegex(@"(?<keep>`[^`]*`)|<!--.*?-->|!\[[^\]]*\]\([^)]*\)|(?m:^[ \t]*>+)|^\[[ x]\]|(?<!/)\*\*(?!/)", RegexOptions.Singleline)]
    private static partial Regex Markup();

    // Prompts wrap Markdown in tags such as <rules>, which would make it one HTML block.
    [GeneratedRegex(@"(?<code>^ *```(?s:.*?)^ *```)|^</?[\w-]+>\s*?$", RegexOptions.Multiline)]
    private static partial Regex TagLine();

    // Cursor's headers are often invalid YAML, such as "globs: *.ts". A pattern without a letter matches every file.
    [GeneratedRegex(@"^(?:globs|paths|applyTo):(.*\w.*|\s*?(?:\n *- .*)+)", RegexOptions.Multiline)]
    private static partial Regex Globs();

    [GeneratedRegex(@"^\*\*[^*\n]{1,60}(?::\*\*|\*\*:)\s*$")]
    private static partial Regex BoldLine();

    [GeneratedRegex(@"^(?:(?:AGENTS?|CLAUDE|GEMINI|MEMORY)(?:\.md\W*|$)|(?:Repository|Agent|Development) (?:Guidelines|Instructions)$|\d[\d.]*[.)] )|:$")]
    private static partial Regex HeadingNoise();

    [GeneratedRegex(
        @"^(?:This (?:file|document|guide) (?:provides|contains|describes|outlines)\b(?:[^.]|\.\w)*\.?|(?:@\S+ ?)*|(?:[\d() ;]*\[[^\]]+\]\(#[^)]*\))+)$"
    )]
    private static partial Regex Boilerplate();

    [GeneratedRegex(
        @"^\W*(?:This|These|That|Those|It|Its|They|Both|Each|Then|Otherwise|Instead|Also|However|But|Or|And|So"
            + @"|For example|Examples?|Why|How to apply|(?-i:[a-z]+ ))\b|\babove\b",
        RegexOptions.IgnoreCase
    )]
    private static partial Regex BackReference();

    [GeneratedRegex(@"(?<=[^ .][.!?])(?<!e\.g\.|i\.e\.) |(?<=。)")]
    private static partial Regex SentenceEnd();
}
