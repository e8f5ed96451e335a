using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Contracts.Micropayments;

namespace Hyperspace.Tests.Micropayments.Channels.Model;

/// <content>Opening, top-ups, closing, the chain, and the invariants.</content>
internal sealed partial class World
{
    private void Open()
    {
        if (Payer is { IsOpen: false, Terms: not null })
        {
            _payer.Commit(null, CallOpen);
        }
    }

    private void CallOpen()
    {
        if (_onChain)
        {
            _chain.Send(new EscrowModel.Transaction("open", EscrowModel.Kind.Open, Payer.DepositMicro));
            _chain.Mine(_random);
        }

        if (_isBatch)
        {
            _chain.Confirm();
        }

        _network.Add(() =>
        {
            object? opened =
                Payee.Terms is not null ? null
                : _isBatch
                    ? _chain.Read() is { } held ? new PayeeChannelEvents.Opened(_payerId, BatchTerms, OnChain: true, (ulong)held.Deposit)
                        : null
                : _onChain
                    ? Payee
                        .Decide(
                            new PayeeChannelCommands.OpenOnChain(_channelId, ChannelPair.Terms.ChainId, ChannelDomain.Native),
                            ChannelPair.PayeeTerms,
                            _chain.Read()
                        )
                        .Event
                : new PayeeChannelEvents.Opened(_payerId, ChannelPair.Terms);
            _payee.Commit(opened, () => _network.Add(() =>
                {
                    if (Payee is { Terms: not null, Phase: ChannelPhase.Open } && Payer is { IsOpen: false, Terms: not null })
                    {
                        _payer.Commit(new PayerChannelEvents.Confirmed(), () => { });
                    }
                }));
        });
    }

    private void TopUp()
    {
        var to = Payer.ToppingUpMicro > 0 ? Payer.ToppingUpMicro : Payer.DepositMicro + (ulong)_random.Next(1, 300);
        if (
            Payer is { Funded: true, IsOpen: true }
            && Payer.Decide(new DepositPlan(Payer.Terms!, Payer.DepositMicro, to - Payer.DepositMicro), 0) is { } planned
        )
        {
            _payer.Commit(planned, SendTopUp);
            return;
        }

        var (begun, refusal) = Payer.Decide(new PayerChannelCommands.TopUp(ChannelPair.Key, to));
        if (refusal is null)
        {
            _payer.Commit(begun, SendTopUp);
        }
    }

    private void SendTopUp()
    {
        var to = Payer.ToppingUpMicro;
        if (to == 0)
        {
            return;
        }

        if (_chain.HasReverted($"top-up-{to}"))
        {
            _payer.Commit(new PayerChannelEvents.TopUpEnded(Payer.DepositMicro), () => { });
            return;
        }

        if (_onChain)
        {
            _chain.Send(new EscrowModel.Transaction($"top-up-{to}", EscrowModel.Kind.TopUp, to - Payer.DepositMicro));
        }

        _network.Add(() =>
        {
            if (_onChain)
            {
                _payee.Commit(Payee.Observe(_chain.Read()).Event, () => { });
            }

            var decision = Payee.Decide(new PayeeChannelCommands.TopUp(_channelId, _payerId, to));
            _payee.Commit(decision.Event, () => _network.Add(() =>
                {
                    // On chain, a refusal may reflect the state before the transaction was mined, so the payer retries.
                    if (Payer.ToppingUpMicro == to && decision.Reply is PayeeChannelView view && view.Deposit.MicroUnits >= to)
                    {
                        _payer.Commit(new PayerChannelEvents.TopUpEnded(to), () => { });
                    }
                }));
        });
    }

    private void Close()
    {
        var (begun, refusal) = Payer.Decide(new PayerChannelCommands.Close(ChannelPair.Key));
        if (refusal is null)
        {
            _payer.Commit(begun, () => { });
            _payer.Commit(null, SendClose);
        }
    }

    private void SendClose()
    {
        if (Payer is not { IsClosing: true, InFlight.IsEmpty: true })
        {
            return;
        }

        var (final, refunds) = (Payer.GetFinalMicro(0), Payer.CallRefundsMicro);
        _network.Add(() =>
        {
            var decision = Payee.Decide(new PayeeChannelCommands.Close(_channelId, _payerId, Signed(final)) { CallRefundsMicro = refunds }, new("payee"));
            if (decision.Reply is VoucherRefused { Required: { } required, Channel: { } standing })
            {
                refunds = standing.CallRefunds.MicroUnits;
                final = Payer.GetFinalMicro(required.MicroUnits, refunds);
                decision = Payee.Decide(new PayeeChannelCommands.Close(_channelId, _payerId, Signed(final)) { CallRefundsMicro = refunds }, new("payee"));
            }

            _payee.Commit(decision.Event, () =>
            {
                SubmitClose();
                if (decision.Reply is PayeeChannelView view)
                {
                    _network.Add(() => OnClosed(view));
                }
            });
        });
    }

    private void OnClosed(PayeeChannelView view)
    {
        if (_onChain)
        {
            Reclaim(TimeSpan.MaxValue);
        }
        else if (Payer is { IsClosing: true, InFlight.IsEmpty: true } && Payer.DecideClosed(Standing(view)) is { } closed)
        {
            _payer.Commit(closed, () => { });
        }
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
            case 7 when Payer.IsOpen && _random.Next(4) == 0:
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
        if (Payee.Terms is null)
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
        for (var round = 0; round < 12 && !IsOver; round++)
        {
            DrainPendingWork();
            Open();
            DrainPendingWork();
            SendTopUp();
            AskAll();
            DrainPendingWork();
            SendTopUp();
            while (_running.Count > 0)
            {
                EndRun();
            }

            // The payee continues to meter broken streams.
            _streams.ToList().ForEach(Meter);

            DrainPendingWork();
            Close();
            SendClose();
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
        } while (_network.Count > 0 || !_chain.IsQuiet);
    }

    private void Check()
    {
        Assert.True(Payee.AcceptedMicro <= SignedEver, "The payee holds more than was ever signed");
        Assert.True(Payee.SpentMicro <= Payee.AcceptedMicro, "More was spent than accepted");

        // This must also hold right after a crash, because a payment is journaled before its call is served.
        Assert.True(_servedMicro <= Payee.SpentMicro, "A call was served without payment");
        if (_onChain)
        {
            var chain = _chain.Now;
            Assert.Equal(Tokens, chain.Payer + chain.Payee + chain.Held);
            Assert.True(chain.Settled <= SignedEver, "More was settled than signed");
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

    /// <summary>The highest voucher amount that the payer's journal has recorded for this channel.</summary>
    private ulong SignedEver => Payer.EarlierChannels.IsEmpty ? Payer.SignedMicro : Payer.EarlierChannels[^1].SignedMicro;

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
            Assert.Equal(Payee.SpentMicro, _resolvedByPayer.Keys.Aggregate(0UL, (sum, requestId) => sum + Payer.GetOutcome(requestId)!.Cost.MicroUnits));
            Assert.Equal(Payee.SettledMicro, closed.SettledMicro);
            foreach (var (requestId, accepted) in _resolvedByPayer)
            {
                Assert.Equal(accepted, Payee.Requests.TryGet(requestId, out var request) && !request.IsVoided);
            }
        }
    }
}
