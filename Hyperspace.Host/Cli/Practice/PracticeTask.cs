using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Hyperspace.Actors.Runtime.Models.Chat;
using Hyperspace.Contracts;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Practice;

/// <summary>A task that its expected answer or a check can judge.</summary>
/// <param name="Text">The text that the solver receives.</param>
/// <param name="Json">The JSON object that the check receives.</param>
/// <param name="Expected">The right answer, or null if only a check knows it.</param>
/// <param name="Line">The line at which the case starts in its file, or 0 if the agent proposed it.</param>
internal sealed partial record PracticeTask(string Text, string Json, string? Expected = null, int Line = 0)
{
    public const int MaxLength = 32_768;

    /// <summary>Parses a JSON object with a <c>task</c> string. Returns null for any other text.</summary>
    public static PracticeTask? Parse(string line)
    {
        if (line.Length > MaxLength || ParseJson(line) is not JsonObject json || json["task"] is not JsonValue value)
        {
            return null;
        }

        return value.TryGetValue(out string? text) && !string.IsNullOrWhiteSpace(text) ? new(text, json.ToJsonString(JsonText.Plain)) : null;
    }

    /// <summary>Returns the JSON value of a text, or null if it has none.</summary>
    public static JsonNode? ParseJson(string text)
    {
        try
        {
            return StrictJson.ParseNode(text, new() { AllowDuplicateProperties = false });
        }
        catch (JsonException)
        {
            return null;
        }
    }

    /// <summary>Returns the expected answer, or the items of a list of accepted answers.</summary>
    public string[] ListAccepted() =>
        ParseJson(Expected ?? "") is JsonArray { Count: > 0 } list && list.All(item => item is JsonValue)
            ? [.. list.Select(item => $"{item}")]
            : [Expected ?? ""];

    /// <summary>Compares an answer with the expected one: as JSON, as text or as a number. Any item of an expected list is right.</summary>
    public bool Accepts(string answer)
    {
        var expected = Normalize(Expected!);
        var actual = Normalize(answer);
        return (ParseJson(Unwrap(Expected!)), ParseJson(Unwrap(answer))) switch
        {
            // Data sets wrap a plain answer in an object. Learning that wrapper would look like a gain.
            (JsonObject { Count: 1 } wrapper, not JsonObject) => (this with { Expected = $"{wrapper.First().Value}" }).Accepts(answer),
            (JsonArray list, not JsonArray) when list.All(item => item is JsonValue) => list.Any(item => (this with { Expected = $"{item}" }).Accepts(answer)),
            ((JsonObject or JsonArray) and var json, var other) => JsonNode.DeepEquals(json, other),
            _ => expected.Equals(actual, StringComparison.OrdinalIgnoreCase)
                || (ParseJson(expected) is { } number && JsonNode.DeepEquals(number, ParseJson(actual))),
        };
    }

    /// <summary>Removes a model's reasoning and a code fence.</summary>
    public static string Unwrap(string text) => Fence().Replace(AnswerText.RemoveThinking(text).Trim(), "");

    private static string Normalize(string text)
    {
        var line = string.Join(' ', Unwrap(text).Split((char[]?)null, StringSplitOptions.RemoveEmptyEntries));
        return line.TrimStart('`', '*', '"').TrimEnd('`', '*', '"', '.') is { Length: > 0 } bare ? bare : line;
    }

    [GeneratedRegex(@"\A```\w*\r?\n|```\z")]
    private static partial Regex Fence();
}
