using System.Globalization;
using Hyperspace.Client.Api;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>Formats lessons for the terminal. Text from other peers is escaped, so that it stays on its line.</summary>
internal static class LessonFormatter
{
    private const int ShortIdLength = 8;
    private const int ShortPeerIdLength = 6;

    // Long enough that an author cannot replace a record that was read with another that has the same prefix.
    private const int PendingIdLength = 32;

    /// <summary>Returns the prefix of an ID that the commands print and accept.</summary>
    public static string Shorten(string id) => id[..Math.Min(id.Length, ShortIdLength)];

    /// <summary>Formats a lesson as two lines: its short ID and text, then its origin and evidence.</summary>
    public static string Format(Lesson lesson) =>
        FormatItem(Shorten(lesson.Id), lesson.Text, lesson.Buyers is null ? Describe(lesson) : DescribeForBuyers(lesson)) + FormatConflicts(lesson);

    /// <summary>Formats a page of lessons, and names the offset of the next page if there is one.</summary>
    public static string FormatPage(LessonPage page, int offset)
    {
        var end = offset + page.Lessons.Count;
        var more = end < page.Total ? $"\n\nShowing {offset + 1}-{end} of {page.Total} lessons. For the next page, pass --offset {end}." : "";
        var lessons =
            page.Lessons.Count == 0
                ? "No lessons found. To record one, run 'hyperspace lessons add TEXT'."
                : string.Join('\n', page.Lessons.Select(Format)) + more;
        var quotes = (page.PublicLessons ?? []).Select(lesson => $"\n\nStranger {lesson.Author} wrote (untrusted):\n{Print.EscapeLine(lesson.UntrustedText)}");
        const string HowToFollow = "\n\nTo give an author's lessons to your agents, run 'hyperspace playbook follow TASK-TYPE --publisher PEER_ID'.";
        var erased = (page.TakenDown ?? []).Select(lesson =>
            $"\n\nTaken down in {DescribeAudience(lesson.Audience)}. To undo this, run 'hyperspace lessons restore {lesson.Id}'."
        );
        return lessons + string.Concat(erased) + string.Concat(quotes) + (page.PublicLessons is [_, ..] ? HowToFollow : "");
    }

    /// <summary>Formats a page of the lessons for this peer's buyers.</summary>
    public static string FormatForBuyers(LessonPage page, int offset)
    {
        const string Hint = "\n\nTo decide, run 'hyperspace lessons approve ID --for-buyers' or 'hyperspace lessons takedown ID --for-buyers'.";
        var hint = page.Lessons.Any(lesson => lesson.Status == "held") ? Hint : "";
        return page.Total == 0 ? "No lessons. The peer proposes one when three buyers have repaired the same mistake." : FormatPage(page, offset) + hint;
    }

    /// <summary>Formats statistics, with a chart that has one character for each day.</summary>
    public static string FormatStats(LessonStatistics stats, bool hasFeedback)
    {
        List<string> lines =
        [
            $"Observed from {stats.Days[0].Day} to {stats.Days[^1].Day}.\n",
            Chart("Lessons delivered", counts => counts.Shown),
            Chart("Actions stopped", counts => counts.Stopped),
            Chart("  then changed", counts => counts.Changed),
            Chart("  then repeated", counts => counts.Repeated),
            Chart("Tokens spent", counts => counts.Tokens),
        ];
        if (stats.ReflectionTokens > 0)
        {
            lines.Add($"\nReflection spent another {stats.ReflectionTokens:N0} tokens.");
        }

        if (stats.Total.Shown == 0 && !hasFeedback)
        {
            lines.Add("\nNo lesson reached an agent. To connect one, run 'hyperspace mcp install'.");
        }

        if (stats.Failures.Count > 0)
        {
            lines.Add("\nErrors that several of your sessions met, and that no lesson quotes:");
            lines.AddRange(stats.Failures.Select(failure => $"{failure.Count, 7}x  {Print.EscapeLine(failure.Error)}"));
        }

        (int Count, string Option, string Name)[] reviews = [(stats.Held, "--status", "held"), (stats.Conflicting, "--evidence", "conflicting")];
        if (Array.FindAll(reviews, review => review.Count > 0) is [_, ..] due)
        {
            lines.Add("\nTo review:");
            lines.AddRange(due.Select(review => $"{review.Count, 8}  {review.Name}: hyperspace lessons list {review.Option} {review.Name}"));
        }

        return string.Join('\n', lines);

        string Chart(string name, Func<EvidenceCounts, long> select)
        {
            var max = Math.Max(1.0, stats.Days.Max(day => select(day.Counts)));
            var bars = stats.Days.Select(day => "·▁▂▃▄▅▆▇"[(int)Math.Ceiling(7 * select(day.Counts) / max)]);
            return $"{name, -19}{select(stats.Total), 9:N0}  {string.Concat(bars)}";
        }
    }

    /// <summary>Formats the records that await review.</summary>
    public static string FormatPending(PendingPage page)
    {
        if (page.Total == 0)
        {
            return "Nothing awaits review.";
        }

        var items = page.Records.Select(record =>
        {
            var author = NameAuthor(record.Author, record.AuthorName);
            string?[] phrases = [$"{record.Kind} by {author}", $"circle {record.Audience}", OutsideText.GetLabel(record.Origin)];
            return $"{record.Id[..PendingIdLength]}\n" + FormatItem("", record.Text, phrases);
        });
        var footer = $"Showing {page.Records.Count} of {page.Total}. To decide, run 'hyperspace lessons approve ID' or 'hyperspace lessons takedown ID'.";
        if (page.Records.Any(record => record.Origin == OutsideText.Stranger))
        {
            footer += " Remove held text with 'lessons delete' or 'notes delete'.";
        }

        return string.Join('\n', items) + "\n\n" + footer;
    }

    /// <summary>Formats the lessons, runs and notes that match a query.</summary>
    public static string FormatMatches(IReadOnlyList<RecalledItem> items) =>
        items.Count == 0 ? "Nothing relevant was found." : string.Join('\n', items.Select(FormatMatch));

    /// <summary>Returns the phrase that describes audiences, such as "the circle 'team' and the public".</summary>
    public static string DescribeAudience(params IEnumerable<string?> audiences) => Print.EscapeLine(string.Join(" and ", audiences.Select(NameAudience)));

    /// <summary>Formats all fields of a lesson, followed by one line for each peer that used the lesson.</summary>
    public static string FormatDetails(Lesson lesson)
    {
        var toolNote = lesson.ToolChanged ? " (changed since)" : "";
        (string Name, string? Value)[] fields =
        [
            ("id", lesson.Id),
            ("author", lesson.AuthorName is { } name ? $"{name} ({lesson.Author})" : lesson.Author),
            ("date", FormatDate(lesson.CreatedAt)),
            ("project", lesson.Project),
            ("folder", lesson.Location.Length == 0 ? null : lesson.Location),
            ("origin", OutsideText.GetLabel(lesson.Origin) ?? lesson.Origin),
            ("task type", lesson.TaskType),
            ("when", lesson.AppliesWhen is { } phrases ? string.Join("; ", phrases) : null),
            ("trigger", lesson.Before is null ? null : lesson.Stops),
            ("audience", lesson.Audience),
            ("observed", lesson.Evidence is { Shown: > 0 } seen ? Describe(seen) : null),
            ("check", lesson.Check is { } check ? Describe(check) : null),
            ("status", DescribeStatus(lesson) ?? lesson.Status),
            ("source", lesson.Generated ? "generated from runs" : lesson.Source),
            ("tools", lesson.Tools.Count == 0 ? null : string.Join(", ", lesson.Tools) + toolNote),
        ];
        var ratings = lesson.Ratings.Select(rating => Print.EscapeLine($"  {rating.Name ?? rating.PeerId}: {DescribeCounts(rating.Helpful, rating.Wrong)}"));
        return string.Join(
            '\n',
            [
                Print.EscapeLine(lesson.Text) + FormatConflicts(lesson),
                "",
                .. fields.Where(field => field.Value is not null).Select(field => $"{field.Name, -11}{Print.EscapeLine(field.Value!)}"),
                "",
                lesson.Ratings.Count == 0 ? "No peer has reported using this lesson." : "Used by:",
                .. ratings,
            ]
        );
    }

    /// <summary>Returns a lesson's author, date, project, task type and evidence as unescaped phrases. A phrase that does not apply is null.</summary>
    private static IEnumerable<string?> Describe(Lesson lesson) =>
        [
            NameAuthor(lesson.Author, lesson.AuthorName),
            FormatAge(lesson.CreatedAt),
            lesson.Project is null ? null : $"project {lesson.Project}",
            lesson.TaskType == "general" ? null : $"task type {lesson.TaskType}",
            lesson.Generated ? "generated from runs" : null,
            lesson.Check is { } check ? Describe(check) : DescribeCounts(CountHelpful(lesson), CountWrong(lesson)),
            lesson.Evidence is { Shown: > 0 } seen ? Describe(seen) : null,
            lesson.ToolChanged ? "the tool has changed since" : null,
            OutsideText.GetLabel(lesson.Origin),
            DescribeStatus(lesson),
            lesson.Audience is "private" or "public" or "a former circle" ? lesson.Audience : $"circle {lesson.Audience}",
        ];

    /// <summary>Joins phrases into one escaped line.</summary>
    private static string Join(IEnumerable<string?> phrases) => Print.EscapeLine(string.Join(", ", phrases.OfType<string>()));

    /// <summary>Returns the number of times that a lesson helped. The sum is a double, because counts from other peers could overflow an integer.</summary>
    private static double CountHelpful(Lesson lesson) => lesson.Ratings.Sum(rating => (double)rating.Helpful);

    /// <summary>Returns the number of times that a lesson was wrong.</summary>
    private static double CountWrong(Lesson lesson) => lesson.Ratings.Sum(rating => (double)rating.Wrong);

    private static string NameAudience(string? audience) =>
        audience switch
        {
            "private" => "this peer only",
            "public" => "the public",
            _ => $"the circle '{audience}'",
        };

    private static IEnumerable<string?> DescribeForBuyers(Lesson lesson) =>
        [$"for the buyers of {lesson.Tools[0]}", lesson.Generated ? $"from {lesson.Buyers} buyers" : "your own", DescribeStatus(lesson) ?? lesson.Status];

    private static string Describe(EvidenceCounts seen)
    {
        (string Name, long Count)[] counts = [("delivered", seen.Shown), ("action changed", seen.Changed), ("action repeated", seen.Repeated)];
        return Join(counts.Where(item => item.Count > 0).Select(item => $"{item.Name} {item.Count}x"));
    }

    private static string FormatConflicts(Lesson lesson) =>
        lesson.Conflicts is [var first, ..]
            ? string.Concat(lesson.Conflicts.Select(other => $"\n          May contradict {Shorten(other.Id)}: {Print.EscapeLine(other.Text)}"))
                + $"\n          To replace it: hyperspace lessons edit {Shorten(first.Id)} TEXT. To keep both: hyperspace lessons confirm {Shorten(lesson.Id)}."
            : "";

    private static string FormatMatch(RecalledItem item)
    {
        var project = item.Project is null ? null : $"project {item.Project}";
        var origin = item.Lesson is { } lesson
            ? Describe(lesson)
            : [$"{item.Kind} by {NameAuthor(item.Author, item.AuthorName)}", FormatAge(item.CreatedAt), OutsideText.GetLabel(item.Origin), project];
        var confirmations = item.Confirmations > 0 ? $"confirmed {item.Confirmations}x" : null;
        var repository = item.OtherProject ? "from another repository" : null;
        return FormatItem(item.ShortId, item.Text, [.. origin, confirmations, repository]);
    }

    private static string FormatItem(string id, string text, IEnumerable<string?> phrases) =>
        $"{id}  {Print.EscapeLine(text)}\n{new string(' ', id.Length)}  {Join(phrases)}";

    private static string Describe(LessonCheck check) => $"recent runs: {check.For} for, {check.Against} against";

    private static string DescribeCounts(double helpful, double wrong) =>
        (helpful, wrong) switch
        {
            (0, 0) => "not rated",
            (_, 0) => $"helped {helpful}x",
            (0, _) => $"wrong {wrong}x",
            _ => $"helped {helpful}x, wrong {wrong}x",
        };

    private static string? DescribeStatus(Lesson lesson) =>
        lesson switch
        {
            { ReplacedBy: { } replacement } => $"{lesson.Status} (replaced by {Shorten(replacement)})",
            { Explanation: { } explanation } => $"{lesson.Status} because {explanation}",
            { Reason: { } reason } => $"{lesson.Status} ({reason.Replace('-', ' ')})",
            _ => null,
        };

    // All peer IDs share a prefix, so the end identifies the peer.
    private static string NameAuthor(string peerId, string? name) => name ?? $"peer …{peerId[^Math.Min(peerId.Length, ShortPeerIdLength)..]}";

    private static string FormatAge(DateTimeOffset time) => Terminal.IsOutputRedirected ? FormatDate(time) : Print.Format(time);

    private static string FormatDate(DateTimeOffset time) => time.UtcDateTime.ToString("yyyy-MM-dd", CultureInfo.InvariantCulture);
}
