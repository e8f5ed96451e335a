using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.RegularExpressions;
using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Host.Api.Methods;
using Hyperspace.Host.Common;
using Markdig.Syntax;
using Markdig.Syntax.Inlines;

namespace Hyperspace.Host.Cli.Playbooks;

/// <summary>A Markdown list with one lesson in each item. An export adds comments: each item's ID, and at the end the IDs of all items.</summary>
/// <param name="Lessons">The items, in the file's order.</param>
/// <param name="TaskType">The exported task type, or null for a plain list.</param>
/// <param name="ExportedIds">The IDs of the lessons that the export had, including the items that were deleted since.</param>
internal sealed partial record LessonList(IReadOnlyList<ListedLesson> Lessons, string? TaskType, IReadOnlySet<string> ExportedIds)
{
    private const int MaxBytes = 4 << 20;
    private const int MaxUnescapedMarks = 60;
    private const string FooterStart = "<!-- hyperspace playbook ";
    private const string MarkupCharacters = @"\`*_[]<>&#~|+-=.)!";

    private static readonly JsonSerializerOptions DetailsJson = new(JsonSerializerDefaults.Web)
    {
        Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping,
        DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingDefault,
        UnmappedMemberHandling = JsonUnmappedMemberHandling.Disallow,
    };

    /// <summary>Reads the list items that a Markdown viewer shows. A nested list belongs to its item, and all other text is ignored.</summary>
    /// <exception cref="CommandException">The file is unreadable, or an item is no valid lesson.</exception>
    public static LessonList Read(string path)
    {
        var markdown = UserFile.ReadText(path, MaxBytes);
        if (MergeConflict().IsMatch(markdown))
        {
            throw CommandException.Usage($"{path} has a merge conflict. Resolve the lines between <<<<<<< and >>>>>>>.");
        }

        var lessons = ListItems(Parse(path, markdown)).Select(item => ReadItem(path, item)).Where(lesson => lesson.Text.Length > 0).ToList();
        var footer = Footer().Match(markdown);
        var ids = footer.Groups["id"].Captures.Select(id => id.Value).Concat(lessons.Select(lesson => lesson.ExportedId).OfType<string>());
        var type = (footer.Success ? footer : Heading().Match(markdown)).Groups["type"];
        return new(lessons, type.Success ? type.Value : null, ids.ToHashSet());
    }

    /// <summary>Returns whether a document is an exported playbook.</summary>
    public static bool IsExport(string markdown) => Footer().IsMatch(markdown);

    /// <summary>Returns the lines of an export. They depend only on the lessons, so that every member's export is equal.</summary>
    public static IEnumerable<string> Format(string taskType, IEnumerable<ListedLesson> lessons)
    {
        var sorted = lessons.OrderBy(lesson => lesson.Text, StringComparer.Ordinal).DistinctBy(lesson => lesson.Id).ToList();
        return
        [
            $"# Playbook: {taskType}",
            "",
            .. sorted.Select(lesson => FormatItem(lesson.Text, FormatComment(lesson))),
            "",
            FooterStart + taskType,
            "Edit, add or delete items above, and run 'hyperspace playbook import FILE'. Keep the comments: only these lessons can change.",
            .. sorted.Select(lesson => lesson.Id),
            "-->",
        ];
    }

    /// <summary>Returns an item of a plain list.</summary>
    public static string FormatItem(string text) => FormatItem(text, comment: "");

    /// <summary>Returns a lesson's details as JSON, or an empty string if it has none.</summary>
    public static string FormatDetails(LessonDetails details) => details == new LessonDetails() ? "" : $" {JsonSerializer.Serialize(details, DetailsJson)}";

    private static string FormatComment(ListedLesson lesson) =>
        $" <!-- id:{lesson.Id}{FormatDetails(lesson.Details).Replace(">", @"\u003E", StringComparison.Ordinal)} -->";

    // Most lessons read the same without escapes. Each mark can nest, and the parser limits the depth.
    private static string FormatItem(string text, string comment)
    {
        var plain = $"- {text}{comment}";
        var isUnchanged = !text.Contains("<!--", StringComparison.Ordinal) && !LeadingMarkup().IsMatch(text);
        var isShallow = text.Count(c => c is '[' or '*' or '_' or '|') <= MaxUnescapedMarks;
        if (isUnchanged && isShallow && ListItems(MarkdownText.Parse(plain)).Select(MarkdownText.Render).SequenceEqual([text]))
        {
            return plain;
        }

        return $"- {string.Concat(text.Select(c => MarkupCharacters.Contains(c) ? $@"\{c}" : $"{c}"))}{comment}";
    }

    private static MarkdownDocument Parse(string path, string markdown)
    {
        try
        {
            return MarkdownText.Parse(markdown);
        }
        catch (ArgumentException)
        {
            throw CommandException.Usage($"{path} is nested too deeply. Write one lesson in each item of a flat list.");
        }
    }

    private static IEnumerable<ListItemBlock> ListItems(ContainerBlock parent) =>
        parent.OfType<ContainerBlock>().SelectMany(block => block is ListItemBlock item ? [item] : ListItems(block));

    private static ListedLesson ReadItem(string path, ListItemBlock item)
    {
        var text = MarkdownText.Render(item);
        if (text.Length > 0 && !PlaybookRules.IsValidText(text))
        {
            throw Fail($"a lesson must have words, and at most {PlaybookRules.MaxTextBytes} bytes. Shorten the item, or split it.");
        }

        var comment = item.Descendants<HtmlInline>().Select(html => ItemComment().Match(html.Tag)).FirstOrDefault(match => match.Success);
        var details = comment?.Groups["details"] is { Success: true, Value: var json } ? ParseDetails(json) : new();
        var fault = details.Before?.Select(trigger => trigger is null ? "it is null" : TriggerRules.Validate(LessonResults.FromApi(trigger)));
        if (fault?.OfType<string>().FirstOrDefault() is { } reason)
        {
            throw Fail($"a trigger is invalid: {reason}.");
        }

        return new(text, details, comment?.Groups["id"].Value);

        LessonDetails ParseDetails(string json)
        {
            try
            {
                return JsonSerializer.Deserialize<LessonDetails>(json, DetailsJson)!;
            }
            catch (JsonException)
            {
                throw Fail("the comment is not a JSON object with 'advice', 'tools' or 'before'. Restore it from the export.");
            }
        }

        CommandException Fail(string cause) => CommandException.Usage($"Line {item.Line + 1} of {path}: {cause}");
    }

    [GeneratedRegex(@"\A<!--\s*id:(?<id>[0-9a-f]+)\s*(?<details>\S.*?)?\s*-->\z", RegexOptions.Singleline)]
    private static partial Regex ItemComment();

    [GeneratedRegex($@"^{FooterStart}(?<type>\S+)[^\n]*\n[^\n]*\n(?:(?<id>[0-9a-f]+)\s+)*", RegexOptions.Multiline)]
    private static partial Regex Footer();

    [GeneratedRegex(@"\A# Playbook: (?<type>\S+)\r?\n")]
    private static partial Regex Heading();

    // A tag would start an HTML block, and a run of markers would nest without a limit.
    [GeneratedRegex(@"\A(?:[<>]|[-+*] |\d+[.)] )")]
    private static partial Regex LeadingMarkup();

    [GeneratedRegex("^<{7} ", RegexOptions.Multiline)]
    private static partial Regex MergeConflict();
}
