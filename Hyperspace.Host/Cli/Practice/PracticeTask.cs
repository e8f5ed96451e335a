using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Contracts;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Practice;

/// <summary>A task that the check can judge.</summary>
/// <param name="Text">The text that the solver receives.</param>
/// <param name="Json">The JSON object that the check receives, which can contain the expected result.</param>
internal sealed record PracticeTask(string Text, string Json)
{
    private const int MaxLength = 16_384;
    private const int MaxFileLength = 4_000_000;

    /// <summary>Parses plain text, or a JSON object with a <c>task</c> string. Returns null if the line is invalid.</summary>
    public static PracticeTask? Parse(string line)
    {
        try
        {
            var json = line.StartsWith('{') ? StrictJson.ParseNode(line)! : new JsonObject { ["task"] = line };
            if (line.Length > MaxLength || json["task"] is not JsonValue value)
            {
                return null;
            }

            if (!value.TryGetValue(out string? text) || string.IsNullOrWhiteSpace(text))
            {
                return null;
            }

            return new PracticeTask(text, json.ToJsonString(JsonText.Plain));
        }
        catch (JsonException)
        {
            return null;
        }
    }

    /// <summary>Reads the distinct tasks of a file that has one task per line.</summary>
    /// <exception cref="CommandException">A line is invalid, or the file has no task.</exception>
    public static List<PracticeTask> ReadFile(string path)
    {
        var lines = SmallFile.ReadText(path, MaxFileLength).Split('\n', StringSplitOptions.TrimEntries);
        var tasks = new List<PracticeTask>();
        foreach (var (index, line) in lines.Index())
        {
            if (line.Length == 0)
            {
                continue;
            }

            var task = Parse(line)
                ?? throw CommandException.Usage(
                    $"{path}, line {index + 1}: expected text or a JSON object with a \"task\" string, of at most {MaxLength} characters."
                );
            tasks.Add(task);
        }

        if (tasks.Count == 0)
        {
            throw CommandException.Usage($"{path} is empty. Write one task per line.");
        }

        return [.. tasks.DistinctBy(task => task.Text)];
    }
}
