using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Micropayments.Channels;

/// <summary>Tests a paid call whose channel restarts or moves to another process while the call runs.</summary>
public class CallLeaseTests
{
    private const long Runner = 1;
    private const long OtherProcess = 2;
    private static readonly CallLease Lease = new(Runner, DateTimeOffset.UnixEpoch.AddTicks(1));

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Recovered_call_is_running_while_its_lease_is_valid(bool isValid)
    {
        var view = Recover(isValid).ToView("a");
        Assert.Equal((isValid, !isValid), (view.RequestRunning, view.RequestLost));
    }

    [Fact]
    public void Lease_ends_with_its_process_its_deadline_or_its_revocation()
    {
        var time = new FakeTimeProvider(DateTimeOffset.UnixEpoch);
        var leases = new CallLeaseValidator(process => process == Runner, time);
        var later = Lease with { Deadline = Lease.Deadline.AddMinutes(1) };
        Assert.Equal((true, true, false), (leases.IsValid(Lease), leases.IsValid(later), leases.IsValid(Lease with { Process = OtherProcess })));

        leases.Revoke(Lease);
        Assert.Equal((false, true), (leases.IsValid(Lease), leases.IsValid(later)));

        time.SetUtcNow(later.Deadline);
        Assert.False(leases.IsValid(later));
    }

    [Fact]
    public void Oldest_revocation_is_forgotten_at_the_limit()
    {
        var leases = new CallLeaseValidator(_ => true, new FakeTimeProvider(DateTimeOffset.UnixEpoch));
        var revoked = Enumerable.Range(0, CallLeaseValidator.MaxRevoked + 1).Select(process => Lease with { Process = process }).ToList();
        revoked.ForEach(leases.Revoke);
        Assert.Equal([revoked[0]], revoked.Where(leases.IsValid));
    }

    [Theory]
    [InlineData(Runner, 0, true, false)]
    [InlineData(Runner, 1, false, false)]
    [InlineData(OtherProcess, 0, false, true)]
    public void Only_the_original_attempt_may_start_the_tool_after_a_move(long process, int laterTicks, bool mayStart, bool isElsewhere)
    {
        var decision = Recover(isValid: true).Decide(Accept(new CallLease(process, Lease.Deadline.AddTicks(laterTicks))));
        var accepted = Assert.IsType<VoucherAccepted>(decision.Reply);
        Assert.Null(decision.Event);
        Assert.Equal((mayStart, isElsewhere), (!accepted.WasPaidBeforeRecovery, accepted.IsRunningElsewhere));
    }

    [Theory]
    [InlineData(1, true)]
    [InlineData(900, false)]
    public void Retry_may_start_the_tool_only_while_the_lease_covers_the_run(int laterSeconds, bool mayStart)
    {
        var open = ChannelPair.OpenPayee with { IsRecovered = true, IsLeaseValid = _ => true };
        var retry = open.Apply(open.Decide(Accept(Lease)).Event!).Decide(Accept(Lease with { Deadline = Lease.Deadline.AddSeconds(laterSeconds) }));
        Assert.Equal(mayStart, !Assert.IsType<VoucherAccepted>(retry.Reply).WasPaidBeforeRecovery);
    }

    [Fact]
    public void Unpaid_call_starts_once_and_is_then_paid_in_the_same_write_as_its_result()
    {
        var open = ChannelPair.OpenPayee;
        var start = new PayeeChannelCommands.StartUnpaid(open.ChannelId, "a");
        var recovered = ((PayeeChannelSnapshot)Reread(new PayeeChannelSnapshot(open.Apply(Reread(open.Decide(start).Event!))))).State;
        Assert.Equal(ErrorCodes.AlreadyServed, Assert.IsType<Refusal>(recovered.Decide(start).Reply).Code);
        Assert.False(recovered.ToView("a").RequestPaid);

        var result = new PaidOutcome("payer", "a", [1]);
        var accept = ChannelPair.Accept("a", 100, 100) with { Served = new(open.ChannelId, "a") { Outcome = result } };
        var started = open with { Requests = recovered.Requests };
        var write = Assert.IsType<ChannelBatch>(started.Decide(accept).Event);
        Assert.Equal([result], write.Outcomes);
        Assert.Equal(ErrorCodes.PaymentPending, Assert.IsType<Refusal>(started.Apply(write).Decide(start).Reply).Code);

        var reportedUnpaid = started.Apply(started.Decide(start).Event!);
        Assert.IsType<VoucherRefused>(reportedUnpaid.Decide(accept).Reply);
    }

    private static PayeeChannelCommands.Accept Accept(CallLease lease) => ChannelPair.Accept("a", 100, 100) with { IsForToolRun = true, Run = lease };

    // The lease passes through both the event format and the snapshot format.
    private static PayeeChannelState Recover(bool isValid)
    {
        var paid = ChannelPair.OpenPayee.Decide(Accept(Lease)).Event!;
        var snapshot = (PayeeChannelSnapshot)Reread(new PayeeChannelSnapshot(ChannelPair.OpenPayee.Apply(Reread(paid))));
        return snapshot.State with { IsRecovered = true, IsLeaseValid = _ => isValid };
    }

    private static object Reread(object value) =>
        ChannelJournal.Format.FromBytes(ChannelJournal.Format.GetManifest(value), ChannelJournal.Format.ToBytes(value));
}
