using System.Collections.Immutable;
using Akka.Persistence;
using Akka.Serialization;
using Hyperspace.Contracts.Micropayments;

namespace Hyperspace.Actors.Persistence.Journal;

/// <summary>
/// A batch of serialized events that are written to the journal together. The batch also records, for each Akka atomic write that it contains, whether
/// serialization succeeded.
/// </summary>
/// <param name="Events">The events that were serialized successfully, in order, with their payloads.</param>
/// <param name="Results">One entry per atomic write: null on success, or the exception that Akka reports to the persistent actor as a rejection.</param>
internal sealed record JournalWriteBatch(IReadOnlyList<(IPersistentRepresentation Event, JournalPayload Payload)> Events, IImmutableList<Exception> Results)
{
    /// <summary>The results of paid calls that are attached to the events in this batch. They must be stored in the same commit as the events.</summary>
    public IEnumerable<PaidOutcome> Outcomes => Events.SelectMany(e => e.Event.Payload is IHasPaidOutcomes ended ? ended.Outcomes : []);

    /// <summary>Serializes a batch of atomic writes. If one event cannot be serialized, its whole atomic write is rejected.</summary>
    public static JournalWriteBatch Serialize(Serialization serialization, IEnumerable<AtomicWrite> messages)
    {
        var (events, results) = (new List<(IPersistentRepresentation, JournalPayload)>(), ImmutableArray<Exception>.Empty.ToBuilder());
        foreach (var message in messages)
        {
            var (group, before) = ((IReadOnlyList<IPersistentRepresentation>)message.Payload, events.Count);
            try
            {
                for (var i = 0; i < group.Count; i++)
                {
                    events.Add((group[i], JournalPayload.Serialize(serialization, group[i].Payload)));
                }

                results.Add(null!);
            }
            catch (Exception e)
            {
                events.RemoveRange(before, events.Count - before);
                results.Add(e);
            }
        }

        return new JournalWriteBatch(events, results.DrainToImmutable());
    }
}
