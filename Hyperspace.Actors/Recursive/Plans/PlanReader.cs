using System.Collections.Immutable;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Recursive.Common;
using Hyperspace.Actors.Tools.Schemas;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Money;

namespace Hyperspace.Actors.Recursive.Plans;

/// <summary>Parses and validates a plan, so that an invalid plan is rejected before anything is spent.</summary>
internal static class PlanReader
{
    private const int MaxIdLength = 64;
    private const int MaxStringLength = 512;

    private static readonly JsonDocumentOptions Strict = new() { AllowDuplicateProperties = false };
    private static readonly string[] PlanFields = ["steps"];
    private static readonly string[] BudgetFields = ["max", "currency"];
    private static readonly string[] StepFields =
    [
        "id",
        "taskType",
        "tool",
        "plan",
        "approval",
        "input",
        "after",
        "budget",
        "tries",
        "timeoutMs",
        "output",
        "audience",
        "shareLessons",
    ];

    /// <summary>Parses a plan from JSON text. Returns the plan, or a refusal that describes the error.</summary>
    /// <param name="json">A JSON object with a <c>steps</c> array.</param>
    /// <param name="currency">The currency of the plan's budgets.</param>
    /// <param name="depth">The nesting depth of the task, where 0 is a root task.</param>
    public static (StepPlan? Plan, Refusal? Refusal) Read(string json, Currency currency, int depth = 0)
    {
        if (Encoding.UTF8.GetByteCount(json) > TaskLimits.MaxPlanBytes)
        {
            return (null, new Refusal(ErrorCodes.TooLarge, $"The plan exceeds the maximum of {TaskLimits.MaxPlanBytes} bytes."));
        }

        try
        {
            return (ReadPlan(StrictJson.ParseNode(json, Strict), currency, depth, "plan"), null);
        }
        catch (JsonException e)
        {
            return (null, new Refusal(ErrorCodes.InvalidParams, e.Message));
        }
    }

    private static StepPlan ReadPlan(JsonNode? node, Currency currency, int depth, string path)
    {
        if (depth >= TaskLimits.MaxDepth)
        {
            throw new JsonException($"{path} exceeds the maximum nesting depth of {TaskLimits.MaxDepth} levels.");
        }

        var plan = node as JsonObject ?? throw new JsonException($"{path} must be an object with \"steps\".");
        RejectUnknownFields(plan, PlanFields, path);
        if (plan["steps"] is not JsonArray { Count: >= 1 and <= TaskLimits.MaxSteps } steps)
        {
            throw new JsonException($"{path}.steps must be a list of 1 to {TaskLimits.MaxSteps} steps.");
        }

        var read = steps.Select((step, i) => ReadStep(step, currency, depth, $"{path}.steps[{i}]")).ToImmutableArray();
        ValidateDependencies(read, path);
        return RejectCycles(new StepPlan(read), path);
    }

    private static PlanStep ReadStep(JsonNode? node, Currency currency, int depth, string path)
    {
        var step = node as JsonObject ?? throw new JsonException($"{path} must be an object.");
        RejectUnknownFields(step, StepFields, path);
        var id = ReadString(step, "id", path) ?? throw new JsonException($"{path}.id is missing. Give each step an id, such as \"find\".");
        if (id.Length > MaxIdLength || id == StepInput.TaskInputId || !id.All(c => char.IsAsciiLetterOrDigit(c) || c is '_' or '-'))
        {
            throw new JsonException($"{path}.id must have 1 to {MaxIdLength} characters from A-Z a-z 0-9 _ - and must not be \"{StepInput.TaskInputId}\".");
        }

        var (kind, work) = ReadTarget(step, currency, depth, path);
        var input = step.TryGetPropertyValue("input", out var given) ? given : new JsonObject { ["$from"] = StepInput.TaskInputId };
        var after = ReadAfter(step, path);
        var dependencies = StepInput
            .GetReferencedSteps(input)
            .Concat(kind == StepKind.Plan ? GetPlanReferences(step["plan"]) : [])
            .Where(i => i != StepInput.TaskInputId);
        var inputJson = input?.ToText() ?? "null";
        var prerequisites = after.Concat(dependencies).Distinct(StringComparer.Ordinal).ToImmutableArray();
        var budget = ReadBudget(step, currency, path);
        var defaultTries = kind == StepKind.Plan ? 1 : TaskLimits.MaxTries;
        var tries = ReadInteger(step, "tries", min: 1, TaskLimits.MaxTries, path) ?? defaultTries;
        var outputSchema = ReadOutputSchema(step, path);
        var timeoutMs = ReadInteger(step, "timeoutMs", min: 1, (int)TaskLimits.MaxTaskDuration.TotalMilliseconds, path);
        return new PlanStep(id, kind, work, inputJson, prerequisites, budget, tries, outputSchema)
        {
            Timeout = timeoutMs is { } ms ? TimeSpan.FromMilliseconds(ms) : null,
            AudienceName = ReadString(step, "audience", path),
            ShareLessons = ReadBoolean(step, "shareLessons", path),
        };
    }

    private static IEnumerable<string> ReadAfter(JsonObject step, string path) =>
        step["after"] switch
        {
            null => [],
            JsonArray ids => ids.Select(i => i is JsonValue v && v.TryGetValue<string>(out var text) ? text : throw InvalidAfterError(path)),
            _ => throw InvalidAfterError(path),
        };

    private static (StepKind Kind, string Work) ReadTarget(JsonObject step, Currency currency, int depth, string path)
    {
        var taskType = ReadString(step, "taskType", path);
        var tool = ReadString(step, "tool", path);
        var plan = step["plan"];
        var approval = ReadString(step, "approval", path);
        if (new object?[] { taskType, tool, plan, approval }.Count(w => w is not null) != 1)
        {
            throw new JsonException($"{path} must specify exactly one of taskType, tool, plan or approval.");
        }

        if (approval is not null)
        {
            if (step.FirstOrDefault(field => field is { Key: not ("id" or "approval" or "input" or "after"), Value: not null }).Key is { } unused)
            {
                throw new JsonException($"{path}.{unused} does not apply to an approval. Remove it.");
            }

            return (StepKind.Approval, approval);
        }

        if (plan is null)
        {
            return taskType is not null ? (StepKind.TaskType, taskType) : (StepKind.Tool, tool!);
        }

        // A plan that another step produces is validated when it becomes available.
        if (!IsReference(plan))
        {
            ReadPlan(plan, currency, depth + 1, $"{path}.plan");
        }

        return (StepKind.Plan, plan.ToJsonString());
    }

    /// <summary>Returns the step from which a nested plan comes, if any. References inside a nested plan point to that plan's own steps.</summary>
    public static IEnumerable<string> GetPlanReferences(JsonNode? plan) => IsReference(plan) ? StepInput.GetReferencedSteps(plan) : [];

    /// <summary>Returns whether a step takes its nested plan from another step's output, through a <c>$from</c> reference.</summary>
    public static bool IsReference(JsonNode? node) => node is JsonObject { Count: 1 } reference && reference.ContainsKey("$from");

    private static void ValidateDependencies(ImmutableArray<PlanStep> steps, string path)
    {
        var ids = new HashSet<string>(StringComparer.Ordinal);
        foreach (var step in steps)
        {
            if (!ids.Add(step.Id))
            {
                throw new JsonException($"{path} has two steps with the id '{step.Id}'.");
            }
        }

        foreach (var step in steps)
        {
            if (NameSuggestions.Validate(step.After, ids, "step") is { } unknown)
            {
                throw new JsonException($"{path}, step '{step.Id}': {unknown}");
            }
        }
    }

    // Kahn's algorithm: remove each step once its dependencies are removed. Steps in a cycle remain.
    private static StepPlan RejectCycles(StepPlan plan, string path)
    {
        var remaining = plan.Steps.ToDictionary(step => step.Id, step => step.After.Length);
        var ready = new Queue<string>(plan.Steps.Where(step => step.After.IsEmpty).Select(step => step.Id));
        while (ready.TryDequeue(out var id))
        {
            remaining.Remove(id);
            foreach (var dependent in plan.Dependents[id])
            {
                remaining[dependent]--;
                if (remaining[dependent] == 0)
                {
                    ready.Enqueue(dependent);
                }
            }
        }

        if (remaining.Count > 0)
        {
            throw new JsonException($"{path} has a dependency cycle among the steps {string.Join(", ", remaining.Keys.Select(id => $"'{id}'"))}.");
        }

        return plan;
    }

    private static void RejectUnknownFields(JsonObject node, string[] known, string path)
    {
        if (NameSuggestions.Validate(node.Select(m => m.Key), known, "field", path + ".") is { } unknown)
        {
            throw new JsonException(unknown);
        }
    }

    private static string? ReadString(JsonObject step, string name, string path) =>
        step[name] switch
        {
            null => null,
            JsonValue value when value.TryGetValue<string>(out var text) && text.Length is >= 1 and <= MaxStringLength => text,
            _ => throw new JsonException($"{path}.{name} must be a string of 1 to {MaxStringLength} characters."),
        };

    private static bool? ReadBoolean(JsonObject step, string name, string path) =>
        step[name] switch
        {
            null => null,
            JsonValue value when value.TryGetValue<bool>(out var flag) => flag,
            _ => throw new JsonException($"{path}.{name} must be true or false."),
        };

    private static int? ReadInteger(JsonObject step, string name, int min, int max, string path) =>
        step[name] switch
        {
            null => null,
            JsonValue value when value.TryGetValue<int>(out var number) && number >= min && number <= max => number,
            _ => throw new JsonException($"{path}.{name} must be an integer from {min} to {max}."),
        };

    private static Amount? ReadBudget(JsonObject step, Currency currency, string path)
    {
        if (step["budget"] is not { } budget)
        {
            return null;
        }

        if (budget is JsonObject terms)
        {
            RejectUnknownFields(terms, BudgetFields, path + ".budget");
            if (ReadString(terms, "currency", path + ".budget") is { } code && code != currency.Code)
            {
                throw new JsonException($"{path}.budget.currency is {code}, but the task is paid in {currency}. Omit the currency.");
            }
        }

        var max = budget is JsonObject ? budget["max"] : budget;
        var amount = default(Amount);
        var error = "expected an amount or {\"max\": amount}.";
        var isAmount = max?.GetValueKind() switch
        {
            JsonValueKind.Number => Amount.TryParseJsonNumber(max.ToJsonString(), currency, out amount, out error),
            JsonValueKind.String => Amount.TryParse(max.GetValue<string>(), currency, out amount, out error),
            _ => false,
        };
        if (!isAmount)
        {
            throw new JsonException($"{path}.budget: {error}");
        }

        return amount;
    }

    private static string? ReadOutputSchema(JsonObject step, string path)
    {
        if (step["output"] is not { } schema)
        {
            return null;
        }

        var text = schema.ToJsonString();
        if (!JsonSchema.TryCompile(text, out _, out var error))
        {
            throw new JsonException($"{path}.output is not a valid JSON Schema: {error}");
        }

        return text;
    }

    private static JsonException InvalidAfterError(string path) => new($"{path}.after must be a list of the ids of the steps that must complete first.");
}
