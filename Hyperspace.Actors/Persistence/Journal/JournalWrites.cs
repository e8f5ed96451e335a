using System.Collections.Immutable;
using Akka.Persistence;
using Akka.Serialization;
using Hyperspace.Contracts.Micropayments;

namespace Hyperspace.Actors.Persistence.Journal;

/// <summary>What a journal is given to write at once: the events that could be serialized, and for each group of events null or why it was rejected.</summary>
/// <param name="Events">The events, in order, with the bytes that are written.</param>
/// <param name="Results">What Akka is told: it tells the actor of a rejected event why.</param>
internal sealed record JournalWrites(IReadOnlyList<(IPersistentRepresentation Event, JournalPayload Payload)> Events, IImmutableList<Exception> Results)
{
    /// <summary>What the events bring with them.</summary>
    public IEnumerable<PaidOutcome> Outcomes => Events.SelectMany(e => e.Event.Payload is IBringsOutcomes ended ? ended.Outcomes : []);

    /// <summary>Serializes what is to be written. A group is rejected whole.</summary>
    public static JournalWrites Of(Serialization serialization, IEnumerable<AtomicWrite> messages)
    {
        var (events, results) = (new List<(IPersistentRepresentation, JournalPayload)>(), ImmutableArray<Exception>.Empty.ToBuilder());
        foreach (var message in messages)
        {
            var (group, before) = ((IReadOnlyList<IPersistentRepresentation>)message.Payload, events.Count);
            try
            {
                for (var i = 0; i < group.Count; i++)
                {
                    events.Add((group[i], JournalPayload.Of(serialization, group[i].Payload)));
                }

                results.Add(null!);
            }
            catch (Exception e)
            {
                events.RemoveRange(before, events.Count - before);
                results.Add(e);
            }
        }

        return new JournalWrites(events, results.DrainToImmutable());
    }
}
