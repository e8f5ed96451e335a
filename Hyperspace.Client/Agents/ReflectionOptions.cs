using System.Collections;
using System.Reflection;
using System.Text.RegularExpressions;
using Microsoft.Extensions.AI;

namespace Hyperspace.Client.Agents;

/// <summary>Copies an agent's known options for a reflection. An unknown option could continue the agent's conversation.</summary>
internal static partial class ReflectionOptions
{
    public static ChatOptions Create(ChatOptions? agent, int maxTokens) =>
        new()
        {
            ModelId = agent?.ModelId,
            MaxOutputTokens = maxTokens,
            AdditionalProperties = agent?.AdditionalProperties is { } properties ? new(properties.Where(property => IsKnown(property.Key))) : null,
            RawRepresentationFactory = agent?.RawRepresentationFactory is { } create ? client => Copy(create(client), maxTokens) : null,
        };

    private static bool IsKnown(string name) => KnownName().IsMatch(string.Concat(name.Where(char.IsAsciiLetter)));

    // A provider's own options, such as OpenAI's StoredOutputEnabled, have no common type. A factory returns a new instance on each call.
    private static object? Copy(object? options, long maxTokens)
    {
        if (options is null)
        {
            return null;
        }

        // OpenAI's Patch cannot be copied, and it can restrict a gateway's use of the data.
        var type = options.GetType();
        var properties = type.GetProperties(BindingFlags.Public | BindingFlags.Instance).ToLookup(property => IsKnown(property.Name));
        if (type.GetProperty("Patch") is not null || type.GetConstructor([]) is null)
        {
            Clear(options, properties[false]);
            return options;
        }

        var copy = Activator.CreateInstance(type);
        var thinks = type.GetProperty("Thinking")?.GetValue(options) is not null;
        foreach (var property in properties[true].Where(property => property.CanWrite && property.GetValue(options) is not null))
        {
            // Anthropic's own limit overrides the common one, and must stay above its thinking budget.
            var value = property.GetValue(options);
            property.SetValue(copy, (property.Name, value) is ("MaxTokens", long own) ? Math.Max(thinks ? own : 0, maxTokens) : value);
        }

        return copy;
    }

    private static void Clear(object options, IEnumerable<PropertyInfo> properties)
    {
        foreach (var property in properties)
        {
            if (property.SetMethod is { IsPublic: true })
            {
                property.SetValue(options, null);
            }
            else if (property.GetValue(options) is IEnumerable items && items.Cast<object>().Any())
            {
                items.GetType().GetMethod(nameof(IList.Clear), [])?.Invoke(items, []);
            }
        }
    }

    // Retention, routing, credentials and the model's setup, and the members that Anthropic's options require.
    [GeneratedRegex(
        "^(store|storedoutputenabled|zerodataretention|zdr|datacollection|promptcacheretention.*|inferencegeo|provider|servicetier|apikey|httpoptions"
            + "|safetysettings|guardrailconfig|reasoning.*|think.*|numctx|keepalive|patch|model|modelid|messages|maxtokens)$",
        RegexOptions.IgnoreCase
    )]
    private static partial Regex KnownName();
}
