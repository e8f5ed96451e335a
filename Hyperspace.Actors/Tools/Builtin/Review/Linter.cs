using System.Globalization;
using System.Text.Json;
using System.Text.RegularExpressions;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Contracts;

namespace Hyperspace.Actors.Tools.Builtin.Review;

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
    private const int EslintWarning = 1;
    private const int EslintError = 2;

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
        output.Split('\n').Select(line => FindingPattern().Match(line)).Where(match => match.Success).Select(ToFinding);

    /// <summary>Parses ESLint's JSON output.</summary>
    public static IEnumerable<LintFinding> ParseEslintJson(string output)
    {
        using var document = StrictJson.Parse(output);
        return [.. document.RootElement.EnumerateArray().SelectMany(ReadEslintFile)];
    }

    private static LintFinding ToFinding(Match match)
    {
        var message = match.Groups["message"].Value;
        var severity = match.Groups["severity"].Value;
        if (severity.Length == 0)
        {
            severity = message.Contains("syntax", StringComparison.OrdinalIgnoreCase) ? "error" : "warning";
        }

        return new LintFinding(ParseNumber(match.Groups["file"].Value), ParseNumber(match.Groups["line"].Value), severity, message.Trim());
    }

    private static IEnumerable<LintFinding> ReadEslintFile(JsonElement file)
    {
        // Each file is in a folder that is named after the file's index.
        var folder = Path.GetDirectoryName(file.GetStringOrNull("filePath") ?? "");
        var fileIndex = ParseNumber(Path.GetFileName(folder) ?? "");
        foreach (var message in file.GetProperty("messages").EnumerateArray())
        {
            var line = message.GetClampedInt32("line", fallback: 1, int.MaxValue);
            var isError = message.GetClampedInt32("severity", EslintWarning, EslintError) == EslintError;
            var rule = message.GetStringOrNull("ruleId") ?? "syntax";
            yield return new LintFinding(fileIndex, line, isError ? "error" : "warning", $"{message.GetStringOrNull("message")} [{rule}]");
        }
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
