using System.Text.Json.Nodes;
using Hyperspace.Client.Api;
using Hyperspace.Host.Common;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Hosting;

namespace Hyperspace.Tests.Tools.Invocation;

/// <summary>Tests calls, streams and steps of an HTTP tool whose server returns status 429.</summary>
public sealed class BusyServerTests : VirtualTimeTest
{
    private const decimal Price = 0.001m;
    private const int HourSeconds = 3600;

    private TestPeer _caller = null!;
    private TestPeer _seller = null!;
    private ServerLimit _limit = null!;
    private Uri _url = null!;
    private string _tool = "";
    private string _session = "";
    private TimeSpan _workTime;
    private long _started;
    private int _runs;

    public enum Seller
    {
        Self,
        Member,
        Stranger,
    }

    private double Seconds => Network.Time.GetElapsedTime(_started).TotalSeconds;

    [Theory]
    [InlineData(Seller.Self, 20, 0)]
    [InlineData(Seller.Stranger, 20, 0)]
    [InlineData(Seller.Self, 200, 0)]
    [InlineData(Seller.Self, 200, 10)]
    [InlineData(Seller.Member, 200, 0)]
    public async Task Batch_runs_at_the_servers_rate_and_pays_each_call_once(Seller seller, int calls, int workSeconds)
    {
        await StartAsync(seller);
        (_limit.PerWindow, _workTime) = (3, TimeSpan.FromSeconds(workSeconds));

        var results = await Task.WhenAll(Enumerable.Range(0, calls).Select(number => InvokeAsync(number)));

        Assert.All(results, result => Assert.True(result.Ok, result.Error));
        Assert.Equal(calls, _runs);
        Assert.InRange(_limit.Refused, 1, calls * 1.5);
        Assert.InRange(Seconds, (calls / 3) - 1, (calls * 0.6) + workSeconds);
        await AssertPaidAsync(seller == Seller.Self ? 0 : calls * Price);
    }

    [Fact]
    public async Task Steady_arrivals_do_not_overtake_a_waiting_call()
    {
        await StartAsync(Seller.Self);
        _limit.PerWindow = 3;
        var first = Task.WhenAll(Enumerable.Range(0, 12).Select(number => InvokeAsync(number)));
        var later = new List<Task<ToolResult>>();

        while (!first.IsCompleted && later.Count < 100)
        {
            later.Add(InvokeAsync(100 + later.Count));
            await Network.PassAsync(TimeSpan.FromMilliseconds(100));
        }

        Assert.InRange(Seconds, 3, 5);
        Assert.All(await Task.WhenAll(later), result => Assert.True(result.Ok, result.Error));
    }

    [Theory]
    [InlineData("seconds", 1, 22)]
    [InlineData("date", 1, 23)]
    [InlineData(null, 6, 30)]
    [InlineData("0", 6, 30)]
    [InlineData("soon", 6, 30)]
    public async Task Call_waits_for_any_form_of_Retry_After(string? form, int maxRefused, int maxSeconds)
    {
        await StartAsync(Seller.Self);
        _limit.CloseFor(20);
        _limit.RetryAfter = form switch
        {
            "seconds" => "20",
            "date" => $"{_limit.ClosedUntil:R}",
            _ => form,
        };

        Assert.True((await InvokeAsync()).Ok);

        Assert.InRange(_limit.Refused, 1, maxRefused);
        Assert.InRange(Seconds, 20, maxSeconds);
    }

    [Theory]
    [InlineData(Seller.Self, true)]
    [InlineData(Seller.Stranger, true)]
    [InlineData(Seller.Stranger, false)]
    public async Task Wait_beyond_the_deadline_fails_at_once_and_counts_against_nobody(Seller seller, bool refunds)
    {
        await StartAsync(seller, refunds);
        var reputation = await _caller.CallAsync(new ReputationGet(_seller.Id));
        _limit.CloseFor(HourSeconds);

        for (var number = 0; number < 25; number++)
        {
            var error = await Assert.ThrowsAsync<CommandException>(() => InvokeAsync(number, key: $"key-{number}"));
            Assert.Equal("BACKEND_LIMITED", error.Code);
            Assert.Contains("Nothing was run or paid. Retry in 3600 s", error.Message, StringComparison.Ordinal);
        }

        await AssertPaidAsync(0);
        Assert.Equal(reputation, await _caller.CallAsync(new ReputationGet(_seller.Id)));

        // No breaker has opened, and the key is free.
        _limit.ClosedUntil = default;
        Assert.True((await InvokeAsync(0, key: "key-0")).Ok);
        Assert.InRange(Seconds, 0, 5);
    }

    [Theory]
    [InlineData(Seller.Self)]
    [InlineData(Seller.Stranger)]
    public async Task Empty_account_does_not_wait(Seller seller)
    {
        await StartAsync(seller, refunds: false);
        (_limit.PerWindow, _limit.Body) = (0, ServerLimit.EmptyAccount);

        var error = await Assert.ThrowsAsync<CommandException>(() => InvokeAsync());

        Assert.Equal(("BACKEND_LIMITED", 1), (error.Code, _limit.Refused));
        Assert.Contains("account is empty", error.Message, StringComparison.Ordinal);
        Assert.InRange(Seconds, 0, 1);
        await AssertPaidAsync(0);
    }

    [Theory]
    [InlineData(Seller.Self)]
    [InlineData(Seller.Stranger)]
    public async Task Calls_whose_turn_does_not_come_fail_unpaid_and_never_run(Seller seller)
    {
        await StartAsync(seller, refunds: false);
        _limit.PerWindow = 1;

        var codes = await Task.WhenAll(Enumerable.Range(0, 20).Select(number => InvokeAsync(number, timeoutMs: 5000).ErrorCodeAsync()));
        await Network.PassAsync(TimeSpan.FromMinutes(1));

        Assert.InRange(_runs, 4, 5);
        Assert.Equal((_runs, 20 - _runs), (codes.Count(code => code is null), codes.Count(code => code == "BACKEND_LIMITED")));
        await AssertPaidAsync(seller == Seller.Self ? 0 : _runs * Price);
    }

    [Theory]
    [InlineData(Seller.Self)]
    [InlineData(Seller.Stranger)]
    public async Task Canceled_call_stops_waiting_and_is_refunded(Seller seller)
    {
        await StartAsync(seller, refunds: false);
        _limit.CloseFor(30);
        var call = InvokeAsync(key: "key").ErrorCodeAsync();
        await Network.UntilAsync(() => _limit.Refused == 1);

        await _caller.CallAsync(new ToolCancel(_session, "key"));

        Assert.Equal("TIMEOUT", await call);
        await Network.PassAsync(TimeSpan.FromMinutes(1));
        Assert.Equal(0, _runs);
        await AssertPaidAsync(0);
    }

    [Fact]
    public async Task Limit_of_one_tool_does_not_hold_up_another_on_its_server()
    {
        await StartAsync(Seller.Self);
        _limit.CloseFor(300);
        var waiting = InvokeAsync();
        await Network.UntilAsync(() => _limit.Refused == 1);
        _limit.ClosedUntil = default;

        Assert.True((await _caller.CallAsync(new ToolInvoke(await _seller.OfferAsync(_url, "other", 0), _session))).Ok);

        Assert.InRange(Seconds, 0, 5);
        Assert.True((await waiting).Ok);
    }

    [Theory]
    [InlineData(Seller.Self)]
    [InlineData(Seller.Stranger)]
    public async Task Stream_waits_within_its_deadline_and_fails_at_once_beyond_it(Seller seller)
    {
        await StartAsync(seller);
        var tool = await _seller.OfferAsync(_url, "tell", Price, perTokens: 1);
        await _caller.DiscoverAsync(tool);
        var stream = new ToolStream(tool, _session, MaxCost: 0.1m);

        _limit.CloseFor(HourSeconds);
        Assert.Equal("BACKEND_LIMITED", (await Assert.ThrowsAsync<CommandException>(() => _caller.CallAsync(stream))).Code);
        await AssertPaidAsync(0);

        _limit.CloseFor(7);
        var result = await _caller.CallAsync(stream);
        Assert.Equal((true, 1, 2), (result.Ok, result.Tokens, _limit.Refused));
        await AssertPaidAsync(seller == Seller.Self ? 0 : Price);
    }

    [Theory]
    [InlineData(Seller.Self, 30)]
    [InlineData(Seller.Stranger, 30)]
    [InlineData(Seller.Self, 1500)]
    [InlineData(Seller.Stranger, 1500)]
    public async Task Step_with_one_try_waits_within_its_timeout(Seller seller, int seconds)
    {
        await StartAsync(seller);
        _limit.CloseFor(seconds);

        Assert.Equal("done", await RunStepAsync(stepTimeoutMs: HourSeconds * 1000, passSeconds: seconds));

        Assert.Equal((1, 1), (_runs, _limit.Refused));
        await AssertPaidAsync(seller == Seller.Self ? 0 : Price);
    }

    [Theory]
    [InlineData(Seller.Self)]
    [InlineData(Seller.Stranger)]
    public async Task Step_fails_at_once_if_the_wait_exceeds_its_timeout(Seller seller)
    {
        await StartAsync(seller);
        _limit.CloseFor(HourSeconds);

        var error = await RunStepAsync(stepTimeoutMs: null, passSeconds: 0);

        Assert.Contains("Nothing was run or paid. Retry in 3600 s", error, StringComparison.Ordinal);
        Assert.Equal(1, _limit.Refused);
        Assert.InRange(Seconds, 0, 5);
        await AssertPaidAsync(0);
    }

    [Theory]
    [InlineData(Seller.Self)]
    [InlineData(Seller.Member)]
    public async Task Plan_outlasts_ten_minutes_while_the_server_runs_its_steps(Seller seller)
    {
        await StartAsync(seller);
        (_limit.PerWindow, _limit.WindowSeconds, _limit.RetryAfter) = (1, 60, "60");
        var steps = Enumerable.Range(0, 25).Select(number => new TaskStep($"s{number}", Tool: _tool, Input: new { number }, Tries: 1));
        var taskId = (await _caller.CallAsync(new RecursiveRun("Work.", Plan: new([.. steps]), SessionId: _session, Wait: false))).TaskId;

        await Network.PassAsync(TimeSpan.FromMinutes(28));

        var task = await _caller.CallAsync("recursive.get", new { taskId });
        Assert.Equal(("completed", "", 25), ($"{task["status"]}", $"{task["error"]}", _runs));
        await AssertPaidAsync(seller == Seller.Self ? 0 : 25 * Price);
    }

    [Fact]
    public async Task Step_fails_if_its_server_runs_nothing_for_ten_minutes()
    {
        await StartAsync(Seller.Self);
        (_limit.PerWindow, _limit.RetryAfter) = (0, null);

        Assert.Contains("BACKEND_LIMITED", await RunStepAsync(stepTimeoutMs: null, passSeconds: 600), StringComparison.Ordinal);

        Assert.InRange(_limit.Refused, 50, 70);
    }

    [Fact]
    public async Task Lines_of_one_server_take_turns()
    {
        await StartAsync(Seller.Self);
        var other = await _seller.OfferAsync(_url, "other", 0);
        _limit.PerWindow = 3;
        var large = Task.WhenAll(Enumerable.Range(0, 120).Select(number => InvokeAsync(number)));
        await Network.PassAsync(TimeSpan.FromMilliseconds(200));

        await Task.WhenAll(Enumerable.Range(0, 9).Select(number => _caller.CallAsync(new ToolInvoke(other, _session, new { number }))));

        Assert.InRange(Seconds, 3, 20);
        Assert.All(await large, result => Assert.True(result.Ok, result.Error));
    }

    [Theory]
    [InlineData(Seller.Self, 3, false)]
    [InlineData(Seller.Self, 3, true)]
    [InlineData(Seller.Stranger, 3, false)]
    [InlineData(Seller.Self, 700, false)]
    [InlineData(Seller.Stranger, 700, false)]
    public async Task Waiting_step_does_not_delay_a_stop_and_continues_after_the_restart(Seller seller, int waitedSeconds, bool isNested)
    {
        await StartAsync(seller, refunds: false);
        _limit.CloseFor(waitedSeconds + 120);
        var step = new TaskStep("work", Tool: _tool, Input: new { }, Tries: 1, TimeoutMs: HourSeconds * 1000);
        step = isNested ? new TaskStep("outer", Plan: new { steps = new[] { step } }, Tries: 1) : step;
        var taskId = (await _caller.CallAsync(new RecursiveRun("Work.", Plan: new([step]), SessionId: _session, Wait: false))).TaskId;
        await Network.PassAsync(TimeSpan.FromSeconds(waitedSeconds));

        await StopSellerAsync();
        Assert.InRange(_limit.Refused, 1, 3);
        await RestartSellerAsync();

        var task = await _caller.CallAsync(new RecursiveGet(taskId, Wait: true));
        Assert.Equal((null, 1), (task.Error, _runs));
        await AssertPaidAsync(seller == Seller.Self ? 0 : Price);
    }

    [Fact]
    public async Task Waiting_local_call_fails_at_a_stop_and_frees_its_key()
    {
        await StartAsync(Seller.Self);
        _limit.CloseFor(120);
        var call = InvokeAsync(key: "key").ErrorCodeAsync();
        await Network.UntilAsync(() => _limit.Refused == 1);

        await StopSellerAsync();
        Assert.Equal(("PEER_UNREACHABLE", 1), (await call, _limit.Refused));
        await RestartSellerAsync();

        Assert.True((await InvokeAsync(key: "key")).Ok);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Waiting_bought_call_continues_after_its_seller_restarts(bool streams)
    {
        await StartAsync(Seller.Stranger, refunds: false);
        var tool = await _seller.OfferAsync(_url, "tell", Price, perTokens: 1);
        await _caller.DiscoverAsync(tool);
        _limit.CloseFor(120);
        var call = CallAsync();
        await Network.UntilAsync(() => _limit.Refused == 1);

        await StopSellerAsync();
        await RestartSellerAsync();

        Assert.Equal((null, 1), (await call, _runs));
        await AssertPaidAsync(Price);

        async Task<string?> CallAsync() =>
            streams ? (await _caller.CallAsync(new ToolStream(tool, _session, MaxCost: 0.1m))).Error : (await InvokeAsync()).Error;
    }

    [Fact]
    public async Task Call_that_runs_after_its_wait_finishes_during_a_stop()
    {
        await StartAsync(Seller.Stranger);
        _limit.CloseFor(2);
        _workTime = TimeSpan.FromSeconds(3);
        var call = InvokeAsync();
        await Network.UntilAsync(() => _runs == 1);

        await StopSellerAsync();

        Assert.True((await call).Ok);
    }

    [Fact]
    public async Task Call_that_a_crash_interrupted_is_not_reported_as_served()
    {
        await StartAsync(Seller.Self);
        _limit.CloseFor(120);
        var call = Record.ExceptionAsync(() => InvokeAsync(key: "key"));
        await Network.UntilAsync(() => _limit.Refused == 1);

        await _seller.KillAsync();
        await _seller.StartAsync();

        Assert.NotNull(await call);
        var error = await Assert.ThrowsAsync<CommandException>(() => InvokeAsync(key: "key"));
        Assert.Contains("it is unknown whether the tool ran", error.Message, StringComparison.Ordinal);
    }

    private async Task StopSellerAsync()
    {
        var stopping = _seller.Get<IHostApplicationLifetime>().ApplicationStopping;
        await _seller.CallAsync(new NodeStop());
        await Network.UntilAsync(() => stopping.IsCancellationRequested, TimeSpan.FromSeconds(5));
    }

    private async Task RestartSellerAsync()
    {
        await _seller.StopAsync();
        _limit.ClosedUntil = default;
        await _seller.StartAsync();
    }

    private async Task StartAsync(Seller seller, bool refunds = true)
    {
        _seller = await Network.StartNeighborAsync("seller", options => options with { RefundsFailedCalls = refunds });
        _caller = seller == Seller.Self ? _seller : await Network.StartNeighborAsync("caller");
        if (seller == Seller.Member)
        {
            await Network.CreateCircleAsync([_seller, _caller]);
        }

        _limit = new(Network.Time);
        var site = await Network.StartSiteAsync(app =>
        {
            _limit.Protect(app);
            app.MapPost("/", WorkAsync);
        });
        _url = new(site.Urls.First());
        _tool = await _seller.OfferAsync(_url, "work", Price);
        await _caller.DiscoverAsync(_tool);
        _session = (await _caller.CallAsync(new StateBegin(1))).Id;
        _started = Network.Time.GetTimestamp();

        async Task<IResult> WorkAsync()
        {
            Interlocked.Increment(ref _runs);
            await Task.Delay(_workTime, Network.Time);
            return Results.Text("done");
        }
    }

    private Task<ToolResult> InvokeAsync(int number = 0, string? key = null, int? timeoutMs = null) =>
        _caller.CallAsync(new ToolInvoke(_tool, _session, new { number }, IdempotencyKey: key, TimeoutMs: timeoutMs));

    private async Task<string> RunStepAsync(int? stepTimeoutMs, int passSeconds)
    {
        var step = new TaskStep("work", Tool: _tool, Input: new { }, Tries: 1, TimeoutMs: stepTimeoutMs);
        var taskId = (await _caller.CallAsync(new RecursiveRun("Work.", Plan: new([step]), SessionId: _session, Wait: false))).TaskId;
        await Network.PassAsync(TimeSpan.FromSeconds(passSeconds));
        var ended = await Network.PollAsync(() => _caller.CallAsync("recursive.get", new { taskId }), task => GetOutcome(task) is not null);
        return $"{GetOutcome(ended)}";

        static JsonNode? GetOutcome(JsonNode task) => task["error"] ?? task["output"];
    }

    private async Task AssertPaidAsync(decimal amount)
    {
        await Network.PollAsync(() => _caller.CallAsync(new StateGet(_session)), session => (session.Budget.Spent, session.Budget.Reserved) == (amount, 0));
        Assert.Equal(amount, (await _seller.SumChannelsAsync()).Spent);
    }
}
