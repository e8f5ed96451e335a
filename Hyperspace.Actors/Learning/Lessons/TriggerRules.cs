using System.Text;
using System.Text.RegularExpressions;
using Hyperspace.Actors.Learning.Lessons.Triggers;
using Hyperspace.Actors.Learning.Privacy;
using Hyperspace.Contracts;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Lessons;

/// <summary>Validates, describes and converts the triggers of lessons.</summary>
public static partial class TriggerRules
{
    /// <summary>The maximum number of triggers of a lesson.</summary>
    public const int MaxTriggers = 8;

    /// <summary>The maximum size of all texts of one trigger together, in UTF-8 bytes.</summary>
    public const int MaxTriggerBytes = 512;

    /// <summary>One valid trigger of each kind, for error messages.</summary>
    public const string Examples =
        """Examples: {"command": "helm upgrade", "unless": ["--atomic"]}, {"edit": "*.cs", "contains": "DateTime.Now"}, """
        + """{"tool": "close_ticket", "contains": "notify=false"}.""";

    private const int MinDistinctiveLength = 3;

    private static readonly string[] EverydayPrograms = ["git", "cd", "ls", "cat", "echo", "sh", "bash"];
    private static readonly string[] EverydayTools = ["bash", "shell", "run_shell_command", "read", "edit", "write", "apply_patch"];

    /// <summary>Returns the reason that a trigger is malformed or matches nearly everything, or null if the trigger is valid.</summary>
    public static string? Validate(LessonTrigger trigger)
    {
        var kinds = new[] { trigger.Command, trigger.Edit, trigger.Tool }.Count(text => text is not null);
        var size = GetTexts(trigger).Sum(Encoding.UTF8.GetByteCount);
        return trigger switch
        {
            { Contains: null } when kinds == 0 => "it needs 'command', 'edit' or 'tool'",
            _ when kinds > 1 => "it has more than one of 'command', 'edit' and 'tool', so write one trigger for each",
            _ when size > MaxTriggerBytes => $"it has {size} bytes, and the maximum is {MaxTriggerBytes}",
            _ when GetTexts(trigger).Any(text => Clean(text) != text) => "each text must be one line without invisible characters",
            _ when trigger.Unless.Any(text => CountLiterals(text) == 0) => "'unless' matches every action",
            { Command: { } command } when !StartsWithProgram(command) => "'command' must start with the program's name",
            { Tool: { } tool } when tool.Contains(' ', StringComparison.Ordinal) => "'tool' must be one name, with its arguments in 'contains'",
            _ when IsBroad(trigger) => "it matches nearly every action, so add words or 'contains'",
            _ => null,
        };
    }

    /// <summary>Describes the actions that a trigger matches, such as <c>running `helm upgrade` without `--atomic`</c>.</summary>
    public static string Describe(LessonTrigger trigger)
    {
        var action = trigger switch
        {
            { Command: { } command } => $"running `{command}`",
            { Edit: { } glob } => $"editing `{glob}`",
            { Tool: { } tool } => $"calling `{tool}`",
            _ => "any action",
        };
        var condition = trigger.Contains is null ? "" : $" with `{trigger.Contains}`";
        var exceptions = trigger.Unless.Count == 0 ? "" : $" without `{string.Join("` or `", trigger.Unless)}`";
        return action + condition + exceptions;
    }

    /// <summary>Returns the valid triggers that a record declares. A record that declares none can use the shorthand in its text.</summary>
    public static LessonTrigger[] Read(LessonRecord lesson) =>
        lesson.Before.Count > 0 ? SelectValid(lesson.Before.Select(FromWire)) : ReadShorthand(lesson.Text);

    /// <summary>Returns a trigger for each "Never run `X`" in a text, which "without `Y`" can follow.</summary>
    public static LessonTrigger[] ReadShorthand(string text) =>
        SelectValid(
            from match in Shorthand().Matches(text)
            select FromWire(new ActionTrigger { Command = match.Groups["command"].Value, Unless = { match.Groups["unless"].Value } })
        );

    /// <summary>Returns a trigger whose texts are redacted. Blank texts are dropped, because some clients make models fill in every field.</summary>
    public static LessonTrigger Redact(LessonTrigger trigger, Func<string, string> redact)
    {
        return new(
            Convert(trigger.Command),
            Convert(trigger.Edit),
            Convert(trigger.Tool),
            Convert(trigger.Contains),
            [.. trigger.Unless.Select(Convert).OfType<string>()]
        );

        string? Convert(string? text) => Clean(text) is { } line ? redact(line) : null;
    }

    /// <summary>Redacts the triggers of a record that is about to be signed. Returns a refusal if one of them is invalid.</summary>
    internal static Refusal? Prepare(LessonRecord lesson, Func<string, string> redact)
    {
        if (lesson.Before.Count > MaxTriggers)
        {
            return new(
                ErrorCodes.InvalidParams,
                $"The lesson has {lesson.Before.Count} triggers, and the maximum is {MaxTriggers}. Use * or split the lesson."
            );
        }

        for (var i = 0; i < lesson.Before.Count; i++)
        {
            var trigger = Redact(FromWire(lesson.Before[i]), redact);
            if (Validate(trigger) is { } reason)
            {
                return new(ErrorCodes.InvalidParams, $"Invalid trigger before[{i}]: {reason}. Nothing was saved. {Examples}");
            }

            lesson.Before[i] = ToWire(trigger);
        }

        return null;
    }

    /// <summary>Converts a trigger to its signed form.</summary>
    internal static ActionTrigger ToWire(LessonTrigger trigger) =>
        new()
        {
            Command = trigger.Command ?? "",
            Edit = trigger.Edit ?? "",
            Tool = trigger.Tool ?? "",
            Contains = trigger.Contains ?? "",
            Unless = { trigger.Unless },
        };

    private static LessonTrigger FromWire(ActionTrigger wire) =>
        new(Clean(wire.Command), Clean(wire.Edit), Clean(wire.Tool), Clean(wire.Contains), [.. wire.Unless.Select(Clean).OfType<string>()]);

    // Another peer may sign any trigger. Its lesson stays readable without the invalid ones.
    private static LessonTrigger[] SelectValid(IEnumerable<LessonTrigger> triggers) =>
        [.. triggers.Take(MaxTriggers).Where(trigger => Validate(trigger) is null)];

    private static string? Clean(string? text)
    {
        var line = string.IsNullOrEmpty(text) || PlaybookRules.IsValidText(text) ? text : VisibleText.Sanitize(text);
        return line is "" ? null : line;
    }

    private static IEnumerable<string> GetTexts(LessonTrigger trigger) =>
        new[] { trigger.Command, trigger.Edit, trigger.Tool, trigger.Contains }.OfType<string>().Concat(trigger.Unless);

    private static int CountLiterals(string text) => text.Count(c => c is not ('*' or '?' or ' '));

    private static bool StartsWithProgram(string command) =>
        ShellCommand.Parse(command) is [var first, ..] && !first.Program.StartsWith('-') && !IsWildcard(first.Program);

    private static bool IsWildcard(string pattern)
    {
        var minCharacters = pattern.AsSpan().ContainsAny('*', '?') ? 2 : 1;
        return pattern.Count(char.IsLetterOrDigit) < minCharacters;
    }

    private static bool IsBroad(LessonTrigger trigger)
    {
        if (CountLiterals(trigger.Contains ?? "") >= MinDistinctiveLength)
        {
            return false;
        }

        return trigger switch
        {
            { Command: { } command } => EverydayPrograms.Contains(command.TrimEnd('*', ' ')),
            { Edit: { } glob } => !glob.Any(char.IsLetterOrDigit),
            { Tool: { } tool } => IsWildcard(tool.Replace("mcp_", "", StringComparison.Ordinal)) || EverydayTools.Contains(tool.Trim('*').ToLowerInvariant()),
            _ => true,
        };
    }

    [GeneratedRegex(@"\bnever run `(?<command>[^`]+)`(?: without `(?<unless>[^`]+)`)?", RegexOptions.IgnoreCase)]
    private static partial Regex Shorthand();
}
