using System.Text.Json;
using Hyperspace.Actors.Learning.Playbooks;
using Hyperspace.Contracts;

namespace Hyperspace.Actors.Learning.Reflectors;

/// <summary>Parses a model's reflection response with strict validation and size limits.</summary>
internal static class ReflectionAnswer
{
    /// <summary>The maximum length of a response in characters.</summary>
    public const int MaxLength = 16 * 1024;

    /// <summary>The maximum number of insights that are accepted from one response.</summary>
    public const int MaxInsights = 4;

    private const string Fence = "```";
    private static readonly JsonDocumentOptions Strict = new() { MaxDepth = 8 };

    /// <summary>
    /// Parses a response. Returns null and sets a reason if the response does not have the requested format. A bullet that was in the prompt but is not tagged
    /// is neutral, and a bullet that was not in the prompt is tagged by the run's outcome. Insights with invalid text, or in sections reserved for derived
    /// bullets, are dropped.
    /// </summary>
    public static Reflection? Read(string answer, FinishedRun finished, out string reason)
    {
        if (answer.Length > MaxLength)
        {
            reason = $"the response exceeds {MaxLength} characters";
            return null;
        }

        try
        {
            using var json = StrictJson.Parse(Unfenced(answer), Strict);
            return Read(json.RootElement, finished, out reason);
        }
        catch (JsonException)
        {
            reason = "the response is not valid JSON";
            return null;
        }
    }

    private static Reflection? Read(JsonElement root, FinishedRun finished, out string reason)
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

        var tagged = finished
            .Used.Select(
                (bullet, i) => new BulletTag(bullet.Id, i < ReflectionPrompt.MaxBullets ? BulletEffect.Neutral : OutcomeReflector.EffectOf(finished.Run))
            )
            .ToArray();
        foreach (var tag in tags.EnumerateArray())
        {
            var index = IndexOf(TextOf(tag, "bullet"), tagged.Length);
            if (index < 0 || EffectOf(TextOf(tag, "tag")) is not { } effect)
            {
                reason = "the response tags an unknown bullet or uses a tag other than helpful, harmful or neutral";
                return null;
            }

            tagged[index] = tagged[index] with { Effect = effect };
        }

        var learnt = new List<Insight>();
        foreach (var insight in insights.EnumerateArray())
        {
            if (TextOf(insight, "section") is not { } section || TextOf(insight, "text") is not { } text)
            {
                reason = "the response contains an insight that lacks 'section' or 'text'";
                return null;
            }

            var sentence = PlaybookRules.Sanitise(text);
            if (learnt.Count < MaxInsights && PlaybookSections.OfSentences.Contains(section) && PlaybookRules.IsText(sentence))
            {
                learnt.Add(new Insight(section, sentence, Effect: null));
            }
        }

        reason = "";
        return new Reflection(tagged, learnt);
    }

    /// <summary>Removes a surrounding Markdown code fence, which many models add to JSON without being asked.</summary>
    private static string Unfenced(string answer)
    {
        var text = answer.Trim();
        var begin = text.IndexOf('\n', StringComparison.Ordinal);
        return
            text.StartsWith(Fence, StringComparison.Ordinal)
            && text.EndsWith(Fence, StringComparison.Ordinal)
            && begin >= 0
            && text.Length - Fence.Length > begin
            ? text[begin..^Fence.Length]
            : text;
    }

    private static string? TextOf(JsonElement item, string property) =>
        item.ValueKind == JsonValueKind.Object && item.TryGetProperty(property, out var value) && value.ValueKind == JsonValueKind.String
            ? value.GetString()
            : null;

    private static int IndexOf(string? label, int count) =>
        Enumerable.Range(0, Math.Min(count, ReflectionPrompt.MaxBullets)).Where(i => ReflectionPrompt.Label(i) == label).DefaultIfEmpty(-1).First();

    private static BulletEffect? EffectOf(string? tag) =>
        tag switch
        {
            "helpful" => BulletEffect.Helpful,
            "harmful" => BulletEffect.Harmful,
            "neutral" => BulletEffect.Neutral,
            _ => null,
        };
}
