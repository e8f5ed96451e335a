using System.Text.Json.Nodes;
using Hyperspace.Host.CodingAgents;
using Hyperspace.Host.Endpoints.Mcp;

namespace Hyperspace.Host.Cli.Mcp.Install;

/// <summary>The permissions that let a coding agent call the read-only tools without asking the user.</summary>
internal static class PermissionFeature
{
    /// <summary>The names of the tools that neither spend nor share.</summary>
    public static IReadOnlyList<string> Tools => [Recall.Definition.Name, FindTools.Definition.Name, RunStatus.Definition.Name];

    /// <summary>Adds the missing permissions.</summary>
    public static void Install(AgentAdapter agent, FileChanges changes)
    {
        if (agent.AllowedTools is not { } list)
        {
            return;
        }

        var editor = changes.Edit(list.File);
        var allowed = (editor.Get(list.Path) as JsonArray ?? []).Select(rule => $"{rule}");
        foreach (var rule in GetRules(agent).Except(allowed))
        {
            editor.AddItem(list.Path, rule);
        }
    }

    /// <summary>Removes the permissions.</summary>
    public static void Uninstall(AgentAdapter agent, FileChanges changes)
    {
        if (agent.AllowedTools is { } list)
        {
            changes.Edit(list.File).RemoveItems(list.Path, rule => GetRules(agent).Contains($"{rule}"));
        }
    }

    private static IEnumerable<string> GetRules(AgentAdapter agent) => Tools.Select(tool => agent.ToolPrefix + tool);
}
