using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Tests.Micropayments.Channels.Model;

/// <content>The payer's effects, the chain, and the invariants.</content>
internal sealed partial class World
{
    /// <summary>Executes an effect at a random later step. The effect or its result can be lost.</summary>
    private void Execute(PayerEffect effect, Action<object> complete)
    {
        void Fail() => complete(Lost);
        void Return(object? result) => Post(() => complete(result ?? effect), Fail);
        void Call(object request)
        {
            var response = Respond(request);
            _payee.Commit(null, () => Return(response), Fail);
            _payee.Commit(null, SubmitClose);
        }

        Post(effect is PayerEffect.Call call ? () => Call(call.Request) : () => Return(Execute(effect)), Fail);
    }

    private object? Execute(PayerEffect effect)
    {
        _forced |= effect is PayerEffect.Withdraw;
        return effect switch
        {
            // A history has one channel.
            PayerEffect.Plan when !Payer.EarlierChannels.IsEmpty => Lost,
            PayerEffect.Plan { State: { Funded: true } state } => new DepositPlan(_terms, state.DepositMicro, (ulong)_random.Next(200, 400)),
            PayerEffect.Plan => new DepositPlan(_terms, 0, _terms.DepositMicro, AwaitsConfirmations: _random.Next(2) == 0),
            PayerEffect.Deposit e => Transact(
                $"deposit-{e.ToMicro}",
                e.FromMicro == 0 ? EscrowModel.Kind.Open : EscrowModel.Kind.TopUp,
                e.ToMicro - e.FromMicro
            ),
            PayerEffect.Withdraw e => Transact($"reclaim-{e.IsStart}-{e.Attempt}", e.IsStart ? EscrowModel.Kind.RequestClose : EscrowModel.Kind.Withdraw, 0),
            PayerEffect.ReadEscrow => _chain.ReadConfirmed(),
            _ => null,
        };
    }

    private EscrowResult Transact(string intent, EscrowModel.Kind kind, ulong micro)
    {
        _chain.Send(new(intent, kind, micro));
        if (_isCalm || _random.Next(3) > 0)
        {
            _chain.Mine(_random);
            _chain.Confirm();
        }

        return _chain.HasReverted(intent) ? EscrowResult.Failed("reverted")
            : _chain.IsFinal(intent) ? new(null)
            : EscrowResult.Pending("pending");
    }

    private object Respond(object request)
    {
        switch (_hasVanished ? null : request)
        {
            case ChannelTermsQuery query:
                OpenWith(query.Channels?.Opening);
                return new ChannelTermsReply
                {
                    Credit = new() { RoomMicro = _onChain || !Payer.EarlierChannels.IsEmpty ? 0 : Tokens },
                    Requests = { query.Channels?.Requests.Select(Respond).Cast<ChannelStanding>() ?? [] },
                };
            case ChannelQuery { RequestId: var id }:
                return Standing(id.Length == 0 ? Payee.ToView() : Apply(Payee.Decide(new PayeeChannelCommands.Resolve(_channelId, _payerId, id))));
            case OpenChannel open:
                Open(open.Funded);
                return ToReply(Payee.ToView());
            case TopUpChannel topUp:
                Apply(Payee.Observe(_chain.Read()));
                return ToReply(Apply(Payee.Decide(new PayeeChannelCommands.TopUp(_channelId, _payerId, topUp.DepositMicro))));
            case CloseChannel close:
                var command = new PayeeChannelCommands.Close(_channelId, _payerId, close.Voucher) { CallRefundsMicro = close.CallRefundsMicro };
                return ToReply(Apply(Payee.Decide(command, new("payee"))));
            default:
                return Lost;
        }
    }

    private object Apply(PayeeDecision decision)
    {
        _payee.CommitLater(decision.Event);
        return decision.Reply;
    }

    private ChannelReply ToReply(object reply) =>
        reply is VoucherRefused refused
            ? new() { RefusedCode = refused.Code, Standing = Standing(refused.Channel!) }
            : new() { RefusedCode = (reply as Refusal)?.Code ?? "", Standing = Standing(reply) };

    private void OpenWith(OpenChannel? opening) =>
        _payee.CommitLater(opening is not null && Payee.Terms is null ? new PayeeChannelEvents.Opened(_payerId, _terms) : null);

    private void Open(bool isFunded) =>
        _payee.CommitLater(
            Payee.Terms is null ? new PayeeChannelEvents.Opened(_payerId, _terms, isFunded, _terms.DepositMicro)
            : Payee.OnChain || !isFunded ? null
            : Payee.Observe(_chain.Read()).Event
        );

    private void Close() => _payer.Send(new PayerChannelCommands.Close(ChannelPair.Key));

    /// <summary>Continues the history without the payee, whose transactions can still be mined. The payer keeps crashing, and the chain reorganizes.</summary>
    private void ReclaimFromVanishedPayee()
    {
        _hasVanished = true;
        DrainPendingWork();
        for (var round = 0; round < 200 && Payer.HasDeposit; round++)
        {
            _chain.Reorganise(_random);
            _chain.Confirm();
            _payer.Wait(TimeSpan.FromMinutes(6));
            Deliver();
            if (_random.Next(8) == 0)
            {
                _payer.Restart(completesWrite: _random.Next(2) == 0);
            }

            DrainPendingWork();
            _chain.Confirm();
        }

        var chain = _chain.Now;
        Assert.False(Payer.HasDeposit, "The deposit is locked for ever");
        Assert.Equal((Tokens - chain.Settled, chain.Settled, 0UL), (chain.Payer, chain.Payee, chain.Held));
        Assert.Equal(chain.Opened ? [(chain.Deposited, chain.Settled)] : [], Payer.EarlierChannels.Select(c => (c.DepositMicro, c.SettledMicro)));
        Assert.True(chain.Settled <= _payer.SignedMicro, "More was settled than signed");
        Assert.Empty(Payer.InFlight);
    }

    private void SubmitClose()
    {
        if (_onChain && Payee.Phase == ChannelPhase.Closing)
        {
            _chain.Send(new EscrowModel.Transaction($"close-{Payee.ClosingAttempts}", EscrowModel.Kind.Close, Payee.FinalMicro));
        }
    }

    private void Chain()
    {
        switch (_random.Next(9))
        {
            case < 3:
                _chain.Mine(_random);
                break;
            case 3:
                _chain.Reorganise(_random);
                break;
            case 4:
                _chain.Pass();
                break;
            case 5 or 6:
                Watch();
                break;
            case 7 when Payer is { IsOpen: true, Funded: true } && _random.Next(4) == 0:
                _forced = true;
                _chain.Send(new EscrowModel.Transaction("request-close", EscrowModel.Kind.RequestClose, 0));
                break;
            case 8 when _chain.Now.CloseRequestedAt > 0:
                Watch();
                break;
            default:
                break;
        }
    }

    /// <summary>Makes the payee poll the escrow. If the payer has requested a close, the payee settles its highest voucher.</summary>
    private void Watch()
    {
        if (!Payee.OnChain || _hasVanished)
        {
            return;
        }

        if (Payee is { Phase: ChannelPhase.Closing, CloseError: null } && _chain.HasReverted($"close-{Payee.ClosingAttempts}"))
        {
            _payee.Commit(new PayeeChannelEvents.ClosingFailed("reverted"), () => { });
        }

        var seen = _isBatch && _chain.IsFinal($"close-{Payee.ClosingAttempts}") ? Payee.ObserveClosed(_chain.Read(), null, 0) : Payee.Observe(_chain.Read());
        _payee.Commit(seen.Event, () =>
        {
            SubmitClose();
            if (Payee is { CloseRequestedAt: > 0, Phase: ChannelPhase.Open } && Payee.AcceptedMicro > Payee.SettledMicro)
            {
                _chain.Send(new EscrowModel.Transaction($"settle-{Payee.AcceptedMicro}", EscrowModel.Kind.Settle, Payee.AcceptedMicro));
            }
        });
    }

    /// <summary>Delivers all messages, mines all transactions and closes the channel.</summary>
    private void Quiesce()
    {
        _isCalm = true;
        for (var round = 0; round < 12 && !IsOver; round++)
        {
            DrainPendingWork();
            _payer.Wait(TimeSpan.FromSeconds(31));
            if (Payer is { Terms: not null, IsOpen: false })
            {
                Pay();
            }

            DrainPendingWork();
            AskAll();
            DrainPendingWork();
            while (_running.Count > 0)
            {
                EndRun();
            }

            // The payee continues to meter broken streams.
            _streams.ToList().ForEach(Meter);

            DrainPendingWork();
            Close();

            DrainPendingWork();
            if (_forced && round > 0)
            {
                _chain.Send(
                    new EscrowModel.Transaction(
                        round % 2 == 0 ? $"withdraw-{round}" : $"request-close-{round}",
                        round % 2 == 0 ? EscrowModel.Kind.Withdraw : EscrowModel.Kind.RequestClose,
                        0
                    )
                );
            }

            for (var i = 0; i < EscrowModel.Grace; i++)
            {
                _chain.Pass();
            }
        }

        DrainPendingWork();
        QueryRefunds();
        DrainPendingWork();
        Assert.True(_forced || _payer.Unanswered == 0, "A command never received a reply");
        Assert.True(
            IsOver || Payee.Terms is null,
            $"The channel did not close: {_chain.Now}, payer {Payer with { Requests = new() }}, payee {Payee with { Requests = new() }}"
        );
    }

    private bool IsOver => Payee.Phase == ChannelPhase.Closed && (Payer.Terms is null || _forced);

    private void DrainPendingWork()
    {
        do
        {
            _payer.Write();
            _payee.Write();
            while (_network.Count > 0)
            {
                Deliver();
                _payer.Write();
                _payee.Write();
            }

            _chain.Mine(_random);
            if (_onChain)
            {
                Watch();
            }

            _payer.Write();
            _payee.Write();
        } while (_network.Count > 0 || _payer.IsWriting || !_chain.IsQuiet);
    }

    private void Check()
    {
        Assert.Equal(0, Payer.Contradictions);
        Assert.True(_payer.CountedMicro >= (long)_servedMicro, "Spending escaped the daily limit");
        Assert.True(Payee.AcceptedMicro <= _payer.SignedMicro, "The payee holds more than was ever signed");
        Assert.True(Payee.SpentMicro <= Payee.AcceptedMicro, "More was spent than accepted");

        // This must also hold right after a crash, because a payment is journaled before its call is served.
        Assert.True(_servedMicro <= Payee.SpentMicro, "A call was served without payment");
        if (_onChain)
        {
            var chain = _chain.Now;
            Assert.Equal(Tokens, chain.Payer + chain.Payee + chain.Held);
            Assert.True(chain.Settled <= _payer.SignedMicro, "More was settled than signed");
            Assert.True(chain.Settled <= chain.Deposit, "More was settled than deposited");
        }
        else
        {
            Assert.True(Payee.AcceptedMicro <= Payee.DepositMicro, "More was accepted than deposited");
            Assert.True(
                Payee.DepositMicro
                    <= Math.Max(
                        Payer.DepositMicro,
                        Math.Max(Payer.ToppingUpMicro, _payer.State.EarlierChannels.Sum(u => (decimal)u.DepositMicro) is var used ? (ulong)used : 0)
                    ),
                "The payee's deposit exceeds every deposit that the payer declared"
            );
        }
    }

    private void CheckEnd()
    {
        if (Payee.Terms is null)
        {
            return;
        }

        // A refund lowers the deposit in the batch escrow.
        var deposited = _onChain ? _chain.Now.Deposited : Payee.DepositMicro;
        Assert.Equal(_isBatch ? deposited : Payee.DepositMicro, Payee.SettledMicro + Payee.RefundedMicro);
        Assert.True(Payee.SettledMicro >= Payee.SpentMicro, "The payee received less than was spent");
        if (_onChain)
        {
            Assert.Equal((Tokens - _chain.Now.Settled, _chain.Now.Settled), (_chain.Now.Payer, _chain.Now.Payee));
            Assert.Equal(_chain.Now.Settled, Payee.SettledMicro);
        }

        if (!_forced)
        {
            var closed = Assert.Single(Payer.EarlierChannels);
            Assert.Equal((Payee.SpentMicro, Payee.SpentMicro, deposited), (closed.SettledMicro, closed.AcceptedMicro, closed.DepositMicro));
            Assert.Equal(Payee.CallRefundsMicro, closed.CallRefundsMicro);
            Assert.Equal(Payee.SpentMicro, Payer.Requests.OldestFirst.Aggregate(0UL, (sum, paid) => sum + Payer.GetOutcome(paid.Key)!.Cost.MicroUnits));
            Assert.Equal(Payee.SettledMicro, closed.SettledMicro);
            foreach (var (requestId, paid) in Payer.Requests.OldestFirst)
            {
                Assert.Equal(paid.Accepted, Payee.Requests.TryGet(requestId, out var request) && !request.IsVoided);
            }
        }
    }
}
