using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Contracts;

namespace Hyperspace.Actors.Tools.Schemas;

/// <summary>Gives the members of a tool's parameters the spelling of its schema, so that the tool does not ignore <c>dry_run</c> for <c>dryRun</c>.</summary>
public sealed class MemberNames(JsonSchema schema)
{
    private static readonly string[] Alternatives = ["allOf", "anyOf", "oneOf"];

    // A caller's right to an agent's task or conversation is checked under these exact names.
    private static readonly string[] AgentParameters = ["task", "taskId", "contextId"];

    private bool _hasRenamed;

    /// <summary>Returns the parameters with the schema's names, regardless of case, underscores and hyphens, or a refusal if a member is ambiguous.</summary>
    public Reply<string> Match(string parameters)
    {
        try
        {
            var value = StrictJson.ParseNode(parameters, new() { AllowDuplicateProperties = false });
            Match(value, new Position(schema, [schema.Root], new SchemaBudget(parameters.Length)), "");
            return _hasRenamed ? ParameterJson.Write(value) : parameters;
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
        catch (SchemaLimitException e)
        {
            return new Refusal(ErrorCodes.TooLarge, $"The parameters {e.Message}.");
        }
    }

    private static string Fold(string name) => string.Concat(name.Where(letter => letter is not ('_' or '-'))).ToUpperInvariant();

    private static IEnumerable<JsonElement> Find(IEnumerable<JsonElement> nodes, string keyword, JsonValueKind kind) =>
        nodes.Select(node => node.TryGetProperty(keyword, out var rule) ? rule : default).Where(rule => rule.ValueKind == kind);

    private void Match(JsonNode? value, Position position, string path)
    {
        if (position.IsEmpty)
        {
            return;
        }

        if (value is JsonArray items)
        {
            foreach (var (index, item) in items.Index().Where(item => item.Item is JsonObject or JsonArray))
            {
                Match(item, position.GetItem(index), $"{path}/{index}");
            }
        }
        else if (value is JsonObject members)
        {
            Rename(members, position, path);
            foreach (var (name, member) in members.Where(member => member.Value is JsonObject or JsonArray))
            {
                Match(member, position.GetMember(name), SchemaEvaluation.GetChildPath(path, name));
            }
        }
    }

    private void Rename(JsonObject value, Position position, string path)
    {
        var isAgent = path.Length == 0 && position.Declared.Contains("message");
        foreach (var (given, member) in value.Where(member => !position.Declared.Contains(member.Key)).ToList())
        {
            var names = position.Spellings[Fold(given)].Except(isAgent ? AgentParameters : []).ToList();
            if (names.Count == 0)
            {
                continue;
            }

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

    /// <summary>The subschemas that apply at one position of a value. The rows of a table share one position, so each row costs only its own size.</summary>
    private sealed class Position
    {
        private readonly JsonSchema _schema;
        private readonly SchemaBudget _budget;
        private readonly List<JsonElement> _nodes = [];
        private readonly List<JsonElement> _tuples;
        private readonly int _tupleLength;
        private readonly Dictionary<string, Position> _members = [];
        private readonly Dictionary<int, Position> _items = [];
        private Position? _otherMembers;

        public Position(JsonSchema schema, IEnumerable<JsonElement> rules, SchemaBudget budget)
        {
            _schema = schema;
            _budget = budget;
            var pending = new Queue<JsonElement>(rules);
            var followed = new HashSet<string>();
            while (pending.TryDequeue(out var node))
            {
                budget.Spend();
                if (node.ValueKind == JsonValueKind.Object)
                {
                    _nodes.Add(node);
                    budget.Scan(node.GetPropertyCount());
                    var targets = Find([node], "$ref", JsonValueKind.String).Select(target => target.GetString()!).Where(followed.Add);
                    var parts = Alternatives.SelectMany(keyword => Find([node], keyword, JsonValueKind.Array)).SelectMany(list => list.EnumerateArray());
                    targets.Select(target => schema.References.GetValueOrDefault(target)).Concat(parts).ToList().ForEach(pending.Enqueue);
                }
            }

            var properties = Find(_nodes, "properties", JsonValueKind.Object).ToList();
            budget.Spend(properties.Sum(list => list.GetPropertyCount()));
            Declared = properties.SelectMany(list => list.EnumerateObject()).ToLookup(member => member.Name, member => member.Value);
            _tuples = [.. Find(_nodes, "prefixItems", JsonValueKind.Array)];
            _tupleLength = _tuples.Select(list => list.GetArrayLength()).DefaultIfEmpty().Max();
        }

        public bool IsEmpty => _nodes.Count == 0;

        public ILookup<string, JsonElement> Declared { get; }

        // Access to a file is checked before this, so no member may become a reference such as $file.
        public ILookup<string, string> Spellings => field ??= Declared.Select(member => member.Key).Where(name => !name.StartsWith('$')).ToLookup(Fold);

        public Position GetMember(string name) =>
            Declared.Contains(name)
                ? GetChild(_members, name, Declared[name])
                : _otherMembers ??= new(_schema, Find(_nodes, "additionalProperties", JsonValueKind.Object), _budget);

        public Position GetItem(int index)
        {
            var placed = _tuples.SelectMany(list => list.EnumerateArray().Skip(index).Take(1));
            return GetChild(_items, Math.Min(index, _tupleLength), placed.Concat(Find(_nodes, "items", JsonValueKind.Object)));
        }

        private Position GetChild<TKey>(Dictionary<TKey, Position> children, TKey key, IEnumerable<JsonElement> rules)
            where TKey : notnull => children.TryGetValue(key, out var known) ? known : children[key] = new(_schema, rules, _budget);
    }
}
