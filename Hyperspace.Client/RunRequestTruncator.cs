using System.Text.Json;
using System.Text.Json.Nodes;

namespace Hyperspace.Client;

/// <summary>Fits a run into the size limit of a request. The peer shortens it further, and returns the warning.</summary>
internal static class RunRequestTruncator
{
    private const int MaxBytes = 4_000_000;
    private const int MaxTextLength = 65_536;
    private const int MinTextLength = 32;
    private const int MaxWordLength = 1000;
    private static readonly string[] TextFields = ["input", "output", "thought", "error"];

    /// <summary>Truncates the longest values of a run and its steps until the run fits.</summary>
    public static void Fit(JsonObject run)
    {
        List<JsonObject> parts = [run, .. run["steps"]?.AsArray().OfType<JsonObject>() ?? []];
        for (var length = MaxTextLength; length >= MinTextLength && run.ToJsonString().Length > MaxBytes; length /= 2)
        {
            parts.ForEach(part => Truncate(part, length));
        }
    }

    private static void Truncate(JsonObject part, int length)
    {
        foreach (var name in TextFields)
        {
            var value = part[name];
            var text = value?.GetValueKind() == JsonValueKind.String ? value.ToString() : value?.ToJsonString(ApiJson.Options);
            if (text?.Length > length)
            {
                // The last word is dropped, because the peer would not recognize a part of a secret.
                var end = Math.Max(text.AsSpan(0, length).LastIndexOfAny(' ', '"', '\n') + 1, length - MaxWordLength);
                part[name] = $"{text[..end]}[truncated]";
            }
        }
    }
}
