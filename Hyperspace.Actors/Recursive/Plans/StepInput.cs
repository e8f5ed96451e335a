using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Recursive.Common;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Actors.Recursive.Plans;

/// <summary>
/// Resolves references in a step's input. <c>{"$from": "find.output.title"}</c> refers to a field in the output of step "find", and <c>{"$from": "input"}</c>
/// refers to the task's input.
/// </summary>
internal static class StepInput
{
    /// <summary>The reserved id that refers to the task's input.</summary>
    public const string TaskInputId = "input";

    private const string Reference = "$from";
    private const string Output = "output";

    // Thousands of steps can each refer to one item of a large output. The parsed output is only read, and lives as long as the task holds its text.
    private static readonly ConditionalWeakTable<string, JsonNode?> ParsedOutputs = [];
    private static readonly ConditionalWeakTable<JsonNode, JsonNode?> UnwrappedOutputs = [];

    /// <summary>Returns the step ids that an input references.</summary>
    /// <exception cref="JsonException">A reference is not a non-empty string.</exception>
    public static IReadOnlySet<string> GetReferencedSteps(JsonNode? input)
    {
        var ids = new HashSet<string>(StringComparer.Ordinal);
        Visit(input, path => ids.Add(path.Split('.')[0]));
        return ids;
    }

    /// <summary>Replaces every reference in an input with its value. Returns a refusal if a reference cannot be resolved or the result is too large.</summary>
    /// <param name="input">The input as JSON text.</param>
    /// <param name="getOutput">Returns a step's output as JSON text, given the step's id.</param>
    /// <param name="maxLength">The maximum total length of the referenced values, in characters.</param>
    public static (string? Json, Refusal? Refusal) Resolve(string input, Func<string, string> getOutput, int maxLength = ToolLimits.MaxParametersLength)
    {
        var length = 0;
        try
        {
            var json = Replace(StrictJson.ParseNode(input), ResolveWithinLimit).ToText();
            return length <= maxLength
                ? (json, null)
                : (
                    null,
                    new Refusal(
                        ErrorCodes.TooLarge,
                        $"The step's input exceeds {maxLength} characters. Nothing was paid for this step. "
                            + "Refer to a smaller part of the earlier output, or pass a link."
                    )
                );
        }
        catch (KeyNotFoundException e)
        {
            return (null, new Refusal(ErrorCodes.InvalidParams, e.Message));
        }

        // A worker can write the plan, so stop copying at the limit, however often the plan refers to a large output.
        JsonNode? ResolveWithinLimit(string path)
        {
            var output = ParsedOutputs.GetValue(getOutput(path.Split('.')[0]), text => StrictJson.ParseNode(text));
            var value = length > maxLength ? null : ResolvePath(path, output);
            length += value.ToText().Length;
            return value;
        }
    }

    private static JsonNode? Replace(JsonNode? node, Func<string, JsonNode?> resolve) =>
        node switch
        {
            JsonObject reference when GetReferencePath(reference) is { } path => resolve(path),
            // A file's reference was checked where it entered the task, so a plan must not assemble one.
            JsonObject members when !members.ContainsKey(FileRef.Key) => new JsonObject(
                members.Select(m => KeyValuePair.Create(m.Key, Replace(m.Value, resolve)))
            ),
            JsonArray items => new JsonArray([.. items.Select(item => Replace(item, resolve))]),
            _ => node?.DeepClone(),
        };

    private static JsonNode? ResolvePath(string path, JsonNode? value)
    {
        var names = path.Split('.');
        if (
            names is [_, not Output] or { Length: > 2 }
            && value is JsonObject message
            && message.ContainsKey(TaskMessage.Key)
            && !names.Contains(TaskMessage.Key)
        )
        {
            value = UnwrappedOutputs.GetValue(message, node => StrictJson.ParseNode(TaskMessage.Unwrap(node.ToText())));
        }

        // "a.output.title" is equivalent to "a.title", unless the output itself has an "output" property.
        var hasOutputPrefix = names.Length > 1 && names[1] == Output && (value as JsonObject)?.ContainsKey(Output) != true;
        foreach (var name in names.Skip(hasOutputPrefix ? 2 : 1))
        {
            value = value switch
            {
                JsonObject members when members.ContainsKey(name) => members[name],
                JsonArray items when int.TryParse(name, out var at) && at >= 0 && at < items.Count => items[at],
                _ => throw new KeyNotFoundException(
                    $"Cannot resolve {{\"{Reference}\":\"{path}\"}}: '{name}' was not found at that path in the output of '{names[0]}'."
                ),
            };
        }

        return value?.DeepClone();
    }

    private static void Visit(JsonNode? node, Action<string> onReference)
    {
        switch (node)
        {
            case JsonObject reference when GetReferencePath(reference) is { } path:
                onReference(path);
                break;
            case JsonObject members:
                foreach (var (_, value) in members)
                {
                    Visit(value, onReference);
                }

                break;
            case JsonArray items:
                foreach (var item in items)
                {
                    Visit(item, onReference);
                }

                break;
        }
    }

    private static string? GetReferencePath(JsonObject node)
    {
        if (node.Count != 1 || !node.TryGetPropertyValue(Reference, out var path))
        {
            return null;
        }

        if (path is JsonValue value && value.TryGetValue<string>(out var text) && text.Length > 0)
        {
            return text;
        }

        throw new JsonException($"Invalid {Reference}: expected a path to a step's output, such as {{\"{Reference}\":\"find.output.title\"}}.");
    }
}
