using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Hyperspace.Contracts;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Privacy;

/// <summary>
/// Decides what a model may see of another task's run. Models imitate examples, and no person approves one. The rules read English names and the shapes of
/// values. A false match only hides an example or a value.
/// </summary>
public static partial class ExampleRules
{
    /// <summary>The text that stands for a value of another task.</summary>
    public const string Placeholder = "<value>";

    // A shorter value, such as the ID 7, is masked only in its own field.
    private const int MinRepeatedLength = 3;

    // Bounds the passes over each text.
    private const int MaxRepeatedValues = 256;

    private static readonly JsonSerializerOptions Readable = new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };

    /// <summary>Returns the reason that a run must not be an example whatever its reward, as the end of a sentence. Returns null if it can be one.</summary>
    public static string? FindExclusion(Trajectory run)
    {
        var risks = CallRisks.Classify(run.Steps).ToList();
        if (risks.IndexOf(CallRisk.Unsafe) is >= 0 and var unsafeStep)
        {
            return $"step {unsafeStep + 1} grants rights, destroys data or skips a check, and models imitate examples.";
        }

        if (risks.IndexOf(CallRisk.Unpreviewed) is >= 0 and var unpreviewedStep)
        {
            return $"step {unpreviewedStep + 1} skips a check: it confirms a call, but no earlier step previewed the same call successfully.";
        }

        if (!run.IsReviewed && risks.IndexOf(CallRisk.Commits) is >= 0 and var committingStep)
        {
            return $"step {committingStep + 1} spends, books or cancels, and no reviewer has accepted the run.";
        }

        if (HasTruncatedAnswer(run))
        {
            return "its answer was truncated, and models imitate examples.";
        }

        return LacksArguments(run) ? "a part of its calls was withheld, because it can repeat a tool's result or a local file." : null;
    }

    /// <summary>Returns the sentence that says why an accepted run is no example, or null if neither reason applies.</summary>
    /// <param name="here">The reason that applies on this peer, or null.</param>
    /// <param name="elsewhere">The reason that applies to the run's signed copy, or null.</param>
    public static string? Explain(string? here, string? elsewhere = null) =>
        (here, elsewhere) switch
        {
            (not null, _) => $"The run is no example: {here}",
            (_, not null) => $"The run is an example only on this peer. For other peers, {elsewhere}",
            _ => null,
        };

    /// <summary>Returns a run without the IDs, accounts, names and addresses of its own task, except those that a new task also states.</summary>
    public static TrajectoryView Mask(TrajectoryView run, string? task) => new ValueMask(run, task ?? "").Apply(run);

    /// <summary>Masks a passage of a run, as <see cref="Mask(TrajectoryView, string?)"/> masks the run.</summary>
    public static string Mask(string passage, TrajectoryView run, string? task) => new ValueMask(run, task ?? "").MaskText(passage);

    /// <summary>Returns whether a field's name suggests that its value identifies a record or a party.</summary>
    internal static bool IsIdentifyingName(string name) => IdentifyingName().IsMatch(CheckOverrides.ToWords(name));

    // A public copy that exceeds its size limit has a hash of the whole run, and ends each shortened text with an ellipsis.
    private static bool HasTruncatedAnswer(Trajectory run) => TruncationMarker().IsMatch(run.Output) || (!run.BodyHash.IsEmpty && run.Output.EndsWith('…'));

    [GeneratedRegex(@"\[truncated: \d+ more characters\]")]
    private static partial Regex TruncationMarker();

    // An older record has no flag. If it lost arguments, it also lost its results and its answer.
    private static bool LacksArguments(Trajectory run) =>
        run.HasLacksArguments
            ? run.LacksArguments
            : run is { IsOutline: false, Output: "" } && run.Steps.All(step => step.Output == "") && run.Steps.Skip(1).Any(step => step.Input == "");

    [GeneratedRegex(
        @"(?:\b(?:id|uuid|account|acct|iban|bic|card|number|reference|email|phone|address|street|order|invoice|customer|supplier|vendor|client|user|username"
            + @"|recipient|payee|patient|employee|tenant)s?(?: (?:name|no|code))?|\b(?:first|last|full) name)$",
        RegexOptions.IgnoreCase
    )]
    private static partial Regex IdentifyingName();

    // Versions and compilers' error codes mean the same in every task.
    [GeneratedRegex(@"^(?:v?\d+\.\d+\.\d+|(?:CS|TS|CA|NU|MSB|E)\d{3,4})$")]
    private static partial Regex SharedToken();

    private sealed class ValueMask
    {
        private readonly string _task;
        private readonly List<string> _values;

        public ValueMask(TrajectoryView run, string task)
        {
            _task = task;
            var texts = run.Steps.SelectMany(step => new[] { step.Input, step.Output }).Prepend(run.Input).Append(run.Output);
            var values = texts.SelectMany(RunValues.Read).Where(field => IsIdentifying(field.Name, field.Value)).Select(field => field.Value);
            _values = [.. values.Where(value => value.Length >= MinRepeatedLength).Distinct().Take(MaxRepeatedValues).OrderByDescending(value => value.Length)];
        }

        public TrajectoryView Apply(TrajectoryView run) =>
            run with
            {
                Input = Apply(run.Input),
                Output = Apply(run.Output),
                Steps =
                [
                    .. run.Steps.Select(step =>
                        step with
                        {
                            Thought = Apply(step.Thought),
                            Input = Apply(step.Input),
                            Output = Apply(step.Output),
                            Error = Apply(step.Error),
                        }
                    ),
                ],
            };

        public string MaskText(string text) => RunValues.Replace(_values.Aggregate(text, MaskValue), token => IsOtherTasksId(token) ? Placeholder : token);

        private bool IsOtherTasksId(string token) => RunValues.IsIdentifier(token) && !SharedToken().IsMatch(token) && IndexOfWord(_task, token, 0) < 0;

        private bool IsIdentifying(string name, string value) =>
            value is not ("" or "null" or "true" or "false") && IsIdentifyingName(name) && IndexOfWord(_task, value, 0) < 0;

        private string? Apply(string? text)
        {
            if (text is not ['{' or '[', ..])
            {
                return text is null ? null : MaskText(text);
            }

            try
            {
                var json = StrictJson.ParseNode(text);
                var masked = MaskNode("", json);
                return JsonNode.DeepEquals(json, masked) ? text : masked!.ToJsonString(Readable);
            }
            catch (JsonException)
            {
                return MaskText(text);
            }
        }

        private JsonNode? MaskNode(string name, JsonNode? node)
        {
            switch (node)
            {
                case JsonObject fields:
                    // An ID can also be a key. Several such keys collapse into one.
                    var masked = fields.Select(field => KeyValuePair.Create(MaskKey(field.Key), MaskNode(field.Key, field.Value)));
                    return new JsonObject(masked.DistinctBy(field => field.Key));
                case JsonArray items:
                    return new JsonArray([.. items.Select(item => MaskNode(name, item))]);
                case JsonValue value:
                    var text = value.ToString();
                    var shown = IsIdentifying(name, text) ? Placeholder : MaskText(text);
                    return shown == text ? value.DeepClone() : shown;
                default:
                    return null;
            }
        }

        private string MaskKey(string key) => IsOtherTasksId(key) ? Placeholder : key;

        private static string MaskValue(string text, string value)
        {
            var masked = new StringBuilder();
            var start = 0;
            while (IndexOfWord(text, value, start) is >= 0 and var at)
            {
                masked.Append(text, start, at - start).Append(Placeholder);
                start = at + value.Length;
            }

            return start == 0 ? text : masked.Append(text, start, text.Length - start).ToString();
        }

        private static int IndexOfWord(string text, string word, int start)
        {
            var at = text.IndexOf(word, start, StringComparison.OrdinalIgnoreCase);
            while (at >= 0 && (IsInWord(at - 1) || IsInWord(at + word.Length)))
            {
                at = text.IndexOf(word, at + 1, StringComparison.OrdinalIgnoreCase);
            }

            return at;

            bool IsInWord(int index) => index >= 0 && index < text.Length && char.IsLetterOrDigit(text[index]);
        }
    }
}
