using System.Text.Json;
using System.Text.RegularExpressions;
using Hyperspace.Actors.Learning.Trajectories;
using Hyperspace.Actors.Search;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Learning.Reflectors;

/// <summary>One tool call in a run, reduced to the data that is needed to derive lessons.</summary>
/// <param name="Run">The run that contains the step.</param>
/// <param name="Id">The tool id as it appears in the step: <c>{peerId}/{name}</c>, or only the name.</param>
/// <param name="Ok">Whether the step succeeded.</param>
/// <param name="Parameters">
/// The parameters by name. Settings are stored as JSON, and other values as <see cref="Data"/>. Null if the input is not a JSON object.
/// </param>
internal sealed partial record RunToolCall(StoredTrajectory Run, ToolId Id, bool Ok, IReadOnlyDictionary<string, string>? Parameters)
{
    /// <summary>The maximum number of calls that are evaluated per run. The last calls are used, because they led to the outcome.</summary>
    public const int MaxCalls = 32;

    /// <summary>The placeholder for a parameter value that is input data instead of a setting. It is not valid JSON.</summary>
    public const string Data = "?";

    private const int MaxParameters = 32;
    private const int MaxParsedLength = 4_096;
    private const int MaxValueLength = 32;

    /// <summary>The tool's name, without its provider.</summary>
    public string Tool { get; } = Id.Value[(Id.Value.LastIndexOf('/') + 1)..];

    /// <summary>The provider's peer id, or an empty string if the step has no provider.</summary>
    public string Provider { get; } = Id.Value[..Math.Max(0, Id.Value.LastIndexOf('/'))];

    /// <summary>
    /// Returns the tool calls of a run. Steps whose names are not valid tool ids are skipped, because the names are copied into the text of playbook lessons.
    /// </summary>
    public static IEnumerable<RunToolCall> FromRun(StoredTrajectory run) =>
        from step in run.Parse().Steps.Where(step => step.Kind.Equals("tool", StringComparison.OrdinalIgnoreCase)).TakeLast(MaxCalls)
        where ToolName().IsMatch(step.Name) && run.CanLearnFrom(step)
        select new RunToolCall(run, new ToolId(step.Name), step.Ok, ExtractParameters(step.Input, run));

    /// <summary>
    /// Extracts the parameters of a tool call. Settings are short scalar values that do not come from the task's input. Sentences, long strings,
    /// identifiers and values from the task are masked, because they reveal nothing about how to call the tool in general.
    /// </summary>
    private static Dictionary<string, string>? ExtractParameters(string input, StoredTrajectory run)
    {
        if (input.Length > MaxParsedLength)
        {
            return null;
        }

        try
        {
            using var json = StrictJson.Parse(input, new JsonDocumentOptions { MaxDepth = 16 });
            return json.RootElement.ValueKind != JsonValueKind.Object
                ? null
                : json
                    .RootElement.EnumerateObject()
                    .Where(p => ParameterName().IsMatch(p.Name))
                    .DistinctBy(p => p.Name)
                    .Take(MaxParameters)
                    .ToDictionary(
                        p => p.Name,
                        p => IsSetting(p.Value, run) && !IdentifierName().IsMatch(p.Name) ? p.Value.GetRawText() : Data,
                        StringComparer.Ordinal
                    );
        }
        catch (JsonException)
        {
            return null; // Free text is valid input but has no parameters.
        }
    }

    private static bool IsSetting(JsonElement value, StoredTrajectory run) =>
        value.ValueKind switch
        {
            JsonValueKind.True or JsonValueKind.False => true,
            JsonValueKind.Number => value.GetRawText().Length <= MaxValueLength && !IsFromTask(value.GetRawText(), run),
            JsonValueKind.String => SettingValue().IsMatch(value.GetString()!) && !IsFromTask(value.GetString()!, run),
            _ => false,
        };

    private static bool IsFromTask(string value, StoredTrajectory run) => SearchTokenizer.GetTermSet(value).Any(run.Terms.Contains);

    [GeneratedRegex(@"^(?:[A-Za-z0-9_.-]{0,128}/)?[A-Za-z0-9_.-]{1,128}\z", RegexOptions.CultureInvariant)]
    private static partial Regex ToolName();

    [GeneratedRegex(@"^[A-Za-z0-9_.-]{1,64}\z", RegexOptions.CultureInvariant)]
    private static partial Regex ParameterName();

    [GeneratedRegex(@"^[A-Za-z0-9_.:/+-]{1,32}\z", RegexOptions.CultureInvariant)]
    private static partial Regex SettingValue();

    [GeneratedRegex(@"(?:^|[_.-])(?i:ids?|uuid|key|number|cursor|token|offset|page)\z|[a-z](?:Ids?|ID|Key|Number|Token)\z", RegexOptions.CultureInvariant)]
    private static partial Regex IdentifierName();
}
