using System.Text.RegularExpressions;

namespace Hyperspace.Actors.Learning.Reflectors;

/// <summary>
/// A playbook lesson about how to set a tool's parameter, in a format that both people and programs can read. Examples: <c>Call docs-search with mode="any";
/// mode="all", or leaving it out, failed.</c> and <c>Call docs-search without mode; mode="all" failed.</c>
/// </summary>
/// <param name="Tool">The tool's name, without its provider.</param>
/// <param name="Key">The parameter name.</param>
/// <param name="JsonValue">The recommended value as JSON, or null if the parameter should be omitted.</param>
public sealed partial record ParameterAdvice(string Tool, string Key, string? JsonValue)
{
    /// <summary>The name of the playbook section that contains parameter advice.</summary>
    public const string Section = "parameters";

    /// <summary>
    /// Formats the advice as the text of a playbook lesson. The lesson's id is a hash of this text, so the wording must be the same on every peer.
    /// </summary>
    /// <param name="failed">The values that failed, as JSON. A null element stands for omitting the parameter.</param>
    public string ToText(IReadOnlyList<string?> failed)
    {
        var values = failed.Where(value => value is not null).Select(value => $"{Key}={value}").ToList();
        var bad = string.Join(", ", values);
        var absent = failed.Contains(null) ? (values.Count == 0 ? "leaving it out" : ", or leaving it out,") : "";
        var advice = JsonValue is null ? $"Call {Tool} without {Key}" : $"Call {Tool} with {Key}={JsonValue}";
        return $"{advice}; {bad}{absent} failed.";
    }

    /// <summary>Parses a string produced by <see cref="ToText"/>. Returns null for any other string.</summary>
    public static ParameterAdvice? TryParse(string text)
    {
        var match = AdvicePattern().Match(text);
        return match.Success
            ? new ParameterAdvice(
                match.Groups["tool"].Value,
                match.Groups["key"].Success ? match.Groups["key"].Value : match.Groups["without"].Value,
                match.Groups["value"].Success ? match.Groups["value"].Value : null
            )
            : null;
    }

    [GeneratedRegex(
        """^Call (?<tool>[A-Za-z0-9_.-]{1,128}) (?:with (?<key>[A-Za-z0-9_.-]{1,64})=(?<value>"(?:[^"\\]|\\.)*"|[a-z0-9.+-]{1,48})"""
            + "|without (?<without>[A-Za-z0-9_.-]{1,64}));",
        RegexOptions.ExplicitCapture | RegexOptions.CultureInvariant
    )]
    private static partial Regex AdvicePattern();
}
