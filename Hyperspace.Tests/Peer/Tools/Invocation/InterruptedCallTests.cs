using System.Diagnostics;
using System.Globalization;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Recursive.Execution;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Tools;
using Hyperspace.Contracts.Wire;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.Methods;
using Hyperspace.Tests.Interop;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;
using Hyperspace.Tests.Recursive;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Tools.Invocation;

/// <summary>Tests with two full peers that a call or step that is interrupted ends with either its result or its price.</summary>
[ThoroughClass]
public sealed class InterruptedCallTests(McpServersFixture servers) : RealTimeTest(usesTcp: true), IClassFixture<McpServersFixture>
{
    private const decimal Price = Trading.Price;
    private TestPeer _buyer = null!;
    private TestPeer _seller = null!;
    private CountingTool _tool = null!;
    private string _session = "";

    public override async Task InitializeAsync()
    {
        (_buyer, _seller, _tool) = await Network.StartTradeAsync(areStrangers: true);
        await _buyer.TrustAsync(_seller.Id);
        _session = (await _buyer.BeginAsync(_seller, 1)).Id;
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Repeat_after_a_disconnect_is_not_paid_again_but_a_deliberate_repeat_is(bool hasFinished)
    {
        var (calls, served) = (_buyer.Get<InterruptedCalls>(), _tool.Served);
        var call = new
        {
            toolId = $"{_seller.Id}/count",
            sessionId = _session,
            maxPrice = Price,
            timeoutMs = HangGuard.Milliseconds,
        };
        using var gate = _tool.Close();
        using var disconnect = new CancellationTokenSource();
        var first = _buyer.Api.CallAsync("tool.invoke", JsonSerializer.SerializeToNode(call)!.AsObject(), disconnect.Token);
        await gate.Reached;
        await disconnect.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => first);
        await Eventually.TrueAsync(() => calls.Count == 1);
        if (hasFinished)
        {
            gate.Open();
            await WaitForSpentAsync(Price);
        }

        var repeat = _buyer.CallAsync("tool.invoke", call);
        await Eventually.TrueAsync(() => calls.Count == 0);
        gate.Open();
        Assert.Equal($"served {served + 1}", (string)(await repeat)["content"]!);
        Assert.Equal($"served {served + 2}", (string)(await _buyer.CallAsync("tool.invoke", call))["content"]!);
        await WaitForSpentAsync(2 * Price);
    }

    [Theory]
    [InlineData("count", null)]
    [InlineData("count", "key")]
    [InlineData("free", "key")]
    [InlineData("own", "key")]
    public async Task Call_that_is_not_repeated_is_canceled_and_costs_nothing(string name, string? key)
    {
        var tool = await (name == "own" ? _buyer : _seller).OfferAsync(_tool.Url, name, name == "count" ? Price : 0);
        var time = new FakeTimeProvider();
        var calls = ActivatorUtilities.CreateInstance<InterruptedCalls>(_buyer.Process.Services, time);
        var invoke = new ToolCommands.Invoke(new(tool), "{}", new(_session), TimeSpan.FromMinutes(10))
        {
            IdempotencyKey = key,
            MaxPrice = new ToolPrice(Amount.MicroUsdc(1000)),
        };
        using var gate = _tool.Close();
        using var disconnect = new CancellationTokenSource();
        var call = calls.InvokeAsync(invoke, onProgress: null, disconnect.Token);
        await gate.Reached;
        await disconnect.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => call);

        time.Advance(ToolCommands.RetryWindow);
        await Eventually.PollAsync(GetSessionAsync, session => session["trace"]!.ToJsonString().Contains("The tool was stopped", StringComparison.Ordinal));
        await WaitForSpentAsync(0);
    }

    [ThoroughFact]
    public async Task Buyer_that_is_suspended_past_the_deadline_gets_the_answer_that_it_paid_for()
    {
        const int DeadlineMs = 20_000;
        await _buyer.StopAsync();
        await _buyer.StartProcessAsync();
        await _buyer.ConnectAsync(_seller);
        var sleeper = _buyer.Child!;
        var answer = new TaskCompletionSource<JsonNode?>(TaskCreationOptions.RunContinuationsAsynchronously);
        await using var agent = await TaskAgent.ServeAsync(
            _seller,
            "nap",
            (self, _) => self.Tasks.Count == 1 ? Task.FromResult<JsonNode?>("first") : answer.Task,
            (double)Price
        );

        // The first task finds the worker and opens the channel, so that the second starts well before its deadline.
        await RunAsync(HangGuard.Milliseconds);
        var run = RunAsync(DeadlineMs);
        await Eventually.TrueAsync(() => agent.Tasks.Count == 2);
        await SignalAsync("-STOP", sleeper);
        try
        {
            // The deadline must pass on the clock of the suspended process, which no test can advance.
            answer.SetResult("paid");
            await Task.Delay(DeadlineMs);
        }
        finally
        {
            await SignalAsync("-CONT", sleeper);
        }

        var task = (await run)!;
        Assert.Equal(("paid", Price, 2), ((string?)task["output"], (decimal)task["spent"]!, agent.Tasks.Count));
        Assert.Equal(2 * Price, await GetEarnedAsync());

        Task<JsonNode?> RunAsync(int timeoutMs) =>
            sleeper.Api.CallAsync(
                "recursive.run",
                new JsonObject
                {
                    ["task"] = "x",
                    ["taskType"] = "nap",
                    ["budget"] = Price,
                    ["timeoutMs"] = timeoutMs,
                }
            );
    }

    [ThoroughFact]
    public async Task Provider_without_refunds_finishes_a_call_that_is_not_repeated_in_time()
    {
        var provider = await Network.StartAsync("provider", options => options with { RefundsFailedCalls = false });
        var tool = await provider.SellCountAsync();
        await using var payer = await HostilePeer.StartAsync();
        await payer.DialAsync(provider.Address);
        var (terms, _) = await payer.OpenAsync(provider.PeerId, provider.GetTerms());
        var request = new ToolInvocation
        {
            RequestId = "r",
            Tool = "count",
            Params = "{}",
        };
        using var gate = tool.Close();
        var call = payer.InvokeAsync(provider.PeerId, new ToolInvocation(request) { Voucher = payer.Sign(terms, HostilePeer.Price) });
        await gate.Reached;

        // Without a voucher, the provider applies the cancellation and responds without waiting for the run.
        await payer.InvokeAsync(provider.PeerId, new ToolInvocation(request) { Cancel = true, KeepIfCharged = true });
        gate.Open();
        Assert.True((await call)[^1].Outcome.Ok);
    }

    [Fact]
    public async Task Spent_includes_a_running_step_and_follows_a_refund_that_is_claimed_after_the_step_was_charged()
    {
        var answer = new TaskCompletionSource<JsonNode?>(TaskCreationOptions.RunContinuationsAsynchronously);
        await using var agent = await TaskAgent.ServeAsync(_seller, "slow", (_, _) => answer.Task, (double)Price);
        var plan = JsonNode.Parse(
            """{"steps":[{"id":"outer","plan":{"steps":[{"id":"a","taskType":"slow"},{"id":"ok","approval":"Use it?","after":["a"]}]}}]}"""
        );
        var task = await _buyer.CallAsync(
            "recursive.run",
            new
            {
                task = "x",
                sessionId = _session,
                wait = false,
                plan,
            }
        );
        var taskId = (string)task["taskId"]!;
        await Eventually.PollAsync(() => _buyer.CallAsync("recursive.get", new { taskId }), view => (decimal)view["spent"]! == Price);

        answer.SetResult("done");
        Assert.Equal(Price, (decimal)(await _buyer.CallAsync("recursive.get", new { taskId, wait = true }))["spent"]!);
        var session = TaskCommands.GetAccount(TaskValidation.GetSubtaskId(new(taskId), "outer", 1), new(_session));
        await _buyer.Get<PeerActors>().AskAsync<ActorKeys.Sessions, PayerChannelView>(new SessionCommands.Abandon(session, "a.1"));
        await _buyer.CallAsync("recursive.cancel", new { taskId });
        await WaitForSpentAsync(0, task);
    }

    [SkippableFact]
    public async Task Canceled_plan_cancels_the_call_in_the_MCP_server_of_another_peer_and_is_refunded()
    {
        var spec = servers.Node("modern-server.mjs", "stdio", "serve");
        var tools = new[] { "hang", "hanging", "cancelled" };
        await _seller.CallAsync(
            "bridge.registerMCPServer",
            new
            {
                url = spec.Url,
                args = spec.Args,
                noSandbox = true,
                price = Price,
                tools,
                audience = "public",
            }
        );
        var plan = new
        {
            steps = new[]
            {
                new
                {
                    id = "a",
                    tool = $"{_seller.Id}/modern.hang",
                    input = new { },
                },
            },
        };
        var task = await _buyer.CallAsync(
            "recursive.run",
            new
            {
                task = "x",
                sessionId = _session,
                wait = false,
                plan,
            }
        );
        var polls = 0;
        await Eventually.TrueAsync(() => IsCountedAsync("hanging"));
        await _buyer.CallAsync("recursive.cancel", new { taskId = (string)task["taskId"]! });
        await Eventually.TrueAsync(() => IsCountedAsync("cancelled"));
        await WaitForSpentAsync(0, task, inOtherSessions: polls * Price);

        // Each poll has its own session, because a session refuses repeated calls.
        async Task<bool> IsCountedAsync(string counter)
        {
            polls++;
            var sessionId = (string)(await _buyer.CallAsync("state.begin", new { budget = new { max = 1 } }))["id"]!;
            var result = await _buyer.CallAsync(
                "tool.invoke",
                new
                {
                    toolId = $"{_seller.Id}/modern.{counter}",
                    sessionId,
                    maxPrice = Price,
                }
            );
            return (string)result["content"]! == "1";
        }
    }

    private Task<JsonNode> GetSessionAsync() => _buyer.CallAsync("state.get", new { sessionId = _session });

    private async Task<decimal> GetEarnedAsync() => (await _seller.SumChannelsAsync()).Spent;

    /// <summary>Waits until the buyer's session and ledger, the seller's channel and the task agree on the amount.</summary>
    private async Task WaitForSpentAsync(decimal amount, JsonNode? task = null, decimal inOtherSessions = 0)
    {
        await Eventually.PollAsync(GetSessionAsync, session =>
            ((decimal)session["budget"]!["spent"]!, (decimal)session["budget"]!["reserved"]!) == (amount, 0)
        );
        await Eventually.PollAsync(GetEarnedAsync, earned => earned == inOtherSessions + amount);
        await Eventually.PollAsync(() => _buyer.GetBalanceAsync("peer:"), balance => -balance == inOtherSessions + amount);
        if (task is not null)
        {
            await Eventually.PollAsync(
                () => _buyer.CallAsync("recursive.get", new { taskId = (string)task["taskId"]! }),
                view => (decimal)view["spent"]! == amount
            );
        }
    }

    private static async Task SignalAsync(string signal, ChildPeer peer)
    {
        using var kill = Process.Start("sh", ["-c", $"kill {signal} {peer.ProcessId.ToString(CultureInfo.InvariantCulture)}"]);
        await kill.WaitForExitAsync();
        Assert.Equal(0, kill.ExitCode);
    }
}
