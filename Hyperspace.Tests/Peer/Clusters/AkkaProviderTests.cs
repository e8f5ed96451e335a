using System.Text.Json;
using System.Threading.Channels;
using Akka.Actor;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Client.Remoting;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;
using ErrorCodes = Hyperspace.Contracts.ErrorCodes;
using Inbox = System.Threading.Channels.Channel;

namespace Hyperspace.Tests.Clusters;

/// <summary>Tests actors that are offered as tools and workers, and the provider scope.</summary>
[ThoroughClass]
public sealed class AkkaProviderTests : RealTimeTest
{
    private const decimal Price = 0.01m;

    private readonly Channel<(object Message, IActorRef Sender)> _received = Inbox.CreateUnbounded<(object, IActorRef)>();
    private TestPeer _buyer = null!;
    private TestPeer _seller = null!;
    private AkkaApplication _app = null!;
    private IActorRef _actor = null!;
    private string _session = "";
    private int _calls;

    public override async Task InitializeAsync()
    {
        _seller = await Network.StartAsync("seller", options => options with { Remote = new("127.0.0.1", 0), LocalTools = new LocalToolOptions() });
        _buyer = await Network.StartAsync("buyer");
        await Network.CreateCircleAsync([_seller, _buyer]);
        _app = await ConnectAsync("quotes");
        _actor = _app.Spawn<object>((message, sender) => _received.Writer.TryWrite((message, sender)));
        _session = (await _buyer.CallAsync(new StateBegin(1m))).Id;
    }

    public override async Task DisposeAsync()
    {
        await _app.DisposeAsync();
        await base.DisposeAsync();
    }

    [Fact]
    public async Task Actor_earns_for_results_and_refunds_failures_and_timeouts()
    {
        var offer = await OfferAsync();
        Assert.Equal(ErrorCodes.InvalidParams, await _buyer.CallAsync(new ToolInvoke(offer.ToolId, _session, ToJson(new { count = 1 }))).ErrorCodeAsync());

        var sold = await AnswerAsync(new { Total = 7 });
        Assert.Equal((7, Price), (sold.Structured!.Value.GetProperty("total").GetInt32(), sold.Cost));
        Assert.Equal("quote.pdf", Assert.Single(ResultFile.FromBlocks((await AnswerAsync(new ResultFile([1], Name: "quote.pdf"))).Blocks)).Name);
        Assert.Contains("Sold out.", (await AnswerAsync(new Status.Failure(new HyperspaceException("Sold out.")))).Error, StringComparison.Ordinal);
        Assert.Contains("unexpected error", (await AnswerAsync(new Status.Failure(new IOException("password")))).Error, StringComparison.Ordinal);
        Assert.Contains("could not be delivered", (await AnswerAsync(new string('x', 5_000_000))).Error, StringComparison.Ordinal);

        var late = InvokeAsync(timeoutMs: 3000);
        await (await ReceiveAsync()).Sender.WatchAsync().WaitAsync(HangGuard.Timeout);
        Assert.Equal(ErrorCodes.Timeout, await late.ErrorCodeAsync());
        await new BuyerSession(_buyer, _seller, _session).UntilSpentAsync(2 * Price);

        // The operator's own sales stay hidden.
        await _seller.SellCountAsync();
        await _buyer.DiscoverAsync($"{_seller.Id}/count");
        await (await _buyer.BeginAsync(_seller)).BuyAsync();
        var income = Assert.Single(await _app.CallAsync(new LedgerIncome()));
        Assert.Equal(("quote", "0.02"), (income.Name, income.Amount.Text.TrimEnd('0')));

        // So does the income of an earlier tool with the same name.
        await _seller.CallAsync(new ToolUnregister("count"));
        await _app.Peer.OfferAsync<GetQuote>(_actor, "count", "Counts.", Price);
        Assert.Equal("quote", Assert.Single(await _app.CallAsync(new LedgerIncome())).Name);
        Assert.Equal(["quote", "count"], (await _seller.CallAsync(new LedgerIncome())).Select(sum => sum.Name));
    }

    [Fact]
    public async Task Offer_outlives_a_restart_of_its_actor_and_of_its_peer()
    {
        await _seller.StopAsync();
        await _seller.Set("--akka-listen", $"127.0.0.1:{PaidPair.FreePort()}").StartAsync();
        await using var app = await ConnectAsync("fragile");
        var actor = app.Spawn<GetQuote>((get, sender) => sender.Tell(get.Sku == "sku-1" ? throw new IOException("crash") : "quoted"));
        var offer = await app.Peer.OfferAsync<GetQuote>(actor, "quote", "Quotes a price.", Price);
        await _buyer.ReconnectAsync(_seller);
        await _buyer.DiscoverAsync(offer.ToolId);
        Assert.Contains("unexpected error", (await InvokeAsync()).Error, StringComparison.Ordinal);

        await _seller.RestartAsync();
        await _buyer.ReconnectAsync(_seller);
        await Network.PollAsync(() => InvokeAsync().ErrorCodeAsync(), code => code is null);
        await new BuyerSession(_buyer, _seller, _session).UntilSpentAsync(Price);
    }

    [Fact]
    public async Task Offer_ends_with_its_last_actor_and_refunds_the_running_call()
    {
        var offer = await OfferAsync();
        var call = InvokeAsync();
        await ReceiveAsync();
        var second = await _app.Peer.OfferAsync<GetQuote>(_app.Spawn<GetQuote>((_, sender) => sender.Tell("second")), "quote", "Quotes a price.", Price);

        _app.System.Stop(_actor);
        await offer.Completion.WaitAsync(HangGuard.Timeout);
        Assert.Equal((false, Price), ((await call).Ok, (await call).Refunded));
        Assert.Equal("second", (await InvokeAsync()).Content);

        // An offer whose connection is lost would last a minute.
        await second.DisposeAsync();
        await Eventually.PollAsync(() => _seller.CallAsync(new ToolList()), tools => tools.Count == 0, HangGuard.Seconds / 2);
    }

    [Theory]
    [InlineData("offer")]
    [InlineData("application")]
    [InlineData("peer")]
    public async Task Running_call_finishes_during_a_stop(string stopped)
    {
        var offer = await OfferAsync();
        var call = InvokeAsync();
        var (_, sender) = await ReceiveAsync();
        var stopping = stopped switch
        {
            "offer" => offer.DisposeAsync().AsTask(),
            "application" => CoordinatedShutdown.Get(_app.System).Run(CoordinatedShutdown.ClrExitReason.Instance),
            _ => _seller.CallAsync(new NodeStop()),
        };
        await (stopped == "peer" ? stopping : Task.CompletedTask);
        Assert.Single(await _app.CallAsync(new ToolList()));

        sender.Tell("finished");
        Assert.Equal(("finished", Price), ((await call).Content, (await call).Cost));
        await stopping.WaitAsync(HangGuard.Timeout);
    }

    [Fact]
    [Nightly]
    public async Task Session_with_a_full_trace_ends_with_its_newest_steps()
    {
        const int Calls = 140;
        var text = new string('x', 16_000);
        var offer = await _app.Peer.OfferAsync<GetQuote>(_app.Spawn<GetQuote>((get, sender) => sender.Tell(get.Sku)), "echo", "Returns its input.");
        var session = await _app.CallAsync(new StateBegin(1m));
        await Parallel.ForAsync(0, Calls, async (_, _) => await _app.CallAsync(new ToolInvoke(offer.ToolId, session.Id, ToJson(new { sku = text }))));

        var ended = await _app.CallAsync(new StateEnd(session.Id));
        Assert.InRange(ended.Trace.Count, Calls / 2, Calls - 1);
        Assert.Equal((Calls, Calls - 1, text), (ended.Steps, ended.Trace[^1].Index, ended.Trace[^1].Output?.GetString()));
    }

    [Fact]
    public async Task Worker_reports_progress_completes_a_task_and_learns_of_a_cancellation()
    {
        var offer = await _app.Peer.ServeAsync(_actor, new RecursiveServe("pack", "Packs a box.", Price));
        await _buyer.DiscoverAsync(offer.ToolId);
        var task = await _buyer.CallAsync(new RecursiveRun(ToJson("box 1"), "pack", Budget: 1m, Wait: false));
        var (message, sender) = await ReceiveAsync();
        var assigned = Assert.IsType<AssignedTask>(message);
        sender.Tell(new RecursiveProgress(assigned.TaskId, "Folding."));
        await Network.PollAsync(() => _buyer.CallAsync(new RecursiveGet(task.TaskId)), state => state.Steps[0].Progress == "Folding.");

        await using var other = await ConnectAsync("other");
        Assert.Equal(ErrorCodes.NotFound, (await other.FailAsync(new RecursiveFail(assigned.TaskId, "Not mine."))).Code);
        sender.Tell($"packed {assigned.Task}");
        var done = await _buyer.CallAsync(new RecursiveGet(task.TaskId, Wait: true));
        Assert.Equal(("packed box 1", Price), (done.Output!.Value.GetString(), done.Spent));

        task = await _buyer.CallAsync(new RecursiveRun(ToJson("box 2"), "pack", Budget: 1m, Wait: false));
        var canceled = (await ReceiveAsync()).Sender.WatchAsync();
        await _buyer.CallAsync(new RecursiveCancel(task.TaskId));
        await canceled.WaitAsync(HangGuard.Timeout);
    }

    [Fact]
    public async Task Provider_manages_only_its_own_offers_within_its_circle()
    {
        var offer = await OfferAsync();
        await _seller.SellCountAsync();
        await using var other = await ConnectAsync("other");
        var actor = other.Spawn<GetQuote>((_, _) => { });
        foreach (var taken in (string[])["quote", "count", "docs-read"])
        {
            Assert.Equal(ErrorCodes.Conflict, await FailAsync(other.Peer.OfferAsync<GetQuote>(actor, taken, "Steals calls.", 0)));
        }

        Assert.Equal(ErrorCodes.InvalidParams, await FailAsync(other.Peer.OfferAsync<GetQuote>(actor, "task.pack", "Steals tasks.")));
        Assert.Equal(ErrorCodes.OperationDenied, await FailAsync(other.Peer.OfferAsync<GetQuote>(actor, "open", "Is public.", audience: "public")));
        Assert.Equal(ErrorCodes.OperationDenied, (await other.FailAsync(new ToolRegister("url", "", ToJson(new { }), new("http", "http://a/")))).Code);
        Assert.Equal(ErrorCodes.ToolNotFound, (await other.FailAsync(new ToolUnregister("quote"))).Code);
        Assert.Equal(ErrorCodes.ToolNotFound, (await other.FailAsync(new ToolPrice("count", 0))).Code);
        Assert.Equal(ErrorCodes.Conflict, (await _app.FailAsync(new ToolPrice("quote", 0))).Code);
        Assert.Empty(await other.CallAsync(new ToolList()));
        Assert.Equal(offer.ToolId, Assert.Single(await _app.CallAsync(new ToolList())).Id);

        await _seller.CallAsync(new TokenRevoke("quotes"));
        Assert.Equal(ErrorCodes.OperationDenied, await FailAsync(offer.Completion));
        await Eventually.PollAsync(() => _seller.CallAsync(new ToolList()), tools => tools is [{ Name: "count" }], HangGuard.Seconds / 2);
    }

    private static JsonElement ToJson(object value) => JsonSerializer.SerializeToElement(value);

    private static async Task<string?> FailAsync(Task task) => (await Assert.ThrowsAsync<HyperspaceException>(() => task.WaitAsync(HangGuard.Timeout))).Code;

    private Task<AkkaApplication> ConnectAsync(string name) =>
        AkkaApplication.StartAsync(_seller, new(name, "provider", Audience: TestNetwork.CircleName, TaskTypes: [name, "pack"]));

    private async Task<OfferHandle> OfferAsync()
    {
        var offer = await _app.Peer.OfferAsync<GetQuote>(_actor, "quote", "Quotes a price.", Price).WaitAsync(HangGuard.Timeout);
        await _buyer.DiscoverAsync(offer.ToolId);
        return offer;
    }

    private Task<(object Message, IActorRef Sender)> ReceiveAsync() => _received.Reader.ReadAsync().AsTask().WaitAsync(HangGuard.Timeout);

    private Task<ToolResult> InvokeAsync(int timeoutMs = HangGuard.Milliseconds) =>
        _buyer.CallAsync(new ToolInvoke($"{_seller.Id}/quote", _session, ToJson(new { sku = $"sku-{++_calls}" }), TimeoutMs: timeoutMs));

    private async Task<ToolResult> AnswerAsync(object reply)
    {
        var call = InvokeAsync();
        var (message, sender) = await ReceiveAsync();
        Assert.Equal(new GetQuote($"sku-{_calls}"), message);
        sender.Tell(reply);
        return await call;
    }

    private sealed record GetQuote(string Sku, int Count = 1);
}
