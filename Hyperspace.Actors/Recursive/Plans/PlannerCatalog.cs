using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Recursive.Common;
using Hyperspace.Actors.Tools.Schemas;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Matrix;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Recursive.Plans;

/// <summary>The tools, workers and skills that one planning request has shown to the model. This type does no I/O and is not thread-safe.</summary>
/// <param name="allowed">The tools and workers that the plan may use.</param>
internal sealed class PlannerCatalog(IReadOnlyList<DiscoveredTool> allowed)
{
    private const int MaxHits = 32;
    private const int MaxSkills = 3;
    private const int MaxUnmatchedWorkers = 16;
    private const int MaxDescriptionLength = 400;
    private const int MaxSchemaLength = 2_000;

    private readonly HashSet<(StepKind Kind, string Work)> _shown = [];

    /// <summary>Returns one line for each of the best hits that is not shown yet.</summary>
    public string ShowTools(IEnumerable<MatrixHit> hits) =>
        Show(from hit in hits join tool in allowed on hit.Capability.Id equals tool.Id.Value select tool, MaxHits);

    /// <summary>Returns lines for further workers, because a general worker can suit a task that its description does not mention.</summary>
    public string ShowWorkers() => Show(allowed.Where(tool => GetTarget(tool).Kind == StepKind.TaskType), MaxUnmatchedWorkers);

    /// <summary>Returns lines for the best skills.</summary>
    public static string ShowSkills(IEnumerable<Capability> skills) =>
        string.Concat(skills.Take(MaxSkills).Select(skill => $"skill {skill.Name}: {UntrustedText.ToLine(skill.Description, MaxDescriptionLength)}\n"));

    /// <summary>Returns the error for the first step that states an audience or uses something which the model was not shown, or null.</summary>
    public string? Validate(StepPlan plan)
    {
        // The caller runs the result as its own plan.
        if (plan.Steps.FirstOrDefault(step => step.AudienceName is not null) is { } stated)
        {
            return $"Step '{stated.Id}' must not have an \"audience\". Remove it.";
        }

        if (plan.Steps.FirstOrDefault(step => step.ShareLessons is not null) is { } sharing)
        {
            return $"Step '{sharing.Id}' must not have \"shareLessons\". Remove it.";
        }

        return plan.Steps.FirstOrDefault(step => step.Kind != StepKind.Approval && !_shown.Contains((step.Kind, step.Work))) is { } unknown
            ? $"Step '{unknown.Id}' must name a listed \"tool\" or \"taskType\". If none can do it, respond with \"missing\"."
            : null;
    }

    private static (StepKind Kind, string Work) GetTarget(DiscoveredTool tool) =>
        WorkerTags.FindType(tool.Definition.Capabilities) is { } type ? (StepKind.TaskType, type) : (StepKind.Tool, tool.Definition.Name);

    private string Show(IEnumerable<DiscoveredTool> tools, int limit)
    {
        var text = new StringBuilder();
        foreach (var tool in tools.Where(tool => _shown.Add(GetTarget(tool))).Take(limit))
        {
            var (kind, work) = GetTarget(tool);
            var definition = tool.Definition;
            text.Append(kind == StepKind.Tool ? "tool " : "taskType ").Append(work).Append(": ");
            text.Append(UntrustedText.ToLine(definition.Description, MaxDescriptionLength));
            text.Append(definition.Price.IsZero ? "" : $" | price {definition.Price}");
            text.Append(kind == StepKind.Tool ? $" | input {FormatSchema(definition.InputSchema)}" : "");
            text.Append(definition.Hints?.Output is { } output ? $" | output {output}" : "").Append('\n');
        }

        return text.ToString();
    }

    private static string? FormatSchema(string json)
    {
        try
        {
            var schema = StrictJson.ParseNode(json);
            (schema as JsonObject)?.Remove("$schema");
            return schema.ToText() is { Length: <= MaxSchemaLength } whole
                ? whole
                : SchemaOutline.Format(JsonSerializer.SerializeToElement(schema), MaxSchemaLength);
        }
        catch (JsonException)
        {
            // A public record can omit its schemas.
            return "unknown";
        }
    }
}
