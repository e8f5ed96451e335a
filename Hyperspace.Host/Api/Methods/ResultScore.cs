using System.Text.Json;
using Hyperspace.Contracts;

namespace Hyperspace.Host.Api.Methods;

/// <summary>
/// What a run may be rewarded with for what its tool gave, 0 to 1; pure. Runs are learnt from by it: 0 speaks against a tool, 1 for it, and
/// <see cref="Silent"/> neither.
/// </summary>
internal static class ResultScore
{
    /// <summary>The tool ran well and said nothing: it may have done what it was to do, as one that sends a message.</summary>
    public const double Silent = 0.5;

    /// <summary>The result's own score if it has one; else 0 when the tool failed or found nothing, <see cref="Silent"/>, or 1.</summary>
    /// <param name="ok">Whether the tool did what was asked.</param>
    /// <param name="content">What it said.</param>
    /// <param name="structured">The same as JSON text, if it gives some.</param>
    /// <param name="parameters">What it was asked, as JSON text: an answer that only repeats it says nothing.</param>
    public static double Of(bool ok, string content, string? structured, string parameters)
    {
        if (!ok)
        {
            return 0;
        }

        using var said = Parsed(structured ?? content);
        if (said?.RootElement is not { ValueKind: JsonValueKind.Object or JsonValueKind.Array } result)
        {
            return string.IsNullOrWhiteSpace(content) && structured is null ? Silent : 1;
        }

        using var asked = Parsed(parameters);
        return OwnOf(result) is { } own ? own
            : result.ValueKind == JsonValueKind.Array ? (result.GetArrayLength() == 0 ? 0 : 1)
            : !result.EnumerateObject().Any() ? (string.IsNullOrWhiteSpace(content) || content.Trim() == "{}" ? Silent : 1)
            : new Emptiness(asked).Covers(result) ? 0
            : 1;
    }

    // Of members with the same name the last one counts, as for most readers.
    private static double? OwnOf(JsonElement result) =>
        result.ValueKind == JsonValueKind.Object
        && result.TryGetProperty("score", out var value)
        && value.ValueKind == JsonValueKind.Number
        && value.TryGetDouble(out var score)
        && score is >= 0 and <= 1
            ? score
            : null;

    private static JsonDocument? Parsed(string text)
    {
        try
        {
            return ApiResults.LooksLikeJson(text) ? StrictJson.Parse(text) : null;
        }
        catch (JsonException)
        {
            return null;
        }
    }

    /// <summary>
    /// Whether collections are empty, and nothing stands beside them but flags, a status, counts of which one is 0, and what was asked:
    /// <c>{"results":[]}</c>, <c>{"query":"x","total":0,"page":1,"hits":[]}</c>, but not <c>{"text":"…","links":[]}</c>.
    /// </summary>
    private sealed class Emptiness(JsonDocument? parameters)
    {
        private readonly HashSet<string> _asked =
        [
            .. parameters?.RootElement.ValueKind == JsonValueKind.Object ? parameters.RootElement.EnumerateObject().Select(p => p.Value.GetRawText()) : [],
        ];
        private int _collections;
        private int _numbers;
        private int _zeros;

        public bool Covers(JsonElement result) => SaysNothing("", result) && _collections > 0 && (_numbers == 0 || _zeros > 0);

        private bool SaysNothing(string name, JsonElement value)
        {
            switch (value.ValueKind)
            {
                case JsonValueKind.Array:
                    _collections++;
                    return value.GetArrayLength() == 0;
                case JsonValueKind.Object:
                    return value.EnumerateObject().All(member => SaysNothing(member.Name, member.Value));
                case JsonValueKind.Number when !_asked.Contains(value.GetRawText()):
                    _numbers++;
                    _zeros += value.GetRawText() == "0" ? 1 : 0;
                    return true;
                case JsonValueKind.String:
                    return name == "status" || value.GetRawText() is var text && (text == "\"\"" || _asked.Contains(text));
                default:
                    return true;
            }
        }
    }
}
