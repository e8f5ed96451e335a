using Akka.Actor;
using Akka.Persistence;
using Hyperspace.Actors.Runtime.Persistence.Journal;

namespace Hyperspace.Tests.Engine;

/// <summary>An actor that writes events to the payments journal under the persistence ID of an actor that is not running, and then replies "written".</summary>
internal sealed class JournalWriter : ReceivePersistentActor
{
    public JournalWriter(string persistenceId)
    {
        (PersistenceId, JournalPluginId, SnapshotPluginId) = (persistenceId, Journals.Payments, Journals.PaymentsSnapshots);
        Command<object[]>(events =>
        {
            PersistAll(events, _ => { });
            DeferAsync("written", Sender.Tell);
        });
    }

    public override string PersistenceId { get; }
}
