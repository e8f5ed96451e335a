using System.Text.Json;
using Hyperspace.Client.Api;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Loop;

/// <summary>A session in which a buyer calls a seller's <see cref="CountingTool"/> or <see cref="StreamingTool"/>.</summary>
internal sealed class BuyerSession(TestPeer buyer, TestPeer seller, string id)
{
    private int _calls;

    public string Id => id;

    /// <summary>Calls a tool. Calls without a number get distinct numbers, because a session refuses repeated calls.</summary>
    public Task<ToolResult> InvokeAsync(
        int? number = null,
        string? key = null,
        string? fail = null,
        int timeoutMs = HangGuard.Milliseconds,
        string tool = "count"
    )
    {
        var parameters = JsonSerializer.SerializeToElement(new { number = number ?? Interlocked.Increment(ref _calls), fail });
        return buyer.CallAsync(new ToolInvoke($"{seller.Id}/{tool}", id, parameters, MaxPrice: 1, key, timeoutMs));
    }

    /// <summary>Makes calls one after another, and asserts that they succeed.</summary>
    public async Task BuyAsync(int calls = 1)
    {
        for (var i = 0; i < calls; i++)
        {
            var result = await InvokeAsync();
            Assert.True(result.Ok, result.Error);
        }
    }

    /// <summary>Repeats a call with its idempotency key until the outcome of its payment is known.</summary>
    public async Task<ToolResult> RepeatAsync(int number, string key)
    {
        Task<ToolResult> call = null!;
        await buyer.Network.PollAsync(() => (call = InvokeAsync(number, key)).ErrorCodeAsync(), _ => call.IsCompletedSuccessfully);
        return await call;
    }

    /// <summary>Streams tokens at the quoted price.</summary>
    public Task<StreamResult> StreamAsync(
        int tokens,
        int ahead = 4,
        int perVoucher = 1,
        decimal maxCost = 0.5m,
        int padding = 0,
        int cutAfter = -1,
        int holdAt = -1,
        string tool = "tell",
        decimal? maxPrice = null,
        int? perTokens = null
    )
    {
        var parameters = JsonSerializer.SerializeToElement(new StreamingTool.StreamRequest(tokens, padding, cutAfter, holdAt));
        return buyer.CallAsync(
            new ToolStream($"{seller.Id}/{tool}", id, maxCost, parameters, maxPrice, perTokens, null, ahead, perVoucher, HangGuard.Milliseconds)
        );
    }

    /// <summary>Returns the whole result that the last step of the trace names.</summary>
    public async Task<ToolResult> RecoverAsync() => await buyer.CallAsync(await CreateRecoveryAsync());

    public async Task<ToolRecover> CreateRecoveryAsync() => new(id, $"{(await GetAsync()).Trace[^1].Output}".Split(']')[0].Split(' ')[^1]);

    public Task<Session> GetAsync() => buyer.CallAsync(new StateGet(id));

    public async Task<(decimal Spent, decimal Reserved)> GetBudgetAsync()
    {
        var budget = (await GetAsync()).Budget;
        return (budget.Spent, budget.Reserved);
    }

    /// <summary>Waits until the session has spent an amount and reserves nothing.</summary>
    public Task UntilSpentAsync(decimal amount) => buyer.Network.PollAsync(GetBudgetAsync, budget => budget == (amount, 0));
}
