using System.Net;
using System.Net.Http.Json;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Hyperspace.Client.Api;
using Hyperspace.Host.Endpoints.Mcp;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;
using Hyperspace.Tests.Recursive;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;

namespace Hyperspace.Tests.Purchases;

/// <summary>Tests MCP clients that name no run: their repeats after they have stopped waiting, and their total budget.</summary>
public sealed partial class McpRepeatTests : MarketTest
{
    private const string NotPaidAgain = "Nothing was run or paid again";

    private TaskAgent _worker = null!;
    private double _seconds;
    private int _started;
    private int _padding;
    private int _lastRequestId;
    private volatile bool _isBroken;

    private TestPeer Seller => Network.Peers[1];

    private Client Owner => new(Caller.Api.Address.Token);

    public static IEnumerable<object[]> Waits =>
        from tool in (string[])["call_tool", "delegate"]
        from seconds in Thorough.Of<double[]>([5.5, 8, 12, 100], [8, 100])
        from pause in Thorough.Of<double[]>([0, 5], [5])
        from disconnects in (bool[])[false, true]
        select new object[] { tool, seconds, pause, disconnects };

    [Theory]
    [MemberData(nameof(Waits))]
    public async Task Client_that_waits_five_seconds_gets_the_result_of_any_work_and_pays_once(string tool, double seconds, double pause, bool disconnects)
    {
        await StartAsync(seconds);
        string? read = null;
        for (var tries = 0; tries < 3 && read is null; tries++)
        {
            using var connection = new CancellationTokenSource();
            var response = SendAsync(Owner, tool, Work(tool), connection.Token);
            await Network.RunAsync(Task.WhenAny(response, Task.Delay(5 * Second, Network.Time)));
            read = response.IsCompleted ? await response : null;
            if (disconnects)
            {
                await connection.CancelAsync();
            }

            await Network.PassAsync(pause * Second);
        }

        Assert.DoesNotMatch("[Cc]ost", read!);
        Assert.True(disconnects || read!.Contains(NotPaidAgain, StringComparison.Ordinal), read);
        for (var polls = 0; polls < 30 && StatusId().Match(read!) is { Success: true } running; polls++)
        {
            await Network.PassAsync(5 * Second);
            read = await CallAsync(Owner, "status", new { task_id = running.Groups[1].Value });
        }

        Assert.Contains("done 1", read, StringComparison.Ordinal);
        await AssertPaidAsync(times: 1);
    }

    [Theory]
    [InlineData("call_tool", 3, 0, false)]
    [InlineData("call_tool", 4.5, 29, true)]
    [InlineData("call_tool", 4.5, 31, false)]
    [InlineData("delegate", 3, 0, false)]
    [InlineData("delegate", 4.5, 29, true)]
    public async Task Only_the_first_repeat_soon_after_slow_work_gets_its_result(string tool, double seconds, double pause, bool isJoined)
    {
        await StartAsync(seconds);
        Assert.Contains($"{Price} USDC", await CallAsync(Owner, tool, Work(tool)), StringComparison.Ordinal);
        await Network.PassAsync(pause * Second);
        if (isJoined)
        {
            Assert.Matches($"(?s)done 1.*{NotPaidAgain}", await CallAsync(Owner, tool, Work(tool)));
        }

        Assert.Contains("done 2", await CallAsync(Owner, tool, Work(tool)), StringComparison.Ordinal);
        await AssertPaidAsync(times: 2);
    }

    [Fact]
    public async Task Repeat_joins_in_any_order_of_arguments_and_with_the_run_that_it_was_given()
    {
        await StartAsync(seconds: 20);
        var first = SendAsync(Owner, "call_tool", new { tool = $"{Seller.Id}/slow", arguments = new { a = 1, b = 2 } });
        await Network.UntilAsync(() => _started == 1);
        var joined = await CallAsync(
            Owner,
            "call_tool",
            new
            {
                arguments = new { b = 2, a = 1 },
                tool = $"{Seller.Id}/slow",
                run = "",
            }
        );
        var again = await CallAsync(
            Owner,
            "call_tool",
            new
            {
                tool = $"{Seller.Id}/slow",
                arguments = new { a = 1, b = 2 },
                run = ReadRun(joined),
            }
        );

        Assert.Equal(StatusId().Match(joined).Value, StatusId().Match(again).Value);
        Assert.Equal(ReadRun(joined), ReadRun(await Network.RunAsync(first)));
        await AssertPaidAsync(times: 1);
    }

    [Theory]
    [InlineData("call_tool", null, "later", 1)]
    [InlineData("delegate", null, "later", 1)]
    [InlineData("call_tool", "first", null, 1)]
    [InlineData("call_tool", "first", "second", 2)]
    public async Task Repeat_joins_unless_both_calls_name_different_runs(string tool, string? firstRun, string? repeatRun, int paid)
    {
        await StartAsync(seconds: 8);
        var first = SendAsync(Owner, tool, InRun(Work(tool), firstRun));
        await Network.PassAsync(5 * Second);
        Assert.Contains($"done {paid}", await CallAsync(Owner, tool, InRun(Work(tool), repeatRun)), StringComparison.Ordinal);
        await Network.RunAsync(first);
        await AssertPaidAsync(paid);
    }

    [Fact]
    public async Task Long_result_of_a_joined_call_is_read_in_parts_from_another_run()
    {
        await StartAsync(seconds: 20);
        _padding = 200_000;
        var first = SendAsync(Owner, "call_tool", Work("call_tool"));
        await Network.UntilAsync(() => _started == 1);
        var repeat = InRun(Work("call_tool"), "later");
        var id = StatusId().Match(await CallAsync(Owner, "call_tool", repeat)).Groups[1].Value;
        await Network.RunAsync(first);

        Assert.Contains("repeat the tool call", await CallAsync(Owner, "status", new { task_id = id, part = 2 }), StringComparison.Ordinal);
        repeat["part"] = 2;
        Assert.Contains("Part 2 of", await CallAsync(Owner, "call_tool", repeat), StringComparison.Ordinal);
        await AssertPaidAsync(times: 1);
    }

    [Fact]
    public async Task Slow_failure_reaches_the_first_repeat()
    {
        await StartAsync(seconds: 8);
        _isBroken = true;
        await CallAsync(Owner, "call_tool", Work("call_tool"));
        Assert.Matches($"(?s)It is broken.*{NotPaidAgain}", await CallAsync(Owner, "call_tool", Work("call_tool")));
        Assert.Equal(1, _started);
    }

    [Theory]
    [InlineData(1, 1)]
    [InlineData(2, 0)]
    public async Task Call_stops_only_when_every_waiting_request_is_canceled(int canceled, int paid)
    {
        await StartAsync(seconds: 3);
        var responses = new[] { SendAsync(Owner, "call_tool", Work("call_tool")), SendAsync(Owner, "call_tool", Work("call_tool")) };
        await Network.PassAsync(Second);
        for (var requestId = 1; requestId <= canceled; requestId++)
        {
            await Network.RunAsync(
                PostAsync(
                    Owner,
                    new
                    {
                        jsonrpc = "2.0",
                        method = "notifications/cancelled",
                        @params = new { requestId },
                    }
                )
            );
        }

        Assert.Equal(paid, (await Network.RunAsync(Task.WhenAll(responses))).Count(text => text.Contains("done 1", StringComparison.Ordinal)));
        await Network.PassAsync(70 * Second);
        Assert.Equal((1, -paid * Price), (_started, await Caller.GetBalanceAsync("peer:")));
    }

    [Fact]
    public async Task Two_hundred_slow_calls_at_once_are_each_paid_once()
    {
        await StartAsync(seconds: 6);
        for (var tries = 0; tries < 2; tries++)
        {
            await Network.RunAsync(Task.WhenAll(Enumerable.Range(0, 200).Select(item => SendAsync(Owner, "call_tool", Work("call_tool", item)))));
        }

        await AssertPaidAsync(times: 200);
    }

    [Theory]
    [InlineData("call_tool", null)]
    [InlineData("call_tool", "same")]
    [InlineData("delegate", null)]
    [InlineData("delegate", "same")]
    public async Task Tokens_of_one_tenant_share_no_work_and_no_budget(string tool, string? run)
    {
        await StartAsync(seconds: 20);
        var ann = new Client((await Caller.CallAsync(new TokenCreate("ann", Limit: 1, TaskTypes: ["work"]))).Secret) { Budget = $"{Price}", Run = run };
        var bob = ann with { Token = (await Caller.CallAsync(new TokenCreate("bob", Limit: 1, TaskTypes: ["work"]))).Secret };
        await Task.WhenAll(CallAsync(ann, "find_tools", new { task = "slow" }), CallAsync(bob, "find_tools", new { task = "slow" }));
        var responses = Task.WhenAll(SendAsync(ann, tool, Work(tool)), SendAsync(bob, tool, Work(tool)));
        await Network.UntilAsync(() => _started > 0);
        var id = StatusId().Match(await CallAsync(ann, tool, Work(tool))).Groups[1].Value;

        Assert.True(tool == "delegate" || (await CallAsync(bob, "status", new { task_id = id })).StartsWith("NOT_FOUND", StringComparison.Ordinal));
        Assert.All(await Network.RunAsync(responses), text => Assert.Contains($"{Price} USDC", text, StringComparison.Ordinal));
        await AssertPaidAsync(times: 2);
    }

    [Theory]
    [InlineData("call_tool")]
    [InlineData("delegate")]
    [InlineData("pay")]
    public async Task Explicit_budget_holds_across_concurrent_runs_and_a_crash(string tool)
    {
        await StartAsync(seconds: 1);
        await Caller.OpenChannelAsync(Seller, 0.1m);
        var client = Owner with { Budget = "2e-3" };
        await Network.RunAsync(Task.WhenAll(Enumerable.Range(0, 5).Select(item => SendAsync(client, tool, Work(tool, item)))));
        await Caller.KillAsync();
        await Caller.StartAsync();
        await Caller.ReconnectAsync(Seller);
        await Caller.DiscoverAsync($"{Seller.Id}/slow");

        client = Owner with { Budget = "0.0020" };
        Assert.Contains("BUDGET_EXCEEDED", await CallAsync(client, tool, Work(tool, item: 5)), StringComparison.Ordinal);
        Assert.StartsWith("0 USDC left; 0 spent for this task", await CallAsync(client, "status", new { run = "invented" }), StringComparison.Ordinal);
        Assert.Equal(-2 * Price, await Caller.GetBalanceAsync("peer:"));
    }

    [Fact]
    public async Task Shared_budget_pools_no_traces_and_gets_its_refunds_back()
    {
        await StartAsync(seconds: 1);
        var client = Owner with { Budget = $"{2 * Price}" };
        _isBroken = true;
        await CallAsync(client, "call_tool", Work("call_tool"));
        _isBroken = false;
        var first = ReadRun(await CallAsync(client, "call_tool", Work("call_tool", item: 1)));
        var second = ReadRun(await CallAsync(client, "delegate", Work("delegate")));

        Assert.StartsWith(
            $"0 USDC left; {Price} spent for this task.\n{Seller.Id}/slow: ok, {Price} USDC\nToday",
            await CallAsync(client, "status", new { run = first })
        );
        Assert.Contains("a run of 1 call", await CallAsync(client, "report_outcome", new { score = 1, run = first }), StringComparison.Ordinal);
        Assert.DoesNotContain("/slow", await CallAsync(client, "status", new { run = second }), StringComparison.Ordinal);
        Assert.Contains(
            "BUDGET_EXCEEDED",
            await CallAsync(
                client,
                "call_tool",
                new
                {
                    tool = $"{Seller.Id}/slow",
                    arguments = new { },
                    run = first,
                }
            )
        );
    }

    [Fact]
    public async Task Stream_reserves_only_what_the_shared_budget_has_left_and_returns_the_rest()
    {
        await StartAsync(seconds: 1);
        await Seller.SellTokensAsync(Caller, Price, perTokens: 1);
        var client = Owner with { Budget = $"{10 * Price}" };
        await CallAsync(client, "call_tool", Work("call_tool"));
        var run = ReadRun(await CallAsync(client, "find_tools", new { task = "tell" }));

        Assert.Contains(
            $"Cost: {2 * Price} USDC",
            await CallAsync(
                client,
                "call_tool",
                new
                {
                    tool = "tell",
                    arguments = new { tokens = 2 },
                    run,
                }
            )
        );
        Assert.StartsWith($"{7 * Price} USDC left", await CallAsync(client, "status", new { }), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Payment_that_a_crash_interrupts_counts_against_the_shared_budget()
    {
        await StartAsync(seconds: 60);
        var client = Owner with { Budget = $"{Price}" };
        var lost = SendAsync(client, "delegate", Work("delegate"));
        await Network.UntilAsync(() => _started == 1);
        await Caller.KillAsync();
        await Network.RunAsync(Task.WhenAny(lost));
        await Caller.StartAsync();
        await Caller.ReconnectAsync(Seller);

        Assert.Contains(
            "BUDGET_EXCEEDED",
            await CallAsync(client with { Token = Owner.Token }, "delegate", Work("delegate", item: 1)),
            StringComparison.Ordinal
        );
        await AssertPaidAsync(times: 1);
    }

    [Theory]
    [InlineData("0,5")]
    [InlineData("-1")]
    [InlineData("$2")]
    public async Task Invalid_budget_is_rejected_instead_of_replaced_by_the_default(string budget)
    {
        await Network.StartAsync("buyer");
        var (status, body) = await Network.RunAsync(
            PostAsync(
                Owner with
                {
                    Budget = budget,
                },
                new
                {
                    jsonrpc = "2.0",
                    id = 1,
                    method = "tools/list",
                }
            )
        );
        Assert.Equal(HttpStatusCode.BadRequest, status);
        Assert.Contains(McpEndpoint.BudgetHeader, body, StringComparison.Ordinal);
    }

    public override async Task DisposeAsync()
    {
        await (_worker?.DisposeAsync() ?? ValueTask.CompletedTask);
        await base.DisposeAsync();
    }

    [GeneratedRegex("call status with \"task_id\": \"(\\w+)\"")]
    private static partial Regex StatusId();

    private static JsonNode InRun(object arguments, string? run)
    {
        var named = JsonSerializer.SerializeToNode(arguments)!;
        named["run"] = run;
        return named;
    }

    private static string ReadRun(string response) => response.Split("Pass \"run\": \"")[1].Split('"')[0];

    private async Task StartAsync(double seconds)
    {
        _seconds = seconds;
        await StartAsync(workers: 1);
        await Caller.CallAsync("trust.set", new { peerId = Seller.Id });
        await Seller.CallAsync("trust.set", new { peerId = Caller.Id });
        var site = await Network.StartSiteAsync(app => app.MapPost("/", async () =>
            {
                var output = await RunOnceAsync();
                return _isBroken ? Results.Text("It is broken.", statusCode: 500) : Results.Text(output + new string('.', _padding));
            }));
        var provider = new ToolProvider("http", site.Urls.First());
        var schema = JsonElement.Parse("""{"type":"object"}""");
        await Seller.CallAsync(new ToolRegister("slow", "Is slow.", schema, provider, Price: Price, Audience: "public"));
        await Caller.DiscoverAsync($"{Seller.Id}/slow");
        _worker = await ServeAsync(1, async (_, _) => await RunOnceAsync());
    }

    private async Task<string> RunOnceAsync()
    {
        var number = Interlocked.Increment(ref _started);
        await WorkAsync(_seconds);
        return $"done {number}";
    }

    private object Work(string tool, int item = 0) =>
        tool switch
        {
            "delegate" => new { task = $"item {item}", agent = $"{Seller.Id}/task.work" },
            "pay" => new
            {
                to = Seller.Id,
                amount = Price,
                reason = $"item {item}",
            },
            _ => new { tool = $"{Seller.Id}/slow", arguments = new { item } },
        };

    private async Task AssertPaidAsync(int times)
    {
        await Network.PassAsync(70 * Second);
        Assert.Equal((times, -times * Price), (_started, await Caller.GetBalanceAsync("peer:")));
    }

    private Task<string> CallAsync(Client client, string tool, object arguments) => Network.RunAsync(SendAsync(client, tool, arguments));

    private async Task<string> SendAsync(Client client, string name, object arguments, CancellationToken cancellationToken = default)
    {
        var request = new
        {
            jsonrpc = "2.0",
            id = Interlocked.Increment(ref _lastRequestId),
            method = "tools/call",
            @params = new { name, arguments },
        };
        var (_, body) = await PostAsync(client, request, cancellationToken);
        var result = JsonNode.Parse(body.Split("data: ", 2)[^1].Split('\n')[0])!["result"]!;
        return string.Join('\n', result["content"]!.AsArray().Select(block => (string?)block!["text"]));
    }

    private async Task<(HttpStatusCode Status, string Body)> PostAsync(Client client, object message, CancellationToken cancellationToken = default)
    {
        using var http = Caller.CreateHttpClient();
        http.DefaultRequestHeaders.Authorization = new("Bearer", client.Token);
        http.DefaultRequestHeaders.Add("Accept", "application/json, text/event-stream");
        foreach (
            var (name, value) in new[] { (McpEndpoint.BudgetHeader, client.Budget), (McpEndpoint.RunHeader, client.Run) }.Where(pair => pair.Item2 is not null)
        )
        {
            http.DefaultRequestHeaders.Add(name, value);
        }

        using var response = await http.PostAsJsonAsync("mcp", message, cancellationToken);
        return (response.StatusCode, await response.Content.ReadAsStringAsync(cancellationToken));
    }

    private sealed record Client(string Token)
    {
        public string? Budget { get; init; }

        public string? Run { get; init; }
    }
}
