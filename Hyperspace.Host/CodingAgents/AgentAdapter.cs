using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.CodingAgents;

/// <summary>Describes a coding agent: its files, its hooks and their format. The defaults are the conventions that most agents share.</summary>
internal abstract class AgentAdapter(UserEnvironment user, string name, string title, string folder, string serversFile)
    : McpClientConfiguration(user, name, title, folder, serversFile)
{
    /// <summary>The variables that move the agent's files. A peer needs the same values as the agent.</summary>
    public abstract IReadOnlyList<string> FolderVariables { get; }

    /// <summary>The variables that the agent sets for its shell commands.</summary>
    public abstract IReadOnlyList<string> ShellVariables { get; }

    /// <summary>The strings that identify the agent in the User-Agent header of its model requests, in any case.</summary>
    public virtual IReadOnlyList<string> UserAgents => [Name];

    /// <summary>The folder of the skills that only this agent loads.</summary>
    public string SkillsFolder => Path.Combine(Folder, "skills");

    /// <summary>The folder to which a circle's skills are installed for this agent.</summary>
    public virtual string SharedSkillsFolder => Path.Combine(User.Home, ".agents", "skills");

    /// <summary>The Agent Skill that explains when to search for lessons and when to report them.</summary>
    public string SkillFile => Path.Combine(SkillsFolder, "hyperspace-lessons", "SKILL.md");

    /// <summary>The folders under which the agent stores its memories of all projects. Their files are personal, even inside a repository.</summary>
    public virtual IEnumerable<string> MemoryRoots => [];

    /// <summary>The instruction file that the agent loads in every project.</summary>
    public abstract string UserInstructions { get; }

    /// <summary>The agent's own instruction files, which can be imported as lessons.</summary>
    public virtual InstructionPaths ProjectInstructions => new(@"AGENTS\.md");

    /// <summary>Whether an instruction file can include another with <c>@PATH</c>.</summary>
    public virtual bool ImportsInstructions => false;

    /// <summary>The file that defines the hooks.</summary>
    public abstract string HookFile { get; }

    /// <summary>The events to add to <see cref="HookFile"/>.</summary>
    public abstract IReadOnlyList<HookSubscription> Hooks { get; }

    /// <summary>The name of the embedded script that becomes <see cref="HookFile"/>, or null if that file holds settings.</summary>
    public virtual string? HookTemplate => null;

    /// <summary>The step that the user must take after the hooks have changed, or null if there is none.</summary>
    public virtual string? HookApproval => null;

    /// <summary>The file that records <c>--no-hooks</c>, so that a later install does not add the hooks and the skill again.</summary>
    public string NoHooksFile => Path.Combine(Folder, "hyperspace-no-hooks");

    /// <summary>The file that lists enabled plugins as <c>NAME@MARKETPLACE</c>, or null if the agent cannot load the Hyperspace plugin.</summary>
    public virtual string? PluginList => null;

    /// <summary>The list of tools that run without a prompt, or null if setup cannot extend it.</summary>
    public virtual AllowList? AllowedTools => null;

    /// <summary>Whether PowerShell runs the hooks on Windows.</summary>
    public virtual bool UsesPowerShell => true;

    /// <summary>The text that the agent puts before the names of this peer's MCP tools.</summary>
    public virtual string ToolPrefix => "mcp__hyperspace__";

    /// <summary>The number of tool calls after which the context counts as new, or null if the agent reports each compaction.</summary>
    public virtual int? CallsPerContext => null;

    /// <summary>Whether a subagent's events look like those of its parent.</summary>
    public virtual bool HasAnonymousSubagents => false;

    /// <summary>Returns the existing instruction files that the agent loads from one folder of a project.</summary>
    public abstract IEnumerable<string> FindInstructions(string folder);

    /// <summary>Returns the file with the agent's own memories of a project, or null if it keeps none. The folder can hold more memories.</summary>
    public virtual string? GetMemoryFile(GitRepository project) => null;

    /// <summary>Returns the part of an instruction or memory file that reaches the model.</summary>
    public virtual string GetLoadedText(string path, string text) => text;

    /// <summary>Returns the step that the user must take before the agent runs the installed hooks, or null if there is none.</summary>
    public virtual string? FindRemainingStep(SettingReader read, IEnumerable<InstalledHook> hooks) => null;

    /// <summary>Returns whether a tool runs shell commands.</summary>
    public virtual bool IsShell(string tool) => tool.ToLowerInvariant() is "bash" or "powershell";

    /// <summary>Returns whether a tool starts a subagent.</summary>
    public virtual bool IsDelegation(string tool) => tool is "Agent" or "Task";

    /// <summary>Returns whether the session has read the web in a way that runs no hook.</summary>
    public virtual bool HasSearchedWeb(JsonElement input) => false;

    /// <summary>Returns the moment that a hook's input reports.</summary>
    public virtual HookMoment ReadMoment(JsonElement input) =>
        input.FindString("hook_event_name") switch
        {
            "UserPromptSubmit" => HookMoment.Prompt,
            "SubagentStart" or "SessionStart" when input.FindString("source") is null or "compact" or "clear" => HookMoment.NewContext,
            "PreCompact" => HookMoment.BeforeCompaction,
            "PreToolUse" => HookMoment.BeforeTool,
            "PostToolUse" or "PostToolUseFailure" => HookMoment.AfterTool,
            _ => HookMoment.Other,
        };

    /// <summary>Reads a hook's input after a tool has run.</summary>
    public virtual HookResult ReadResult(JsonElement input) =>
        new(input.FindMember("tool_response"), input.FindString("error"), input.FindString("tool_response") ?? "");

    /// <summary>Returns the response that stops a tool call.</summary>
    public virtual JsonObject EncodeDenial(string? eventName, string reason) =>
        Wrap(eventName, new() { ["permissionDecision"] = "deny", ["permissionDecisionReason"] = reason });

    /// <summary>Returns the response that adds text to the model's context.</summary>
    public virtual JsonObject EncodeContext(string? eventName, string text) => Wrap(eventName, new() { ["additionalContext"] = text });

    protected static IEnumerable<string> FindFiles(string folder, params string[] names) => names.Select(name => Path.Combine(folder, name)).Where(File.Exists);

    private static JsonObject Wrap(string? eventName, JsonObject output)
    {
        output["hookEventName"] = eventName;
        return new() { ["hookSpecificOutput"] = output };
    }
}
