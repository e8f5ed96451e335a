using System.Text.Json.Nodes;

namespace Hyperspace.Tests.Loop;

/// <summary>A pair whose payee offers a streaming tool for 0.000003 USDC per 2 tokens. All tests in a class share one instance.</summary>
public sealed class StreamingPair : IAsyncLifetime
{
    private string _toolId = "";

    /// <summary>Whether the peers connect through <see cref="PaidPair.Proxy"/>.</summary>
    internal bool HasProxy { get; init; }

    internal PaidPair Pair { get; private set; } = null!;

    internal StreamingTool Tool { get; private set; } = null!;

    public async Task InitializeAsync()
    {
        Tool = await StreamingTool.StartAsync();
        Pair = await PaidPair.StartAsync(hasProxy: HasProxy);
        _toolId = await OfferAsync("tell", perTokens: 2);
        await UntilFoundAsync("tell");
    }

    public async Task DisposeAsync()
    {
        await Pair.DisposeAsync();
        await Tool.DisposeAsync();
    }

    /// <summary>Registers the tool under a name, or updates its price, and returns the tool ID.</summary>
    internal async Task<string> OfferAsync(string name, int perTokens) =>
        (
            await Pair.Payee.Api.CallAsync(
                "tool.register",
                new JsonObject
                {
                    ["name"] = name,
                    ["description"] = "Tells tokens one by one.",
                    ["capabilities"] = new JsonArray("tell"),
                    ["inputSchema"] = new JsonObject { ["type"] = "object" },
                    ["price"] = 0.000003m,
                    ["perTokens"] = perTokens,
                    ["provider"] = new JsonObject { ["type"] = "http", ["url"] = Tool.Url.ToString() },
                    ["audience"] = "public",
                }
            )
        )!["toolId"]!.GetValue<string>();

    /// <summary>Waits until the payer has discovered the tool and its price.</summary>
    internal Task UntilFoundAsync(string name) =>
        Pair.UntilAsync("the payer finds the tool", async () =>
            (await Pair.Payer.Api.CallAsync("tool.discover", new JsonObject { ["capabilities"] = new JsonArray("tell") }))!
                .AsArray()
                .Any(tool => tool!["name"]!.GetValue<string>() == name)
        );

    /// <summary>Streams the given number of tokens in one of the payer's sessions.</summary>
    internal Task<JsonNode> StreamAsync(string session, int tokens, int ahead, int perVoucher, decimal maxCost, int padding = 0, int cutAfter = -1) =>
        StreamAsync(
            session,
            tokens,
            ahead,
            perVoucher,
            maxCost,
            (
                "params",
                new JsonObject
                {
                    ["tokens"] = tokens,
                    ["padding"] = padding,
                    ["cutAfter"] = cutAfter,
                }
            )
        );

    /// <summary>Streams tokens, adding or overriding parameters of <c>tool.stream</c>.</summary>
    internal async Task<JsonNode> StreamAsync(
        string session,
        int tokens,
        int ahead,
        int perVoucher,
        decimal maxCost,
        params (string Name, JsonNode Value)[] others
    )
    {
        var parameters = new JsonObject
        {
            ["toolId"] = _toolId,
            ["params"] = new JsonObject
            {
                ["tokens"] = tokens,
                ["padding"] = 0,
                ["cutAfter"] = -1,
            },
            ["sessionId"] = session,
            ["maxCost"] = maxCost,
            ["tokensAhead"] = ahead,
            ["tokensPerVoucher"] = perVoucher,
            ["timeoutMs"] = 60_000,
        };
        foreach (var (name, value) in others)
        {
            parameters[name] = value;
        }

        return (await Pair.Payer.Api.CallAsync("tool.stream", parameters))!;
    }
}
