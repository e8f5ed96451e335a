using Akka.Actor;
using Akka.Event;
using Akka.Hosting;
using Akka.Persistence;
using Hyperspace.Actors.Chain;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Persistence.Journal;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;

namespace Hyperspace.Actors.Micropayments.Bridge;

/// <summary>
/// Moves channels to other chains. For each transfer, the actor reads the channels' state and either persists the progress or requests the next step. Transfers
/// resume after a restart.
/// </summary>
internal sealed class TransferActor : JournaledActor, IWithTimers
{
    // Closing and opening a channel both wait for on-chain confirmations.
    private static readonly TimeSpan StepTimeout = TimeSpan.FromMinutes(3);
    private static readonly TimeSpan AskTimeout = TimeSpan.FromSeconds(30);

    private readonly IReadOnlyActorRegistry _registry;
    private readonly IChains _chains;
    private readonly ReadOnlyMemory<byte> _wallet;
    private readonly TimeSpan _interval;
    private readonly TimeProvider _time;
    private readonly HashSet<ChannelId> _busy = [];
    private TransferState _state = new();

    public TransferActor(IReadOnlyActorRegistry registry, IChains chains, ReadOnlyMemory<byte> wallet, TimeSpan interval, TimeProvider time)
        : base("channel-transfers", Journals.Payments)
    {
        (_registry, _chains, _wallet, _interval, _time) = (registry, chains, wallet, interval, time);
        Recover<ITransferEvent>(happened => _state = _state.Apply(happened));
        Recover<RecoveryCompleted>(_ =>
        {
            foreach (var transfer in _state.Open)
            {
                Self.Tell(new Continue(transfer.Begun.ChannelId));
            }
        });
        Command<TransferCommands.Begin>(begin =>
            CheckAsync(begin).PipeTo(Self, Sender, failure: e => new Refusal(ErrorCodes.Timeout, $"The channels did not respond: {e.Message} Try again."))
        );
        Command<Checked>(OnChecked);
        Command<TransferCommands.Get>(get =>
            Sender.Tell(
                (object?)_state.Transfers.GetValueOrDefault(get.ChannelId)?.View()
                    ?? new Refusal(ErrorCodes.NotFound, "No transfer to another chain was found for this channel.")
            )
        );
        Command<Continue>(OnContinue);
        Command<StepEnded>(OnStepEnded);
        Command<Refusal>(refusal => Sender.Tell(refusal));
    }

    public ITimerScheduler Timers { get; set; } = null!;

    protected override object WriteFailedReply => JournalRefusals.Payments;

    protected override void OnPersistRejected(Exception cause, object @event, long sequenceNr)
    {
        base.OnPersistRejected(cause, @event, sequenceNr);
        foreach (var transfer in _state.Open)
        {
            Timers.StartSingleTimer(transfer.Begun.ChannelId, new Continue(transfer.Begun.ChannelId), _interval);
        }
    }

    /// <summary>Loads the channel to transfer and checks that the wallet can fund the new channel.</summary>
    private async Task<object> CheckAsync(TransferCommands.Begin begin)
    {
        var answer = await _registry.Get<ActorKeys.Channels>().Ask<object>(new GetChannelTotals(), AskTimeout);
        if (answer is not ChannelTotals totals)
        {
            return answer as Refusal ?? new Refusal(ErrorCodes.Internal, "The channel list did not respond.");
        }

        var channel = totals.Paying.FirstOrDefault(c => c.ChannelId == begin.ChannelId);
        if (channel is { Phase: ChannelPhase.Open } && _chains.Find(begin.ToChainId) is { } chain)
        {
            var needed = channel.Deposit.MicroUnits - channel.Accepted.MicroUnits;
            try
            {
                using var deadline = new CancellationTokenSource(AskTimeout);
                var has = await chain.GetTokenBalanceAsync(_wallet, deadline.Token);
                if (has < needed)
                {
                    return new Refusal(
                        ErrorCodes.PaymentInsufficient,
                        $"This peer's wallet has {has} units of {chain.Options.Token.Currency} on chain {begin.ToChainId}, but the new channel needs "
                            + $"up to {needed}. Tokens are not bridged automatically. Fund the wallet on that chain first."
                    );
                }
            }
            catch (Exception e) when (e is IOException or OperationCanceledException)
            {
                return new Refusal(
                    ErrorCodes.PeerUnreachable,
                    $"Could not read the wallet's balance on chain {begin.ToChainId}. The transfer was not started. {(e is IOException ? e.Message : "")}"
                );
            }
        }

        return new Checked(begin, channel);
    }

    private void OnChecked(Checked found)
    {
        var escrows = _chains.All.Where(chain => chain.Escrow is not null).Select(chain => chain.ChainId).ToHashSet();
        var (begun, refusal) = _state.Decide(found.Begin, found.Channel, escrows, _time.GetUtcNow());
        if (begun is null)
        {
            Sender.Tell((object?)refusal ?? _state.Transfers[found.Begin.ChannelId].View());
            return;
        }

        Persist(begun, happened =>
        {
            _state = _state.Apply(happened);
            FaultPoints.Hit("bridge.begun");
            Sender.Tell(_state.Transfers[happened.ChannelId].View());
            Self.Tell(new Continue(happened.ChannelId));
        });
    }

    private void OnContinue(Continue go)
    {
        if (_state.Transfers.GetValueOrDefault(go.ChannelId) is { IsOver: false } transfer && _busy.Add(go.ChannelId))
        {
            StepAsync(transfer).PipeTo(Self, failure: e => new StepEnded(go.ChannelId, null, null, e is AskTimeoutException ? "No response yet." : e.Message));
        }
    }

    private async Task<StepEnded> StepAsync(Transfer transfer)
    {
        var (id, key) = (transfer.Begun.ChannelId, transfer.Begun.ChannelKey);
        var payers = _registry.Get<ActorKeys.PayerChannels>();
        if (await payers.Ask<object>(new PayerChannelCommands.GetHistory(key), AskTimeout) is not PayerChannelHistory history)
        {
            return new StepEnded(id, null, null, "The channels to this payee did not respond.");
        }

        if (TransferState.Observe(transfer, history.Channels) is { } seen)
        {
            return new StepEnded(id, transfer.Step, seen, null);
        }

        object step =
            transfer.Step == TransferStep.Closing
                ? new PayerChannelCommands.Close(key, id)
                : new PayerChannelCommands.Open(key, transfer.Moved, transfer.Begun.ToChainId);
        var answer = await payers.Ask<object>(step, StepTimeout);
        if (answer is Refusal refusal)
        {
            // The step may have succeeded despite the refusal, so check the channels' state.
            var after = await payers.Ask<object>(new PayerChannelCommands.GetHistory(key), AskTimeout) as PayerChannelHistory;
            return new StepEnded(
                id,
                transfer.Step,
                (after is null ? null : TransferState.Observe(transfer, after.Channels)) ?? TransferState.Decide(transfer, refusal),
                refusal.Message
            );
        }

        return new StepEnded(id, transfer.Step, answer is PayerChannelView view ? TransferState.Observe(transfer, [view]) : null, null);
    }

    private void OnStepEnded(StepEnded stepped)
    {
        _busy.Remove(stepped.ChannelId);
        if (_state.Transfers.GetValueOrDefault(stepped.ChannelId) is not { IsOver: false } transfer)
        {
            return;
        }

        // Ignore a result for a step that already completed. Such a result can arrive after an actor restart.
        if (stepped.Happened is null || stepped.Step != transfer.Step)
        {
            if (stepped.Problem is not null)
            {
                _state = _state.WithProblem(stepped.ChannelId, stepped.Problem);
            }

            Timers.StartSingleTimer(stepped.ChannelId, new Continue(stepped.ChannelId), _interval);
            return;
        }

        PersistFor(ActorRefs.Nobody, stepped.Happened, happened =>
        {
            _state = _state.Apply(happened);
            FaultPoints.Hit(happened is TransferEvents.Closed ? "bridge.closed" : "bridge.ended");
            if (happened is TransferEvents.Failed failed)
            {
                Log.Warning("Transfer of channel {0} failed: {1}", failed.ChannelId, failed.Reason);
            }

            Self.Tell(new Continue(happened.ChannelId));
        });
    }

    private sealed record Checked(TransferCommands.Begin Begin, PayerChannelView? Channel);

    private sealed record Continue(ChannelId ChannelId);

    private sealed record StepEnded(ChannelId ChannelId, TransferStep? Step, ITransferEvent? Happened, string? Problem);
}
