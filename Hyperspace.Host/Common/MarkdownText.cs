using System.Text;
using System.Text.RegularExpressions;
using Hyperspace.Actors.Learning.Privacy;
using Markdig;
using Markdig.Extensions.Tables;
using Markdig.Syntax;
using Markdig.Syntax.Inlines;

namespace Hyperspace.Host.Common;

/// <summary>Converts Markdown to the text that a viewer shows. Emphasis, code and links keep their marks, which a model understands.</summary>
internal static partial class MarkdownText
{
    private static readonly MarkdownPipeline Pipeline = new MarkdownPipelineBuilder().UseYamlFrontMatter().UsePipeTables().Build();

    /// <exception cref="ArgumentException">The document is nested too deeply.</exception>
    public static MarkdownDocument Parse(string markdown) => Markdown.Parse(markdown, Pipeline);

    /// <summary>Returns a block as one line.</summary>
    public static string Render(Block block) =>
        VisibleText.Sanitize(
            block switch
            {
                TableRow { IsHeader: true } => "",
                TableRow row => RenderRow(row),
                ContainerBlock parts => string.Join(parts is ListBlock or Table ? "; " : " ", parts.Select(Render).Where(text => text.Length > 0)),
                HtmlBlock html => RenderHtml(html.Lines.ToString()),
                CodeBlock code => GetLines(code) is [_, ..] lines ? $"`{string.Join(" ⏎ ", lines)}`" : "",
                LeafBlock { Inline: { } inlines } => RenderInlines(inlines),
                _ => "",
            }
        );

    /// <summary>Returns the lines of a code block that have text. A line that ends with a backslash includes the next one.</summary>
    public static List<string> GetLines(CodeBlock code) =>
        [.. code.Lines.ToString().Replace("\\\n", " ", StringComparison.Ordinal).Split('\n').Select(VisibleText.Sanitize).Where(line => line.Length > 0)];

    private static string RenderRow(TableRow row)
    {
        var header = (TableRow)row.Parent![0];
        return string.Join(", ", header.Zip(row, (name, cell) => $"{Render(name)}: {Render(cell)}".Trim(':', ' ')));
    }

    private static string RenderHtml(string html) => LineBreak().Replace(Comment().Replace(html, ""), " ");

    // Unclosed brackets nest deeply enough to overflow the call stack.
    private static string RenderInlines(ContainerInline root)
    {
        var text = new StringBuilder();
        var pending = new Stack<Inline>([root]);
        while (pending.TryPop(out var inline))
        {
            text.Append(GetStart(inline));
            if (inline is ContainerInline children)
            {
                pending.Push(new LiteralInline(GetEnd(children)));
                foreach (var child in children.Reverse())
                {
                    pending.Push(child);
                }
            }
        }

        return text.ToString();
    }

    private static string GetStart(Inline inline) =>
        inline switch
        {
            LiteralInline literal => literal.Content.ToString(),
            CodeInline code => $"{new string('`', code.DelimiterCount)}{code.Content}{new string('`', code.DelimiterCount)}",
            HtmlInline html => RenderHtml(html.Tag),
            HtmlEntityInline entity => entity.Transcoded.ToString(),
            AutolinkInline link => $"<{link.Url}>",
            LinkInline link => link.IsImage ? "![" : "[",
            DelimiterInline unmatched => unmatched.ToLiteral(),
            ContainerInline container => GetEnd(container),
            _ => " ",
        };

    private static string GetEnd(ContainerInline inline) =>
        inline switch
        {
            LinkInline link => $"]({link.Url})",
            EmphasisInline emphasis => new string(emphasis.DelimiterChar, emphasis.DelimiterCount),
            _ => "",
        };

    [GeneratedRegex(@"<!--.*?(?:-->|\z)", RegexOptions.Singleline)]
    private static partial Regex Comment();

    [GeneratedRegex(@"<br\s*/?>", RegexOptions.IgnoreCase)]
    private static partial Regex LineBreak();
}
