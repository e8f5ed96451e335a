using System.Text.Json;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Tools.Registry;
using Hyperspace.Client.Api;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Inference;
using Hyperspace.Host.Common;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Tests.Inference;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;
using Hyperspace.Tests.Recursive;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;

namespace Hyperspace.Tests.Purchases;

public enum Product
{
    Tool,
    KeyedTool,
    Stream,
    Model,
    TaskStep,
}

/// <summary>The output and the error that a buyer received, and the session that paid.</summary>
internal sealed record Order(Product Product, bool IsPaid, BuyerSession Session, string Output, string? Error)
{
    public override string ToString() => $"{(IsPaid ? "paid" : "free")} {Product} with {Output.Length} characters ({Error})";
}

/// <summary>Two members of a circle, 120 ms apart. The seller offers every product, free and paid. All work pauses halfway until it is released.</summary>
internal sealed class Market(TestNetwork network)
{
    public const decimal TokenPrice = 0.000001m;
    public const int Tokens = 400;

    // A kubo relay carries 128 KiB per circuit.
    private static readonly string Prompt = new('p', 150_000);
    private readonly TaskCompletionSource _released = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private string _address = "";
    private int _started;

    public TestPeer Buyer { get; private set; } = null!;

    public TestPeer Seller { get; private set; } = null!;

    public TestPeer? Relay { get; private set; }

    /// <summary>The buyer's link to the seller or to the relay.</summary>
    public Link Link { get; private set; } = null!;

    public string Result { get; set; } = new('r', 150_000);

    /// <summary>The number of runs that have reached their pause.</summary>
    public int Started => Volatile.Read(ref _started);

    public async Task StartAsync(bool isRelayed, long? relayBudget = null)
    {
        var relay = isRelayed ? await network.StartRelayAsync(relayBudget) : null;
        Relay = relay;
        (Seller, Buyer) = (await network.StartAsync("seller", Configure), await network.StartAsync("buyer", Configure));
        _address = relay is null ? Seller.Address : $"{relay.Address}/p2p-circuit/p2p/{Seller.Id}";
        await ConnectAsync();
        await network.CreateCircleAsync([Seller, Buyer]);
        var site = new Uri((await network.StartSiteAsync(Map)).Urls.First());
        foreach (var (name, units) in new[] { ("free", 0u), ("paid", 1u) })
        {
            await Seller.OfferAsync(new(site, "tool"), $"{name}-tool", units * Trading.Price);
            await Seller.OfferAsync(new(site, "stream"), $"{name}-stream", units * TokenPrice, perTokens: 1);
            await TaskAgent.ServeAsync(Seller, name, async (_, _) => await WorkAsync(), (double)(units * Trading.Price));
            var sell = new ModelCommands.Sell(site, [name], new Contracts.Inference.ModelPrice(0, 0, units * 1_000_000), new(Audience.Public));
            var model = new Contracts.Inference.SoldModel(
                new(name, default, ModelFeatures.Chat, 0),
                new(new(site, "v1/"), BackendKind.OpenAiCompatible, null),
                4
            );
            await Seller.AskModelsAsync(new AddModels(sell, [model]));
        }

        await network.PollAsync(() => Buyer.Get<IInference>().ListAsync(ProjectScope.Unrestricted, default), models => models.Count == 2);
        Link = network.GetLink(Buyer, relay ?? Seller);
        (Link.Delay, Link.BytesPerSecond) = (TimeSpan.FromMilliseconds(60), 400_000);

        PeerOptions Configure(PeerOptions options) =>
            (relay is null ? options : options with { Listen = [], Relays = [Multiaddr.Parse(relay.Address)] }) with
            {
                LocalTools = null,
            };
    }

    public Task ConnectAsync() => network.PollAsync(() => Buyer.CallAsync(new NodeConnect(_address)).ErrorCodeAsync(), code => code is null);

    public void Release() => _released.TrySetResult();

    /// <summary>Buys a product in a new session.</summary>
    public async Task<Order> BuyAsync(Product product, bool isPaid = true, int? timeoutMs = null, string key = "key")
    {
        var session = await Buyer.BeginAsync(Seller);
        try
        {
            var (output, error) = await RequestAsync(product, isPaid ? "paid" : "free", session.Id, timeoutMs, product == Product.KeyedTool ? key : null);
            return new(product, isPaid, session, output ?? "", error);
        }
        catch (CommandException e)
        {
            return new(product, isPaid, session, "", $"{e.Code}: {e.Message}");
        }
    }

    private async Task<(string? Output, string? Error)> RequestAsync(Product product, string name, string session, int? timeoutMs, string? key)
    {
        switch (product)
        {
            case Product.Stream:
                var stream = await Buyer.CallAsync(new ToolStream($"{Seller.Id}/{name}-stream", session, 0.5m, MaxPrice: 1, PerTokens: 1));
                return (stream.Content, stream.Error);
            case Product.Model:
                var chat = Buyer.Get<IInference>().ChatAsync(TestModels.Chat(name, Prompt), new() { SessionId = session }, default);
                var events = await network.RunAsync(Task.Run(() => chat.ToListAsync().AsTask()));
                return (string.Concat(events.OfType<ChatEvent.Text>().Select(text => text.Value)), (events[^1] as ChatEvent.Failed)?.Error.Message);
            case Product.TaskStep:
                var task = await Buyer.CallAsync(
                    new RecursiveRun(JsonSerializer.SerializeToElement("x"), name, SessionId: session, TimeoutMs: 60_000, Share: false)
                );
                return (task.Output?.ToString(), task.Error);
            default:
                var call = await Buyer.CallAsync(new ToolInvoke($"{Seller.Id}/{name}-tool", session, MaxPrice: 1, IdempotencyKey: key, TimeoutMs: timeoutMs));
                return (call.Content, call.Error);
        }
    }

    private void Map(WebApplication app)
    {
        const string Finish = """{"choices":[{"delta":{},"finish_reason":"stop"}],"usage":{"prompt_tokens":9,"completion_tokens":400}}""";
        app.MapPost("/tool", WorkAsync);
        app.MapPost("/stream", context => StreamAsync(context, "t", ""));
        app.MapPost("/v1/chat/completions", context => StreamAsync(context, """{"choices":[{"delta":{"content":"t"}}]}""", $"data: {Finish}\n\n"));
    }

    private async Task<string> WorkAsync()
    {
        Interlocked.Increment(ref _started);
        await _released.Task;
        return Result;
    }

    private async Task StreamAsync(HttpContext context, string token, string end)
    {
        await context.Request.Body.CopyToAsync(Stream.Null);
        context.Response.ContentType = "text/event-stream";
        for (var sent = 0; sent < Tokens; sent += 25)
        {
            await (sent == Tokens / 2 ? WorkAsync() : Task.Delay(TimeSpan.FromMilliseconds(500), network.Time, context.RequestAborted));
            await context.Response.WriteAsync(string.Concat(Enumerable.Repeat($"data: {token}\n\n", 25)));
        }

        await context.Response.WriteAsync($"{end}data: [DONE]\n\n");
    }
}
