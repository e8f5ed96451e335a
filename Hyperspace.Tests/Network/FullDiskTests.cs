using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Recursive.Routing;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Client.Api;
using Hyperspace.Host.Common;
using Hyperspace.Tests.Recursive;

namespace Hyperspace.Tests.Network;

/// <summary>Fills the disk in the middle of an operation. The randomized workload found these cases.</summary>
[ThoroughClass]
public sealed class FullDiskTests : VirtualTimeTest
{
    private TestPeer _alice = null!;
    private TestPeer _bob = null!;

    public override async Task InitializeAsync()
    {
        await base.InitializeAsync();
        (_alice, _bob) = (await Network.StartAsync("alice"), await Network.StartAsync("bob"));
        await Network.CreateCircleAsync([_alice, _bob]);
    }

    [Fact]
    public async Task Member_that_joins_with_a_full_disk_backs_off_and_syncs_after_the_repair()
    {
        await _alice.CallAsync(new LessonsAdd("Deploy on Mondays."));
        var carol = await Network.StartAsync("carol");
        var invitation = await _alice.CallAsync(new CircleInvite(TestNetwork.CircleName));
        carol.Disk.Fail(file: RecordStore.FileName);
        var error = await Assert.ThrowsAsync<CommandException>(() => carol.CallAsync(new CircleJoin(invitation.Ticket)));
        Assert.Contains("disk space", error.Message);

        await Network.PassAsync(TimeSpan.FromMinutes(2));
        carol.Disk.Repair();
        await Network.PassAsync(TimeSpan.FromMinutes(2));
        Assert.Equal(1, (await carol.CallAsync(new LessonsList())).Total);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Lesson_and_deletion_are_refused_while_the_disk_is_full_and_nothing_is_shared(bool crashes)
    {
        var lesson = await _alice.CallAsync(new LessonsAdd("Deploy on Mondays."));
        _alice.Disk.Fail(file: RecordStore.FileName);
        await Assert.ThrowsAsync<CommandException>(() => _alice.CallAsync(new LessonsDelete(lesson.Id)));
        await Assert.ThrowsAsync<CommandException>(() => _alice.CallAsync(new LessonsAdd("Deploy on Fridays.")));

        await RecoverAsync(crashes);
        await Network.PassAsync(TimeSpan.FromMinutes(1));
        Assert.Equal(lesson.Id, Assert.Single((await _bob.CallAsync(new LessonsList())).Lessons).Id);

        await _alice.CallAsync(new LessonsDelete(lesson.Id));
        await Network.PollAsync(() => _bob.CallAsync(new LessonsList()), page => page.Total == 0);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Failed_call_is_refunded_after_the_disk_of_the_seller_recovers(bool crashes)
    {
        await using var agent = await TaskAgent.ServeAsync(
            _alice,
            "sum",
            (_, _) =>
            {
                _alice.Disk.Fail();
                throw new IOException("No space left.");
            },
            price: 0.01
        );
        var session = await _bob.CallAsync(new StateBegin(1m));
        var result = await BuySumAsync(session);
        Assert.Equal((false, 0.01m), (result.Ok, result.Cost));

        // Long enough for more attempts than the daily quota of refunds.
        await Network.PassAsync(TimeSpan.FromMinutes(2));

        await RecoverAsync(crashes);

        await Network.PollAsync(() => _bob.CallAsync(new StateGet(session.Id)), now => now.Budget.Remaining == 1m, TimeSpan.FromMinutes(5));
    }

    [Fact]
    public async Task Channels_whose_opening_was_not_written_leave_no_debt()
    {
        await using var agent = await TaskAgent.ServeAsync(_alice, "sum", (_, _) => Task.FromResult<JsonNode?>("4"), price: 0.01);
        var session = await _bob.CallAsync(new StateBegin(1m));
        for (var writes = 0; !Network.History.ToString().Contains("PayeeChannelEvents+Opened", StringComparison.Ordinal); writes += 2)
        {
            await Network.PassAsync(TimeSpan.FromSeconds(10));
            _alice.Disk.Fail(writes);
            await Assert.ThrowsAsync<CommandException>(() => BuySumAsync(session));
            _alice.Disk.Repair();
            Assert.InRange(writes, 0, 100);
        }

        await Network.PassAsync(TimeSpan.FromSeconds(10));

        Assert.True((await BuySumAsync(session)).Ok);
        Assert.Equal("0.01", Assert.Single(await _alice.CallAsync(new LedgerCredit(_bob.Id))).Position.Text);
    }

    // A task that cannot write its state can give up on a step, and then ask for the step's result again.
    [Fact]
    public async Task Retry_after_a_refund_does_not_also_get_the_result()
    {
        async Task<JsonNode?> WorkAsync(TaskAgent agent, JsonNode task)
        {
            await Task.Delay(TimeSpan.FromSeconds(1), Network.Time);
            Network.Partition(_bob);
            return "4";
        }

        await using var agent = await TaskAgent.ServeAsync(_alice, "sum", WorkAsync, price: 0.01);
        var session = await _bob.CallAsync(new StateBegin(1m));
        var parameters = JsonSerializer.SerializeToElement(new { message = "2+2" });
        var call = new ToolInvoke($"{_alice.Id}/{WorkerSelector.GetToolName("sum")}", session.Id, parameters, MaxPrice: 0.01m, IdempotencyKey: "step");
        Assert.False((await _bob.CallAsync(call)).Ok);
        await _bob.AskAsync<ActorKeys.Sessions, object>(new Contracts.State.SessionCommands.Abandon(new(session.Id), "step"));
        Network.Heal();
        await Network.PollAsync(() => _bob.CallAsync(new StateGet(session.Id)), now => now.Budget.Remaining == 1m, TimeSpan.FromMinutes(5));

        var retry = await _bob.CallAsync(call);

        Assert.Equal((false, 0m), (retry.Ok, retry.Cost));
    }

    [Fact]
    public async Task Task_whose_start_was_not_written_releases_its_budget()
    {
        for (var writes = 0; writes < 40; writes += 2)
        {
            var session = await _bob.CallAsync(new StateBegin(1m));
            var run = new RecursiveRun(JsonSerializer.SerializeToElement("2+2"), "sum", SessionId: session.Id, TimeoutMs: 1000, Wait: false);
            _bob.Disk.Fail(writes);
            Assert.True(await Record.ExceptionAsync(() => _bob.CallAsync(run)) is null or CommandException);
            _bob.Disk.Repair();

            await Network.PassAsync(TimeSpan.FromSeconds(5));
            await Network.PollAsync(() => _bob.CallAsync(new StateGet(session.Id)), now => now.Budget.Remaining == 1m);
        }
    }

    private Task<ToolResult> BuySumAsync(Session session)
    {
        var parameters = JsonSerializer.SerializeToElement(new { message = $"2+2 at {Network.Time.GetTimestamp()}" });
        return _bob.CallAsync(new ToolInvoke($"{_alice.Id}/{WorkerSelector.GetToolName("sum")}", session.Id, parameters, MaxPrice: 0.01m));
    }

    private async Task RecoverAsync(bool crashes)
    {
        if (crashes)
        {
            await _alice.KillAsync();
            await _alice.StartAsync();
        }

        _alice.Disk.Repair();
    }
}
