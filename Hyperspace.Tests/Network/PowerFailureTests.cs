using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tools;
using Hyperspace.Host.Common;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Recursive;

namespace Hyperspace.Tests.Network;

/// <summary>Cuts the power right after a reply or a payment, so that no later sync hides a missing one.</summary>
public sealed class PowerFailureTests : VirtualTimeTest
{
    private const decimal Price = 0.001m;
    private const string JournalLog = "journal.db-wal";
    private static readonly JsonElement Input = JsonSerializer.SerializeToElement(new { message = "Convert it." });

    private TestPeer _buyer = null!;
    private TestPeer _seller = null!;
    private TaskAgent _worker = null!;
    private string _session = "";

    private ToolInvoke Call => new($"{_seller.Id}/task.work", _session, Input, Price, "key");

    private RecursiveRun Run => new(Input, "work", SessionId: _session, IdempotencyKey: "key");

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public async Task Answered_call_returns_its_result_and_cost_without_the_seller(int prices)
    {
        await StartAsync(prices * Price);
        var result = await _buyer.CallAsync(Call);
        await _seller.KillAsync();
        await CutPowerAsync();

        Assert.Equal(prices * Price, (await _buyer.CallAsync(new StateGet(_session))).Budget.Spent);
        Assert.Equal(result.Content, (await _buyer.CallAsync(Call)).Content);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Running_work_is_paid_once_and_keeps_its_part_of_the_budget(bool isTask)
    {
        await StartAsync();
        var running = SendAsync();
        await Network.UntilAsync(() => !_worker.Tasks.IsEmpty);
        await CutPowerAsync();
        await Assert.ThrowsAsync<CommandException>(() => running);

        await SendAsync();
        var refused = await Assert.ThrowsAsync<CommandException>(() => _buyer.CallAsync(Call with { IdempotencyKey = "other" }));
        Assert.Equal(ErrorCodes.BudgetExceeded, refused.Code);
        Assert.Single(_worker.Tasks);

        Task SendAsync() => isTask ? _buyer.CallAsync(Run) : _buyer.CallAsync(Call);
    }

    [Fact]
    public async Task Completed_task_is_found_without_the_seller()
    {
        await StartAsync();
        var task = await _buyer.CallAsync(Run);
        await _seller.KillAsync();
        await CutPowerAsync();

        var found = await _buyer.CallAsync(new RecursiveGet(task.TaskId));
        Assert.Equal(("completed", Price), (found.Status, found.Spent));
    }

    [Fact]
    public async Task Waiting_task_and_its_cancellation_survive()
    {
        await StartAsync();
        var task = await _buyer.CallAsync(Run with { TaskType = "unserved", Wait = false });
        await CutPowerAsync();
        await _buyer.CallAsync(new RecursiveCancel(task.TaskId));
        await CutPowerAsync();

        Assert.Equal("canceled", (await _buyer.CallAsync(new RecursiveGet(task.TaskId))).Status);
    }

    [Fact]
    public async Task Cancellation_of_a_call_survives_although_its_seller_has_not_received_it()
    {
        await StartAsync(work: TimeSpan.FromSeconds(100));
        var running = _buyer.CallAsync(Call with { TimeoutMs = 600_000 });
        await Network.UntilAsync(() => !_worker.Tasks.IsEmpty);
        Network.Partition(_seller);
        Assert.True((await _buyer.CallAsync(new ToolCancel(_session, "key"))).Found);
        await _buyer.CutPowerAsync();
        await Record.ExceptionAsync(() => running);
        Network.Heal();
        await _buyer.StartAsync();
        await _buyer.ConnectAsync(_seller);

        // An SDK repeats a request whose connection was lost.
        await Record.ExceptionAsync(() => _buyer.CallAsync(Call with { TimeoutMs = 600_000 }));
        await Network.PassAsync(TimeSpan.FromMinutes(3));

        Assert.Equal(0, (await _buyer.CallAsync(new StateGet(_session))).Budget.Spent);
    }

    [Fact]
    public async Task Session_and_its_end_survive()
    {
        await StartAsync();
        await CutPowerAsync();
        await _buyer.CallAsync(new StateEnd(_session));
        await CutPowerAsync();

        Assert.NotNull((await _buyer.CallAsync(new StateGet(_session))).EndedAt);
    }

    [Fact]
    public async Task Token_and_its_revocation_survive()
    {
        await StartAsync();
        await _buyer.CallAsync(new TokenCreate("contractor"));
        await CutPowerAsync();
        await _buyer.CallAsync(new TokenRevoke("contractor"));
        await CutPowerAsync();

        Assert.Empty(await _buyer.CallAsync(new TokenList()));
    }

    [Fact]
    public async Task Removal_survives_while_no_other_member_is_online()
    {
        await StartAsync();
        await _seller.KillAsync();
        await _buyer.RestartAsync();
        await _buyer.CallAsync(new CircleRemove(TestNetwork.CircleName, _seller.Id));
        await CutPowerAsync();

        Assert.Equal(_buyer.Id, Assert.Single(await _buyer.CallAsync(new CircleMembers(TestNetwork.CircleName))).PeerId);
    }

    [Fact]
    public async Task Failed_sync_is_not_acknowledged_and_pays_nothing_until_the_disk_recovers()
    {
        await StartAsync();
        _buyer.Disk.FailSyncs();
        Assert.Equal(ErrorCodes.JournalFailed, (await Assert.ThrowsAsync<CommandException>(() => _buyer.CallAsync(new StateBegin(1)))).Code);
        Assert.Equal(ErrorCodes.JournalFailed, (await Assert.ThrowsAsync<CommandException>(() => _buyer.CallAsync(new TokenCreate("ci")))).Code);
        await Assert.ThrowsAsync<CommandException>(() => _buyer.CallAsync(Call));
        Assert.Empty(_worker.Tasks);

        _buyer.Disk.Repair();
        await Network.PassAsync(TimeSpan.FromMinutes(1));
        Assert.True((await _buyer.CallAsync(Call)).Ok);
    }

    [Fact]
    public async Task Free_call_with_a_generated_key_needs_no_sync()
    {
        await StartAsync(price: 0);
        var before = _buyer.Disk.CountSyncs(JournalLog);

        Assert.True((await _buyer.CallAsync(Call with { IdempotencyKey = ToolCommands.GeneratedKeyPrefix + "1" })).Ok);
        Assert.Equal(before, _buyer.Disk.CountSyncs(JournalLog));
    }

    private async Task StartAsync(decimal price = Price, TimeSpan? work = null)
    {
        _buyer = Network.Add("buyer");
        _buyer.Disk.TrackUnsyncedWrites();
        await _buyer.StartAsync();
        _seller = await Network.StartAsync("seller");
        await Network.CreateCircleAsync([_buyer, _seller]);
        _worker = await TaskAgent.ServeAsync(_seller, "work", WorkAsync, (double)price);
        await _buyer.DiscoverAsync(Call.ToolId);
        _session = (await _buyer.CallAsync(new StateBegin(Price))).Id;

        async Task<JsonNode?> WorkAsync(TaskAgent agent, JsonNode task)
        {
            await Task.Delay(work ?? TimeSpan.FromSeconds(5), Network.Time);
            return "done";
        }
    }

    private async Task CutPowerAsync()
    {
        await _buyer.CutPowerAsync();
        await _buyer.StartAsync();
        if (_seller.IsRunning)
        {
            await _buyer.ConnectAsync(_seller);
        }
    }
}
