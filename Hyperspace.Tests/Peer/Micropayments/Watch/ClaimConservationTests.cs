using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Micropayments.Ledger;
using Hyperspace.Actors.Micropayments.Watch;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Wire;
using Hyperspace.Tests.Micropayments.Channels;

namespace Hyperspace.Tests.Micropayments.Watch;

/// <summary>
/// Runs the payee's state, claim policy, escrow steps and ledger postings against a model of each escrow. Random histories include refunded calls, top-ups,
/// withdrawals, downtime, crashes around each write, and relays that send a part of a transaction or replay it later.
/// </summary>
public class ClaimConservationTests
{
    [Theory]
    [InlineData(ChannelDomain.Batch)]
    [InlineData(ChannelDomain.Native)]
    public void Automatic_claims_conserve_money_and_leave_nothing_in_the_escrow(ChannelDomain domain) =>
        Assert.All(Enumerable.Range(0, Thorough.Of(2_000, 300)), seed => new History(domain, new Random(seed)).Run());

    private sealed class History(ChannelDomain domain, Random random)
    {
        private static readonly ChannelClaimPolicy Policy = new() { SettleThresholdMicro = 200 };
        private static readonly ChannelId Id = ChannelPair.ChannelId;
        private static readonly PayerId Self = new("self");
        private static readonly VoucherVerifierFactory Unsigned = (_, _) => _ => true;
        private readonly List<BatchCalls> _signed = [];
        private readonly List<EntryLine> _ledger = [];
        private PayeeChannelState _state = new(Id, Unsigned);
        private PayeeBook _book = null!;
        private EscrowChannel _escrow = new(default, default, default, default, 1_000, 0, 0, false);
        private UInt128 _deposited = 1_000;
        private UInt128 _returned;
        private UInt128 _paid;
        private ulong _now = 1_000_000;
        private bool _hasFaults;
        private bool _wasTooLate;

        private bool IsBatch => domain == ChannelDomain.Batch;

        private UInt128 Held => _escrow.Finalized ? 0 : _escrow.Deposit - _escrow.Settled;

        public void Run()
        {
            var terms = new ChannelTerms(ChannelPair.Terms) { Domain = (uint)domain, WithdrawDelaySeconds = IsBatch ? 604_800u : 0 };
            var opened = new PayeeChannelEvents.Opened(ChannelPair.PayerId, terms, true, 1_000, 0);
            (_state, _book) = (_state.Apply(opened), (PayeeBook)PayeePostings.FromEvent(Id.Value, opened)!.Book!);
            for (var step = 0; step < 40; step++)
            {
                Step($"call-{step}", $"call-{random.Next(step + 1)}");
                Assert.Equal(_deposited, _returned + _paid + Held + _escrow.AwaitingPayout);
            }

            for (var round = 0; round < 4; round++)
            {
                Watch(hasFaults: false);
                _now += (ulong)Policy.IdleTimeout.TotalSeconds;
            }

            Assert.Equal((ChannelPhase.Closed, _deposited, _paid), (_state.Phase, _returned + _paid, _state.SettledMicro));
            Assert.InRange((ulong)_paid, _wasTooLate ? 0 : _state.SpentMicro, IsBatch ? _state.SpentMicro : _state.AcceptedMicro);
            var payer = ChannelPair.PayerId.Value;
            Assert.Equal((-(long)_paid, 0, 0), (Balance(Account.Income), Balance(Account.Claimable(payer)), Balance(Account.Peer(payer))));
        }

        private long Balance(Account account) => _ledger.Where(line => line.Account == account).Sum(line => (long)line.Amount);

        private void Step(string call, string earlier)
        {
            switch (random.Next(24))
            {
                case < 7:
                    Commit(_state.IsStale(_now) ? _state.Observe(_escrow, _now).Event : null);
                    var price = (ulong)random.Next(1, 150);
                    var voucher = new Voucher { CumulativeMicro = _state.SpentMicro + price, Signature = ChannelPair.Bytes(1, 65) };
                    var accept = new PayeeChannelCommands.Accept(Id, ChannelPair.PayerId, call, voucher, Amount.MicroUsdc(price));
                    Commit(_state.Decide(accept with { IsForToolRun = random.Next(2) == 0 }).Event);
                    break;
                case < 9:
                    Commit(_state.Decide(new PayeeChannelCommands.Delivered(Id, earlier)).Event);
                    break;
                case < 12 when _state.Requests.TryGet(earlier, out var request) && request.ForRun:
                    Commit(_state.Decide(new PayeeChannelCommands.Refund(Id, ChannelPair.PayerId, earlier, Amount.MicroUsdc(request.PriceMicro), [1])).Event);
                    break;
                case 12 when _state.Phase == ChannelPhase.Open && _escrow is { Finalized: false, CloseRequestedAt: 0 }:
                    (_escrow, _deposited) = (_escrow with { Deposit = _escrow.Deposit + 300 }, _deposited + 300);
                    break;
                case 13 when _escrow.CloseRequestedAt == 0 && Held > 0:
                    _escrow = _escrow with { CloseRequestedAt = _now };
                    break;
                case 14 when _signed.Count > 0:
                    Execute(_signed[random.Next(_signed.Count)], parts: random.Next(8));
                    break;
                case 15 or 16 or 17:
                    Advance((ulong)random.NextInt64((long)_state.WithdrawDelaySeconds));
                    break;
                default:
                    Watch(hasFaults: true);
                    break;
            }
        }

        // The payer withdraws as early as possible. One round without faults before that time must be enough to lose nothing.
        private void Advance(ulong seconds)
        {
            var (end, matures) = (_now + seconds, _escrow.CloseRequestedAt + _state.WithdrawDelaySeconds);
            if (_escrow.CloseRequestedAt > 0 && end >= matures)
            {
                _now = matures - 1;
                _wasTooLate |= random.Next(3) == 0;
                if (!_wasTooLate)
                {
                    Watch(hasFaults: false);
                }

                _returned += Held;
                _escrow = _escrow with { Deposit = IsBatch ? _escrow.Settled : _escrow.Deposit, Finalized = !IsBatch, CloseRequestedAt = 0 };
            }

            _now = end;
        }

        private void Watch(bool hasFaults)
        {
            _hasFaults = hasFaults;
            Commit(_state.Observe(_escrow, _now).Event);
            Commit(
                Policy.ShouldClose(_state.ToEarnings(_now), _now) && !Crashes()
                    ? _state.Decide(new PayeeChannelCommands.Close(Id, Self, null), Self).Event
                    : null
            );
            if (
                Policy.SelectClaims([_state.ToEarnings(_now)], _now).Count > 0
                && _state.Decide(new EarningsCommands.BeginClaim(Id), _now) is { Reply: ChannelClaim claim } begun
            )
            {
                Commit(begun.Event);
                if (Submit(new EscrowClaim(new(Id, claim.Terms), claim.Voucher, claim.TotalMicro), closes: false) is { } result && !Crashes())
                {
                    Commit(result.IsFailed ? new PayeeChannelEvents.ClaimEnded("failed") : _state.ObserveClaimed(_escrow, null, _now).Event);
                }
            }

            if (
                _state is { Phase: ChannelPhase.Closing, CloseError: null }
                && _state.GetFinalClaim() is var final
                && Submit(final, closes: final.TotalMicro == _state.FinalMicro) is { } closed
                && !Crashes()
            )
            {
                Commit(closed.IsFailed ? new PayeeChannelEvents.ClosingFailed("failed") : _state.ObserveClosed(_escrow, null, _now).Event);
            }
        }

        /// <summary>Returns the result, or null after a crash.</summary>
        private EscrowResult? Submit(EscrowClaim claim, bool closes)
        {
            for (var i = 0; !Crashes(); i++)
            {
                Assert.InRange(i, 0, 100);
                if (!IsBatch)
                {
                    _paid = _escrow.Finalized ? _paid : UInt128.Max(_paid, claim.TotalMicro);
                    _escrow = _escrow with { Settled = _paid };
                    _returned += closes ? Held : 0;
                    _escrow = _escrow with { Finalized = _escrow.Finalized || closes };
                    return new EscrowResult(null);
                }

                var step = new BatchOperation.Payout([claim], closes).Decide(new BatchState([_escrow], _paid));
                if (step.Calls is not { } calls)
                {
                    return step.Result;
                }

                _signed.Add(calls);
                Execute(calls, parts: _hasFaults ? random.Next(8) : 7);
            }

            return null;
        }

        /// <summary>Executes the claim (bit 0), the refund (bit 1) and the payout (bit 2) as the batch escrow does.</summary>
        private void Execute(BatchCalls calls, int parts)
        {
            if ((parts & 1) != 0 && calls.Claims is [var claim] && claim.TotalMicro > _escrow.Settled && claim.TotalMicro <= _escrow.Deposit)
            {
                Assert.InRange(claim.TotalMicro, 1UL, claim.Voucher.CumulativeMicro);
                _escrow = _escrow with { Settled = claim.TotalMicro, AwaitingPayout = _escrow.AwaitingPayout + claim.TotalMicro - _escrow.Settled };
            }

            if ((parts & 2) != 0 && calls.Refund is { } refund && refund.Nonce == _escrow.RefundNonce)
            {
                var amount = UInt128.Min(refund.AmountMicro, Held);
                (_escrow, _returned) = (_escrow with { Deposit = _escrow.Deposit - amount, RefundNonce = refund.Nonce + 1 }, _returned + amount);
            }

            if ((parts & 4) != 0 && calls.Settle)
            {
                (_escrow, _paid) = (_escrow with { AwaitingPayout = 0 }, _paid + _escrow.AwaitingPayout);
            }
        }

        private bool Crashes()
        {
            var crashes = _hasFaults && random.Next(3) == 0;
            _state = crashes ? Recover() : _state;
            return crashes;
        }

        private PayeeChannelState Recover()
        {
            var state = ((PayeeChannelSnapshot)RoundTrip(new PayeeChannelSnapshot(_state))).State;
            Assert.Equal(_state.Escrow, state.Escrow);
            return state with { VerifierFactory = Unsigned, Terms = state.Terms };
        }

        private void Commit(object? decided)
        {
            foreach (var evt in (decided as ChannelBatch)?.Events ?? (decided is null ? [] : [decided]))
            {
                var posting = PayeePostings.FromEvent(_book, evt)!;
                (_state, _book) = (_state.Apply(RoundTrip(evt)), (PayeeBook)posting.Book!);
                _ledger.AddRange(posting.Entry?.Lines ?? []);
            }
        }

        private static object RoundTrip(object record) =>
            ChannelJournal.Format.FromBytes(ChannelJournal.Format.GetManifest(record), ChannelJournal.Format.ToBytes(record));
    }
}
