using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Host.Api.Health;
using ModelContextProtocol;
using ModelContextProtocol.Protocol;
using Tool = ModelContextProtocol.Protocol.Tool;

namespace Hyperspace.Host.Endpoints.Mcp;

/// <summary>
/// <c>call_tool</c>: runs a tool of the network and pays for it within the run's budget. A call that its client gives up goes on and is paid
/// once; the same call gets its answer when it is made again.
/// </summary>
internal sealed class CallTool(AgentCaller caller) : AgentTool(Definition, caller)
{
    private const int TimeoutMs = 600_000;

    private static readonly Tool Definition = Define(
        "call_tool",
        "Runs a tool that find_tools returned and pays for it within the budget.",
        """
        {"type":"object","properties":{
        "tool":{"type":"string"},
        "arguments":{"type":"object"},
        "part":{"type":"integer","description":"Of a long answer; 1 unless given."}
        },"required":["tool","arguments"]}
        """,
        isReadOnly: false
    );

    private string _called = "";

    /// <inheritdoc/>
    protected override async Task<CallToolResult> CallAsync(AgentRun run, JsonElement arguments, CancellationToken cancellationToken)
    {
        var asked = Read<Arguments>(arguments);
        var (toolId, tool) = await FindAsync(run, asked.Tool, cancellationToken);
        _called = toolId;
        var parameters = asked.Parameters is { ValueKind: JsonValueKind.String } text ? Parse(text.GetString()!) : asked.Parameters ?? JsonElement.Parse("{}");
        if (tool is { PerTokens: > 0 })
        {
            return await StreamAsync(run, toolId, parameters, cancellationToken);
        }

        return await CallAsync(run, toolId, parameters, asked.Part, cancellationToken);
    }

    /// <summary>Calls a tool whose id is known.</summary>
    /// <param name="run">Whose call it is.</param>
    /// <param name="toolId">PEER/NAME.</param>
    /// <param name="parameters">What the tool takes.</param>
    /// <param name="wanted">Which part of a long answer.</param>
    /// <param name="cancellationToken">The client gives the call up.</param>
    public async Task<CallToolResult> CallAsync(AgentRun run, string toolId, JsonElement parameters, int wanted, CancellationToken cancellationToken)
    {
        var call = $"{toolId} {parameters.GetRawText()}";
        var known = run.KeyOf(call);
        if (wanted > 1 && known is null)
        {
            return Failed("There is no such answer to continue: make the call without 'part' first.");
        }

        var key = known ?? Caller.CallId ?? Guid.CreateVersion7().ToString("N");
        run.KeepKey(call, key);
        var session = await run.SessionAsync(cancellationToken);
        ToolResult result;
        try
        {
            result = await run.Api.CallAsync(
                new ToolInvoke(toolId, session, parameters, IdempotencyKey: key, TimeoutMs: TimeoutMs, Folder: Caller.Folder),
                cancellationToken
            );
        }
        catch (HyperspaceException e)
        {
            // Only these say that the key gives no answer any more. After any other refusal the call may have been paid, or may be made with the same key.
            if (e.Code is ErrorCodes.AlreadyServed or ErrorCodes.Conflict or ErrorCodes.SessionEnded)
            {
                run.ForgetKey(call);
            }

            throw Advise(e);
        }

        var parts = AnswerText.Parts(result.Ok ? result.Content : result.Error ?? "The tool failed and does not say why.");
        var part = Math.Clamp(wanted, 1, parts.Count);

        // What was paid and failed may be an answer that was lost on its way: the same call asks for it once more.
        var mayBeLost = known is null && !result.Ok && result.Cost > 0;
        if (part == parts.Count && !mayBeLost)
        {
            run.ForgetKey(call);
        }

        var answer = result.Ok ? Said(parts[part - 1]) : Failed(parts[part - 1]);
        if (part < parts.Count)
        {
            answer.Content.Add(
                new TextContentBlock
                {
                    Text = $"Part {part} of {parts.Count}. For the next one repeat the call with \"part\": {part + 1}; it is not run or paid again.",
                }
            );
        }

        foreach (var block in result.Blocks.Where(b => part == 1 && b.GetProperty("type").GetString() != "text"))
        {
            answer.Content.Add(block.Deserialize<ContentBlock>(McpJsonUtilities.DefaultOptions)!);
        }

        return answer;
    }

    /// <summary>What is being done for a call of a tool. What this peer is busy with is told of its own tools only: others don't wait for it.</summary>
    public static async Task<string> DoingAsync(AgentRun run, string toolId, CancellationToken cancellationToken)
    {
        var peer = await run.Api.CallAsync(new NodeInfo(), cancellationToken);
        return toolId.StartsWith(peer.PeerId + "/", StringComparison.Ordinal) && peer.Underway.Count > 0
            ? Underway.InWords(peer.Underway)
            : $"'{toolId[(toolId.IndexOf('/', StringComparison.Ordinal) + 1)..]}' is being run.";
    }

    /// <inheritdoc/>
    protected override Task<string> ProgressAsync(AgentRun run, CancellationToken cancellationToken) => DoingAsync(run, _called, cancellationToken);

    private async Task<CallToolResult> StreamAsync(AgentRun run, string toolId, JsonElement parameters, CancellationToken cancellationToken)
    {
        var session = await run.SessionAsync(cancellationToken);
        var left = (await run.Api.CallAsync(new StateGet(session), cancellationToken)).Budget.Remaining;
        var result = await run.Api.CallAsync(new ToolStream(toolId, session, left, parameters), cancellationToken);
        if (!result.Ok)
        {
            return Failed(result.Error ?? "The stream broke off.");
        }

        var parts = AnswerText.Parts(result.Content ?? "");
        return Said(parts.Count == 1 ? parts[0] : $"{parts[0]}\n[cut: a stream's answer has no further parts; ask the tool for less]");
    }

    /// <summary>The tool's id, whether the model gives it or only the tool's name.</summary>
    private static async Task<(string Id, Client.Api.Tool? Tool)> FindAsync(AgentRun run, string nameOrId, CancellationToken cancellationToken)
    {
        var named = run.Shown(nameOrId);
        if (named.Count == 0 && !nameOrId.Contains('/', StringComparison.Ordinal))
        {
            // Shown before the peer was restarted, or known to the model from a playbook.
            var found = (await run.Api.CallAsync(new ToolDiscover(nameOrId), cancellationToken)).List!;
            named = [.. found.Where(t => t.Name == nameOrId)];
        }

        return named switch
        {
            [var only] => (only.Id, only),
            [] when nameOrId.Contains('/', StringComparison.Ordinal) => (nameOrId, null),
            [] => throw new HyperspaceException($"There is no tool '{nameOrId}'; call find_tools, and give the text after \"tool:\"."),
            _ => throw new HyperspaceException(
                $"Several tools are called '{nameOrId}': {string.Join(", ", named.Select(t => $"{t.Id} ({t.Price} {t.Currency})"))}. Give one of these."
            ),
        };
    }

    /// <summary>What an agent can do about a refusal; the peer's own words are for whoever has its API.</summary>
    private static HyperspaceException Advise(HyperspaceException refused) =>
        refused.Code switch
        {
            ErrorCodes.PriceChanged or ErrorCodes.PaymentRequired => new HyperspaceException(
                "The tool costs something else than was shown, and was not paid. Call find_tools to see its price, then call it again.",
                refused.Code,
                refused
            ),
            ErrorCodes.BudgetExceeded => new HyperspaceException(
                "The tool costs more than is left of this run's budget, and was not paid. "
                    + "Use a cheaper one, or ask the user: 'hyperspace mcp --budget' sets it.",
                refused.Code,
                refused
            ),
            _ => refused,
        };

    private static JsonElement Parse(string text)
    {
        try
        {
            return JsonSerializer.SerializeToElement(StrictJson.ParseNode(text) as JsonObject ?? throw new JsonException("It is no object."));
        }
        catch (JsonException e)
        {
            throw new HyperspaceException($"'arguments' must be an object, or one in JSON: {e.Message}");
        }
    }

    private sealed record Arguments(string Tool, [property: JsonPropertyName("arguments")] JsonElement? Parameters = null, int Part = 1);
}
