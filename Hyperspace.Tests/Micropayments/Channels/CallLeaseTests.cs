using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Contracts.Micropayments;

namespace Hyperspace.Tests.Micropayments.Channels;

/// <summary>Tests a paid call whose channel restarts or moves to another process while the call runs.</summary>
public class CallLeaseTests
{
    private const long Runner = 1;
    private const long FirstHost = 2;
    private const long SecondHost = 3;
    private static readonly CallLease Lease = new(Runner, DateTimeOffset.UnixEpoch.AddTicks(1));

    [Theory]
    [InlineData(SecondHost, true, true)]
    [InlineData(SecondHost, false, false)]
    [InlineData(FirstHost, true, false)]
    public void Recovered_call_is_running_only_if_its_channel_moved_and_its_lease_is_valid(long host, bool isValid, bool isRunning)
    {
        var view = Recover(host, isValid).ToView("a");
        Assert.Equal((isRunning, !isRunning), (view.RequestRunning, view.RequestLost));
    }

    [Theory]
    [InlineData(Runner, 0, true, false)]
    [InlineData(Runner, 1, false, false)]
    [InlineData(SecondHost, 0, false, true)]
    public void Only_the_original_attempt_may_start_the_tool_after_a_move(long process, int laterTicks, bool mayStart, bool isElsewhere)
    {
        var decision = Recover(SecondHost, isValid: true).Decide(Accept(new CallLease(process, Lease.Deadline.AddTicks(laterTicks))));
        var accepted = Assert.IsType<VoucherAccepted>(decision.Reply);
        Assert.Null(decision.Event);
        Assert.Equal((mayStart, isElsewhere), (!accepted.WasPaidBeforeRecovery, accepted.IsRunningElsewhere));
    }

    [Theory]
    [InlineData(1, true)]
    [InlineData(900, false)]
    public void Retry_may_start_the_tool_only_while_the_lease_covers_the_run(int laterSeconds, bool mayStart)
    {
        var open = ChannelPair.OpenPayee with { IsRecovered = true, Host = new(FirstHost, _ => true) };
        var retry = open.Apply(open.Decide(Accept(Lease)).Event!).Decide(Accept(Lease with { Deadline = Lease.Deadline.AddSeconds(laterSeconds) }));
        Assert.Equal(mayStart, !Assert.IsType<VoucherAccepted>(retry.Reply).WasPaidBeforeRecovery);
    }

    private static PayeeChannelCommands.Accept Accept(CallLease lease) => ChannelPair.Accept("a", 100, 100) with { IsForToolRun = true, Run = lease };

    // The lease passes through both the event format and the snapshot format.
    private static PayeeChannelState Recover(long host, bool isValid)
    {
        var paid = (ChannelPair.OpenPayee with { Host = new(FirstHost, _ => true) }).Decide(Accept(Lease)).Event!;
        var snapshot = (PayeeChannelSnapshot)Reread(new PayeeChannelSnapshot(ChannelPair.OpenPayee.Apply(Reread(paid))));
        return snapshot.State with { IsRecovered = true, Host = new(host, _ => isValid) };
    }

    private static object Reread(object value) =>
        ChannelJournal.Format.FromBytes(ChannelJournal.Format.GetManifest(value), ChannelJournal.Format.ToBytes(value));
}
