using System.Text.Json;
using Hyperspace.Actors.Guard;
using Hyperspace.Actors.Learning.Playbooks;
using Hyperspace.Contracts;

namespace Hyperspace.Actors.Learning.Reflectors;

/// <summary>Parses a model's analysis of a run, with strict validation and size limits.</summary>
internal static class ReflectionResponseParser
{
    /// <summary>The maximum length of a model's response, in characters.</summary>
    public const int MaxLength = 16 * 1024;

    /// <summary>The maximum number of new playbook lessons that are accepted from one model response.</summary>
    public const int MaxInsights = 4;

    private const string CodeFence = "```";
    private static readonly JsonDocumentOptions JsonOptions = new() { MaxDepth = 8 };

    /// <summary>
    /// Parses a model's analysis of a run. Returns null and sets a reason if the response does not have the requested format. If the model did not rate a
    /// lesson that was in the prompt, the lesson is rated neutral. Lessons that the prompt omitted are not rated.
    /// A new lesson is dropped if its text is invalid or its playbook section does not allow free text.
    /// </summary>
    public static Reflection? Parse(string response, FinishedRun finished, out string reason)
    {
        if (response.Length > MaxLength)
        {
            reason = $"the response exceeds {MaxLength} characters";
            return null;
        }

        try
        {
            using var json = StrictJson.Parse(StripCodeFence(response), JsonOptions);
            return Parse(json.RootElement, finished, out reason);
        }
        catch (JsonException)
        {
            reason = "the response is not valid JSON";
            return null;
        }
    }

    private static Reflection? Parse(JsonElement root, FinishedRun finished, out string reason)
    {
        reason = "the response is not a JSON object with the arrays 'tags' and 'insights'";
        if (
            root.ValueKind != JsonValueKind.Object
            || !root.TryGetProperty("tags", out var tags)
            || tags.ValueKind != JsonValueKind.Array
            || !root.TryGetProperty("insights", out var insights)
            || insights.ValueKind != JsonValueKind.Array
        )
        {
            return null;
        }

        var tagged = finished.UsedBullets.Take(ReflectionPrompt.MaxBullets).Select(bullet => new BulletTag(bullet.Id, BulletEffect.Neutral)).ToArray();
        foreach (var tag in tags.EnumerateArray())
        {
            var index = FindBulletIndex(GetStringProperty(tag, "bullet"), tagged.Length);
            if (index < 0 || ParseEffect(GetStringProperty(tag, "tag")) is not { } effect)
            {
                reason = "the response tags an unknown bullet or uses a tag other than helpful, harmful or neutral";
                return null;
            }

            tagged[index] = tagged[index] with { Effect = effect };
        }

        var accepted = new List<Insight>();
        foreach (var insight in insights.EnumerateArray())
        {
            if (GetStringProperty(insight, "section") is not { } section || GetStringProperty(insight, "text") is not { } text)
            {
                reason = "the response contains an insight that lacks 'section' or 'text'";
                return null;
            }

            var sentence = Redactor.Apply(PlaybookRules.Sanitize(text), finished.Run.Audience);
            if (accepted.Count < MaxInsights && PlaybookSections.FreeTextSections.Contains(section) && PlaybookRules.IsValidText(sentence))
            {
                accepted.Add(new Insight(section, sentence));
            }
        }

        reason = "";
        return new Reflection(tagged, accepted);
    }

    /// <summary>Removes a surrounding Markdown code fence, which many models add to JSON without being asked.</summary>
    private static string StripCodeFence(string response)
    {
        var text = response.Trim();
        var begin = text.IndexOf('\n', StringComparison.Ordinal);
        return
            text.StartsWith(CodeFence, StringComparison.Ordinal)
            && text.EndsWith(CodeFence, StringComparison.Ordinal)
            && begin >= 0
            && text.Length - CodeFence.Length > begin
            ? text[begin..^CodeFence.Length]
            : text;
    }

    private static string? GetStringProperty(JsonElement item, string property) =>
        item.ValueKind == JsonValueKind.Object && item.TryGetProperty(property, out var value) && value.ValueKind == JsonValueKind.String
            ? value.GetString()
            : null;

    private static int FindBulletIndex(string? label, int count) =>
        Enumerable.Range(0, count).Where(i => ReflectionPrompt.GetLabel(i) == label).DefaultIfEmpty(-1).First();

    private static BulletEffect? ParseEffect(string? tag) =>
        tag switch
        {
            "helpful" => BulletEffect.Helpful,
            "harmful" => BulletEffect.Harmful,
            "neutral" => BulletEffect.Neutral,
            _ => null,
        };
}
