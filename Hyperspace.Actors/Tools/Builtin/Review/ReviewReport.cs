using System.Globalization;
using System.Text;
using System.Text.Json;
using Hyperspace.Actors.Tools.Runners;

namespace Hyperspace.Actors.Tools.Builtin.Review;

/// <summary>The result of running one linter.</summary>
/// <param name="Linter">The linter that ran.</param>
/// <param name="Files">The files passed to the linter.</param>
/// <param name="Findings">The linter's findings.</param>
/// <param name="Error">The reason that the linter failed, or null if it succeeded.</param>
internal sealed record LinterReview(Linter Linter, IReadOnlyList<ReviewedFile> Files, IReadOnlyList<LintFinding> Findings, string? Error);

/// <summary>Builds the result of a code review.</summary>
internal static class ReviewReport
{
    private const int MaxFindings = 200;

    // Shorter input is scored as if it had this many lines, so that one finding in a short file does not dominate.
    private const int MinLinesForScore = 100;

    /// <summary>Creates the review result: the findings on the reviewed lines, most severe first, and a score.</summary>
    public static ToolRunResult Create(IReadOnlyList<LinterReview> reviews, IReadOnlyList<string> skipped)
    {
        var findings = (
            from review in reviews
            from finding in review.Findings
            let file = review.Files[finding.FileIndex]
            where file.Lines?.Contains(finding.Line) ?? true
            orderby GetWeight(finding.Severity) descending, file.Name, finding.Line
            select new
            {
                file = file.Name,
                line = finding.Line,
                severity = finding.Severity,
                message = finding.Message,
                linter = review.Linter.Name,
            }
        ).ToList();
        var files = reviews.SelectMany(review => review.Files).ToList();
        var weight = findings.Sum(finding => GetWeight(finding.severity));
        var lines = files.Sum(file => file.Lines?.Count ?? file.Text.Count(c => c == '\n'));
        var score = ComputeScore(weight, lines);
        var text = new StringBuilder();
        text.Append(
            CultureInfo.InvariantCulture,
            $"{findings.Count} findings in {files.Count} files by {string.Join(", ", reviews.Select(review => review.Linter.Name))}; score {score}\n"
        );
        foreach (var finding in findings.Take(MaxFindings))
        {
            text.Append(CultureInfo.InvariantCulture, $"{finding.file}:{finding.line}: {finding.severity}: {finding.message} ({finding.linter})\n");
        }

        if (skipped.Count > 0)
        {
            var rest = skipped.Count > MaxFindings ? $" and {skipped.Count - MaxFindings} more" : "";
            text.Append("Not reviewed: ").AppendJoin(", ", skipped.Take(MaxFindings)).Append(rest).Append('\n');
        }

        var omitted = findings.Count - MaxFindings;
        var truncationNote = omitted > 0 ? $"{omitted} more findings were omitted. Review fewer files at a time." : null;
        var structured = new
        {
            score,
            findings = findings.Take(MaxFindings),
            reviewed = files.Select(file => file.Name),
            skipped,
        };
        return ToolRunResult.Success(text.ToString(), JsonSerializer.Serialize(structured)) with { TruncationNote = truncationNote };
    }

    /// <summary>Computes the review score. Code with no findings scores 1, and code with one error per 100 lines scores 0.5.</summary>
    private static double ComputeScore(double weight, int lines) => Math.Round(1 / (1 + (weight * 100 / Math.Max(MinLinesForScore, lines))), 2);

    private static double GetWeight(string severity) =>
        severity switch
        {
            "error" => 1,
            "warning" => 0.5,
            _ => 0.1,
        };
}
