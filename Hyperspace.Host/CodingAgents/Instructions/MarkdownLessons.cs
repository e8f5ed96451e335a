using System.Text;
using System.Text.RegularExpressions;
using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Learning.Privacy;
using Hyperspace.Host.Common;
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

    /// <param name="markdown">The document.</param>
    /// <param name="location">The folder to which the document applies, or an empty string for the whole project.</param>
    /// <exception cref="ArgumentException">The document is nested too deeply.</exception>
    public MarkdownLessons(string markdown, string location)
    {
        var headings = new List<(int Level, string Text)> { (0, location) };
        var section = new List<Block>();
        foreach (var block in MarkdownText.Parse(TagLine().Replace(markdown, "${code}")))
        {
            if (block is YamlFrontMatterBlock header)
            {
                headings.Add((0, ReadGlobs(header)));
            }
            else if (block is HeadingBlock || (block is ParagraphBlock && BoldLine().IsMatch(MarkdownText.Render(block))))
            {
                var level = (block as HeadingBlock)?.Level ?? int.MaxValue;
                AddSection();
                headings.RemoveAll(heading => heading.Level >= level);
                var title = Clean(MarkdownText.Render(block));
                headings.Add((level, HeadingNoise().Replace(title, "")));
            }
            else if (IsContent(block))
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

    private static string Clean(string text) => VisibleText.Sanitize(Markup().Replace(text, "${keep}"));

    private static bool Fits(string text) => Encoding.UTF8.GetByteCount(text) <= MaxBytes;

    private static string ReadGlobs(YamlFrontMatterBlock header)
    {
        var globs = Clean(Globs().Match(header.Lines.ToString()).Groups[1].Value);
        return globs.Replace("\"", "", StringComparison.Ordinal).Trim('[', ']', '-', ' ');
    }

    private static string Join(string first, string next)
    {
        if (first.Length == 0 || first.EndsWith(' '))
        {
            return first + next;
        }

        var hasPunctuation = ".:;,!?。".Contains(first[^1]);
        return hasPunctuation ? $"{first} {next}" : $"{first}; {next}";
    }

    private static bool IsRule(string text) => text.Length >= MinRuleLength && !BackReference().IsMatch(text);

    private static bool Introduces(string passage, Block block)
    {
        var isCaption = passage.Length is > 0 and < MinRuleLength && !passage.EndsWith('.');
        return passage.EndsWith(':') || (block is ListBlock && isCaption);
    }

    // Steps, rows and examples depend on their neighbours. The rules of a plain list do not.
    private static bool Continues(string passage, Block block, string text)
    {
        var isSeparate = block switch
        {
            ListBlock { IsOrdered: false } => true,
            ListItemBlock { Parent: ListBlock { IsOrdered: false } } => IsRule(text),
            ParagraphBlock => IsRule(text) && Join(passage, text).Length > MaxProseLength,
            _ => false,
        };
        return !isSeparate || Introduces(passage, block) || passage.Length is > 0 and < MinRuleLength;
    }

    /// <summary>Returns the end of a passage that belongs to the next block, or an empty string.</summary>
    private static string GetLead(string passage, Block next, bool isOmitted)
    {
        // A rule still holds without its example.
        if (!Introduces(passage, next) || (isOmitted && IsRule(passage)))
        {
            return "";
        }

        return passage.Length <= MaxLeadLength ? passage : SentenceEnd().Split(passage)[^1];
    }

    private static bool IsContent(Block block)
    {
        if (block is ThematicBreakBlock or LinkReferenceDefinitionGroup)
        {
            return false;
        }

        var text = Render(block);
        return text is null || !Boilerplate().IsMatch(text);
    }

    private void Add(string context, IEnumerable<Block> blocks)
    {
        var passage = "";
        foreach (var block in blocks)
        {
            var text = Render(block);
            var joined = Join(passage, text ?? "");
            if (text is not null && Continues(passage, block, text) && Fits(context + joined))
            {
                passage = joined;
                continue;
            }

            var lead = GetLead(passage, block, isOmitted: text is null);
            Pack(context, passage[..^lead.Length].TrimEnd(':'));
            if (text is null)
            {
                passage = "";
                Skipped++;
            }
            else
            {
                passage = Join(lead, text);
            }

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
        var sentences = SentenceEnd().Split(passage);
        var topic = Join(context + sentences[0], "… ");
        foreach (var piece in sentences.Where(sentence => sentence.Any(char.IsLetterOrDigit) && !sentence.EndsWith(':')))
        {
            if (!Fits(context + piece))
            {
                Skipped++;
            }
            else if (text.Length > 0 && Fits(Join(text, piece)))
            {
                text = Join(text, piece);
                Lessons[^1] = text;
            }
            else
            {
                // The rest of a long passage repeats its first sentence, which names the subject.
                var repeatsTopic = text.Length > 0 && topic.Length <= MaxProseLength && Fits(topic + piece);
                text = repeatsTopic ? topic + piece : context + piece;
                Lessons.Add(text);
            }
        }
    }

    /// <summary>Returns a block as one line, or null for a diagram or a long example.</summary>
    private static string? Render(Block block) =>
        block switch
        {
            CodeBlock code => RenderCode(code),
            ContainerBlock parts and not TableRow => RenderContainer(parts),
            _ => Clean(MarkdownText.Render(block)),
        };

    private static string RenderContainer(ContainerBlock parts)
    {
        var number = parts is ListItemBlock { Parent: ListBlock { IsOrdered: true } list } ? $"({list.IndexOf(parts) + 1}) " : "";
        var texts = parts.Select(part => Render(part) ?? "(example omitted)");
        return texts.Where(text => text.Length > 0).Aggregate(number, Join);
    }

    private static string? RenderCode(CodeBlock block)
    {
        var code = block.Lines.ToString();
        var language = (block as FencedCodeBlock)?.Info;
        var isDiagram = language == "mermaid" || code.AsSpan().ContainsAnyInRange('─', '▼');
        if (isDiagram)
        {
            return null;
        }

        if (language is "sh" or "bash" or "shell" or "zsh" or "console" or "powershell")
        {
            return MarkdownText.GetLines(block).Select(RenderShellLine).Aggregate("", Join);
        }

        return code.Length <= MaxCodeLength ? MarkdownText.Render(block) : null;
    }

    private static string RenderShellLine(string line)
    {
        if (line.StartsWith('#'))
        {
            return $"{line.Trim('#', ' ', ':', '.')}:";
        }

        return line.Split(" # ", 2) is [var command, var remark] ? $"`{command}` ({remark})." : $"`{line}`.";
    }

    // Code stays as it is. Images, check boxes and bold marks are removed.
    [GeneratedRegex(@"(?<keep>`[^`]*`)|!\[[^\]]*\]\([^)]*\)|^\[[ x]\]|(?<!/)\*\*(?!/)")]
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
