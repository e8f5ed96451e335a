using System.Text.Json;
using System.Text.RegularExpressions;
using Hyperspace.Contracts;

namespace Hyperspace.Actors.Learning.Privacy;

/// <summary>Reads the values and words in a run's inputs, arguments and results.</summary>
internal static partial class RunValues
{
    /// <summary>The minimum number of digits in an ID that also has letters.</summary>
    public const int MinIdDigits = 3;

    /// <summary>The minimum number of digits in an ID without letters.</summary>
    public const int MinNumericIdDigits = 5;

    /// <summary>Returns the values in a JSON text. Any other text is one value.</summary>
    public static List<CallArgument> Read(string? text)
    {
        if (string.IsNullOrEmpty(text))
        {
            return [];
        }

        try
        {
            using var json = StrictJson.Parse(text);
            return [.. Flatten(json.RootElement, json.RootElement.ValueKind == JsonValueKind.Object ? "" : "input")];
        }
        catch (JsonException)
        {
            return [new("input", text)];
        }
    }

    /// <summary>Splits a text into words and values. A value such as <c>ACC-7342</c> or an email address stays whole.</summary>
    public static IEnumerable<string> Split(string text) => Token().Matches(text).Select(token => token.Value);

    /// <summary>Replaces each word and value that <see cref="Split"/> returns.</summary>
    public static string Replace(string text, Func<string, string> replace) => Token().Replace(text, token => replace(token.Value));

    /// <summary>Returns whether a token looks like an ID, a date or an address.</summary>
    public static bool IsIdentifier(string token)
    {
        if (token.Contains('@', StringComparison.Ordinal))
        {
            return true;
        }

        var minDigits = token.Any(char.IsLetter) ? MinIdDigits : MinNumericIdDigits;
        return token.Count(char.IsDigit) >= minDigits && !IsConstant(token);
    }

    /// <summary>Returns whether a token is the name of a standard, a round number or a range.</summary>
    public static bool IsConstant(string token) => Constant().IsMatch(token);

    private static IEnumerable<CallArgument> Flatten(JsonElement value, string path) =>
        value.ValueKind switch
        {
            JsonValueKind.Object => value.EnumerateObject().SelectMany(field => Flatten(field.Value, $"{path}.{field.Name}".TrimStart('.'))),
            JsonValueKind.Array => value.EnumerateArray().SelectMany((item, index) => Flatten(item, $"{path}[{index}]")),
            JsonValueKind.String => [new(path, value.GetString()!)],
            _ => [new(path, value.GetRawText(), IsString: false)],
        };

    [GeneratedRegex(@"\w+(?:[-.@+]\w+)*")]
    private static partial Regex Token();

    [GeneratedRegex(@"^(?:(?:ISO|RFC|SHA|E\.)-?[\d-]+|\d{1,2}0{2,}(?:\.00|\p{Ll}+)?|\d{1,3}-\d{1,3}|\d+-\p{Ll}+)$")]
    private static partial Regex Constant();
}
