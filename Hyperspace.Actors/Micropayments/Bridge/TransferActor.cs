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
/// Moves payment channels to other chains by closing the old channel and opening a new one. For each transfer, the actor reads the state of the channels and
/// either persists the progress or requests the next step. Transfers resume after a restart.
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
        Recover<ITransferEvent>(evt => _state = _state.Apply(evt));
        Recover<RecoveryCompleted>(_ =>
        {
            foreach (var transfer in _state.Open)
            {
                Self.Tell(new Continue(transfer.Begun.ChannelId));
            }
        });
        Command<TransferCommands.Begin>(begin =>
            CheckAsync(begin)
                .PipeTo(
                    Self,
                    Sender,
                    success: reply => reply.ToMessage(),
                    failure: e => new Refusal(ErrorCodes.Timeout, $"This peer could not load its payment channels. Try again. Reason: {e.Message}")
                )
        );
        Command<Checked>(OnChecked);
        Command<TransferCommands.Get>(get =>
            Sender.Tell(
                (object?)_state.Transfers.GetValueOrDefault(get.ChannelId)?.ToView()
                    ?? new Refusal(ErrorCodes.NotFound, "No transfer of this payment channel to another chain was found.")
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
    private async Task<Reply<Checked>> CheckAsync(TransferCommands.Begin begin)
    {
        var reply = await _registry.Get<ActorKeys.Channels>().AskAsync<object>(new GetChannelTotals(), AskTimeout);
        if (reply is not ChannelTotals totals)
        {
            return reply as Refusal ?? new Refusal(ErrorCodes.Internal, "This peer could not load its payment channel list.");
        }

        var channel = totals.Paying.FirstOrDefault(c => c.ChannelId == begin.ChannelId);
        if (channel is { Phase: ChannelPhase.Open } && _chains.Find(begin.ToChainId) is { } chain)
        {
            var needed = channel.Deposit.MicroUnits - channel.Accepted.MicroUnits;
            try
            {
                using var deadline = new CancellationTokenSource(AskTimeout, _time);
                var balance = await chain.GetTokenBalanceAsync(_wallet, deadline.Token);
                if (balance < needed)
                {
                    return new Refusal(
                        ErrorCodes.PaymentInsufficient,
                        $"This peer's wallet has {balance} micro-units of {chain.Options.Token.Currency} on chain {begin.ToChainId}, but the new "
                            + $"channel needs up to {needed}. Tokens are not moved between chains automatically. Fund the wallet on that chain first."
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
        var escrows = _chains.All.Where(chain => chain.Escrow is not null || chain.UsesBatchEscrow).Select(chain => chain.ChainId).ToHashSet();
        var (begun, refusal) = _state.Decide(found.Begin, found.Channel, escrows, _time.GetUtcNow());
        if (begun is null)
        {
            Sender.Tell((object?)refusal ?? _state.Transfers[found.Begin.ChannelId].ToView());
            return;
        }

        Persist(begun, evt =>
        {
            _state = _state.Apply(evt);
            FaultPoints.Hit("bridge.begun");
            Sender.Tell(_state.Transfers[evt.ChannelId].ToView());
            Self.Tell(new Continue(evt.ChannelId));
        });
    }

    private void OnContinue(Continue command)
    {
        if (_state.Transfers.GetValueOrDefault(command.ChannelId) is { IsFinished: false } transfer && _busy.Add(command.ChannelId))
        {
            StepAsync(transfer)
                .PipeTo(Self, failure: e => new StepEnded(command.ChannelId, null, null, e is AskTimeoutException ? "No response yet." : e.Message));
        }
    }

    private async Task<StepEnded> StepAsync(Transfer transfer)
    {
        var (id, key) = (transfer.Begun.ChannelId, transfer.Begun.ChannelKey);
        var payers = _registry.Get<ActorKeys.PayerChannels>();
        if (await ObserveAsync() is { } seen)
        {
            return new StepEnded(id, transfer.Step, seen, null);
        }

        object step =
            transfer.Step == TransferStep.Closing
                ? new PayerChannelCommands.Close(key, id)
                : new PayerChannelCommands.Open(key, transfer.Moved, transfer.Begun.ToChainId);
        var reply = await payers.AskAsync<object>(step, StepTimeout);

        // The step may have succeeded despite a refusal, so the channels' state decides.
        return reply is Refusal refusal
            ? new StepEnded(id, transfer.Step, await ObserveAsync() ?? TransferState.Decide(transfer, refusal), refusal.Message)
            : new StepEnded(id, transfer.Step, reply is PayerChannelView view ? TransferState.Observe(transfer, [view]) : null, null);

        async Task<ITransferEvent?> ObserveAsync() =>
            await payers.AskAsync<object>(new PayerChannelCommands.GetHistory(key), AskTimeout) is PayerChannelHistory history
                ? TransferState.Observe(transfer, history.Channels)
                : throw new IOException("This peer could not load its payment channels to this payee.");
    }

    private void OnStepEnded(StepEnded result)
    {
        _busy.Remove(result.ChannelId);
        if (_state.Transfers.GetValueOrDefault(result.ChannelId) is not { IsFinished: false } transfer)
        {
            return;
        }

        // Ignore a result for a step that already completed. Such a result can arrive after an actor restart.
        if (result.Event is null || result.Step != transfer.Step)
        {
            if (result.Error is not null)
            {
                _state = _state.WithError(result.ChannelId, result.Error);
            }

            Timers.StartSingleTimer(result.ChannelId, new Continue(result.ChannelId), _interval);
            return;
        }

        PersistFor(ActorRefs.Nobody, result.Event, evt =>
        {
            _state = _state.Apply(evt);
            FaultPoints.Hit(evt is TransferEvents.Closed ? "bridge.closed" : "bridge.ended");
            if (evt is TransferEvents.Failed failed)
            {
                Log.Warning("Transfer of channel {0} failed: {1}", failed.ChannelId, failed.Reason);
            }

            Self.Tell(new Continue(evt.ChannelId));
        });
    }

    private sealed record Checked(TransferCommands.Begin Begin, PayerChannelView? Channel);

    private sealed record Continue(ChannelId ChannelId);

    private sealed record StepEnded(ChannelId ChannelId, TransferStep? Step, ITransferEvent? Event, string? Error);
}
