using System.Collections.Immutable;
using FsCheck.Xunit;
using Hyperspace.Actors.Micropayments.Charge;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Chain;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;

namespace Hyperspace.Tests.Micropayments.Charge;

/// <summary>Tests the charges of one payer. An authorization counts once, within the cap and the payer's funds, and no micro-unit is created or lost.</summary>
public class ChargeStateTests
{
    private static readonly DateTimeOffset Now = new(2026, 6, 1, 12, 0, 0, TimeSpan.Zero);
    private static readonly PayOptions Options = new()
    {
        Listen = new(System.Net.IPAddress.Loopback, 0),
        MaxUnsettledMicro = 5_000,
        SettleAtMicro = 3_000,
    };
    private static readonly Payer Payer = new();

    [Fact]
    public void Credential_acts_as_the_idempotency_key_of_its_request()
    {
        var state = Accepted(new ChargeState(Payer.Key), 1, "a");
        foreach (var isServed in (bool[])[false, true])
        {
            Assert.Equal(ErrorCodes.Conflict, Refused(state, Accept(1, "another request")));
            foreach (var key in (string?[])[null, "k"])
            {
                var decision = state.Decide(Accept(1, "a", key), Options, Now);
                Assert.Null(decision.Event);
                Assert.Equal(new ChargeAccepted(Payer.Key, Id(1), IsDuplicate: true, isServed), decision.Reply);
            }

            state = Served(state, 1);
        }

        Assert.Equal(1000UL, state.UnsettledMicro);
    }

    [Fact]
    public void Credential_published_on_chain_no_longer_acts_as_an_idempotency_key()
    {
        var served = Served(Accepted(new ChargeState(Payer.Key), 1, "a", "k"), 1);
        var submitted = served.Apply(new ChargeEvents.Submitted(Id(1)));
        var snapshot = (ChargeSnapshot)ChargeJournal.Format.FromBytes("charge-snapshot:1", ChargeJournal.Format.ToBytes(new ChargeSnapshot(submitted)));
        foreach (var state in (ChargeState[])[submitted, snapshot.State, served.Apply(new ChargeEvents.Settled(Id(1), "0x1", "0"))])
        {
            Assert.Equal(ErrorCodes.AlreadyServed, Refused(state, Accept(1, "a")));
            Assert.Equal(new ChargeAccepted(Payer.Key, Id(1), true, true), state.Decide(Accept(1, "a", "k"), Options, Now).Reply);
            Assert.Equal(new ChargeAccepted(Payer.Key, Id(1), true, true), state.Decide(Accept(1, "a") with { IsSecret = true }, Options, Now).Reply);
        }
    }

    [Fact]
    public void Unserved_payment_is_reported_as_interrupted_after_a_crash()
    {
        var state = Accepted(new ChargeState(Payer.Key), 1, "a") with { InService = [] };
        Assert.Equal(ErrorCodes.Conflict, Refused(state, Accept(1, "b")));
        var decision = state.Decide(Accept(1, "a"), Options, Now);
        Assert.Null(decision.Event);
        Assert.Equal(new ChargeAccepted(Payer.Key, Id(1), IsDuplicate: true, WasServed: false) { WasInterrupted = true }, decision.Reply);
    }

    [Fact]
    public void Failed_call_is_not_charged_and_can_be_paid_again_with_the_same_key()
    {
        var state = Accepted(new ChargeState(Payer.Key), 1, "a", "k");
        var ended = state.Decide(Failed(1), Now);
        Assert.Equal(new ChargeEnded(Payer.Key, Id(1), IsRefunded: true), ended.Reply);
        state = state.Apply(ended.Event!);
        Assert.Equal((0UL, 0UL), (state.UnsettledMicro, state.OwedMicro));
        Assert.Empty(state.GetDue(Options, Now + TimeSpan.FromDays(1)));

        // Reporting the failure again is idempotent, and a late Served command changes nothing.
        Assert.Equal(new ChargeDecision(null, ended.Reply), state.Decide(Failed(1), Now));
        Assert.Null(state.Decide(new ChargeCommands.Served(Payer.Key, Id(1))).Event);

        // The same credential gets the same reply. A new credential makes a new payment.
        Assert.Equal(new ChargeAccepted(Payer.Key, Id(1), true, false) { WasRefunded = true }, state.Decide(Accept(1, "a", "k"), Options, Now).Reply);
        Assert.Equal(new ChargeAccepted(Payer.Key, Id(1), true, false) { WasRefunded = true }, state.Decide(Accept(1, "a"), Options, Now).Reply);
        Assert.Equal(new ChargeAccepted(Payer.Key, Id(2), false, false), state.Decide(Accept(2, "a", "k"), Options, Now).Reply);
    }

    [Fact]
    public void Served_call_is_not_refunded()
    {
        var served = Served(Accepted(new ChargeState(Payer.Key), 1, "a", "k"), 1);
        Assert.Null(served.Decide(Failed(1), Now).Event);
    }

    [Fact]
    public void Expired_payments_are_evicted_when_the_payment_limit_is_reached()
    {
        var (paid, over) = (Accepted(new ChargeState(Payer.Key), 1, "a"), Now.AddYears(1));
        var payment = paid.Payments[Id(1)];
        var many = Enumerable
            .Range(0, ChargeState.MaxPayments)
            .Select(i => KeyValuePair.Create($"{i}", payment with { Settlement = SettlementStatus.Settled }));
        var full = new ChargeState(Payer.Key) { Payments = many.ToImmutableDictionary(StringComparer.Ordinal) };
        Assert.Equal(ErrorCodes.RateLimited, ((Refusal)full.Decide(Accept(2, "a"), Options, Now).Reply).Code);

        // The new authorization expires after the existing ones.
        var late = Accept(2, "a");
        late = late with { Authorization = late.Authorization with { ValidBefore = (ulong)over.AddDays(1).ToUnixTimeSeconds() } };
        Assert.Single(full.Apply(full.Decide(late, Options, over).Event!).Payments);
    }

    [Theory]
    [InlineData(true, 30, 30)]
    [InlineData(false, 30, 30)]
    [InlineData(false, 48 * 60, 25 * 60)]
    public void Unserved_payment_is_not_settled_and_is_refunded_once_its_request_cannot_be_running(bool isInService, int validMinutes, int refundMinutes)
    {
        var authorization = Payer.Authorization(1, 1000, Now, validity: TimeSpan.FromMinutes(validMinutes));
        var state = new ChargeState(Payer.Key).Apply(new ChargeEvents.Accepted(authorization, "a", null, Now));
        state = isInService ? state with { InService = [Id(1)] } : state;
        var later = Now.AddMinutes(refundMinutes);
        Assert.Empty(state.GetDue(Options, later));
        Assert.Empty(state.GetAbandonedRefunds(later - TimeSpan.FromSeconds(1)));
        Assert.Empty(Served(state, 1).GetAbandonedRefunds(later));

        state = state.Apply(Assert.Single(state.GetAbandonedRefunds(later)));
        Assert.Equal(0UL, state.UnsettledMicro);
        Assert.Empty(state.GetAbandonedRefunds(later));
    }

    [Fact]
    public void Sale_below_the_threshold_checks_only_its_own_payment_for_settlement()
    {
        var state = Served(Accepted(Served(Accepted(new ChargeState(Payer.Key), 1, "a"), 1), 2, "b"), 2);
        var (sale, later) = (new ChargeEvents.Served(Id(2)), Now + Options.SettleAfter);

        Assert.Empty(state.GetDueAfter([sale], Options, Now));
        Assert.Equal(Id(2), Assert.Single(state.GetDueAfter([sale], Options, later)).Authorization.PaymentId);

        // A completed settlement frees capacity for the next one.
        Assert.Equal(2, state.GetDueAfter([sale, new ChargeEvents.Settled(Id(9), "0x1", "0")], Options, later).Count);
    }

    [Property]
    public void Check_after_a_sale_finds_every_payment_that_the_sale_made_due(byte sales, bool isImmediate)
    {
        var (state, options) = (new ChargeState(Payer.Key), isImmediate ? Options with { SettleAfter = TimeSpan.Zero } : Options);
        for (var n = 1; n <= 1 + (sales % 5); n++)
        {
            var (before, sale) = (state.GetDue(options, Now), new ChargeEvents.Served(Id(n)));
            state = Accepted(state, n, $"{n}").Apply(sale);
            var (due, found) = (state.GetDue(options, Now).ToHashSet(), state.GetDueAfter([sale], options, Now).ToHashSet());

            Assert.Subset(due, found);
            Assert.Superset(due.Except(before).ToHashSet(), found);
        }
    }

    [Fact]
    public void Authorization_is_settled_only_after_it_becomes_valid()
    {
        var authorization = Payer.Authorization(1, 4000, Now) with { ValidAfter = (ulong)Now.AddMinutes(4).ToUnixTimeSeconds(), ValidBefore = long.MaxValue };
        var state = new ChargeState(Payer.Key).Apply(new ChargeEvents.Accepted(authorization, "a", null, Now));
        state = Served(state, 1);
        Assert.Empty(state.GetDue(Options, Now.AddMinutes(4)));
        Assert.Single(state.GetDue(Options, Now.AddMinutes(5)));
    }

    [Fact]
    public void Idempotency_key_is_charged_once_regardless_of_the_credential()
    {
        var state = Accepted(new ChargeState(Payer.Key), 1, "a", "k");
        Assert.Equal(new ChargeAccepted(Payer.Key, Id(1), true, false), state.Decide(Accept(2, "a", "k"), Options, Now).Reply);
        Assert.Equal(ErrorCodes.Conflict, Refused(state, Accept(2, "b", "k")));
        state = state.Apply(new ChargeEvents.Served(Id(1)));
        Assert.Equal(new ChargeAccepted(Payer.Key, Id(1), true, true), state.Decide(Accept(3, "a", "k"), Options, Now).Reply);
        Assert.Single(state.Payments);
    }

    [Fact]
    public void Retry_with_a_later_authorization_gets_the_original_expiry()
    {
        var state = Accepted(new ChargeState(Payer.Key), 1, "a", "k");
        var later = Now.AddMinutes(20);
        var retry = Accept(2, "a", "k") with { Authorization = Payer.Authorization(2, 1000, later) };
        var reply = Assert.IsType<ChargeAccepted>(state.Decide(retry, Options, later).Reply);
        Assert.Equal(state.Payments[Id(1)].Authorization.ValidBefore, reply.OriginalValidBefore);
    }

    [Fact]
    public void Unsettled_total_is_limited_by_the_cap_and_the_payers_funds()
    {
        var state = Enumerable.Range(1, 5).Aggregate(new ChargeState(Payer.Key), (s, n) => Accepted(s, n, $"{n}"));
        Assert.Equal(ErrorCodes.RateLimited, Refused(state, Accept(6, "6")));
        state = state.Apply(new ChargeEvents.Settled(Id(1), "0x1", "0"));
        Assert.Equal(ErrorCodes.PaymentInsufficient, Refused(state, Accept(6, "6", funds: 4_999)));
        Assert.NotNull(state.Decide(Accept(6, "6", funds: 5_000), Options, Now).Event);
    }

    [Fact]
    public void Single_call_may_cost_more_than_the_cap()
    {
        var state = new ChargeState(Payer.Key);
        state = state.Apply(state.Decide(Accept(1, "a", micro: 5_001), Options, Now).Event!);
        Assert.Equal(ErrorCodes.RateLimited, Refused(state, Accept(2, "b", micro: 1)));
    }

    [Fact]
    public void Payer_with_a_debt_is_blocked_until_the_debt_is_settled()
    {
        var state = Accepted(new ChargeState(Payer.Key), 1, "a");
        Assert.Null(state.Decide(Id(1), Intent("charge-other", ChainIntentStatus.Rejected)));
        Assert.Null(state.Decide(Id(1), Intent(state, 1, ChainIntentStatus.Pending)));
        state = state.Apply(state.Decide(Id(1), Intent(state, 1, ChainIntentStatus.Rejected))!);
        Assert.Equal((0UL, 1000UL), (state.UnsettledMicro, state.OwedMicro));
        Assert.Equal(ErrorCodes.PayerOwes, Refused(state, Accept(2, "b")));

        var first = state.Payments[Id(1)].IntentId;
        Assert.Empty(state.GetRetries(Now + TimeSpan.FromHours(1)));
        state = state.Apply(Assert.Single(state.GetRetries(Now)));
        Assert.NotEqual(first, state.Payments[Id(1)].IntentId);
        state = state.Apply(state.Decide(Id(1), Intent(state, 1, ChainIntentStatus.Confirmed))!);
        Assert.Equal((0UL, 0UL, 1000UL), (state.UnsettledMicro, state.OwedMicro, state.SettledMicro));
        Assert.NotNull(state.Decide(Accept(2, "b"), Options, Now).Event);
    }

    [Theory]
    [InlineData("FiatTokenV2: authorization is expired", false, true)]
    [InlineData("error 0xcd21db4f", false, true)]
    [InlineData("ERC20: transfer amount exceeds balance", false, false)]
    [InlineData("a payer's contract claims that the authorization is expired", true, false)]
    public void Stored_failure_blocks_the_payer_only_if_the_payer_caused_it(string reason, bool isDefault, bool isServed)
    {
        var failed = Served(Accepted(new ChargeState(Payer.Key), 1, "a"), 1).Apply(new ChargeEvents.Failed(Id(1), reason) { IsDefault = isDefault });

        Assert.All([failed, Restore(failed)], state => Assert.Equal((isServed, 1000UL), (IsServedLater(state), state.ToView().Owed.MicroUnits)));
    }

    [Theory]
    [InlineData(0, true)]
    [InlineData(1, false)]
    public void Expired_failure_in_a_snapshot_without_its_cause_blocks_the_payer_only_if_it_was_retried(int attempt, bool isServed)
    {
        var state = Served(Accepted(new ChargeState(Payer.Key), 1, "a"), 1);
        var stored = state.Payments[Id(1)] with { Settlement = SettlementStatus.Failed, Attempt = attempt };

        Assert.Equal(isServed, IsServedLater(Restore(state with { Payments = state.Payments.SetItem(Id(1), stored) })));
    }

    [Fact]
    public void Open_payment_keeps_its_amount_and_transaction_hash_across_a_retry_and_a_snapshot()
    {
        var state = Served(Accepted(new ChargeState(Payer.Key), 1, "a"), 1).Apply(new ChargeEvents.Broadcast(Id(1), "0x1"));
        state = state.Apply(new ChargeEvents.Retried(Id(1)));

        Assert.All([state, Restore(state)], s => Assert.Equal((1000UL, 0UL, "0x1"), (s.UnsettledMicro, s.OwedMicro, s.Payments[Id(1)].TransactionHash)));
    }

    [Fact]
    public void Payment_is_due_at_the_threshold_by_age_or_before_it_expires()
    {
        var state = Served(Accepted(new ChargeState(Payer.Key), 1, "a"), 1);
        Assert.Empty(state.GetDue(Options, Now));
        Assert.Single(state.GetDue(Options, Now + Options.SettleAfter));
        Assert.Equal(3, Served(Accepted(Served(Accepted(state, 2, "b"), 2), 3, "c"), 3).GetDue(Options, Now).Count);

        var brief = Served(state.Apply(new ChargeEvents.Accepted(Payer.Authorization(9, 1000, Now, validity: TimeSpan.FromMinutes(4)), "x", null, Now)), 9);
        Assert.Empty(brief.GetDue(Options, Now));
        Assert.Equal(Id(9), Assert.Single(brief.GetDue(Options, Now + TimeSpan.FromSeconds(91))).Authorization.PaymentId);
    }

    [Fact]
    public void Only_settled_and_expired_payments_are_evicted()
    {
        var state = new ChargeState(Payer.Key);
        var options = Options with { MaxUnsettledMicro = ulong.MaxValue };
        for (var n = 0; n < 512; n++)
        {
            state = state.Apply(state.Decide(Accept(n, $"{n}"), options, Now).Event!);
            if (n % 2 == 0)
            {
                state = state.Apply(new ChargeEvents.Settled(Id(n), "0x1", "0"));
            }
        }

        var later = Now + TimeSpan.FromHours(1);
        state = state.Apply(
            state
                .Decide(
                    new ChargeCommands.Accept(Payer.Key, Payer.Authorization(1000, 1000, later), "x", null, Amount.MicroUsdc(Amount.MaxMicroUnits)),
                    options,
                    later
                )
                .Event!
        );
        Assert.Equal(257, state.Payments.Count);
        Assert.Equal(257_000UL, state.UnsettledMicro);
    }

    [Property(MaxTest = 300)]
    public void Every_history_conserves_every_micro_unit(byte[] steps, int seed)
    {
        var (state, accepted, random, refunded) = (
            new ChargeState(Payer.Key),
            new Dictionary<string, ulong>(StringComparer.Ordinal),
            new System.Random(seed),
            0UL
        );
        foreach (var step in steps)
        {
            var nonce = random.Next(8);
            switch (step % 7)
            {
                case 0 or 1:
                    var decision = state.Decide(
                        Accept(nonce, $"{nonce % 3}", random.Next(3) == 0 ? $"k{random.Next(3)}" : null, micro: (ulong)random.Next(1, 3000)),
                        Options,
                        Now
                    );
                    if (decision.Event is ChargeEvents.Accepted e)
                    {
                        Assert.True(accepted.TryAdd(e.Authorization.PaymentId, e.Authorization.Value.MicroUnits));
                        state = state.Apply(e);
                    }

                    break;
                case 2:
                    state = state.Decide(new ChargeCommands.Served(Payer.Key, Id(nonce))).Event is { } served ? state.Apply(served) : state;
                    break;
                case 3 or 4 when state.Payments.ContainsKey(Id(nonce)):
                    var status = random.Next(2) == 0 ? ChainIntentStatus.Confirmed : ChainIntentStatus.Reverted;
                    state = state.Decide(Id(nonce), Intent(state, nonce, status)) is { } news ? state.Apply(news) : state;
                    break;
                case 5:
                    state = state.GetRetries(Now).Aggregate(state, (s, r) => s.Apply(r));
                    break;
                case 6:
                    var ended = state.Decide(Failed(nonce), Now);
                    refunded += ended.Event is ChargeEvents.Refunded ? accepted[Id(nonce)] : 0;
                    state = ended.Event is null ? state : state.Apply(ended.Event);
                    break;
            }

            // Simulate a crash by restoring the journaled state from a snapshot.
            if (step % 5 == 0)
            {
                var bytes = ChargeJournal.Format.ToBytes(new ChargeSnapshot(state));
                state = ((ChargeSnapshot)ChargeJournal.Format.FromBytes("charge-snapshot:1", bytes)).State;
            }

            Assert.Equal(accepted.Values.Aggregate(0UL, (a, b) => a + b), state.UnsettledMicro + state.SettledMicro + state.OwedMicro + refunded);
            Assert.True(state.UnsettledMicro <= Options.MaxUnsettledMicro || state.Payments.Values.Any(p => p.Attempt > 0));
            Assert.Equal(state.UnsettledMicro, state.UnsettledByToken.Values.Aggregate(0UL, (a, b) => a + b));
            Assert.True(state.Open.SetEquals(state.Payments.Where(p => p.Value.Settlement == SettlementStatus.Open).Select(p => p.Key)));
        }
    }

    [Property]
    public void No_payment_from_before_a_crash_can_start_a_run(byte[] outcomes, bool signsAgain)
    {
        var state = new ChargeState(Payer.Key);
        foreach (var (nonce, outcome) in outcomes.Take(4).Index())
        {
            state = Accepted(state, nonce, "a", $"k{nonce}");
            state = (outcome % 3) switch
            {
                0 => Served(state, nonce),
                1 => state.Apply(state.Decide(Failed(nonce), Now).Event!),
                _ => state,
            };
            state = ((ChargeSnapshot)ChargeJournal.Format.FromBytes("charge-snapshot:1", ChargeJournal.Format.ToBytes(new ChargeSnapshot(state)))).State;

            var retry = Assert.IsType<ChargeAccepted>(state.Decide(Accept(signsAgain ? 99 : nonce, "a", $"k{nonce}"), Options, Now).Reply);
            Assert.Equal((outcome % 3 == 0, outcome % 3 == 1 && !signsAgain, outcome % 3 == 2), (retry.WasServed, retry.WasRefunded, retry.WasInterrupted));
        }
    }

    [Theory]
    [InlineData(true, 300UL, 300UL)]
    [InlineData(true, 5000UL, 1000UL)]
    [InlineData(false, 300UL, 1000UL)]
    public void Only_a_permit_is_charged_in_part_and_the_amount_survives_a_snapshot(bool isPermit, ulong used, ulong charged)
    {
        var authorization = Payer.Authorization(1, 1000, Now) with { Settler = isPermit ? Payer.Address : null, IsPayout = true };
        var state = new ChargeState(Payer.Key).Apply(new ChargeEvents.Accepted(authorization, "a", null, Now));
        state = state.Apply(state.Decide(new ChargeCommands.Served(Payer.Key, Id(1)) { UsedMicro = used }).Event!);
        var restored = ((ChargeSnapshot)ChargeJournal.Format.FromBytes("charge-snapshot:1", ChargeJournal.Format.ToBytes(new ChargeSnapshot(state)))).State;
        Assert.Equal(state.Payments[Id(1)], restored.Payments[Id(1)]);
        Assert.Equal((charged, charged), (state.UnsettledMicro, restored.UnsettledMicro));

        var settled = state.Apply(new ChargeEvents.Settled(Id(1), "0x1", "0"));
        Assert.Equal((0UL, charged, 0), (settled.UnsettledMicro, settled.SettledMicro, settled.UnsettledByToken.Count));
    }

    private static ChargeState Accepted(ChargeState state, int nonce, string request, string? key = null)
    {
        var decision = state.Decide(Accept(nonce, request, key), Options, Now);
        var id = Assert.IsType<ChargeAccepted>(decision.Reply).PaymentId;
        return state.Apply(decision.Event!) with { InService = state.InService.Add(id) };
    }

    private static ChargeState Restore(ChargeState state) =>
        ((ChargeSnapshot)ChargeJournal.Format.FromBytes("charge-snapshot:1", ChargeJournal.Format.ToBytes(new ChargeSnapshot(state)))).State;

    private static bool IsServedLater(ChargeState state)
    {
        var later = Now.AddHours(1);
        return state.Decide(Accept(2, "b") with { Authorization = Payer.Authorization(2, 1000, later) }, Options, later).Reply is ChargeAccepted;
    }

    private static ChargeState Served(ChargeState state, int nonce) =>
        state.Decide(new ChargeCommands.Served(Payer.Key, Id(nonce))).Event is { } served ? state.Apply(served) : state;

    private static ChargeCommands.Failed Failed(int nonce) => new(Payer.Key, Id(nonce), "TOOL_FAILED: no");

    private static string Refused(ChargeState state, ChargeCommands.Accept accept)
    {
        var decision = state.Decide(accept, Options, Now);
        Assert.Null(decision.Event);
        return Assert.IsType<Refusal>(decision.Reply).Code;
    }

    private static ChargeCommands.Accept Accept(int nonce, string request, string? key = null, ulong funds = Amount.MaxMicroUnits, ulong micro = 1000) =>
        new(Payer.Key, Payer.Authorization(nonce, micro, Now), request, key, Amount.MicroUsdc(funds));

    private static string Id(int nonce) => Payer.Authorization(nonce, 1, Now).PaymentId;

    private static ChainIntentView Intent(ChargeState state, int nonce, ChainIntentStatus status) => Intent(state.Payments[Id(nonce)].IntentId, status);

    private static ChainIntentView Intent(string id, ChainIntentStatus status) => new(id, 808080, status, "0x1", 1, 72_000, "1", null);
}
