using CsvHelper;
using Hyperspace.Actors.Learning.Lessons;

namespace Hyperspace.Host.Cli.Practice;

/// <summary>A test case with its two answers.</summary>
internal sealed record TestedCase(PracticeTask Task, AgentResult With, AgentResult Without)
{
    /// <summary>The text of the lessons in the prompt.</summary>
    public string Lessons { get; init; } = "";

    /// <summary>The lesson that made the answer wrong, or null if the case is not broken or was not traced.</summary>
    public string? BrokenBy { get; init; }

    public string Result =>
        (With.Passed, Without.Passed) switch
        {
            (true, true) => "right",
            (true, false) => "fixed",
            (false, true) => "broken",
            (false, false) => "wrong",
            _ => "not judged",
        };

    /// <summary>Writes a file for a spreadsheet, in which no answer can act as a formula.</summary>
    public static void WriteCsv(string path, IEnumerable<TestedCase> cases)
    {
        using var csv = CsvWriter.ToFile(path, new() { Injection = CsvInjection.Escape, WriteByteOrderMark = true });
        csv.WriteRecord("line", "task", "expected", "with", "without", "result");
        foreach (var tested in cases)
        {
            csv.WriteRecord($"{tested.Task.Line}", tested.Task.Text, tested.Task.Expected, tested.With.Answer, tested.Without.Answer, tested.Result);
        }
    }
}

/// <summary>A lesson, and the lines of the cases that it broke.</summary>
internal sealed record HarmfulLesson(string Text, IReadOnlyList<int> Lines);

/// <summary>The paired comparison of an agent with and without its lessons.</summary>
/// <param name="Lessons">The active lessons.</param>
/// <param name="Learned">The number of cases that taught them, or 0 if an existing playbook was scored.</param>
/// <param name="Tested">The number of test cases whose two answers were judged.</param>
/// <param name="Right">The number that were right with the lessons.</param>
/// <param name="Fixed">The number that were right only with the lessons.</param>
/// <param name="Broken">The number that were right only without them.</param>
internal sealed record PracticeReport(IReadOnlyList<string> Lessons, int Learned, int Tested, int Right, int Fixed, int Broken)
{
    private const double Z95 = 1.96;

    /// <summary>The lower end of the gain's 95 % interval, in percentage points.</summary>
    public double Low => GetBound(-Z95);

    /// <summary>The upper end of that interval.</summary>
    public double High => GetBound(Z95);

    /// <summary>The number of test answers that the model judged, because they differ from the expected prose.</summary>
    public int ModelJudged { get; init; }

    /// <summary>The estimated mean number of tokens that the lessons add to a prompt.</summary>
    public int LessonTokens { get; init; }

    /// <summary>The lessons that broke the traced cases, the worst first.</summary>
    public IReadOnlyList<HarmfulLesson> Harmful { get; init; } = [];

    public double Percent => 100.0 * Right / Tested;

    public static PracticeReport Count(IReadOnlyList<string> lessons, int learned, IReadOnlyList<TestedCase> cases)
    {
        var pairs = cases.Select(tested => (With: tested.With.Passed, Without: tested.Without.Passed)).Where(pair => pair is (not null, not null)).ToList();
        var right = pairs.Count(pair => pair.With is true);
        return new(lessons, learned, pairs.Count, right, pairs.Count(pair => pair is (true, false)), pairs.Count(pair => pair is (false, true)))
        {
            ModelJudged = cases
                .SelectMany(tested => new[] { tested.With, tested.Without })
                .Count(answer => answer is { IsModelJudged: true, Passed: not null }),
            LessonTokens = (int)cases.Select(tested => TokenCounter.Count(tested.Lessons)).DefaultIfEmpty().Average(),
            Harmful =
            [
                .. from tested in cases
                where tested.BrokenBy is not null
                group tested.Task.Line by tested.BrokenBy into lesson
                orderby lesson.Count() descending
                select new HarmfulLesson(lesson.Key, [.. lesson.Order()]),
            ],
        };
    }

    public string Describe()
    {
        var lessons = Lessons.Count == 1 ? "1 lesson" : $"{Lessons.Count} lessons";
        var source = Learned > 0 ? $"Learned {lessons} from {Learned} cases. On {Tested} other cases" : $"Scored {lessons}. On {Tested} cases";
        var interval = $"95 % interval: {Low:+0.0;-0.0} to {High:+0.0;-0.0} points";
        var verdict = this switch
        {
            { Right: 0, Broken: 0 } => "No gain: no answer was right. Check that the prompt asks for the format of the expected answers, or pass --check.",
            { Lessons.Count: 0 } => "No gain: there is no lesson.",
            { Low: > 0 } => $"The lessons help ({interval}).",
            { High: < 0 } => $"The lessons do harm ({interval}).",
            _ => $"No gain beyond noise ({interval}).",
        };
        verdict += ModelJudged > 0 ? $"\nThe model judged {ModelJudged} answers, without knowing which had lessons. Check a few verdicts." : "";
        verdict += LessonTokens > 0 ? $"\nThe lessons add about {LessonTokens} tokens to each prompt." : "";
        verdict += string.Concat(Harmful.Select(lesson => $"\nBroke {lesson.Lines.Count} (line {string.Join(", ", lesson.Lines)}): {lesson.Text}"));
        return $"{source}: {Percent:0} % right, against {100.0 * (Right - Fixed + Broken) / Tested:0} % without ({Fixed} fixed, {Broken} broken).\n{verdict}";
    }

    // Bonett and Price's interval for paired proportions (2012). One added case on each side keeps it valid for small samples.
    private double GetBound(double z)
    {
        var cases = Tested + 2.0;
        var gain = (Fixed - Broken) / cases;
        var changed = (Fixed + Broken + 2) / cases;
        return Math.Round(100 * Math.Clamp(gain + (z * Math.Sqrt((changed - (gain * gain)) / cases)), -1, 1), 1);
    }
}
