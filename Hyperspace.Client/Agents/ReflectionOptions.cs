using System.Collections;
using System.Reflection;
using System.Text.RegularExpressions;
using Microsoft.Extensions.AI;

namespace Hyperspace.Client.Agents;

/// <summary>Copies an agent's options for a reflection. Unknown options are kept, because they can restrict the provider's use of the data.</summary>
internal static partial class ReflectionOptions
{
    public static ChatOptions Create(ChatOptions? agent, int maxTokens) =>
        new()
        {
            ModelId = agent?.ModelId,
            MaxOutputTokens = maxTokens,
            AdditionalProperties = agent?.AdditionalProperties is { } properties ? new(properties.Where(property => !IsRunSpecific(property.Key))) : null,
            RawRepresentationFactory = agent?.RawRepresentationFactory is { } create ? client => Clear(create(client)) : null,
        };

    private static bool IsRunSpecific(string name) => RunSpecificName().IsMatch(string.Concat(name.Where(char.IsAsciiLetter)));

    // A provider's own options, such as OpenAI's StoredOutputEnabled, have no common type. A factory returns a new instance on each call.
    private static object? Clear(object? options)
    {
        var properties = options?.GetType().GetProperties(BindingFlags.Public | BindingFlags.Instance) ?? [];
        foreach (var property in properties.Where(property => IsRunSpecific(property.Name)))
        {
            if (property.CanWrite)
            {
                property.SetValue(options, null);
            }
            else if (property.GetValue(options) is IEnumerable items && items.Cast<object>().Any())
            {
                items.GetType().GetMethod(nameof(IList.Clear), [])?.Invoke(items, []);
            }
        }

        return options;
    }

    // The options that name a conversation, a response or a user, or that belong to the agent's task.
    [GeneratedRegex(
        "conversation|^previous|(user|session|thread|response|request|trace)id$|^(end)?user$|safetyidentifier|cachekey|idempotency|^metadata$|^container$"
            + "|cachedcontent|instructions|mcpservers|tool|prediction|contextmanagement|responseformat|^hyperspace$|^maxoutputtoken",
        RegexOptions.IgnoreCase
    )]
    private static partial Regex RunSpecificName();
}
