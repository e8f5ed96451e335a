using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Host.Api.Health;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Common;
using ModelContextProtocol.Protocol;
using Tool = ModelContextProtocol.Protocol.Tool;

namespace Hyperspace.Host.Endpoints.Mcp;

/// <summary>
/// The <c>call_tool</c> MCP tool, which calls a network tool and pays from the run's budget. If the client disconnects, the call keeps running briefly.
/// Repeating the call then returns its result without paying again.
/// </summary>
internal sealed class CallTool(AgentCaller caller) : AgentTool(Definition, caller)
{
    // The text of these built-in tools is their structured result in a form for models.
    private static readonly string[] ToolsWithReadableData = ["web-research", "web-fetch", "docs-search", "docs-read", "code-review"];

    public static readonly Tool Definition = Define(
        "call_tool",
        "Call a tool from find_tools or recall, paying from the budget.",
        """
        {"type":"object","properties":{
        "tool":{"type":"string","description":"ID or name"},
        "arguments":{"type":"object"},
        "part":{"type":"integer"}
        },"required":["tool","arguments"]}
        """,
        isReadOnly: false
    );

    private string _toolId = "";
    private ToolInvoke? _invocation;
    private TextContentBlock? _costNote;

    /// <summary>The name of the argument that selects a part of a long result.</summary>
    public string PartArgument { get; init; } = "part";

    /// <inheritdoc/>
    public override bool IsResumable => true;

    /// <inheritdoc/>
    public override ToolInvoke? Invocation => _invocation;

    /// <inheritdoc/>
    public override ContentBlock? CostNote => _costNote;

    /// <inheritdoc/>
    protected override async Task<CallToolResult> CallAsync(AgentRun run, JsonElement arguments, CancellationToken cancellationToken)
    {
        var args = ReadArguments<Arguments>(arguments);
        var (toolId, tool) = await ResolveToolAsync(run, args.Tool, cancellationToken);
        _toolId = toolId;
        var parameters = args.Parameters is { ValueKind: JsonValueKind.String } text
            ? ParseArguments(text.GetString()!)
            : args.Parameters ?? JsonElement.Parse("{}");
        return await GetPartAsync(run, toolId, isStreaming: tool is { PerTokens: > 0 }, parameters, args.Part, cancellationToken);
    }

    /// <summary>
    /// Returns one part of a tool's result. Requesting the first part calls the tool. Later parts come from the stored result and never call the tool.
    /// </summary>
    /// <param name="run">The run that the call belongs to.</param>
    /// <param name="toolId">The tool ID, in the form PEER/NAME.</param>
    /// <param name="isStreaming">Whether the tool is priced per token.</param>
    /// <param name="parameters">The tool's arguments.</param>
    /// <param name="part">The one-based part of the result to return.</param>
    /// <param name="cancellationToken">A token that is canceled when the client cancels the call.</param>
    public async Task<CallToolResult> GetPartAsync(
        AgentRun run,
        string toolId,
        bool isStreaming,
        JsonElement parameters,
        int part,
        CancellationToken cancellationToken
    )
    {
        if (part > 1)
        {
            return Caller.Runs.LongResults.Find(run.Key, toolId, parameters, Caller.Reader)?.Get(part, DescribePartRequest)
                ?? ErrorResult(
                    "No long result is stored for these arguments. Nothing was run or paid. "
                        + $"Pass the same arguments as in the first call and any run ID that it returned, or omit '{PartArgument}' to run the tool."
                );
        }

        if (SkillReader.IsSkill(toolId))
        {
            var (text, isTrusted) = await SkillReader.ReadAsync(run, toolId, parameters, cancellationToken);
            var parts = new ResultParts([ResultContent.CreateText(text)], isStranger: !isTrusted, isError: false);
            Caller.Runs.LongResults.Store(run.Key, toolId, parameters, parts);
            return parts.Get(1, DescribePartRequest);
        }

        return await CallWithAdviceAsync(run, toolId, () =>
            isStreaming ? StreamAsync(run, toolId, parameters, cancellationToken) : CallAsync(run, toolId, parameters, cancellationToken)
        );
    }

    /// <summary>Makes a call, and adds the lessons about it to the result as a separate block.</summary>
    /// <param name="run">The run that the call belongs to.</param>
    /// <param name="toolId">The tool ID, in the form PEER/NAME.</param>
    /// <param name="call">A function that calls the tool.</param>
    private async Task<CallToolResult> CallWithAdviceAsync(AgentRun run, string toolId, Func<Task<CallToolResult>> call)
    {
        run.OnCall();
        CallToolResult result;
        try
        {
            result = await call();
        }
        catch (HyperspaceException e) when (e.Code is not (ErrorCodes.PriceChanged or ErrorCodes.PaymentRequired or ErrorCodes.PaymentPending))
        {
            result = ErrorResult(ErrorText.Format(e.Code ?? "", ErrorText.WithoutApiAdvice(e.Message)));
        }

        // The result may have been paid for, so neither a cancellation nor a failed lookup may discard it.
        string text;
        try
        {
            var advice = new CallAdvice(Caller, run, toolId);
            text = result is { IsError: true, Content: [TextContentBlock error, ..] }
                ? await advice.ReportFailureAsync(error.Text, CancellationToken.None)
                : await advice.ReportSuccessAsync(CancellationToken.None);
        }
        catch (HyperspaceException e)
        {
            text = $"The lessons about this tool could not be loaded: {e.Message}";
        }

        if (text.Length > 0)
        {
            result.Content.Add(new TextContentBlock { Text = text });
        }

        return result;
    }

    /// <summary>Calls a tool by its ID, and returns the first part of the result.</summary>
    /// <param name="run">The run that the call belongs to.</param>
    /// <param name="toolId">The tool ID, in the form PEER/NAME.</param>
    /// <param name="parameters">The tool's arguments.</param>
    /// <param name="cancellationToken">A token that is canceled when the client cancels the call.</param>
    public async Task<CallToolResult> CallAsync(AgentRun run, string toolId, JsonElement parameters, CancellationToken cancellationToken)
    {
        var call = $"{toolId} {parameters.GetRawText()}";
        var storedKey = run.GetIdempotencyKey(call);
        var isStranger = Caller.Directory.IsStrangerTool(toolId);

        // The agent cannot fetch a result by its key after a crash, so the prefix has a lost result refunded.
        var key = storedKey ?? Contracts.Tools.ToolCommands.GeneratedKeyPrefix + (Caller.CallId ?? Guid.CreateVersion7().ToString("N"));
        run.StoreIdempotencyKey(call, key);
        var session = await run.GetSessionIdAsync(cancellationToken);
        ToolResult result;
        try
        {
            _invocation = new ToolInvoke(toolId, session, ShownFiles.ReadReferences(parameters), IdempotencyKey: key, Folder: Caller.Folder);
            result = await run.Api.CallAsync(_invocation, cancellationToken);
        }
        catch (HyperspaceException e)
        {
            // Only these errors mean that the key can no longer return a result. After any other error, the call may have been paid or can be retried with the
            // same key.
            if (e.Code is ErrorCodes.AlreadyServed or ErrorCodes.Conflict or ErrorCodes.SessionEnded)
            {
                run.RemoveIdempotencyKey(call);
            }

            throw ToAgentError(e, isStranger);
        }

        if (storedKey is not null && result is { Ok: false, Cost: 0 } && ErrorText.Parse(result.Error ?? "").Code == ErrorCodes.Timeout)
        {
            // The earlier call was canceled before this repeat arrived.
            run.RemoveIdempotencyKey(call);
            return await CallAsync(run, toolId, parameters, cancellationToken);
        }

        // A paid failure may be a response that was lost in transit. Keep the key, so that repeating the call requests that response once more.
        // A stored key also starts a new call if the earlier attempt was refused. Only a new call has a step.
        var isResumed = storedKey is not null && result.Step is null;
        var mayBeLost = !isResumed && !result.Ok && result.Cost > 0;
        if (!mayBeLost)
        {
            run.RemoveIdempotencyKey(call);
        }

        var error = result.Ok ? null : result.Error ?? "The tool failed without an error message.";
        var note = isResumed ? RecentCalls.EarlierResultNote : DescribeCost(result.Ok, result.Cost);
        return Respond(run, toolId, parameters, GetBlocks(toolId, result), error, note);
    }

    private IReadOnlyList<JsonElement> GetBlocks(string toolId, ToolResult result)
    {
        var content = new ResultContent(result.Content, HasReadableData(toolId) ? null : result.Structured, result.Blocks);
        var blocks = ShownFiles.Convert(content.ToBlocks(), [.. (result.Files ?? []).Select(FileRef.Parse).OfType<FileRef>()], defersLinks: true);
        if (result.LeftOut is { } note && !result.Content.EndsWith($"[{note}]", StringComparison.Ordinal))
        {
            blocks = [.. blocks, ResultContent.CreateText($"[{note}]")];
        }

        return blocks;
    }

    /// <summary>
    /// Returns the progress message for a tool call. For a tool on this peer, the message lists the peer's long-running operations, because the tool may be
    /// waiting for them. For a tool on another peer, those operations are irrelevant and are omitted.
    /// </summary>
    public static async Task<string> DescribeProgressAsync(AgentRun run, string toolId, CancellationToken cancellationToken)
    {
        var peer = await run.Api.CallAsync(new NodeInfo(), cancellationToken);
        return toolId.StartsWith(peer.PeerId + "/", StringComparison.Ordinal) && peer.Underway.Count > 0
            ? LongRunningWork.Format(peer.Underway)
            : $"Running '{new Contracts.Tools.ToolId(toolId).GetName()}'.";
    }

    /// <inheritdoc/>
    protected override Task<string> GetProgressMessageAsync(AgentRun run, CancellationToken cancellationToken) =>
        DescribeProgressAsync(run, _toolId, cancellationToken);

    private async Task<CallToolResult> StreamAsync(AgentRun run, string toolId, JsonElement parameters, CancellationToken cancellationToken)
    {
        var session = await run.GetSessionIdAsync(cancellationToken);
        var remaining = await run.GetRemainingAsync(cancellationToken);
        var isStranger = Caller.Directory.IsStrangerTool(toolId);
        StreamResult result;
        try
        {
            result = await run.Api.CallAsync(new ToolStream(toolId, session, remaining, parameters), cancellationToken);
        }
        catch (HyperspaceException e)
        {
            throw ToAgentError(e, isStranger);
        }

        // The tokens of an interrupted stream were paid for, so they follow the error.
        var blocks = new ResultContent(result.Content ?? "", null, []).ToBlocks();
        var error = result.Ok ? null : result.Error ?? "The stream was interrupted.";
        return Respond(run, toolId, parameters, blocks, error, DescribeCost(result.Ok, result.Cost));
    }

    private static string? DescribeCost(bool isOk, decimal cost) => isOk || cost > 0 ? $"Cost: {cost} USDC." : null;

    private CallToolResult Respond(AgentRun run, string toolId, JsonElement parameters, IReadOnlyList<JsonElement> blocks, string? error, string? costNote)
    {
        var parts = new ResultParts(
            error is null ? blocks : PrependError(error, blocks),
            Caller.Directory.IsStrangerTool(toolId),
            isError: error is not null,
            defersLinks: true
        );
        Caller.Runs.LongResults.Store(run.Key, toolId, parameters, parts, Caller.Reader);
        var response = parts.Get(1, DescribePartRequest);
        if (costNote is not null)
        {
            // The cost is a separate block, so that a result that is JSON can still be parsed.
            _costNote = new TextContentBlock { Text = costNote };
            response.Content.Add(_costNote);
        }

        return response;
    }

    private string DescribePartRequest(int part) => $"repeat the call with \"{PartArgument}\": {part}";

    private bool HasReadableData(string toolId) =>
        toolId.Split('/') is [var peer, var name] && ToolsWithReadableData.Contains(name) && Caller.Directory.GetRelation(peer) == PeerRelation.Self;

    // The error of an HTTP tool has only the status. The reason, which lessons quote, is in the response body, so both share the first block.
    private static IReadOnlyList<JsonElement> PrependError(string errorText, IReadOnlyList<JsonElement> blocks)
    {
        var error = ErrorText.Parse(ErrorText.WithoutApiAdvice(errorText));
        var heading = ErrorText.Format(error.Code, ReadableJson.Unescape(error.Message));
        var rest = blocks.Where(block => GetPlainText(block) is not { } text || !error.Message.Contains(text, StringComparison.Ordinal)).ToList();
        return rest.Count > 0 && GetPlainText(rest[0]) is { } body
            ? [ResultContent.CreateText($"{heading}\n{ReadableJson.Unescape(body)}"), .. rest.Skip(1)]
            : [ResultContent.CreateText(heading), .. rest];

        static string? GetPlainText(JsonElement block) => ResultContent.GetString(block, "type") == "text" ? ResultContent.GetText(block) : null;
    }

    /// <summary>
    /// Resolves a tool ID or a bare tool name to a tool ID. If several tools have the name, this peer's own tool is preferred. A name never resolves to a
    /// stranger's tool.
    /// </summary>
    private async Task<(string Id, Client.Api.Tool? Tool)> ResolveToolAsync(AgentRun run, string nameOrId, CancellationToken cancellationToken)
    {
        RequestScope.BeginInternal();
        var named = run.FindDiscoveredTools(nameOrId);
        if (nameOrId.Contains('/', StringComparison.Ordinal))
        {
            return (nameOrId, named is [var known] ? known : null);
        }

        if (named.All(IsStranger))
        {
            // The model may know the name from a lesson, or from before the peer restarted.
            var discovered = await run.Api.CallAsync(new ToolDiscover(nameOrId), cancellationToken);
            named = [.. discovered.List!.Where(t => t.Name == nameOrId)];
        }

        List<Client.Api.Tool> matches = named.FirstOrDefault(t => t.Trust == "own") is { } own ? [own] : [.. named.Where(t => !IsStranger(t))];
        return matches switch
        {
            [var only] => (only.Id, only),
            [] when named.Count > 0 => throw new HyperspaceException(
                $"Only strangers offer a tool named '{nameOrId}', and a name never selects a stranger. Nothing was sent or paid. "
                    + "Call find_tools and pass the full ID that follows \"tool:\", or ask the user to run 'hyperspace trust PEER'."
            ),
            [] => throw new HyperspaceException($"Tool '{nameOrId}' not found. Call find_tools and pass the ID that follows \"tool:\"."),
            _ => throw new HyperspaceException(
                $"The tool name '{nameOrId}' is ambiguous. Pass one of these IDs: "
                    + $"{string.Join(", ", matches.Select(t => $"{t.Id} ({t.Price} {t.Currency})"))}."
            ),
        };

        bool IsStranger(Client.Api.Tool tool) => Caller.Directory.IsStrangerTool(tool.Id);
    }

    /// <summary>
    /// Rewrites an error so that it suggests a fix that an MCP agent can apply. This is needed because the peer's own error messages are written for callers of
    /// the API.
    /// </summary>
    private static HyperspaceException ToAgentError(HyperspaceException error, bool isStranger) =>
        error.Code switch
        {
            ErrorCodes.PaymentRequired => new HyperspaceException(
                "This tool is not free, and you have not looked up its price. Nothing was paid. Call find_tools to get the price, then call the tool again.",
                error.Code,
                error
            ),
            ErrorCodes.PriceChanged => new HyperspaceException(
                "The tool's current price differs from the quoted price. Nothing was paid. "
                    + "Call find_tools to get the current price, then call the tool again.",
                error.Code,
                error
            ),
            ErrorCodes.BudgetExceeded => new HyperspaceException(
                "The tool's price exceeds this run's remaining budget. Nothing was paid. "
                    + $"Use a cheaper tool, or ask the user to raise the budget with {AgentCaller.BudgetSettings}.",
                error.Code,
                error
            ),
            ErrorCodes.PeerUnreachable => new HyperspaceException(
                $"{(isStranger ? StrangerTools.Mark(error) : error).Message}\nRepeat the call later, or call find_tools to choose another tool.",
                error.Code,
                error
            ),
            _ => isStranger ? StrangerTools.Mark(error) : error,
        };

    private static JsonElement ParseArguments(string text)
    {
        try
        {
            var arguments = StrictJson.ParseNode(text) as JsonObject ?? throw new JsonException("The value is not an object.");
            return JsonSerializer.SerializeToElement(arguments, JsonText.Plain);
        }
        catch (JsonException e)
        {
            throw new HyperspaceException($"'arguments' must be an object, or a string that contains a JSON object: {e.Message}");
        }
    }

    private sealed record Arguments(string Tool, [property: JsonPropertyName("arguments")] JsonElement? Parameters = null, int Part = 1);
}
