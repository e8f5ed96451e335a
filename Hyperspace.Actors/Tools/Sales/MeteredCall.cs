using System.Text;
using System.Text.Json.Nodes;
using System.Threading.Channels;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Definitions;
using Hyperspace.Actors.Tools.Invocation;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tools;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Tools.Sales;

/// <summary>
/// Runs a streaming tool as one call that is charged per token. All tokens are buffered before the response is sent, because x402 reports the charge in a
/// header.
/// </summary>
internal static class MeteredCall
{
    private const string CostMember = "costMicro";

    // The result holds the text twice, and JSON escapes can make one copy six times as long.
    private const int MaxTextBytes = ToolLimits.MaxResultBytes / 8;

    /// <summary>Returns the amount that a client must authorize.</summary>
    public static Amount GetMaxCost(ToolDefinition tool) => tool.GetCost(GetMaxTokens(tool));

    /// <summary>Returns the cost of an outcome in micro-units. A call that is charged costs at least one token.</summary>
    public static ulong GetCostMicro(ToolDefinition tool, ToolOutcome outcome) =>
        outcome.Structured.Length > 0 && StrictJson.ParseNode(outcome.Structured)?[CostMember] is { } cost ? (ulong)cost : tool.GetCost(1).MicroUnits;

    /// <summary>Runs the tool until it ends or reaches a limit. A failed call returns no tokens, because it is usually free.</summary>
    public static async Task<ToolOutcome> RunAsync(
        InboundToolCalls calls,
        RegisteredTool tool,
        string parameters,
        CallKey call,
        TimeProvider time,
        CancellationToken cancellationToken
    )
    {
        using var deadline = new CancellationTokenSource(UptoLimits.MaxDuration, time);
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(deadline.Token, cancellationToken);
        var (started, queue, tokens, bytes) = (time.GetTimestamp(), Channel.CreateBounded<string>(1), new List<string>(), 0);
        var pump = calls.PumpAsync(tool, parameters, call, queue.Writer, stop.Token);
        await foreach (var token in queue.Reader.ReadAllAsync(CancellationToken.None).ConfigureAwait(false))
        {
            bytes += Encoding.UTF8.GetByteCount(token);
            if (tokens.Count == GetMaxTokens(tool.Definition) || bytes > MaxTextBytes)
            {
                await stop.CancelAsync().ConfigureAwait(false);
                break;
            }

            tokens.Add(token);
        }

        var error = await pump.ConfigureAwait(false);
        var isTruncated = stop.IsCancellationRequested && tokens.Count > 0;
        var isOk = isTruncated || (error is null && tokens.Count > 0);
        var usage = new JsonObject
        {
            ["tokens"] = new JsonArray([.. tokens.Where(_ => isOk).Select(token => (JsonNode)token)]),
            [CostMember] = tool.Definition.GetCost(Math.Max(1, tokens.Count)).MicroUnits,
        };
        return new ToolOutcome
        {
            Ok = isOk,
            Content = isOk ? string.Concat(tokens) : "",
            Structured = usage.ToJsonString(),
            Error = isOk ? "" : error ?? ErrorText.Format(ErrorCodes.ToolFailed, "The tool returned no tokens."),
            LeftOut = isTruncated ? $"The output was truncated after {tokens.Count} tokens, at the cost, size or time limit of one call." : "",
            DurationUs = (ulong)time.GetElapsedTime(started).TotalMicroseconds,
        };
    }

    private static int GetMaxTokens(ToolDefinition tool) =>
        (int)Math.Clamp(UptoLimits.MaxCostMicro * (ulong)tool.PerTokens / tool.Price.MicroUnits, 1, UptoLimits.MaxTokens);
}
