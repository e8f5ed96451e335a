using Hyperspace.Actors.Learning.Journal;
using Hyperspace.Actors.Runtime.Persistence.Journal;

namespace Hyperspace.Actors.Learning;

/// <summary>Defines how the learning actors' events and snapshots are serialized in <see cref="Journals.Default"/>.</summary>
internal static class LearningJournal
{
    /// <summary>The journal format. The protobuf messages serve directly as events, so no conversion is needed.</summary>
    /// <remarks>Nothing writes the three formats of contexts any more. Existing journals still contain them.</remarks>
    public static JournalFormat Format { get; } =
        new JournalFormat()
            .Map<ContextHanded, ContextHanded>("context-handed:1", e => e, e => e)
            .Map<RunEnded, RunEnded>("run-ended:1", e => e, e => e)
            .Map<ContextSnapshot, ContextSnapshot>("contexts:1", s => s, s => s)
            .Map<TaskTypeRemembered, TaskTypeRemembered>("task-type-remembered:1", e => e, e => e);
}
