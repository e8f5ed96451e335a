using System.Collections.Immutable;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Tools.Schemas;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Money;

namespace Hyperspace.Actors.Tasks.Plans;

/// <summary>Parses and validates a plan, so that an invalid plan is rejected before anything is spent.</summary>
internal static class PlanReader
{
    private static readonly JsonDocumentOptions Strict = new() { AllowDuplicateProperties = false };
    private static readonly string[] PlanNames = ["steps"];
    private static readonly string[] StepNames = ["id", "taskType", "tool", "plan", "input", "after", "budget", "tries", "output"];

    /// <summary>Parses a plan from JSON text. Returns the plan, or a refusal that describes the error.</summary>
    /// <param name="json">A JSON object with a <c>steps</c> array.</param>
    /// <param name="currency">The currency of the plan's budgets.</param>
    /// <param name="level">The nesting depth of the task, where 0 is a root task.</param>
    public static (StepPlan? Plan, Refusal? Refusal) Read(string json, Currency currency, int level = 0)
    {
        if (Encoding.UTF8.GetByteCount(json) > TaskLimits.InputBytes)
        {
            return (null, new Refusal(ErrorCodes.TooLarge, $"The plan exceeds the maximum of {TaskLimits.InputBytes} bytes."));
        }

        try
        {
            return (PlanOf(StrictJson.ParseNode(json, Strict), currency, level, "plan"), null);
        }
        catch (JsonException e)
        {
            return (null, new Refusal(ErrorCodes.InvalidParams, e.Message));
        }
    }

    private static StepPlan PlanOf(JsonNode? node, Currency currency, int level, string at)
    {
        if (level >= TaskLimits.Levels)
        {
            throw new JsonException($"{at} exceeds the maximum nesting depth of {TaskLimits.Levels} levels.");
        }

        var plan = node as JsonObject ?? throw new JsonException($"{at} must be an object with \"steps\".");
        Refuse(plan, PlanNames, at);
        if (plan["steps"] is not JsonArray { Count: >= 1 and <= TaskLimits.Steps } steps)
        {
            throw new JsonException($"{at}.steps must be a list of 1 to {TaskLimits.Steps} steps.");
        }

        var read = steps.Select((step, i) => StepOf(step, currency, level, $"{at}.steps[{i}]")).ToImmutableArray();
        CheckOrder(read, at);
        return new StepPlan(read);
    }

    private static PlanStep StepOf(JsonNode? node, Currency currency, int level, string at)
    {
        var step = node as JsonObject ?? throw new JsonException($"{at} must be an object.");
        Refuse(step, StepNames, at);
        var id = TextOf(step, "id", at) ?? throw new JsonException($"{at}.id is missing. Give each step an id, such as \"find\".");
        if (id.Length > 64 || id == StepInput.OfTask || !id.All(c => char.IsAsciiLetterOrDigit(c) || c is '_' or '-'))
        {
            throw new JsonException($"{at}.id must have 1 to 64 characters from A-Z a-z 0-9 _ - and must not be \"{StepInput.OfTask}\".");
        }

        var (kind, work) = WorkOf(step, currency, level, at);
        var input = step.TryGetPropertyValue("input", out var given) ? given : new JsonObject { ["$from"] = StepInput.OfTask };
        var after = step["after"] switch
        {
            null => [],
            JsonArray ids => ids.Select(i => i is JsonValue v && v.TryGetValue<string>(out var text) ? text : throw BadAfter(at)),
            _ => throw BadAfter(at),
        };
        var needs = StepInput.StepsOf(input).Concat(kind == StepKind.Plan ? PlanReferences(step["plan"]) : []).Where(i => i != StepInput.OfTask);
        return new PlanStep(
            id,
            kind,
            work,
            input?.ToJsonString() ?? "null",
            [.. after.Concat(needs).Distinct(StringComparer.Ordinal)],
            BudgetOf(step, currency, at),
            NumberOf(step, "tries", 1, TaskLimits.Tries, at) ?? (kind == StepKind.Plan ? 1 : TaskLimits.Tries),
            SchemaOf(step, at)
        );
    }

    private static (StepKind Kind, string Work) WorkOf(JsonObject step, Currency currency, int level, string at)
    {
        var (taskType, tool, plan) = (TextOf(step, "taskType", at), TextOf(step, "tool", at), step["plan"]);
        if (new object?[] { taskType, tool, plan }.Count(w => w is not null) != 1)
        {
            throw new JsonException($"{at} must specify exactly one of taskType, tool or plan.");
        }

        if (plan is null)
        {
            return taskType is not null ? (StepKind.TaskType, taskType) : (StepKind.Tool, tool!);
        }

        // A plan that another step produces is validated when it becomes available.
        if (!IsReference(plan))
        {
            PlanOf(plan, currency, level + 1, $"{at}.plan");
        }

        return (StepKind.Plan, plan.ToJsonString());
    }

    // References inside a nested plan point to that plan's own steps. Only a plan that is itself a reference depends on a step of the outer plan.
    private static IEnumerable<string> PlanReferences(JsonNode? plan) => IsReference(plan) ? StepInput.StepsOf(plan) : [];

    /// <summary>Returns whether a plan is a <c>$from</c> reference to another step's output.</summary>
    public static bool IsReference(JsonNode? node) => node is JsonObject { Count: 1 } reference && reference.ContainsKey("$from");

    private static void CheckOrder(ImmutableArray<PlanStep> steps, string at)
    {
        var ids = new HashSet<string>(StringComparer.Ordinal);
        foreach (var step in steps)
        {
            if (!ids.Add(step.Id))
            {
                throw new JsonException($"{at} has two steps with the id '{step.Id}'.");
            }
        }

        foreach (var step in steps)
        {
            if (NameSuggestions.Validate(step.After, ids, "step") is { } unknown)
            {
                throw new JsonException($"{at}, step '{step.Id}': {unknown}");
            }
        }

        // Repeatedly remove the steps that depend on no remaining step. Steps in a cycle are never removed.
        var left = steps.ToList();
        while (left.RemoveAll(step => !step.After.Any(id => left.Exists(other => other.Id == id))) > 0) { }

        if (left.Count > 0)
        {
            throw new JsonException($"{at} has a dependency cycle among the steps {string.Join(", ", left.Select(s => $"'{s.Id}'"))}.");
        }
    }

    private static void Refuse(JsonObject node, string[] known, string at)
    {
        if (NameSuggestions.Validate(node.Select(m => m.Key), known, "field", at + ".") is { } unknown)
        {
            throw new JsonException(unknown);
        }
    }

    private static string? TextOf(JsonObject step, string name, string at) =>
        step[name] switch
        {
            null => null,
            JsonValue value when value.TryGetValue<string>(out var text) && text.Length is >= 1 and <= 512 => text,
            _ => throw new JsonException($"{at}.{name} must be a string of 1 to 512 characters."),
        };

    private static int? NumberOf(JsonObject step, string name, int least, int most, string at) =>
        step[name] switch
        {
            null => null,
            JsonValue value when value.TryGetValue<int>(out var number) && number >= least && number <= most => number,
            _ => throw new JsonException($"{at}.{name} must be an integer from {least} to {most}."),
        };

    private static Amount? BudgetOf(JsonObject step, Currency currency, string at)
    {
        if (step["budget"] is not { } budget)
        {
            return null;
        }

        var error = "expected a number.";
        return budget.GetValueKind() == JsonValueKind.Number && Amount.TryParseJsonNumber(budget.ToJsonString(), currency, out var amount, out error)
            ? amount
            : throw new JsonException($"{at}.budget: {error}");
    }

    private static string? SchemaOf(JsonObject step, string at)
    {
        if (step["output"] is not { } schema)
        {
            return null;
        }

        var text = schema.ToJsonString();
        return JsonSchema.TryCompile(text, out _, out var error) ? text : throw new JsonException($"{at}.output is not a valid JSON Schema: {error}");
    }

    private static JsonException BadAfter(string at) => new($"{at}.after must be a list of the ids of the steps that must complete first.");
}
