using System.Text.Json;
using System.Text.RegularExpressions;
using Hyperspace.Host.Common;
using Hyperspace.Host.Endpoints.Hooks;

namespace Hyperspace.Host.Cli.Transcripts;

/// <summary>Writes a lesson for each fix that <see cref="FixDetector"/> finds in a run, unless an edit or the retry alone may have been the fix.</summary>
internal static partial class RunLessons
{
    private const int MaxErrorLength = 120;

    /// <summary>Returns the lessons of a run's calls. They are not redacted.</summary>
    public static IEnumerable<string> Extract(IEnumerable<TranscriptToolCall> calls)
    {
        var (detector, inputs) = (new FixDetector(), new Dictionary<string, JsonElement>());
        foreach (var call in calls)
        {
            var command = AgentTools.IsShell(call.Name) ? call.Input.FindString("command") ?? call.Input.FindString("cmd") : null;
            var attempt = command is null ? ToolAttempt.FromTool(call.Name) : ToolAttempt.FromCommand(command);
            (detector, var verdict) = detector.Observe(attempt, call.Output, !call.Ok);
            if (
                verdict.Fixed is { Error: var error } failure
                && error.Count(c => c == ' ') >= 2
                && !UnspecificError().IsMatch(error)
                && (attempt.IsShell ? DescribeCommandFix(failure, attempt) : DescribeToolFix(failure, inputs[call.Name], call.Input)) is { } fix
            )
            {
                // Half a word could escape redaction.
                var quote = error.Length <= MaxErrorLength ? error : $"{error[..(error.LastIndexOf(' ', MaxErrorLength) + 1)]}…";
                yield return $"When {(attempt.IsShell ? $"`{failure.Attempt.Text}`" : call.Name)} fails with \"{quote}\", {fix}.";
            }

            inputs[call.Name] = call.Input;
        }
    }

    private static string? DescribeCommandFix(CallFailure failure, ToolAttempt retry)
    {
        var setup = string.Join(" && ", failure.Since.Where(call => call.IsShell && SetupCommand().IsMatch(call.Text)).Select(call => call.Text).Distinct());
        var hasEdits = failure.Since.Exists(call => AgentTools.IsEditor(call.Text) || call.Text.Contains("sed -i", StringComparison.Ordinal));
        return $"{failure.Attempt.Text}{setup}{retry.Text}".Contains('\n', StringComparison.Ordinal) ? null
            : !hasEdits && !GetWords(retry).SequenceEqual(GetWords(failure.Attempt)) ? $"run `{(setup.Length > 0 ? $"{setup} && " : "")}{retry.Text}` instead"
            : setup.Length > 0 ? $"run `{setup}` first"
            : null;

        static IEnumerable<string> GetWords(ToolAttempt call) =>
            call.Commands.Where(c => !c.IsRoutine || c.Program is "cd" or "export").SelectMany(c => c.Variables.Concat(c.Words));
    }

    private static string? DescribeToolFix(CallFailure failure, JsonElement before, JsonElement after)
    {
        var added = GetArguments(after).Except(GetArguments(before)).Select(argument => $"`{argument.Name}`").ToList();
        return AgentTools.IsBuiltIn(failure.Attempt.Text) || GetArguments(before).Except(GetArguments(after)).Any() ? null
            : added.Count > 0 ? $"also pass {string.Join(" and ", added)}"
            : failure.Since.FindAll(call => !call.IsShell && !AgentTools.IsBuiltIn(call.Text)) is [var only] ? $"call {only.Text} first"
            : null;

        static IEnumerable<(string Name, string Value)> GetArguments(JsonElement input) =>
            input.ValueKind == JsonValueKind.Object ? input.EnumerateObject().Select(p => (p.Name, p.Value.GetRawText())) : [("input", input.ToString())];
    }

    // A command that prepares the environment. Any other command probably edited the code or only inspected it.
    [GeneratedRegex(
        @"^(?:export|source|chmod|mkdir|cp) |^(?!(?:echo|cat|ls|grep|rg|find|sed|which|man|git add)\b)\S+(?: \S+){0,3}?[ :/]"
            + @"(?:install|i|add|ci|restore|sync|tidy|migrate|generate|init|login|up|start|use|build|setup|clean)(?:[ .]|$)"
    )]
    private static partial Regex SetupCommand();

    [GeneratedRegex(@"^Exit code|timed? ?out|rate.?limit|too many requests|temporar|\b(?:429|50[234])\b", RegexOptions.IgnoreCase)]
    private static partial Regex UnspecificError();
}
