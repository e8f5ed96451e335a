using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts;

namespace Hyperspace.Actors.Tools.Schemas;

/// <summary>Gives the members of a tool's parameters the spelling of its schema, so that the tool does not ignore <c>dry_run</c> for <c>dryRun</c>.</summary>
public sealed class MemberNames(JsonSchema schema)
{
    private const int MaxSteps = 100_000;
    private static readonly JsonSerializerOptions Unescaped = new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };
    private static readonly string[] Alternatives = ["allOf", "anyOf", "oneOf"];

    // A caller's right to an agent's task or conversation is checked under these exact names.
    private static readonly string[] AgentParameters = ["task", "taskId", "contextId"];

    private int _steps;
    private bool _hasRenamed;

    /// <summary>Returns the parameters with the schema's names, regardless of case, underscores and hyphens, or a refusal if a member is ambiguous.</summary>
    public Reply<string> Match(string parameters)
    {
        try
        {
            var value = StrictJson.ParseNode(parameters, new() { AllowDuplicateProperties = false });
            Match(value, [schema.Root], "");
            return _hasRenamed ? value!.ToJsonString(Unescaped) : parameters;
        }
        catch (JsonException)
        {
            // Validation reports it.
            return parameters;
        }
        catch (FormatException e)
        {
            return new Refusal(ErrorCodes.InvalidParams, $"The parameter {e.Message}");
        }
    }

    private static string Fold(string name) => string.Concat(name.Where(letter => letter is not ('_' or '-'))).ToUpperInvariant();

    private static IEnumerable<JsonElement> Find(IEnumerable<JsonElement> nodes, string keyword, JsonValueKind kind) =>
        nodes.Select(node => node.TryGetProperty(keyword, out var rule) ? rule : default).Where(rule => rule.ValueKind == kind);

    private void Match(JsonNode? value, IEnumerable<JsonElement> rules, string path)
    {
        if (value is not (JsonObject or JsonArray) || Expand(rules) is not { Count: > 0 } nodes)
        {
            return;
        }

        if (value is JsonArray items)
        {
            foreach (var (index, item) in items.Index())
            {
                var placed = Find(nodes, "prefixItems", JsonValueKind.Array).SelectMany(list => list.EnumerateArray().Skip(index).Take(1));
                Match(item, placed.Concat(Find(nodes, "items", JsonValueKind.Object)), $"{path}/{index}");
            }

            return;
        }

        var declared = Find(nodes, "properties", JsonValueKind.Object).SelectMany(list => list.EnumerateObject()).ToLookup(m => m.Name, m => m.Value);
        var isAgent = path.Length == 0 && declared.Contains("message");
        Rename(value.AsObject(), [.. declared.Select(member => member.Key).Except(isAgent ? AgentParameters : [])], path);
        foreach (var (name, member) in value.AsObject())
        {
            var own = declared.Contains(name) ? declared[name] : Find(nodes, "additionalProperties", JsonValueKind.Object);
            Match(member, own, SchemaEvaluation.GetChildPath(path, name));
        }
    }

    /// <summary>Returns the schemas with their references and alternatives.</summary>
    private List<JsonElement> Expand(IEnumerable<JsonElement> rules)
    {
        var (nodes, pending, followed) = (new List<JsonElement>(), new Queue<JsonElement>(rules), new HashSet<string>());
        while (pending.TryDequeue(out var node) && _steps++ < MaxSteps)
        {
            if (node.ValueKind == JsonValueKind.Object)
            {
                nodes.Add(node);
                var targets = Find([node], "$ref", JsonValueKind.String).Select(target => target.GetString()!).Where(followed.Add);
                var parts = Alternatives.SelectMany(keyword => Find([node], keyword, JsonValueKind.Array)).SelectMany(list => list.EnumerateArray());
                targets.Select(target => schema.References.GetValueOrDefault(target)).Concat(parts).ToList().ForEach(pending.Enqueue);
            }
        }

        return nodes;
    }

    private void Rename(JsonObject value, HashSet<string> declared, string path)
    {
        // Access to a file is checked before this, so no member may become a reference such as $file.
        var spellings = declared.Where(name => !name.StartsWith('$')).ToLookup(Fold);
        foreach (var (given, member) in value.Where(member => !declared.Contains(member.Key) && spellings.Contains(Fold(member.Key))).ToList())
        {
            var names = spellings[Fold(given)].ToList();
            if (names is not [var name])
            {
                throw new FormatException($"{path}/{names[0]} is ambiguous with {names[1]}. Use its exact name.");
            }

            // A database's _id beside an id is a member of its own.
            var isTaken = value.TryGetPropertyValue(name, out var earlier);
            if (isTaken && given.StartsWith('_'))
            {
                continue;
            }

            if (isTaken && !JsonNode.DeepEquals(earlier, member))
            {
                throw new FormatException($"{path}/{name} is ambiguous, because it has two spellings with different values. Send one of them.");
            }

            value.Remove(given);
            value[name] = member;
            _hasRenamed = true;
        }
    }
}
