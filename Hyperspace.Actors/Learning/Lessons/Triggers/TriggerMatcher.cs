using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning.Lessons.Triggers;

/// <summary>Matches actions against valid triggers, in time that is linear in the size of the action. It prevents accidents, and is no sandbox.</summary>
public static class TriggerMatcher
{
    private const string Any = "*";

    /// <summary>Returns whether an action fires a trigger.</summary>
    public static bool Matches(this LessonTrigger trigger, AgentAction action)
    {
        if (trigger.Command is not null)
        {
            return CommandPattern.Matches(trigger, action);
        }

        if (trigger.Tool is not null)
        {
            return trigger.Names(action.Tool) && MatchesArguments(trigger, action);
        }

        if (trigger.Edit is not null || action.Edits.Count > 0)
        {
            return MatchesEdits(trigger, action);
        }

        return !IsLookUp(action) && MatchesArguments(trigger, action);
    }

    /// <summary>Returns whether a trigger is about a tool, with any arguments.</summary>
    public static bool Names(this LessonTrigger trigger, string tool) => trigger.Tool is { } pattern && (pattern == tool || ToolPattern.Matches(pattern, tool));

    /// <summary>Returns the keys under which to index a trigger. Every action that fires the trigger has one of them.</summary>
    internal static IEnumerable<string> GetKeys(LessonTrigger trigger) =>
        trigger switch
        {
            { Command: { } command } => [GetProgramKey(ShellCommand.Parse(command)[0].Program)],
            { Edit: { } glob } => PathPattern.Expand(glob).Select(GetGlobKey),
            { Tool: { } tool } => [GetToolKey(tool)],
            _ => [Any],
        };

    /// <summary>Returns the keys of the triggers that an action may fire.</summary>
    internal static IEnumerable<string> GetKeys(AgentAction action)
    {
        var words = action.Commands.SelectMany(command => command.Words.Append(Any));
        var pathSegments = action.Edits.SelectMany(edit => PathPattern.Split(edit.Path).Append(Any));
        var toolNames = ToolPattern.GetPossibleNames(action.Tool).Append(Any);
        return
        [
            Any,
            .. words.Select(GetProgramKey),
            .. pathSegments.Select(segment => ToKey("edit", segment)),
            .. toolNames.Select(toolName => ToKey("call", toolName)),
        ];
    }

    /// <summary>Returns the key of the triggers that name a tool.</summary>
    internal static string GetToolKey(string tool) => ToKey("call", ToolPattern.GetName(tool));

    private static string GetProgramKey(string program) => ToKey("run", CommandPattern.GetFamily(program));

    private static string GetGlobKey(string glob) => ToKey("edit", PathPattern.Split(glob).FindLast(IsLiteral) ?? Any);

    private static string ToKey(string kind, string name) => $"{kind} {(IsLiteral(name) ? name.ToLowerInvariant() : Any)}";

    private static bool IsLiteral(string name) => !name.AsSpan().ContainsAny('*', '?');

    private static bool IsLookUp(AgentAction action)
    {
        var toolAsCommand = new ShellCommand(Variables: [], Words: [action.Tool], "");
        return action.Commands.DefaultIfEmpty(toolAsCommand).All(command => command.IsRoutine);
    }

    private static bool MatchesArguments(LessonTrigger trigger, AgentAction action) =>
        (trigger.Contains is null || TextPattern.IsInArguments(trigger.Contains, action.Arguments))
        && !trigger.Unless.Any(text => TextPattern.IsInArguments(text, action.Arguments));

    private static bool MatchesEdits(LessonTrigger trigger, AgentAction action)
    {
        var edits = action.Edits.Where(edit => IsCovered(edit.Path) && !IsExcepted(edit.Path));

        // One command can write the same text to many files, and that text is searched only once.
        var distinct = edits.DistinctBy<PlannedEdit, object>(edit => edit.Added, ReferenceEqualityComparer.Instance);
        return distinct.Any(edit => Adds(edit, trigger) && !HasException(edit.Added, trigger));

        bool IsCovered(string path) => trigger.Edit is null || PathPattern.Matches(trigger.Edit, path, action.Checkout);

        bool IsExcepted(string path) => trigger.Unless.Any(text => PathPattern.Matches(ToGlob(text), path, action.Checkout));
    }

    // An exception such as "_test.go" is part of a file's name.
    private static string ToGlob(string exception) => exception.Contains('.', StringComparison.Ordinal) ? $"*{exception.Trim('*')}*" : exception;

    private static bool HasException(string source, LessonTrigger trigger) => trigger.Unless.Any(text => TextPattern.CountInSource(text, source) > 0);

    private static bool Adds(PlannedEdit edit, LessonTrigger trigger)
    {
        if (trigger.Contains is not { } text)
        {
            return true;
        }

        // An edit that removes the exception introduces the mistake too.
        var before = HasException(edit.Removed, trigger) ? 0 : TextPattern.CountInSource(text, edit.Removed);
        return TextPattern.CountInSource(text, edit.Added) > before;
    }
}
