using Hyperspace.Actors.Inference.Buying;
using Hyperspace.Actors.State;
using Hyperspace.Contracts;
using Hyperspace.Host.Cli.Common;

namespace Hyperspace.Host.Cli.Batch;

/// <summary>Rows of the results that share a problem.</summary>
/// <param name="Reason">The problem, with its remedy.</param>
/// <param name="Lines">The rows' lines.</param>
internal sealed record EditProblem(string Reason, List<int> Lines);

/// <summary>A reason for which rows failed, and their number.</summary>
internal sealed record RowFailure(string Reason, int Count);

/// <summary>The outcome of one <c>hyperspace batch</c>. Amounts are the table's totals, in USDC.</summary>
internal sealed class BatchReport(string results, string taskType)
{
    private const int MaxListed = 10;

    private readonly Lock _counting = new();

    public string Results => results;

    public string TaskType => taskType;

    public string? SessionId { get; set; }

    public int Rows { get; set; }

    public int Answered { get; set; }

    /// <summary>The number of rows that this command has answered.</summary>
    public int New { get; set; }

    /// <summary>The number of unreviewed answers from another prompt, model, schema or choice of columns.</summary>
    public int Older { get; set; }

    /// <summary>The number of answers that <c>--redo</c> has changed, or null without it.</summary>
    public int? Changed { get; set; }

    public int Deleted { get; set; }

    public List<RowFailure> Failures { get; } = [];

    /// <summary>The reason that the command stopped early, or null.</summary>
    public string? Stopped { get; set; }

    public decimal Budget { get; set; }

    public decimal Cost { get; set; }

    public decimal ReflectionCost { get; set; }

    /// <summary>The cost of rows that the results no longer list.</summary>
    public decimal UnlistedCost { get; set; }

    /// <summary>The part of the budget that is held for payments whose outcome is open.</summary>
    public decimal Reserved { get; set; }

    public int Corrected { get; private set; }

    public int Remarked { get; private set; }

    public int Accepted { get; private set; }

    /// <summary>The number of rows whose review is new from the Review page.</summary>
    public int Imported { get; set; }

    /// <summary>The lines whose new review differs from a new one on the Review page.</summary>
    public List<int> Conflicts { get; } = [];

    /// <summary>The number of answers that differ only as a spreadsheet rewrites numbers and dates.</summary>
    public int Rewritten { get; set; }

    public List<string> Lessons { get; } = [];

    public long Unread { get; set; }

    public int Held { get; set; }

    public List<EditProblem> UnusedEdits { get; } = [];

    /// <summary>What the reflections discarded, or why they could not run.</summary>
    public List<string> Notes { get; } = [];

    /// <summary>Returns an error in the command's terms.</summary>
    public static string Explain(string error) =>
        ErrorText.GetCode(error) == ErrorCodes.BudgetExceeded || error.Contains(ChosenModel.BudgetError, StringComparison.Ordinal)
            ? "The rest of the budget does not cover the next request. Repeat the command with a larger --budget, which is the table's total."
            : ErrorText.ToToolsWords(ErrorText.GetCode(error).Length > 0 ? ErrorText.Parse(error).Message : error);

    public void CountReview(bool isCorrected, bool hasText, bool isAccepted)
    {
        lock (_counting)
        {
            Corrected += isCorrected ? 1 : 0;
            Remarked += hasText && !isCorrected ? 1 : 0;
            Accepted += isAccepted ? 1 : 0;
        }
    }

    public void AddObstacle(int line, string reason)
    {
        if (UnusedEdits.Find(problem => problem.Reason == reason) is { } known)
        {
            known.Lines.Add(line);
        }
        else
        {
            UnusedEdits.Add(new(reason, [line]));
        }
    }

    /// <summary>Groups errors that differ only in their values.</summary>
    public void AddFailures(IEnumerable<string> errors) =>
        Failures.AddRange(
            errors
                .GroupBy(FailurePatterns.Get, (_, alike) => new RowFailure(alike.Aggregate(FailurePatterns.Merge), alike.Count()))
                .OrderByDescending(group => group.Count)
        );

    /// <summary>Returns the lines about the reviews and their lessons.</summary>
    public IEnumerable<string?> DescribeLearning() =>
        [
            Corrected + Remarked + Accepted > 0 ? $"New reviews: {Corrected} corrected, {Accepted} accepted, {Remarked} with only a remark." : null,
            Imported > 0 ? $"New reviews from the browser: {Imported}." : null,
            Conflicts.Count > 0
                ? $"Rows that were reviewed differently in the browser: {Conflicts.Count}, {DescribeLines(Conflicts)}. The file keeps your review, and both "
                    + "count. To compare them, run 'hyperspace runs show TASK_ID'."
                : null,
            Lessons.Count > 0 ? $"New lessons for '{taskType}': {Lessons.Count}." : null,
            .. Lessons.Select(lesson => $"- {Print.EscapeLine(lesson)}"),
            Lessons.Count == 0 && Corrected + Remarked > 0 && Unread + Held == 0 ? "The corrections gave no new lesson." : null,
            Unread > 0 ? $"Unread corrections: {Unread}. Repeating the command tries again." : null,
            .. Notes.Take(MaxListed).Select(Print.EscapeLine),
            Held > 0 ? $"Lessons that await a person: {Held}. To see and approve them, run 'hyperspace lessons pending'." : null,
            Rewritten > 0 ? $"Answers in a spreadsheet's own format, such as 7 for 007: {Rewritten}. They are no corrections, unless you add a remark." : null,
            .. UnusedEdits.Select(problem => $"Edits that cannot teach: {problem.Lines.Count}, {DescribeLines(problem.Lines)}. {problem.Reason}"),
        ];

    /// <summary>Returns the lines about the rows and their cost.</summary>
    public IEnumerable<string?> DescribeRows() =>
        [
            $"{Answered} of {Rows} rows have an answer ({New} new) in {Print.EscapeLine(results)}.",
            .. Failures.Take(MaxListed).Select(failure => $"{failure.Count} failed: {Print.EscapeLine(failure.Reason)}"),
            Failures.Count > MaxListed ? $"{Failures.Skip(MaxListed).Sum(failure => failure.Count)} failed for other reasons, which the file lists." : null,
            Stopped is null ? null : $"Stopped early. {Print.EscapeLine(Stopped)}",
            Changed is { } changed ? $"Answers that --redo changed: {changed}." : null,
            Older > 0 ? $"Answers from an earlier prompt, model or choice of columns: {Older}. To answer the unreviewed rows again, add --redo." : null,
            Deleted > 0 ? $"Rows that you deleted from the results stay out: {Deleted}. To get them back, rename that file and repeat the command." : null,
            DescribeCost(),
            Reserved > 0 ? $"{Reserved:0.######} stays reserved until a worker or a lost seller answers. A later repeat updates the costs." : null,
        ];

    private static string DescribeLines(List<int> lines) =>
        $"in {(lines.Count == 1 ? "line" : "lines")} {string.Join(", ", lines.Take(MaxListed))}{(lines.Count > MaxListed ? ", …" : "")}";

    private string DescribeCost()
    {
        var unlisted = UnlistedCost > 0 ? $", {UnlistedCost:0.######} for changed or removed rows" : "";
        return $"Cost in USDC: {Cost:0.######} for the rows{unlisted} and {ReflectionCost:0.######} for reflection, of a budget of {Budget:0.######}.";
    }
}
