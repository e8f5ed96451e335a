using System.Text;
using AngleSharp.Dom;
using AngleSharp.Html.Parser;

namespace Hyperspace.Actors.Tools.Builtin;

/// <summary>A hyperlink on a web page.</summary>
internal sealed record PageLink(string Text, string Url);

/// <summary>The readable content of an HTML page: its title, text blocks and links. Parsing runs no scripts and loads no resources.</summary>
internal sealed record ReadablePage(string Title, string Text, IReadOnlyList<PageLink> Links)
{
    private const int MaxLinks = 100;
    private const int MaxLinkTextLength = 200;
    private const int MaxDepth = 256;

    // SmartReader visits each element several times and cannot be canceled. The worst case at this size takes three seconds.
    private const int MaxElementsForExtraction = 3000;
    private static readonly HashSet<string> SkippedElements = new(StringComparer.OrdinalIgnoreCase)
    {
        "script",
        "style",
        "noscript",
        "template",
        "svg",
        "iframe",
        "object",
        "nav",
        "footer",
        "form",
        "button",
        "head",
    };
    private static readonly HashSet<string> BlockElements = new(StringComparer.OrdinalIgnoreCase)
    {
        "address",
        "article",
        "aside",
        "blockquote",
        "br",
        "dd",
        "div",
        "dl",
        "dt",
        "figcaption",
        "figure",
        "h1",
        "h2",
        "h3",
        "h4",
        "h5",
        "h6",
        "header",
        "hr",
        "li",
        "main",
        "ol",
        "p",
        "pre",
        "section",
        "table",
        "tr",
        "ul",
    };

    /// <summary>The number of further links, after those in <see cref="Links"/>.</summary>
    public int OmittedLinks { get; private init; }

    public static ReadablePage FromHtml(string html, Uri address)
    {
        using var document = new HtmlParser().ParseDocument(html);
        IElement? root = document.QuerySelector("main, [role=main]")
            ?? document.QuerySelector("article")
            ?? ExtractArticle(document, html, address)
            ?? document.Body;
        if (root is null)
        {
            return new ReadablePage(document.Title ?? "", "", []);
        }

        var text = new StringBuilder();
        Append(root, text, depth: 0);
        var links = root.QuerySelectorAll("a[href]").Select(anchor => ReadLink(anchor, address)).OfType<PageLink>().DistinctBy(l => l.Url).ToList();
        return new ReadablePage(CollapseWhitespace(document.Title ?? ""), NormalizeLines(text.ToString()), [.. links.Take(MaxLinks)])
        {
            OmittedLinks = Math.Max(0, links.Count - MaxLinks),
        };
    }

    private static PageLink? ReadLink(IElement anchor, Uri address)
    {
        var text = CollapseWhitespace(anchor.TextContent);
        if (text.Length == 0 || !Uri.TryCreate(address, anchor.GetAttribute("href"), out var target))
        {
            return null;
        }

        var label = text[..Math.Min(text.Length, MaxLinkTextLength)];
        return target.Scheme is "http" or "https" ? new PageLink(label, target.ToString()) : null;
    }

    /// <summary>Finds the main article of a page whose HTML does not mark it explicitly. Returns null if no article is found.</summary>
    private static IElement? ExtractArticle(IDocument document, string html, Uri address)
    {
        if (document.All.Length > MaxElementsForExtraction)
        {
            return null;
        }

        var article = new SmartReader.Reader(address.ToString(), html).GetArticle();
        return article is { IsReadable: true } ? new HtmlParser().ParseDocument(article.Content).Body : null;
    }

    private static void Append(INode node, StringBuilder text, int depth)
    {
        foreach (var child in node.ChildNodes)
        {
            if (child is IText words)
            {
                var isPreformatted = node.NodeName.Equals("PRE", StringComparison.OrdinalIgnoreCase);
                text.Append(isPreformatted ? words.Data : string.Join(' ', words.Data.Split('\n', '\r', '\t')));
            }
            else if (child is IElement element && !IsSkipped(element))
            {
                AppendElement(element, text, depth);
            }
        }
    }

    private static void AppendElement(IElement element, StringBuilder text, int depth)
    {
        if (depth >= MaxDepth)
        {
            text.Append(element.HasChildNodes ? $"\n[Omitted: content that is nested more than {MaxDepth} elements deep.]\n" : "");
            return;
        }

        var lineBreak = BlockElements.Contains(element.LocalName) ? "\n" : "";
        var prefix = element.LocalName switch
        {
            "td" or "th" => " | ",
            "li" => "- ",
            "h1" or "h2" or "h3" => "\n",
            _ => "",
        };

        text.Append(lineBreak).Append(prefix);
        Append(element, text, depth + 1);
        text.Append(lineBreak);
    }

    private static bool IsSkipped(IElement element) =>
        SkippedElements.Contains(element.LocalName)
        || element.HasAttribute("hidden")
        || element.GetAttribute("aria-hidden") == "true"
        || element.GetAttribute("role") == "navigation"
        // Footnote markers and wiki "edit section" links.
        || (element.LocalName == "sup" && element.QuerySelector("a[href^='#']") is not null)
        || element.ClassList.Contains("mw-editsection");

    private static string CollapseWhitespace(string text) => string.Join(' ', text.Split((char[]?)null, StringSplitOptions.RemoveEmptyEntries));

    private static string NormalizeLines(string text)
    {
        var result = new StringBuilder();
        var blank = true;
        foreach (var line in text.AsSpan().EnumerateLines())
        {
            var clean = CollapseWhitespace(line.ToString());
            if (clean.Length == 0)
            {
                if (!blank)
                {
                    result.Append('\n');
                }

                blank = true;
                continue;
            }

            result.Append(clean).Append('\n');
            blank = false;
        }

        return result.ToString().Trim();
    }
}
