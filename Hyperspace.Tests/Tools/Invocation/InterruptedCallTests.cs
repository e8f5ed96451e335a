using System.Diagnostics;
using System.Globalization;
using System.Net.Http.Json;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Tasks.Common;
using Hyperspace.Actors.Tasks.Execution;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tools;
using Hyperspace.Contracts.Wire;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.Methods;
using Hyperspace.Host.Cli.Demo;
using Hyperspace.Tests.Host;
using Hyperspace.Tests.Interop;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Tasks;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Tools.Invocation;

/// <summary>Tests with two full peers that a call or step that is interrupted ends with either its result or its price.</summary>
public sealed class InterruptedCallTests(PeerProcessFixture buyer, PaidPeerFixture seller, McpServersFixture servers)
    : IClassFixture<PeerProcessFixture>,
        IClassFixture<PaidPeerFixture>,
        IClassFixture<McpServersFixture>,
        IAsyncLifetime
{
    private const decimal Price = 0.001m;
    private string _session = "";
    private decimal _earned;
    private decimal _paid;

    public async Task InitializeAsync()
    {
        await CallAsync(buyer, "node.connect", new { multiaddr = seller.Peer.Address.ToString() });
        await CallAsync(buyer, "trust.set", new { peerId = seller.Peer.PeerId });
        _session = (string)(await CallAsync(buyer, "state.begin", new { budget = new { max = 1 } }))["id"]!;
        (_earned, _paid) = (await GetEarnedAsync(), await GetPaidAsync());
    }

    public Task DisposeAsync() => Task.CompletedTask;

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Repeat_after_a_disconnect_is_not_paid_again_but_a_deliberate_repeat_is(bool hasFinished)
    {
        var (calls, served) = (buyer.Services.GetRequiredService<InterruptedCalls>(), seller.Tool.Served);
        var call = new
        {
            toolId = $"{seller.PeerId}/count",
            sessionId = _session,
            maxPrice = Price,
            timeoutMs = HangGuard.Milliseconds,
        };
        using var gate = seller.Tool.Close();
        using var disconnect = new CancellationTokenSource();
        var first = buyer.Http.PostAsJsonAsync(
            "rpc",
            new
            {
                jsonrpc = "2.0",
                id = 1,
                method = "tool.invoke",
                @params = call,
            },
            disconnect.Token
        );
        await gate.Reached;
        await disconnect.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => first);
        await Eventually.TrueAsync(() => calls.Count == 1);
        if (hasFinished)
        {
            gate.Open();
            await WaitForSpentAsync(Price);
        }

        var repeat = CallAsync(buyer, "tool.invoke", call);
        await Eventually.TrueAsync(() => calls.Count == 0);
        gate.Open();
        Assert.Equal($"served {served + 1}", (string)(await repeat)["content"]!);
        Assert.Equal($"served {served + 2}", (string)(await CallAsync(buyer, "tool.invoke", call))["content"]!);
        await WaitForSpentAsync(2 * Price);
    }

    [Theory]
    [InlineData("count", null)]
    [InlineData("count", "key")]
    [InlineData("free", "key")]
    [InlineData("own", "key")]
    public async Task Call_that_is_not_repeated_is_canceled_and_costs_nothing(string name, string? key)
    {
        var provider = new { type = "http", url = seller.Tool.Url };
        var tool = name switch
        {
            "own" => (string)
                (
                    await CallAsync(
                        buyer,
                        "tool.register",
                        new
                        {
                            name,
                            description = "Counts.",
                            inputSchema = new { type = "object" },
                            provider,
                            audience = "public",
                        }
                    )
                )["toolId"]!,
            _ => await seller.RegisterAsync(name, name == "free" ? 0 : Price),
        };
        var time = new FakeTimeProvider();
        var calls = ActivatorUtilities.CreateInstance<InterruptedCalls>(buyer.Services, time);
        var invoke = new ToolCommands.Invoke(new(tool), "{}", new(_session), TimeSpan.FromMinutes(10))
        {
            IdempotencyKey = key,
            MaxPrice = new ToolPrice(Amount.MicroUsdc(1000)),
        };
        using var gate = seller.Tool.Close();
        using var disconnect = new CancellationTokenSource();
        var call = calls.InvokeAsync(invoke, onProgress: null, disconnect.Token);
        await gate.Reached;
        await disconnect.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => call);

        time.Advance(ToolCommands.RetryWindow);
        await Eventually.PollAsync(GetSessionAsync, session => session["trace"]!.ToJsonString().Contains("The tool was stopped", StringComparison.Ordinal));
        await WaitForSpentAsync(0);
    }

    [Fact]
    public async Task Hung_step_is_refunded_so_that_a_budget_of_one_price_pays_for_the_next_attempt()
    {
        var attempts = 0;
        await using var agent = await TaskAgent.ServeAsync(
            seller.Peer.Api,
            seller.Peer.Token,
            "hangs-once",
            (_, _) => Task.FromResult<JsonNode?>(Interlocked.Increment(ref attempts) == 1 ? null : (JsonNode)"done"),
            (double)Price
        );
        var plan = new
        {
            steps = new[]
            {
                new
                {
                    id = "a",
                    taskType = "hangs-once",
                    timeoutMs = CountingTool.ShortDeadlineMs,
                },
            },
        };
        var task = await CallAsync(
            buyer,
            "recursive.run",
            new
            {
                task = "x",
                sessionId = _session,
                budget = Price,
                plan,
            }
        );
        Assert.Equal(("done", Price), ((string?)task["output"], (decimal)task["spent"]!));
        Assert.NotEmpty(agent.Cancelled);
        await WaitForSpentAsync(Price);
    }

    [ThoroughFact]
    public async Task Idle_worker_takes_over_from_a_hung_worker_that_is_not_paid()
    {
        await using var hung = await TaskAgent.ServeAsync(
            seller.Peer.Api,
            seller.Peer.Token,
            "shared",
            (_, _) => Task.FromResult<JsonNode?>(null),
            (double)Price
        );
        var plan = new
        {
            steps = new[]
            {
                new
                {
                    id = "a",
                    taskType = "shared",
                    timeoutMs = CountingTool.ShortDeadlineMs,
                },
            },
        };
        var run = CallAsync(
            buyer,
            "recursive.run",
            new
            {
                task = "x",
                sessionId = _session,
                plan,
            }
        );
        await Eventually.TrueAsync(() => !hung.Tasks.IsEmpty);
        await using var idle = await TaskAgent.ServeAsync(buyer.Api, buyer.Token, "shared", (_, _) => Task.FromResult<JsonNode?>("idle"));
        var task = await run;
        Assert.Equal("idle", (string?)task["output"]);
        await Eventually.TrueAsync(() => !hung.Cancelled.IsEmpty);
        await WaitForSpentAsync(0, task);
    }

    [ThoroughFact]
    public async Task Buyer_that_is_suspended_past_the_deadline_gets_the_answer_that_it_paid_for()
    {
        var directory = Directory.CreateTempSubdirectory("hyperspace-suspended-");
        try
        {
            await using var sleeper = await ChildPeer.StartAsync(new ChildPeerOptions("sleeper", directory.FullName), CancellationToken.None);
            await sleeper.Api.CallAsync("node.connect", new JsonObject { ["multiaddr"] = seller.Peer.Address.ToString() });
            await sleeper.Api.CallAsync("trust.set", new JsonObject { ["peerId"] = seller.Peer.PeerId });
            var answer = new TaskCompletionSource<JsonNode?>(TaskCreationOptions.RunContinuationsAsynchronously);
            await using var agent = await TaskAgent.ServeAsync(
                seller.Peer.Api,
                seller.Peer.Token,
                "nap",
                (self, _) => self.Tasks.Count == 1 ? Task.FromResult<JsonNode?>("first") : answer.Task,
                (double)Price
            );

            // The first task finds the worker and opens the channel, so that the second starts well before its deadline.
            await RunAsync(HangGuard.Milliseconds);
            var run = RunAsync(CountingTool.ShortDeadlineMs);
            await Eventually.TrueAsync(() => agent.Tasks.Count == 2);
            await SignalAsync("-STOP", sleeper);
            try
            {
                // The deadline must pass on the clock of the suspended process, which no test can advance.
                answer.SetResult("paid");
                await Task.Delay(CountingTool.ShortDeadlineMs);
            }
            finally
            {
                await SignalAsync("-CONT", sleeper);
            }

            var task = (await run)!;
            Assert.Equal(("paid", Price, 2), ((string?)task["output"], (decimal)task["spent"]!, agent.Tasks.Count));
            Assert.Equal(_earned + (2 * Price), await GetEarnedAsync());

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
        finally
        {
            directory.Delete(recursive: true);
        }
    }

    [ThoroughFact]
    public async Task Provider_without_refunds_finishes_a_call_that_is_not_repeated_in_time()
    {
        var provider = new PaidPeerFixture { Peer = new() { Configure = options => options with { RefundsFailedCalls = false } } };
        await provider.InitializeAsync();
        try
        {
            await using var payer = await HostilePeer.StartAsync();
            await payer.DialAsync(provider.Peer.Address.ToString());
            var (terms, _) = await payer.OpenAsync(provider.PeerId, provider.Terms);
            var request = new ToolInvocation
            {
                RequestId = "r",
                Tool = "count",
                Params = "{}",
            };
            using var gate = provider.Tool.Close();
            var call = payer.InvokeAsync(provider.PeerId, new ToolInvocation(request) { Voucher = payer.Sign(terms, HostilePeer.Price) });
            await gate.Reached;

            // Without a voucher, the provider applies the cancellation and responds without waiting for the run.
            await payer.InvokeAsync(provider.PeerId, new ToolInvocation(request) { Cancel = true, KeepIfCharged = true });
            gate.Open();
            Assert.True((await call)[^1].Outcome.Ok);
        }
        finally
        {
            await provider.DisposeAsync();
        }
    }

    [Fact]
    public async Task Spent_includes_a_running_step_and_follows_a_refund_that_is_claimed_after_the_step_was_charged()
    {
        var answer = new TaskCompletionSource<JsonNode?>(TaskCreationOptions.RunContinuationsAsynchronously);
        await using var agent = await TaskAgent.ServeAsync(seller.Peer.Api, seller.Peer.Token, "slow", (_, _) => answer.Task, (double)Price);
        var plan = JsonNode.Parse(
            """{"steps":[{"id":"outer","plan":{"steps":[{"id":"a","taskType":"slow"},{"id":"ok","approval":"Use it?","after":["a"]}]}}]}"""
        );
        var task = await CallAsync(
            buyer,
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
        await Eventually.PollAsync(() => CallAsync(buyer, "recursive.get", new { taskId }), view => (decimal)view["spent"]! == Price);

        answer.SetResult("done");
        Assert.Equal(Price, (decimal)(await CallAsync(buyer, "recursive.get", new { taskId, wait = true }))["spent"]!);
        var session = TaskServices.GetSessionId(TaskValidation.GetSubtaskId(new(taskId), "outer", 1));
        await buyer.Services.GetRequiredService<PeerActors>().AskAsync<ActorKeys.Sessions, PayerChannelView>(new SessionCommands.Abandon(session, "a.1"));
        await CallAsync(buyer, "recursive.cancel", new { taskId });
        await WaitForSpentAsync(0, task);
    }

    [Fact]
    public async Task Task_that_times_out_is_refunded()
    {
        await using var agent = await TaskAgent.ServeAsync(
            seller.Peer.Api,
            seller.Peer.Token,
            "hangs",
            (_, _) => Task.FromResult<JsonNode?>(null),
            (double)Price
        );
        var task = await CallAsync(
            buyer,
            "recursive.run",
            new
            {
                task = "x",
                taskType = "hangs",
                sessionId = _session,
                timeoutMs = CountingTool.ShortDeadlineMs,
            }
        );
        Assert.StartsWith("TIMEOUT", (string?)task["error"], StringComparison.Ordinal);
        await WaitForSpentAsync(0, task);
    }

    [SkippableFact]
    public async Task Canceled_plan_cancels_the_call_in_the_MCP_server_of_another_peer_and_is_refunded()
    {
        var spec = servers.Node("modern-server.mjs", "stdio", "serve");
        var tools = new[] { "hang", "hanging", "cancelled" };
        await CallAsync(
            seller.Peer,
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
                    tool = $"{seller.PeerId}/modern.hang",
                    input = new { },
                },
            },
        };
        var task = await CallAsync(
            buyer,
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
        await CallAsync(buyer, "recursive.cancel", new { taskId = (string)task["taskId"]! });
        await Eventually.TrueAsync(() => IsCountedAsync("cancelled"));
        (_earned, _paid) = (_earned + (polls * Price), _paid + (polls * Price));
        await WaitForSpentAsync(0, task);

        // Each poll has its own session, because a session refuses repeated calls.
        async Task<bool> IsCountedAsync(string counter)
        {
            polls++;
            var sessionId = (string)(await CallAsync(buyer, "state.begin", new { budget = new { max = 1 } }))["id"]!;
            var result = await CallAsync(
                buyer,
                "tool.invoke",
                new
                {
                    toolId = $"{seller.PeerId}/modern.{counter}",
                    sessionId,
                    maxPrice = Price,
                }
            );
            return (string)result["content"]! == "1";
        }
    }

    private static async Task<JsonNode> CallAsync(PeerProcessFixture peer, string method, object parameters)
    {
        var reply = await peer.CallAsync(method, JsonSerializer.SerializeToNode(parameters)!.AsObject());
        return reply["result"] ?? throw new InvalidOperationException(reply.ToJsonString());
    }

    private Task<JsonNode> GetSessionAsync() => CallAsync(buyer, "state.get", new { sessionId = _session });

    private async Task<decimal> GetPaidAsync() =>
        -(await CallAsync(buyer, "ledger.balances", new { prefix = "peer:" }))["balances"]!.AsArray().Sum(account => (decimal)account!["balance"]!);

    private async Task<decimal> GetEarnedAsync() =>
        (await CallAsync(seller.Peer, "micropayments.channel.list", new { })).AsArray().Sum(channel => (decimal)channel!["spent"]!);

    /// <summary>Waits until the buyer's session and ledger, the seller's channel and the task agree on the amount.</summary>
    private async Task WaitForSpentAsync(decimal amount, JsonNode? task = null)
    {
        await Eventually.PollAsync(GetSessionAsync, session =>
            ((decimal)session["budget"]!["spent"]!, (decimal)session["budget"]!["reserved"]!) == (amount, 0)
        );
        await Eventually.PollAsync(GetEarnedAsync, earned => earned == _earned + amount);
        await Eventually.PollAsync(GetPaidAsync, paid => paid == _paid + amount);
        if (task is not null)
        {
            await Eventually.PollAsync(
                () => CallAsync(buyer, "recursive.get", new { taskId = (string)task["taskId"]! }),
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
