using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Tests.Micropayments.Channels.Model;

/// <content>The payer's automatic steps that return a deposit.</content>
internal sealed partial class World
{
    private static readonly TimeSpan IdleTimeout = TimeSpan.FromMinutes(5);

    private static readonly ChannelTerms BatchTerms = new(ChannelPair.Terms)
    {
        Domain = (uint)ChannelDomain.Batch,
        Receiver = ChannelPair.Terms.Payee,
        AuthorizedSigner = ChannelPair.Terms.Payer,
        WithdrawDelaySeconds = 900,
    };

    private void Reclaim(TimeSpan closeTimeout)
    {
        var escrow = _chain.ReadConfirmed();
        switch (Payer.Reclaimable is null ? ReclaimStep.Wait : Payer.DecideReclaim(escrow, closeTimeout, _chain.Time))
        {
            case ReclaimStep.StartWithdrawal:
                _chain.Send(new EscrowModel.Transaction("start-withdrawal", EscrowModel.Kind.RequestClose, 0));
                break;
            case ReclaimStep.FinishWithdrawal:
                _payer.Commit(new PayerChannelEvents.WithdrawalMatured(), () =>
                    _chain.Send(new EscrowModel.Transaction("finish-withdrawal", EscrowModel.Kind.Withdraw, 0))
                );
                break;
            case ReclaimStep.End:
                _payer.Commit(Payer.DecideReclaimed(escrow, null), () => { });
                break;
            default:
                break;
        }
    }

    /// <summary>Continues the history without the payee, whose transactions can still be mined. The payer keeps crashing, and the chain reorganizes.</summary>
    private void ReclaimFromVanishedPayee()
    {
        _payer.Write();
        for (var round = 0; round < 200 && Payer.HasDeposit; round++)
        {
            _chain.Mine(_random);
            if (_random.Next(8) == 0)
            {
                _chain.Reorganise(_random);
            }

            _chain.Confirm();
            CheckDeposit();
            if (_random.Next(8) == 0)
            {
                _payer.Crash();
            }

            _payer.Write();
        }

        var chain = _chain.Now;
        Assert.False(Payer.HasDeposit, "The deposit is locked for ever");
        Assert.Equal((Tokens - chain.Settled, chain.Settled, 0UL), (chain.Payer, chain.Payee, chain.Held));
        Assert.Equal(chain.Opened ? [(chain.Deposited, chain.Settled)] : [], Payer.EarlierChannels.Select(c => (c.DepositMicro, c.SettledMicro)));
        Assert.True(chain.Settled <= SignedEver, "More was settled than signed");
        Assert.Empty(Payer.InFlight);
    }

    private void CheckDeposit()
    {
        var deposit =
            !Payer.IsOpen ? new EscrowModel.Transaction("open", EscrowModel.Kind.Open, Payer.DepositMicro)
            : Payer.ToppingUpMicro > 0
                ? new EscrowModel.Transaction($"top-up-{Payer.ToppingUpMicro}", EscrowModel.Kind.TopUp, Payer.ToppingUpMicro - Payer.DepositMicro)
            : null;
        if (Payer.IdleSince == 0)
        {
            _payer.CommitLater(new PayerChannelEvents.IdleObserved(_chain.Time));
        }
        else if (deposit is not null && !_chain.IsFinal(deposit.Intent))
        {
            _chain.Send(deposit);
        }
        else if (Payer.IsClosing)
        {
            Reclaim(IdleTimeout);
        }
        else if (Payer.IsIdleFor(IdleTimeout, _chain.Time))
        {
            _payer.CommitLater(deposit is null ? Payer.Decide(new PayerChannelCommands.Close(ChannelPair.Key)).Event : Payer.DecideUnacknowledged(null));
        }
    }
}
