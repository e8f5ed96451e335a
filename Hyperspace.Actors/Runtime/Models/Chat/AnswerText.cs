using System.Text;
using System.Text.Json;
using System.Text.RegularExpressions;
using Hyperspace.Actors.Runtime.Common;

namespace Hyperspace.Actors.Runtime.Models.Chat;

/// <summary>Finds the answer within a model's text.</summary>
public static partial class AnswerText
{
    /// <summary>Removes the thinking before an answer. Text that ends within its thinking has no answer.</summary>
    public static string RemoveThinking(string text) =>
        Thinking().Match(text) is { Length: > 0 } thinking && UntrustedJson.Sanitize(text) is null ? text[thinking.Length..].TrimStart() : text;

    /// <summary>Returns the first JSON object of an answer, without prose or a code fence around it, or null if that object is absent or invalid.</summary>
    public static string? FindObject(string text)
    {
        try
        {
            var reader = new Utf8JsonReader(Encoding.UTF8.GetBytes(ObjectStart().Match(text) is { Success: true } start ? text[start.Index..] : ""));
            return JsonElement.ParseValue(ref reader).GetRawText();
        }
        catch (JsonException)
        {
            return null;
        }
    }

    /// <summary>Returns the content of an answer that is one fenced code block, and any other answer unchanged.</summary>
    public static string RemoveFence(string text) => Fence().Match(text) is { Success: true } block ? block.Groups[1].Value : text;

    /// <summary>Returns the JSON values that an answer may mean, likeliest first. A model can add prose or a code fence, and omit a string's quotes.</summary>
    public static IEnumerable<string> ListValues(string text)
    {
        string?[] candidates = [RemoveFence(text), FindObject(text), JsonSerializer.Serialize(RemoveFence(text))];
        return candidates.OfType<string>().Select(UntrustedJson.Sanitize).OfType<string>();
    }

    [GeneratedRegex(@"\A```[\w+-]*\r?\n((?:(?!```).)+?)\r?\n?```\z", RegexOptions.Singleline)]
    private static partial Regex Fence();

    // Some chat templates open the tag in the prompt, so the first block may have only its end.
    [GeneratedRegex(@"\A(?:(?>(?:(?!</?think>).)*)</think>)?(?:\s*<(think|thinking|thought)>.*?(?:</\1>|\z))*", RegexOptions.Singleline)]
    private static partial Regex Thinking();

    [GeneratedRegex(@"\{\s*""")]
    private static partial Regex ObjectStart();
}
