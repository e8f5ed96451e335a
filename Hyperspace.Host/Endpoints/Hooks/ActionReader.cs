using System.Text.Json;
using Hyperspace.Actors.Learning.Lessons.Triggers;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Endpoints.Hooks;

/// <summary>Converts a coding agent's tool call to an action. The clients' editing tools differ only in their names and those of their arguments.</summary>
internal static class ActionReader
{
    private static readonly string[] PathNames = ["file_path", "filePath", "path", "notebook_path"];
    private static readonly string[] AddedNames = ["new_string", "newString", "new_str", "content", "file_text", "new_source"];
    private static readonly string[] RemovedNames = ["old_string", "oldString", "old_str"];
    private static readonly string[] PatchNames = ["command", "patchText", "patch", "input"];
    private static readonly string[] Editors = ["edit", "multiedit", "notebookedit", "write", "write_file", "replace", "create", "apply_patch", "patch"];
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
        if (IsPeerTool(tool))
        {
            return AgentAction.FromTool(arguments.FindString("tool") ?? tool, arguments.FindMember("arguments") ?? default);
        }

        var isEditor = Editors.Contains(tool.ToLowerInvariant());
        return AgentAction.FromTool(tool, arguments) with { Edits = isEditor ? [.. ReadEdits(arguments)] : [] };
    }

    private static bool IsPeerTool(string tool) =>
        tool.Contains("hyperspace", StringComparison.Ordinal) && PeerTools.Any(name => tool.EndsWith(name, StringComparison.Ordinal));

    private static IEnumerable<PlannedEdit> ReadEdits(JsonElement arguments)
    {
        if (Find(arguments, PathNames) is not { Length: > 0 } path)
        {
            var patch = arguments.ValueKind == JsonValueKind.String ? arguments.GetString()! : Find(arguments, PatchNames);
            return EditParser.ReadPatch(patch);
        }

        var edits = arguments.FindMember("edits") ?? default;
        List<JsonElement> changes = edits.ValueKind == JsonValueKind.Array ? [.. edits.EnumerateArray()] : [arguments];
        return changes.Select(change => new PlannedEdit(path, Find(change, AddedNames), Find(change, RemovedNames)));
    }

    private static string Find(JsonElement arguments, string[] names) => names.Select(name => arguments.FindString(name)).OfType<string>().FirstOrDefault("");
}
