using System.Text.Json;
using Hyperspace.Contracts;

namespace Hyperspace.Actors.Tools.Common;

/// <summary>
/// Scores a tool's result from 0 to 1, for use as a run's reward. When peers learn from the run, a score of 0 counts against the tool and 1 counts in its
/// favor. The <see cref="Neutral"/> score has no effect.
/// </summary>
public static class ToolResultReward
{
    /// <summary>The score for a tool that succeeded without output. Such a tool may still have done its job, for example by sending a message.</summary>
    public const double Neutral = 0.5;

    /// <summary>
    /// Computes the score of a tool's result. A failed result scores 0. If a successful result has its own <c>score</c> property, that value is used.
    /// Otherwise, the score is 0 if the tool found nothing, and <see cref="Neutral"/> if the tool returned no output. All other results score 1.
    /// </summary>
    /// <param name="ok">Whether the tool call succeeded.</param>
    /// <param name="content">The tool's text output.</param>
    /// <param name="structured">The tool's structured output as JSON text, or null if there is none.</param>
    /// <param name="parameters">The call's parameters as JSON text. Output that only echoes the parameters counts as empty.</param>
    public static double Compute(bool ok, string content, string? structured, string parameters)
    {
        if (!ok)
        {
            return 0;
        }

        using var resultJson = ParseOrNull(structured ?? content);
        if (resultJson?.RootElement is not { ValueKind: JsonValueKind.Object or JsonValueKind.Array } result)
        {
            return string.IsNullOrWhiteSpace(content) && structured is null ? Neutral : 1;
        }

        if (GetDeclaredScore(result) is { } declaredScore)
        {
            return declaredScore;
        }

        if (result.ValueKind == JsonValueKind.Array)
        {
            return result.GetArrayLength() == 0 ? 0 : 1;
        }

        if (!result.EnumerateObject().Any())
        {
            return string.IsNullOrWhiteSpace(content) || content.Trim() == "{}" ? Neutral : 1;
        }

        if (!HasEmptyArray(result))
        {
            return 1;
        }

        using var parametersJson = ParseOrNull(parameters);
        return new EmptyResultDetector(parametersJson).IsEmpty(result) ? 0 : 1;
    }

    private static bool HasEmptyArray(JsonElement value) =>
        value.ValueKind switch
        {
            JsonValueKind.Array => value.GetArrayLength() == 0,
            JsonValueKind.Object => value.EnumerateObject().Any(member => HasEmptyArray(member.Value)),
            _ => false,
        };

    // With duplicate property names the last one wins, as in most JSON parsers.
    private static double? GetDeclaredScore(JsonElement result)
    {
        if (result.ValueKind != JsonValueKind.Object || !result.TryGetProperty("score", out var value))
        {
            return null;
        }

        if (value.ValueKind != JsonValueKind.Number || !value.TryGetDouble(out var score))
        {
            return null;
        }

        return score is >= 0 and <= 1 ? score : null;
    }

    private static JsonDocument? ParseOrNull(string text)
    {
        try
        {
            return StrictJson.LooksLikeJson(text) ? StrictJson.Parse(text) : null;
        }
        catch (JsonException)
        {
            return null;
        }
    }

    /// <summary>
    /// Detects JSON results that mean that a tool found nothing. In such a result, every collection is empty. Every other value must be a flag, a status, a
    /// copy of one of the call's parameters, or a count. If there are counts, at least one must be 0. For example, <c>{"results":[]}</c> and
    /// <c>{"query":"x","total":0,"page":1,"hits":[]}</c> are empty, but <c>{"text":"…","links":[]}</c> is not.
    /// </summary>
    private sealed class EmptyResultDetector(JsonDocument? parameters)
    {
        private readonly HashSet<string> _parameterValues =
        [
            .. parameters?.RootElement.ValueKind == JsonValueKind.Object ? parameters.RootElement.EnumerateObject().Select(p => p.Value.GetRawText()) : [],
        ];
        private bool _hasCounts;
        private bool _hasZero;

        public bool IsEmpty(JsonElement result) => HasNoContent("", result) && (!_hasCounts || _hasZero);

        private bool HasNoContent(string name, JsonElement value)
        {
            switch (value.ValueKind)
            {
                case JsonValueKind.Array:
                    return value.GetArrayLength() == 0;
                case JsonValueKind.Object:
                    return value.EnumerateObject().All(member => HasNoContent(member.Name, member.Value));
                case JsonValueKind.Number when !_parameterValues.Contains(value.GetRawText()):
                    _hasCounts = true;
                    _hasZero |= value.GetRawText() == "0";
                    return true;
                case JsonValueKind.String:
                    return name == "status" || IsBlankOrParameter(value.GetRawText());
                default:
                    return true;
            }
        }

        private bool IsBlankOrParameter(string json) => json == "\"\"" || _parameterValues.Contains(json);
    }
}
