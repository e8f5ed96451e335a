using System.Collections.Frozen;
using Hyperspace.Actors.Matrix.Search;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Search;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Matrix;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Recursive.Routing;

/// <summary>
/// The workers that fit a task without a type. A worker fits if its description is close to the task, if the task names its type, or if it is a general agent.
/// </summary>
internal sealed class WorkerFit
{
    private const double MinSimilarity = 0.2;
    private const double MinScore = 0.4;
    private const int MaxListedWorkers = 3;
    private const string GeneralPurpose = "general purpose";

    // The words that describe an agent without naming a subject. Embeddings cannot tell "an AI assistant" from "an AI assistant that summarizes".
    private static readonly FrozenSet<string> GeneralWords = SearchTokenizer
        .GetStems(
            "agent ai answer anything arbitrary ask assistant bot chat chatbot complete conversation every everyday everything follow friendly general "
                + "generalist handle helpful helps instruction kind knowledge language large llm message model perform problem prompt purpose question "
                + "reply request respond run solve subject task topic universal user using versatile whatever work"
        )
        .ToFrozenSet(StringComparer.Ordinal);

    private readonly List<DiscoveredTool> _closestFirst;
    private readonly List<DiscoveredTool> _fitting;

    /// <summary>Sorts the workers, given Matrix's results for the task's text.</summary>
    public WorkerFit(string task, List<DiscoveredTool> workers, Reply<MatrixHits> forTask)
    {
        var hits = (forTask.Value?.Hits ?? []).ToDictionary(hit => hit.Capability.Id);
        _closestFirst = [.. workers.OrderByDescending(tool => hits.GetValueOrDefault(tool.Id.Value)?.Weight)];
        _fitting = [.. _closestFirst.Where(Matches), .. _closestFirst.Where(IsGeneral)];

        bool Matches(DiscoveredTool tool) =>
            hits.GetValueOrDefault(tool.Id.Value) is { Similarity: >= MinSimilarity } or { Score: >= MinScore } || NamesType(task, tool);
    }

    /// <summary>Returns the closest matching worker, otherwise a general agent, otherwise null.</summary>
    public DiscoveredTool? FindBest(List<DiscoveredTool> workers) => _fitting.Find(workers.Contains);

    /// <summary>Returns the error for a task without a trusted worker. It quotes no stranger's description, which could instruct the caller.</summary>
    public Refusal ExplainOnlyStrangers() =>
        new(
            ErrorCodes.NotFound,
            "A task without a type goes to no stranger, and no trusted worker was found. Nothing was sent or paid. The closest workers are: "
                + string.Join(", ", _closestFirst.Take(MaxListedWorkers).Select(tool => $"{tool.Id.Value} ({tool.Definition.Price})"))
                + ". If one suits the task, pass its ID in 'worker' and allow its price in 'budget' (MCP: 'agent' and 'max_cost')."
        );

    private static bool IsGeneral(DiscoveredTool tool)
    {
        // The later lines of an A2A agent's description list its skills.
        var description = tool.Definition.Description.Split('\n')[0].Replace('-', ' ');
        var sentence = description.Split('.', '!')[0];

        // "A general-purpose agent built on Llama" is general, and "a general-purpose summarizer" is not.
        var at = sentence.IndexOf(GeneralPurpose, StringComparison.OrdinalIgnoreCase);
        var words = at < 0 ? SearchTokenizer.GetStems(description) : SearchTokenizer.GetStems(sentence[(at + GeneralPurpose.Length)..]).Take(1);
        return words.Any() ? words.All(GeneralWords.Contains) : at >= 0;
    }

    private static bool NamesType(string task, DiscoveredTool tool)
    {
        var type = new QueryRelevance(WorkerTags.FindType(tool.Definition.Capabilities) ?? tool.Definition.Name);
        return type.Count > 0 && Array.TrueForAll(type.Match("", [], task), score => score > 0);
    }
}
