using System.Net;
using System.Text.Json;
using System.Text.Json.Nodes;
using Akka.Actor;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Micropayments.X402;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Tools.Sales;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tools;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Micropayments.Charge;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;

namespace Hyperspace.Tests.Interop.Payments;

/// <summary>
/// The purchase table's rows for HTTP payment methods, on a local chain: the buyer ends with the whole result or the money. The rows for models are in
/// <see cref="ChatSalesTests"/>, and those for crashes in <see cref="PaymentFaultTests"/>.
/// </summary>
[Nightly]
public sealed class HttpPurchaseTableTests(ChatShop shop) : IClassFixture<ChatShop>
{
    private const ulong Price = 100;
    private const string Body = "{}";
    private static readonly string[] Methods = ["exact", "charge", "upto", "batch-settlement"];

    [ThoroughTheory]
    [InlineData("none")]
    [InlineData("tool fails")]
    [InlineData("buyer disconnects")]
    [InlineData("seller restarts")]
    public async Task Call_runs_once_and_is_delivered_or_free_with_every_method(string failure)
    {
        await using var tool = await CountingTool.StartAsync();
        tool.Break(failure == "tool fails");
        var purchases = new List<(Payer Payer, ChannelId? Channel, (string Name, string Value)[] Headers)>();
        foreach (var method in Methods)
        {
            var payer = await OfferAsync($"{method} {failure}", tool.Url, perTokens: 0);
            var batch = method == "batch-settlement" ? new BatchBuyer($"{method} {failure}", shop.Chain.Options, shop.Wallet, shop.Wallet) : null;
            var header = batch is null
                ? await SignAsync(payer, method)
                : (X402Headers.Signature, X402Headers.Write(BatchBuyer.ToPayment(batch.Deposit(ChatShop.Deposit, Price), Price)));
            purchases.Add((payer, batch is null ? null : ChannelIds.ToId(ChannelIds.Compute(batch.Terms)), [header, ("Idempotency-Key", "k")]));

            using var gate = tool.Close();
            var first = shop.PostAsync(Body, purchases[^1].Headers);
            await gate.Reached;
            if (failure == "buyer disconnects")
            {
                shop.Http.CancelPendingRequests();
                await Assert.ThrowsAnyAsync<OperationCanceledException>(() => first);
                continue;
            }

            gate.Open();
            (await first).Dispose();
        }

        await (failure == "seller restarts" ? shop.RestartAsync() : Task.CompletedTask);
        foreach (var (payer, channel, headers) in purchases)
        {
            using var retry = await shop.PostAsync(Body, headers);
            var isServed = (await retry.Content.ReadAsStringAsync()).Contains("\"served ", StringComparison.Ordinal);
            var paid = channel is { } id ? (await shop.GetChannelAsync(id)).Spent.MicroUnits : await shop.SettleAsync(payer);
            Assert.Equal(
                failure == "tool fails" ? (HttpStatusCode.BadGateway, false, 0) : (HttpStatusCode.OK, true, Price),
                (retry.StatusCode, isServed, paid)
            );
        }

        Assert.Equal(failure == "tool fails" ? 0 : Methods.Length, tool.Served);
    }

    [ThoroughFact]
    public async Task Interrupted_upto_call_is_refunded_and_does_not_run_again()
    {
        await using var tool = await CountingTool.StartAsync();
        var payer = await OfferAsync("interrupted", tool.Url, perTokens: 0);
        var permit = await shop.InterruptPermitAsync(payer, Body, new ToolOrder("tool", Body, null, null, null).Fingerprint);

        using var retry = await shop.PostAsync(Body, permit);
        Assert.Equal(HttpStatusCode.Conflict, retry.StatusCode);
        Assert.Equal(0, tool.Served);
        Assert.Equal(0UL, await shop.SettleAsync(payer));
    }

    [ThoroughTheory]
    [InlineData("none", 5)]
    [InlineData("tool fails", 3)]
    [InlineData("buyer disconnects", 3)]
    public async Task Session_stream_costs_its_delivered_tokens_and_the_next_stream_is_served(string failure, ulong expected)
    {
        var (received, runs) = (new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously), 0);
        await using var site = await LoopbackSite.StartAsync(app => app.MapPost("/", StreamAsync));
        var payer = await OfferAsync($"session {failure}", new(site.Urls.First()), perTokens: 1);
        var channel = await shop.OpenChannelAsync(payer);

        Assert.Equal((expected, 5UL), (await ReadAsync(leaves: failure == "buyer disconnects"), await ReadAsync(leaves: false)));
        Assert.Equal((expected + 5) * Price, (await shop.GetChannelAsync(channel)).Spent.MicroUnits);

        async Task StreamAsync(HttpContext context)
        {
            var fault = Interlocked.Increment(ref runs) == 1 ? failure : "none";
            await context.Response.WriteAsync("t\nt\nt\n");
            await (fault == "buyer disconnects" ? Task.Delay(Timeout.Infinite, context.RequestAborted) : received.Task);
            await (fault == "none" ? context.Response.WriteAsync("t\nt\n") : throw new IOException("The tool fails."));
        }

        async Task<ulong> ReadAsync(bool leaves)
        {
            using var response = await shop.PostAsync(Body, await shop.SignVoucherAsync(payer, channel, Body, Price));
            using var events = new StreamReader(await response.EnsureSuccessStatusCode().Content.ReadAsStreamAsync());
            var tokens = 0UL;
            while (!(leaves && tokens == 3) && await events.ReadLineAsync().WaitAsync(HangGuard.Timeout) is { } line)
            {
                if (line == "event: message" && ++tokens == 3)
                {
                    received.TrySetResult();
                }

                if (line.Contains("requiredCumulative", StringComparison.Ordinal))
                {
                    var required = ulong.Parse((string)JsonNode.Parse(line["data: ".Length..])!["requiredCumulative"]!, provider: null);
                    (await shop.PostAsync("", await shop.SignVoucherAsync(payer, channel, Body, required))).EnsureSuccessStatusCode();
                }
            }

            return tokens;
        }
    }

    private async Task<Payer> OfferAsync(string label, Uri url, int perTokens)
    {
        var payer = await shop.CreatePayerAsync(label);
        var tool = new ToolDefinition("tool", "Serves the table", ["table"], "{}", Amount.MicroUsdc(Price), perTokens);
        var register = new ToolCommands.Register(tool, new ToolProvider("http", JsonSerializer.Serialize(new { url }))) { Audience = new(Audience.Public) };
        await shop.Registry.Get<ActorKeys.Tools>().Ask<ToolRegistered>(register, HangGuard.Timeout);
        shop.Path = "/pay/tool";
        return payer;
    }

    private async Task<(string, string)> SignAsync(Payer payer, string method)
    {
        if (method == "upto")
        {
            // After a restart, this option appears once the chain has been read.
            var offer = await Eventually.PollAsync(
                async () => ChatShop.Decode(await shop.PostAsync(Body), X402Headers.Required)!["accepts"]!.AsArray()[^1]!,
                o => (string?)o["scheme"] == method
            );
            return (X402Headers.Signature, X402Headers.Write(payer.Upto(offer)));
        }

        using var challenge = await shop.PostAsync(Body);
        var (headers, chain) = (challenge.Headers.NonValidated, shop.Chain.Options);
        return method == "charge"
            ? ("Authorization", payer.Mpp($"{headers["WWW-Authenticate"]}", chain: chain))
            : (
                X402Headers.Signature,
                payer.X402($"{headers[X402Headers.Required]}", DateTimeOffset.UtcNow, alter: p =>
                    p with
                    {
                        Transfer = payer.Sign(p.Transfer.Authorization, chain),
                    }
                )
            );
    }
}
