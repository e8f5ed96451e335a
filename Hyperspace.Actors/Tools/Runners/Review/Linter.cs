using System.Globalization;
using System.Text.Json;
using System.Text.RegularExpressions;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Contracts;

namespace Hyperspace.Actors.Tools.Runners.Review;

/// <summary>A problem that a linter reported on one line.</summary>
/// <param name="FileIndex">The index of the file in the list passed to the linter.</param>
/// <param name="Line">The 1-based line number.</param>
/// <param name="Severity">The severity: "error", "warning" or "note".</param>
/// <param name="Message">The linter's message.</param>
internal sealed record LintFinding(int FileIndex, int Line, string Severity, string Message);

/// <summary>
/// A supported linter. Each file is checked by the first installed linter that supports the file's extension. Linters run without configuration files, because
/// a configuration can load plugins and thereby execute the project's code.
/// </summary>
/// <param name="Name">The linter's command name.</param>
/// <param name="Extensions">The file extensions that the linter supports.</param>
/// <param name="Arguments">The command-line arguments that precede the file names.</param>
/// <param name="ParseOutput">Parses the linter's output.</param>
internal sealed partial record Linter(
    string Name,
    IReadOnlyList<string> Extensions,
    IReadOnlyList<string> Arguments,
    Func<string, IEnumerable<LintFinding>> ParseOutput
)
{
    /// <summary>The supported linters, in order of preference.</summary>
    public static IReadOnlyList<Linter> All { get; } =
    [
        new("shellcheck", [".sh", ".bash", ".ksh"], ["--norc", "--format=gcc"], ParseLines),
        new("ruff", [".py", ".pyi"], ["check", "--isolated", "--no-cache", "--quiet", "--output-format=concise"], ParseLines),
        new("flake8", [".py", ".pyi"], ["--isolated", "--select=E9,F"], ParseLines),
        new("yamllint", [".yml", ".yaml"], ["-d", "relaxed", "-f", "parsable"], ParseLines),
        new("eslint", [".js", ".mjs", ".cjs"], ["--no-config-lookup", "--format=json", .. GetEslintRules()], ParseEslintJson),
    ];

    /// <summary>Parses compiler-style output: <c>FILE:LINE:COLUMN: SEVERITY: MESSAGE</c>.</summary>
    public static IEnumerable<LintFinding> ParseLines(string output) =>
        from line in output.Split('\n')
        let match = FindingPattern().Match(line)
        where match.Success
        let defaultSeverity = match.Groups["message"].Value.Contains("syntax", StringComparison.OrdinalIgnoreCase) ? "error" : "warning"
        select new LintFinding(
            ParseNumber(match.Groups["file"].Value),
            ParseNumber(match.Groups["line"].Value),
            match.Groups["severity"].Value is { Length: > 0 } severity ? severity : defaultSeverity,
            match.Groups["message"].Value.Trim()
        );

    /// <summary>Parses ESLint's JSON output.</summary>
    public static IEnumerable<LintFinding> ParseEslintJson(string output)
    {
        using var document = StrictJson.Parse(output);
        return
        [
            .. from file in document.RootElement.EnumerateArray()
            let path = file.GetStringOrNull("filePath") ?? ""
            from message in file.GetProperty("messages").EnumerateArray()
            select new LintFinding(
                ParseNumber(Path.GetFileName(Path.GetDirectoryName(path)) ?? ""),
                message.GetClampedInt32("line", 1, int.MaxValue),
                message.GetClampedInt32("severity", 1, 2) == 2 ? "error" : "warning",
                $"{message.GetStringOrNull("message")} [{message.GetStringOrNull("ruleId") ?? "syntax"}]"
            ),
        ];
    }

    // Without a configuration, ESLint checks only syntax. These rules detect bugs, not style issues.
    private static IEnumerable<string> GetEslintRules() =>
        new[]
        {
            "no-unused-vars:1",
            "no-unreachable:2",
            "no-dupe-keys:2",
            "no-dupe-args:2",
            "no-const-assign:2",
            "no-self-assign:2",
            "no-cond-assign:2",
            "no-constant-condition:1",
            "no-empty:1",
            "no-fallthrough:1",
            "no-redeclare:2",
            "no-eval:1",
            "use-isnan:2",
            "valid-typeof:2",
        }.SelectMany(rule => new[] { "--rule", rule });

    private static int ParseNumber(string text) => int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var number) ? number : -1;

    [GeneratedRegex(@"^(?:\./)?(?<file>\d+)[/\\][^:]+:(?<line>\d+):\d+:?\s+(?:\[?(?<severity>error|warning|note)\]?:?\s+)?(?<message>.+)$")]
    private static partial Regex FindingPattern();
}
