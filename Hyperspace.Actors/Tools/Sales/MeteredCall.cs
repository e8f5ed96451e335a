using System.Text;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tools;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;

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

    /// <summary>Returns the lowest amount that a charged call of any tool costs.</summary>
    public static Amount GetMinCost(ToolDefinition tool) => tool.Streams ? tool.GetCost(1) : tool.Price;

    /// <summary>Returns the cost of an outcome. A call that is charged costs at least one token.</summary>
    public static Amount GetCost(ToolDefinition tool, ToolOutcome outcome) =>
        outcome.Structured.Length > 0 && StrictJson.ParseNode(outcome.Structured)?[CostMember] is { } cost
            ? new((ulong)cost, tool.Price.Currency)
            : tool.GetCost(1);

    /// <summary>Runs the tool until it ends or reaches a limit. A failed call returns no tokens, because it is usually free.</summary>
    public static async Task<ToolRunResult> RunAsync(
        ToolDefinition tool,
        Func<CancellationToken, IAsyncEnumerable<ToolToken>> run,
        TimeProvider time,
        CancellationToken cancellationToken
    )
    {
        using var stop = new TimedCancellation(UptoLimits.MaxDuration, time, cancellationToken);
        var tokens = new List<string>();
        var bytes = 0;
        var isTruncated = false;
        string? error = null;
        try
        {
            await foreach (var token in run(stop.Token).ConfigureAwait(false))
            {
                if (token.Unrun is { } unrun)
                {
                    return unrun;
                }

                error = token.Error;
                bytes += Encoding.UTF8.GetByteCount(token.Text);
                isTruncated = error is null && (tokens.Count == GetMaxTokens(tool) || bytes > MaxTextBytes);
                if (isTruncated || error is not null)
                {
                    break;
                }

                tokens.Add(token.Text);
            }
        }
        catch (OperationCanceledException) when (stop.Token.IsCancellationRequested)
        {
            isTruncated = true;
        }

        if (tokens.Count == 0)
        {
            var code = stop.Token.IsCancellationRequested ? ErrorCodes.Timeout : ErrorCodes.ToolFailed;
            error ??= ErrorText.Format(code, "The tool returned no tokens.");
        }

        var delivered = error is null ? tokens : [];
        var usage = new JsonObject
        {
            ["tokens"] = new JsonArray([.. delivered.Select(token => (JsonNode)token)]),
            [CostMember] = tool.GetCost(Math.Max(1, tokens.Count)).MicroUnits,
        };
        var result = new ToolRunResult(error is null, string.Concat(delivered), usage.ToJsonString(), error);
        if (isTruncated && error is null)
        {
            return result with { TruncationNote = $"The output was truncated after {tokens.Count} tokens, at the cost, size or time limit of one call." };
        }

        return result;
    }

    private static int GetMaxTokens(ToolDefinition tool) =>
        (int)Math.Clamp(UptoLimits.MaxCostMicro * (ulong)tool.PerTokens / tool.Price.MicroUnits, 1, UptoLimits.MaxTokens);
}
