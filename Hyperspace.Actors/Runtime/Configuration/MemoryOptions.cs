namespace Hyperspace.Actors.Runtime.Configuration;

/// <summary>Options for this peer's part in the distributed memory, which stores agents' notes across the network.</summary>
public sealed record MemoryOptions
{
    /// <summary>
    /// Whether this peer stores a share of the network's notes, as part of the distributed memory. This option has no effect in the light profile, which never
    /// stores them.
    /// </summary>
    public bool IsReplicaPeer { get; init; } = true;

    /// <summary>
    /// The maximum time that a neighbor may be offline before it is replaced in this peer's replica ring. If the value is too short, notes move every time
    /// a laptop sleeps.
    /// </summary>
    public TimeSpan MaxAbsence { get; init; } = TimeSpan.FromMinutes(15);

    /// <summary>
    /// The number of bytes of notes that each author can store on this peer free of charge. Authors can pay for more. The default holds about 60,000 notes.
    /// </summary>
    public long FreeBytesPerAuthor { get; init; } = 64L * 1024 * 1024;

    /// <summary>The maximum number of bytes that this peer stores for circle members, trusted peers and buyers of storage combined.</summary>
    public long MaxBytes { get; init; } = 4L * 1024 * 1024 * 1024;

    /// <summary>The disk space for the notes of all strangers together, in bytes. If null, <c>StrangerLimits.MaxNoteBytes</c> applies.</summary>
    public long? MaxStrangerBytes { get; init; }

    /// <summary>The minimum interval between two repairs of this peer's replicas after a failed write or a change of its ring.</summary>
    public TimeSpan RepairInterval { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>The interval at which a peer that has notes looks up its ring and checks the replicas, even if nothing has changed.</summary>
    public TimeSpan CheckInterval { get; init; } = TimeSpan.FromHours(1);
}
