using System.Globalization;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Contracts;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Common;

/// <summary>Converts words of the command line to the values of requests. An invalid word causes a usage error.</summary>
internal static class Values
{
    private static readonly TimeSpan MaxLifetime = TimeSpan.FromDays(366);

    /// <summary>Converts JSON to the type that requests use.</summary>
    public static JsonElement ToElement(JsonNode? json)
    {
        using var document = StrictJson.Parse(json?.ToJsonString(JsonText.Plain) ?? "null");
        return document.RootElement.Clone();
    }

    /// <summary>Parses a valid JSON object or array, and returns any other text as a string.</summary>
    public static JsonNode? JsonOrText(string text)
    {
        try
        {
            return text.AsSpan().TrimStart() is ['{' or '[', ..] ? StrictJson.ParseNode(text) : text;
        }
        catch (JsonException)
        {
            return text;
        }
    }

    /// <summary>Parses a JSON object. The error omits the position, because the usual cause is shell quoting.</summary>
    public static JsonNode Object(string text) =>
        JsonOrText(text) as JsonObject ?? throw CommandException.Usage("Expected a JSON object in quotes, such as '{\"name\":\"value\"}'.");

    /// <summary>Reads a JSON file.</summary>
    public static JsonNode? JsonFile(string path) => UserFile.ReadJson(path, UserFileLimits.MaxJsonBytes);

    /// <summary>Makes a path absolute, because the peer has another working directory.</summary>
    public static JsonNode FullPath(string path)
    {
        if (path.Length > 0)
        {
            return Path.GetFullPath(path);
        }

        throw CommandException.Usage("The path is empty. Check for an unset shell variable.");
    }

    /// <summary>Converts a date to the time at which it starts.</summary>
    public static JsonNode Date(string text, DateTimeKind zone)
    {
        if (!DateOnly.TryParse(text, CultureInfo.InvariantCulture, out var day))
        {
            throw CommandException.Usage($"Invalid date '{text}'. Specify a date such as 2026-12-31.");
        }

        return day.ToDateTime(TimeOnly.MinValue, zone);
    }

    /// <summary>Converts a lifetime such as <c>12h</c> to seconds, rounded up.</summary>
    public static JsonNode Seconds(string text) => (long)Math.Ceiling(Durations.Parse(text, MaxLifetime).TotalSeconds);

    /// <summary>Returns the function that converts a timeout such as <c>90s</c> to milliseconds.</summary>
    public static Func<string, JsonNode> Milliseconds(TimeSpan max) => text => (long)Durations.Parse(text, TimeSpan.FromMilliseconds(1), max).TotalMilliseconds;

    /// <summary>Parses <c>NAME:VALUE</c> words for <c>--header</c>, and otherwise <c>NAME=VALUE</c>. Errors omit the word, which may hold a secret.</summary>
    public static Dictionary<string, string> Pairs(IEnumerable<string> words, string option)
    {
        var pairs = new Dictionary<string, string>();
        var separator = option == "--header" ? ':' : '=';
        foreach (var pair in words.Select(word => word.Split(separator, 2, StringSplitOptions.TrimEntries)))
        {
            if (pair is not [{ Length: > 0 } name, var value])
            {
                throw CommandException.Usage($"{option}: invalid value. Use the format NAME{separator}VALUE.");
            }

            pairs[name] = value;
        }

        return pairs;
    }
}
