using System.Text.Json;
using Hyperspace.Actors.Learning.Triggers;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Endpoints.Hooks;

/// <summary>Converts a coding agent's tool call to an action. The clients' editing tools differ only in their names and those of their arguments.</summary>
internal static class ActionReader
{
    private static readonly string[] PathNames = ["file_path", "filePath", "path", "notebook_path"];
    private static readonly string[] AddedNames = ["new_string", "newString", "new_str", "content", "file_text", "new_source"];
    private static readonly string[] RemovedNames = ["old_string", "oldString", "old_str"];
    private static readonly string[] PatchNames = ["command", "patchText", "patch", "input"];
    private static readonly string[] PeerTools = ["call_tool", "find_tools", "recall", "remember", "report_outcome"];

    /// <summary>Returns the action of a call.</summary>
    /// <param name="tool">The tool's name.</param>
    /// <param name="arguments">The tool's arguments.</param>
    /// <param name="command">The command line if the tool is a shell, and otherwise null.</param>
    public static AgentAction Read(string tool, JsonElement arguments, string? command)
    {
        if (command is not null)
        {
            return AgentAction.FromCommand(command);
        }

        // call_tool stands for a network tool. The other tools only quote actions, for example to record a lesson about one.
        if (tool.Contains("hyperspace", StringComparison.Ordinal) && PeerTools.Any(name => tool.EndsWith(name, StringComparison.Ordinal)))
        {
            return AgentAction.FromTool(arguments.FindString("tool") ?? tool, arguments.FindMember("arguments") ?? default);
        }

        var isEditor =
            tool.ToLowerInvariant() is "edit" or "multiedit" or "notebookedit" or "write" or "write_file" or "replace" or "create" or "apply_patch" or "patch";
        return AgentAction.FromTool(tool, arguments) with { Edits = isEditor ? [.. ReadEdits(arguments)] : [] };
    }

    private static IEnumerable<PlannedEdit> ReadEdits(JsonElement arguments)
    {
        if (Find(arguments, PathNames) is not { Length: > 0 } path)
        {
            return EditParser.ReadPatch(arguments.ValueKind == JsonValueKind.String ? arguments.GetString()! : Find(arguments, PatchNames));
        }

        List<JsonElement> changes = arguments.FindMember("edits") is { ValueKind: JsonValueKind.Array } edits ? [.. edits.EnumerateArray()] : [arguments];
        return changes.Select(change => new PlannedEdit(path, Find(change, AddedNames), Find(change, RemovedNames)));
    }

    private static string Find(JsonElement arguments, string[] names) => names.Select(name => arguments.FindString(name)).OfType<string>().FirstOrDefault("");
}
