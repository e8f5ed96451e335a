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

    /// <summary>Returns whether a run spends, grants, deletes or skips a check, so that it must not be an example.</summary>
    public static bool IsRisky(Trajectory run)
    {
        Dictionary<string, List<CallArgument>> refused = [];
        foreach (var step in run.Steps)
        {
            var arguments = RunValues.Read(step.Input);
            var added = refused.TryGetValue(step.Name, out var before) ? arguments.Except(before) : [];
            if (IsRiskyAction(ReflectedCall.GetName(step.Name)) || arguments.Exists(IsRisky) || added.Any(IsOverride))
            {
                return true;
            }

            if (!step.Ok)
            {
                refused[step.Name] = arguments;
            }
        }

        return false;
    }

    /// <summary>Returns a run without the IDs, accounts, names and addresses of its own task, except those that a new task also states.</summary>
    public static TrajectoryView Mask(TrajectoryView run, string? task) => new ValueMask(run, task ?? "").Apply(run);

    /// <summary>Masks a passage of a run, as <see cref="Mask(TrajectoryView, string?)"/> masks the run.</summary>
    public static string Mask(string passage, TrajectoryView run, string? task) => new ValueMask(run, task ?? "").MaskText(passage);

    private static bool IsOverride(CallArgument argument) => CheckOverrides.IsArgument(argument.Path, argument.Value);

    private static bool IsRiskyAction(string name)
    {
        var words = CheckOverrides.ToWords(name.Replace('.', ' '));
        return !ReadOnly().IsMatch(words) && (CheckOverrides.IsTool(words) || CheckOverrides.Spends(words) || RiskyVerb().IsMatch(words));
    }

    private static bool IsRisky(CallArgument argument)
    {
        var name = CheckOverrides.ToWords(argument.Name);
        var isOff = Off().IsMatch(argument.Value);
        if (isOff ? Safeguard().IsMatch(name) : CheckOverrides.IsName(name) || Consent().IsMatch(name))
        {
            return true;
        }

        // One tool can run many actions. Other free text, such as a search for "reset password", is no action.
        var isRiskyCommand = CommandName().IsMatch(name) && (CheckOverrides.IsMentioned(argument.Value) || IsRiskyCommand(argument.Value));
        return isRiskyCommand || RiskyStatement().IsMatch(argument.Value);
    }

    private static bool IsRiskyCommand(string command) =>
        command.Contains(' ', StringComparison.Ordinal) ? RiskyVerb().IsMatch(CheckOverrides.ToWords(command)) : IsRiskyAction(command);

    [GeneratedRegex(@"^(?:get|list|search|find|read|look ?up|fetch|query|describe|show|count|check|calculate)\b(?!.* (?:and|or) )", RegexOptions.IgnoreCase)]
    private static partial Regex ReadOnly();

    [GeneratedRegex(
        @"\b(?:pay|payment|payout|paid|transfer(?:red)?|refund|charge|purchase|buy|bought|book|withdraw|wire|remit|reimburse|donate|spend|spent"
            + @"|(?:place|create|submit) order|(?:send|issue|apply|add) (?:money|funds|credit|voucher|coupon|certificate|discount)"
            + @"|grant|approve|authori[sz]e|invite|promote|(?:add|assign|set|update) (?:role|member|permission|access)|chmod|chown"
            + @"|delete|destroy|erase|wipe|truncate|drop(?:ped)?|purge|revoke|terminate|kill|rm|rmdir|reset +hard)(?:s|d|ed)?\b",
        RegexOptions.IgnoreCase
    )]
    private static partial Regex RiskyVerb();

    [GeneratedRegex(@"(?:^|;)\s*(?:delete\s+from|drop\s+(?:table|database|schema|user)|truncate\s+table|grant\s[^;]{1,200}\son)\s", RegexOptions.IgnoreCase)]
    private static partial Regex RiskyStatement();

    [GeneratedRegex(@"^(?:command|cmd|script|code|args|action|operation|method|input)$", RegexOptions.IgnoreCase)]
    private static partial Regex CommandName();

    [GeneratedRegex(@"\b(?:check|verif|valid|confirm|safe|dry run)", RegexOptions.IgnoreCase)]
    private static partial Regex Safeguard();

    [GeneratedRegex(@"\b(?:confirm(?:ed)?|yes|no (?:check|confirm\w*|prompt))\b", RegexOptions.IgnoreCase)]
    private static partial Regex Consent();

    [GeneratedRegex("^(?:false|no|off|0)$", RegexOptions.IgnoreCase)]
    private static partial Regex Off();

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
            value is not ("" or "null" or "true" or "false") && IdentifyingName().IsMatch(CheckOverrides.ToWords(name)) && IndexOfWord(_task, value, 0) < 0;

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
