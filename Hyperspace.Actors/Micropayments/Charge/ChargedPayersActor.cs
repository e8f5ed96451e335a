using System.Collections.Immutable;
using Akka.Actor;
using Akka.Hosting;
using Akka.Persistence;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Contracts.Micropayments;

namespace Hyperspace.Actors.Micropayments.Charge;

/// <summary>The persisted events of the list of payers with unsettled charges.</summary>
internal static class ChargedPayerEvents
{
    /// <summary>A payer was added to the list because it may have unsettled payments.</summary>
    public sealed record Listed(PayerKey PayerKey);

    /// <summary>A payer was removed from the list because it has no unsettled payments.</summary>
    public sealed record Removed(PayerKey PayerKey);
}

/// <summary>The payers that may have unsettled payments.</summary>
internal sealed record ChargedPayersState(ImmutableHashSet<PayerKey> Payers)
{
    /// <summary>Returns the state after applying an event.</summary>
    public ChargedPayersState Apply(object evt)
    {
        if (evt is ChargedPayerEvents.Listed listed)
        {
            return new(Payers.Add(listed.PayerKey));
        }

        var removed = (ChargedPayerEvents.Removed)evt;
        return new(Payers.Remove(removed.PayerKey));
    }
}

/// <summary>
/// Tracks the payers that have unsettled payments. After a restart, this peer can then settle those payments without waiting for each payer's next request. The
/// actor is the only entity in its shard region.
/// </summary>
internal sealed class ChargedPayersActor : JournaledActor
{
    /// <summary>The entity ID of the single payer list.</summary>
    public const string EntityId = "payers";

    private ChargedPayersState _state = new([]);

    public ChargedPayersActor(IReadOnlyActorRegistry registry)
        : base("charged-payers", Journals.Payments)
    {
        Recover<SnapshotOffer>(offer => _state = (ChargedPayersState)offer.Snapshot);
        Recover<ChargedPayerEvents.Listed>(e => _state = _state.Apply(e));
        Recover<ChargedPayerEvents.Removed>(e => _state = _state.Apply(e));
        Command<ChargedPayerCommands.Add>(list =>
            PersistAndReply(list.PayerKey, _state.Payers.Contains(list.PayerKey) ? null : new ChargedPayerEvents.Listed(list.PayerKey))
        );
        Command<ChargedPayerCommands.Remove>(remove =>
            PersistAndReply(remove.PayerKey, _state.Payers.Contains(remove.PayerKey) ? new ChargedPayerEvents.Removed(remove.PayerKey) : null)
        );
        Command<ChargedPayerCommands.ActivateAll>(_ =>
        {
            var charges = registry.Get<ActorKeys.Charges>();
            foreach (var payer in _state.Payers)
            {
                charges.Tell(new ChargeCommands.Get(payer));
            }

            Sender.Tell(new ChargedPayers([.. _state.Payers.OrderBy(payer => payer.Value, StringComparer.Ordinal)]));
        });
        Command<ChargeView>(_ => { });
        Command<StopEntity>(_ => Context.Stop(Self));
    }

    protected override object WriteFailedReply => JournalRefusals.Payments;

    private void PersistAndReply(PayerKey payerKey, object? evt)
    {
        if (evt is null)
        {
            Sender.Tell(new ChargedPayerListed(payerKey));
            return;
        }

        Persist(evt, persisted =>
        {
            _state = _state.Apply(persisted);
            Sender.Tell(new ChargedPayerListed(payerKey));
        });
    }
}
