using System.Text.Json;
using System.Text.RegularExpressions;
using Hyperspace.Actors.Learning.Hooks;
using Hyperspace.Actors.Learning.Lessons.Triggers;
using Hyperspace.Actors.Learning.Privacy;
using Hyperspace.Host.CodingAgents;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Endpoints.Hooks;

/// <summary>The input of a hook call. This type reads the fields that all agents share, and the agent's adapter reads the others.</summary>
/// <param name="Client">The client's name in <c>hyperspace mcp install</c>.</param>
/// <param name="Json">The hook's standard input.</param>
internal sealed partial record HookInput(string Client, JsonElement Json)
{
    private const int MaxIdCharacters = 256;
    private static readonly string[] FilePathArguments = ["file_path", "filePath", "path", "notebook_path"];

    /// <summary>The adapter of the agent that sent the input.</summary>
    public AgentAdapter Adapter { get; } = KnownClients.FindAgent(Client) ?? throw new ArgumentException($"Unknown coding agent '{Client}'.", nameof(Client));

    /// <summary>The session's ID, which its subagents share.</summary>
    public string Session => Json.FindString("parent_agent_id") ?? Json.FindString("session_id") ?? "";

    /// <summary>The ID of the model's context. It equals <see cref="Session"/> except in a subagent.</summary>
    public string Context => Session + Json.FindString("agent_id");

    /// <summary>The agent's working directory, or null if it is unknown.</summary>
    public string? Folder => Json.FindString("cwd") is { } path && Path.IsPathFullyQualified(path) ? path : null;

    /// <summary>The folder in which the tool runs, or null if it is unknown. A shell tool can name a folder other than <see cref="Folder"/>.</summary>
    public string? ToolFolder => Command is not null && WorkingDirectory is { } path ? Path.Combine(Folder ?? "", path) : Folder;

    /// <summary>The existing folder of the tool's file or search, or null. Claude Code reports a read only after it has run.</summary>
    public string? FileFolder => TargetPath is { } path ? AgentAction.FindExistingFolder(Folder, path) : null;

    /// <summary>The client's name for the event, which the response must repeat.</summary>
    public string? EventName => Json.FindString("hook_event_name");

    /// <summary>Whether the event's tool calls this peer.</summary>
    public bool CallsPeer => $"{Tool} {Command}".Contains("hyperspace", StringComparison.Ordinal);

    /// <summary>Whether the agent reads a web page.</summary>
    public bool ReadsWeb => WebTools.Contains(Tool) || RunsWebCommand || (CallsPeer && Adapter.HasSearchedWeb(Json));

    private string Tool => Json.FindString("tool_name") ?? "";

    private JsonElement Arguments => Json.FindMember("tool_input") ?? default;

    private string? Command => Adapter.IsShell(Tool) ? Arguments.FindString("command") : null;

    private ToolAttempt Attempt => Command is null ? ToolAttempt.FromTool(Tool) : ToolAttempt.FromCommand(Command);

    private bool RunsWebCommand => Command is not null && WebCommand().IsMatch(Command.Replace("\\\n", " ", StringComparison.Ordinal));

    // Agents name the argument differently. Max skips the names that are missing.
    private string? FilePath => FilePathArguments.Max(name => Arguments.FindString(name));

    private string? WorkingDirectory => Arguments.FindString("workdir") ?? Arguments.FindString("dir_path");

    private string? TargetPath => FilePath ?? Arguments.FindString("dir_path") ?? Arguments.FindString("pattern");

    private bool IsOwnDenial => Json.FindString("error") is { } error && error.Contains(HookText.DenialHeading, StringComparison.Ordinal);

    /// <summary>Returns the latest prompt of a session that the peer has missed, or null if it is unknown.</summary>
    public string? FindPrompt() => Json.FindString("prompt") ?? TranscriptTail.FindPrompt(Json);

    /// <summary>Returns the event, or null if it needs no action.</summary>
    public HookEvent? ReadEvent()
    {
        var moment = Adapter.ReadMoment(Json);
        if (IsOwnDenial || Context.Length is 0 or > MaxIdCharacters || Json.IsTrue("is_interrupt"))
        {
            return null;
        }

        return moment switch
        {
            HookMoment.Prompt => new HookEvent.PromptSubmitted(Json.FindString("prompt") ?? ""),
            HookMoment.NewContext => new HookEvent.ContextStarted(),
            HookMoment.BeforeCompaction => new HookEvent.ContextStarted { AcceptsContext = false },
            HookMoment.BeforeTool => ReadRequest() with { AcceptsContext = false },
            HookMoment.AfterTool when Adapter.HasAnonymousSubagents && Adapter.IsDelegation(Tool) => new HookEvent.Returned { AcceptsContext = false },
            HookMoment.AfterTool => ReadResult(),
            _ => null,
        };
    }

    private HookEvent ReadRequest() =>
        Adapter.IsDelegation(Tool)
            ? new HookEvent.Delegated(Arguments.FindString("prompt") ?? "", Adapter.HasAnonymousSubagents)
            : new HookEvent.ToolRequested(Attempt, ActionReader.Read(Tool, Arguments, Command));

    private HookEvent ReadResult()
    {
        var result = Adapter.ReadResult(Json);
        return ToEvent(result) with { AcceptsContext = result.AcceptsContext };
    }

    private HookEvent ToEvent(HookResult result)
    {
        var isError = result.Error is not null || (Command is not null && result.ExitCode != 0);
        if (Tool.StartsWith(Adapter.ToolPrefix, StringComparison.Ordinal))
        {
            var ids = LessonHeader().Matches($"{result.Error} {result.Response}").Select(match => match.Groups[1].Value);
            var isReportingTool = Tool[Adapter.ToolPrefix.Length..] is "report_outcome" or "remember";
            return new HookEvent.LessonsReceived([.. ids.Distinct()], IsReport: isReportingTool && !isError);
        }

        // The start of a background command shows neither a failure nor a fix.
        if (result.IsBackground && !isError)
        {
            return new HookEvent.LessonsReceived([], IsReport: false);
        }

        return new HookEvent.ToolFinished(Attempt, GetOutput(result).Trim(), isError);
    }

    private string GetOutput(HookResult result)
    {
        if (result.Error is not { } error)
        {
            return Command is null ? "" : result.Output;
        }

        if (FilePath is not { Length: > 0 } file)
        {
            return error;
        }

        // The clients' paths and hints would dilute the search, and not every client names the file.
        var withoutPath = error.Replace(file, "", StringComparison.Ordinal);
        var firstSentence = withoutPath.Split([". ", "\n"], 2, StringSplitOptions.None)[0];
        return $"{Path.GetFileName(file)}: {firstSentence}";
    }

    // The start of an item in LessonText.Format.
    [GeneratedRegex(@"- lesson (\w{8}) \(")]
    private static partial Regex LessonHeader();

    // A download program, unless it is only being installed or looked up, or its target is a local address. Also web requests in Python and with gh.
    [GeneratedRegex(
        @"(?<!\b(?:install|add|which|grep|rg|command -v) [\w -]*)\b(?:curl(?:\.exe)?|wget|lynx|w3m|Invoke-WebRequest|Invoke-RestMethod) (?!--version)"
            + @"(?![^;&|\n]*(?<=[ '""]|://)(?:localhost|\[::1\]|(?:(?:0|10|127)\.\d+|192\.168)\.\d+\.\d+|(?<=://)(?:[\w-]+|[\w.-]+\.(?:local|internal)))"
            + @"(?::\$?\w+)?(?:[/\s'"";)]|:\$|$))"
            + @"|\b(?:urlopen|requests\.get)\(|\bgh (?:api|search|(?:issue|pr) view)\b"
    )]
    private static partial Regex WebCommand();
}
