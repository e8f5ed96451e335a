using Akka.Actor;
using Akka.Persistence;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Persistence.Journal;
using Hyperspace.Contracts;

namespace Hyperspace.Actors.Inference.Keys;

/// <summary>
/// Persists the inference keys and their spending. A reservation is persisted before it is granted, so a crash can lose part of a limit but never exceed it.
/// </summary>
internal sealed class KeysActor : JournaledActor
{
    /// <summary>The actor's persistence ID.</summary>
    public const string Id = "inference-keys";

    /// <summary>The number of events between snapshots. A snapshot deletes the earlier events.</summary>
    public const int SnapshotEvery = 200;

    private readonly Action<KeysState> _publish;
    private KeysState _state = KeysState.Empty;

    /// <summary>Creates the actor.</summary>
    /// <param name="publish">Receives the state after recovery and after each change, before the reply is sent.</param>
    public KeysActor(Action<KeysState> publish)
        : base(Id, Journals.Default)
    {
        _publish = publish;
        Recover<SnapshotOffer>(offer => _state = (KeysState)offer.Snapshot);
        Recover<InferenceKey>(key => _state = _state.Apply(key));
        Recover<RecoveryCompleted>(_ => publish(_state));
        Command<KeyCommand>(Handle);
    }

    /// <summary>The reply while the journal is unavailable.</summary>
    public static Refusal JournalFailed { get; } =
        new(ErrorCodes.JournalFailed, "The inference keys could not be read or written. Check the data directory's disk or the database, then retry.");

    protected override bool RetainsEvents => false;

    protected override object WriteFailedReply => JournalFailed;

    private void Handle(KeyCommand command)
    {
        var replyTo = command is KeyCommand.Commit ? ActorRefs.Nobody : Sender;
        var decision = _state.Decide(command);
        if (decision.IsRefused)
        {
            replyTo.Tell(decision.Refusal);
        }
        else if (_state.MustPersist(decision.Value))
        {
            PersistFor(replyTo, decision.Value, key =>
            {
                Apply(key, replyTo);
                SaveSnapshotEvery(SnapshotEvery, () => _state);
            });
        }
        else
        {
            Apply(decision.Value, replyTo);
        }
    }

    private void Apply(InferenceKey key, IActorRef replyTo)
    {
        _state = _state.Apply(key);
        _publish(_state);
        replyTo.Tell(key);
    }
}
