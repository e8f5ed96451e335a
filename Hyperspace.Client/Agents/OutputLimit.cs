using System.Globalization;
using System.Reflection;
using System.Text.RegularExpressions;
using Microsoft.Extensions.AI;

namespace Hyperspace.Client.Agents;

/// <summary>Reads and lowers a request's limit of output tokens. A limit among a provider's own options overrides the common one.</summary>
internal static partial class OutputLimit
{
    /// <summary>Returns the highest limit that can apply, and a limit that cannot be lowered. Each is null if there is none.</summary>
    public static (int? Highest, int? Fixed) Read(ChatOptions? options, IChatClient client)
    {
        var raw = options?.RawRepresentationFactory?.Invoke(client);
        var patched = PatchedLimit().Matches(ReadPatch(raw)).Max(match => Parse(match.Groups["limit"].Value));
        var limit = FindProperties(raw).Select(property => Parse(property.GetValue(raw))).Concat([patched, options?.MaxOutputTokens]).Max();

        // Most clients ignore additional properties, so those can only raise the reservation.
        var additional = options?.AdditionalProperties?.Where(property => LimitName().IsMatch(property.Key)).Max(property => Parse(property.Value));
        return (additional > limit ? additional : limit, patched);
    }

    /// <summary>Returns the number of answers that a request asks for. Each can reach the limit.</summary>
    public static int ReadChoices(ChatOptions? options, IChatClient client)
    {
        var raw = options?.RawRepresentationFactory?.Invoke(client);
        object?[] counts =
        [
            PatchedChoices().Match(ReadPatch(raw)).Groups["count"].Value,
            .. from property in raw?.GetType().GetProperties() ?? [] where ChoicesName().IsMatch(property.Name) select property.GetValue(raw),
            .. from property in options?.AdditionalProperties ?? [] where ChoicesName().IsMatch(property.Key) select property.Value,
        ];
        return counts.Max(Parse) ?? 1;
    }

    /// <summary>Returns options in which no limit exceeds <paramref name="maxOutput"/>.</summary>
    public static ChatOptions? Lower(ChatOptions? options, int? maxOutput)
    {
        if (maxOutput is not { } limit)
        {
            return options;
        }

        var copy = options?.Clone() ?? new();
        copy.MaxOutputTokens = Math.Min(limit, copy.MaxOutputTokens ?? limit);
        copy.RawRepresentationFactory = copy.RawRepresentationFactory is { } create ? client => LowerRaw(create(client), limit) : null;
        foreach (var (name, value) in options?.AdditionalProperties?.Where(property => LimitName().IsMatch(property.Key)) ?? [])
        {
            copy.AdditionalProperties![name] = Math.Min(limit, Parse(value) ?? limit);
        }

        return copy;
    }

    private static string ReadPatch(object? raw) => $"{raw?.GetType().GetProperty("Patch")?.GetValue(raw)}";

    private static object? LowerRaw(object? raw, int limit)
    {
        // Anthropic's options are a record, which rejects changes once it has been read.
        var copy = raw?.GetType().GetMethod("<Clone>$")?.Invoke(raw, []) ?? raw;
        foreach (var property in FindProperties(raw).Where(property => Parse(property.GetValue(raw)) > limit))
        {
            var type = Nullable.GetUnderlyingType(property.PropertyType) ?? property.PropertyType;
            property.SetValue(copy, Convert.ChangeType(limit, type, CultureInfo.InvariantCulture));
        }

        return copy;
    }

    private static IEnumerable<PropertyInfo> FindProperties(object? raw) =>
        raw?.GetType().GetProperties().Where(property => property.CanWrite && LimitName().IsMatch(property.Name)) ?? [];

    // For Ollama, a negative value means no limit.
    private static int? Parse(object? value) =>
        long.TryParse($"{value}", CultureInfo.InvariantCulture, out var limit) && limit > 0 ? int.CreateSaturating(limit) : null;

    [GeneratedRegex("^(max_?(output|completion|new)?_?token(s|count)|num_?predict)$", RegexOptions.IgnoreCase)]
    private static partial Regex LimitName();

    // OpenAI's Patch prints itself as a JSON Patch document. Its setters take spans, which reflection cannot pass.
    [GeneratedRegex("""/max_\w*tokens","value":(?<limit>\d+)""")]
    private static partial Regex PatchedLimit();

    [GeneratedRegex("^(n|(candidate|choice)_?count|best_?of)$", RegexOptions.IgnoreCase)]
    private static partial Regex ChoicesName();

    [GeneratedRegex("""/n","value":(?<count>\d+)""")]
    private static partial Regex PatchedChoices();
}
