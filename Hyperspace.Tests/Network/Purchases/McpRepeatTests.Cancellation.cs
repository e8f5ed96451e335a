using Hyperspace.Client.Api;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;
using Hyperspace.Tests.Recursive;

namespace Hyperspace.Tests.Purchases;

// Tests a delegated task whose request is canceled, loses its connection, or is cut off by a restart.
public sealed partial class McpRepeatTests
{
    private const int Slots = 4;

    [Theory]
    [InlineData(true, false, 0)]
    [InlineData(true, true, 1)]
    [InlineData(false, false, 1)]
    [InlineData(false, true, 1)]
    public async Task Waiting_delegate_starts_only_if_it_is_not_canceled_or_is_repeated(bool cancels, bool repeats, int paid)
    {
        await StartAsync(seconds: 5);
        await OccupyWorkerAsync();
        using var connection = new CancellationTokenSource();
        var response = SendAsync(Owner, "delegate", Work("delegate"), connection.Token);
        await Network.PassAsync(2 * Second);

        await (cancels ? CancelLastRequestAsync() : connection.CancelAsync());
        await Network.RunAsync(Task.WhenAny(response));
        if (repeats)
        {
            await CallAsync(Owner, "delegate", Work("delegate"));
        }

        await AssertPaidAsync(Slots + paid);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(60)]
    public async Task Repeat_of_a_canceled_delegate_receives_the_step_that_had_started(int pause)
    {
        await StartAsync(seconds: 8);
        await StartAndCancelDelegateAsync();
        await Network.PassAsync(pause * Second);

        Assert.Matches($"(?s)done 1.*{NotPaidAgain}", await CallAsync(Owner, "delegate", Work("delegate")));
        await AssertPaidAsync(times: 1);
    }

    [Theory]
    [InlineData(false, false, "canceled", 1)]
    [InlineData(false, true, "canceled", 1)]
    [InlineData(true, false, "completed", 2)]
    [InlineData(true, true, "completed", 2)]
    public async Task Failed_step_of_a_canceled_delegate_is_retried_only_for_a_repeat(bool repeats, bool restarts, string status, int attempts)
    {
        await StartAsync(seconds: 20);
        await _worker.DisposeAsync();
        _worker = await ServeAsync(1, async (_, _) => await RunOnceAsync() is not "done 1" and var output ? output : throw new IOException("429"));
        await StartAndCancelDelegateAsync();
        if (restarts)
        {
            await CrashAsync();
        }

        if (repeats)
        {
            await CallAsync(Owner, "delegate", Work("delegate"));
        }

        await Network.PassAsync(120 * Second);
        Assert.Equal((status, attempts), (Assert.Single(await Caller.CallAsync(new RecursiveList())).Status, _started));
    }

    [Theory]
    [InlineData(false, "canceled", 1)]
    [InlineData(true, "completed", 3)]
    public async Task Local_handler_of_a_canceled_delegate_starts_further_subtasks_only_for_a_repeat(bool repeats, string status, int paid)
    {
        await StartAsync(seconds: 3);
        await using var lead = await TaskAgent.ServeAsync(Caller, "lead", async (agent, task) =>
        {
            for (var item = 0; item < 3; item++)
            {
                await agent.CallAsync(
                    "recursive.run",
                    new()
                    {
                        ["task"] = $"item {item}",
                        ["taskType"] = "work",
                        ["handlerSessionId"] = (string?)task["sessionId"],
                    }
                );
            }

            return "led";
        });
        var work = new { task = "Lead.", agent = "lead" };
        var response = SendAsync(Owner, "delegate", work);
        await Network.UntilAsync(() => _started == 1);

        await CancelLastRequestAsync();

        await Network.RunAsync(response);
        await AssertPaidAsync(times: 1);
        if (repeats)
        {
            Assert.Contains("led", await CallAsync(Owner, "delegate", work), StringComparison.Ordinal);
        }

        await Network.PassAsync(550 * Second);
        Assert.Equal(status, Assert.Single(await Caller.CallAsync(new RecursiveList()), task => task.TaskType == "lead").Status);
        await AssertPaidAsync(paid);
    }

    [Fact]
    public async Task Delegate_that_has_returned_its_id_continues_after_a_cancellation()
    {
        await StartAsync(seconds: 60);
        await OccupyWorkerAsync();
        Assert.Matches(StatusId(), await CallAsync(Owner, "delegate", Work("delegate")));

        await CancelLastRequestAsync();

        await Network.PassAsync(30 * Second);
        await AssertPaidAsync(Slots + 1);
    }

    [Theory]
    [InlineData(null, null, 0, 1)]
    [InlineData(null, null, 60, 1)]
    [InlineData(null, "later", 0, 1)]
    [InlineData("first", null, 0, 1)]
    [InlineData("first", "first", 0, 1)]
    [InlineData("first", "second", 0, 2)]
    [InlineData(null, null, 700, 2)]
    public async Task Repeat_after_a_restart_joins_its_task_as_it_would_without_one(string? firstRun, string? repeatRun, int pause, int paid)
    {
        await StartAsync(seconds: 20);
        var agent = $"{Seller.Id}/task.work";
        var lost = SendAsync(
            Owner,
            "delegate",
            InRun(
                new
                {
                    task = "Add.",
                    agent,
                    data = new { a = 1, b = 2 },
                },
                firstRun
            )
        );
        await Network.UntilAsync(() => _started == 1);
        await CrashAsync();
        await Network.RunAsync(Task.WhenAny(lost));
        await Network.PassAsync(pause * Second);

        var result = await CallAsync(
            Owner,
            "delegate",
            InRun(
                new
                {
                    data = new { b = 2, a = 1 },
                    agent,
                    task = "Add.",
                },
                repeatRun
            )
        );

        Assert.Contains($"done {paid}", result, StringComparison.Ordinal);
        Assert.Equal(paid == 1, result.Contains(NotPaidAgain, StringComparison.Ordinal));
        await AssertPaidAsync(paid);
    }

    [Fact]
    public async Task Task_from_before_a_restart_is_returned_once_and_only_to_its_own_client()
    {
        await StartAsync(seconds: 20);
        var lost = SendAsync(Owner, "delegate", Work("delegate"));
        await Network.UntilAsync(() => _started == 1);
        await CrashAsync();
        await Network.RunAsync(Task.WhenAny(lost));
        var other = new Client((await Caller.CallAsync(new TokenCreate("other", Limit: 1))).Secret);

        Assert.Contains("done 2", await CallAsync(other, "delegate", Work("delegate")), StringComparison.Ordinal);
        Assert.Contains("done 1", await CallAsync(Owner, "delegate", Work("delegate")), StringComparison.Ordinal);
        Assert.Contains("done 3", await CallAsync(Owner, "delegate", Work("delegate")), StringComparison.Ordinal);
    }

    private async Task OccupyWorkerAsync()
    {
        for (var item = 0; item < Slots; item++)
        {
            await Caller.CallAsync(new RecursiveRun($"other {item}", "work", SessionId: Session, Wait: false));
        }

        await Network.UntilAsync(() => _started == Slots);
    }

    private async Task StartAndCancelDelegateAsync()
    {
        var response = SendAsync(Owner, "delegate", Work("delegate"));
        await Network.UntilAsync(() => _started == 1);
        await CancelLastRequestAsync();
        Assert.StartsWith("The call was canceled.", await Network.RunAsync(response), StringComparison.Ordinal);
    }

    private Task CancelLastRequestAsync() =>
        Network.RunAsync(
            PostAsync(
                Owner,
                new
                {
                    jsonrpc = "2.0",
                    method = "notifications/cancelled",
                    @params = new { requestId = _lastRequestId },
                }
            )
        );

    private async Task CrashAsync()
    {
        await Caller.KillAsync();
        await Caller.StartAsync();
        await Caller.ReconnectAsync(Seller);
    }
}
