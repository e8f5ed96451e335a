namespace Hyperspace.Actors.Circles.Membership;

/// <summary>The limits of circles.</summary>
internal static class CircleLimits
{
    /// <summary>The maximum number of circles per peer.</summary>
    public const int MaxCircles = 32;

    /// <summary>The number of members at which an admin stops admitting peers.</summary>
    public const int MaxMembers = 128;

    /// <summary>The maximum number of entries in a membership log. The second half is reserved for removals and keys.</summary>
    public const int MaxLogEntries = 2048;

    /// <summary>The maximum number of one author's log entries that are concurrent with each other, unless another member has built on them.</summary>
    public const int MaxConcurrentEntries = 8;

    /// <summary>The maximum number of new log entries that are evaluated for a sender that is not yet known as a member.</summary>
    public const int MaxEntriesFromNonMember = 256;

    /// <summary>The maximum size of a log entry, in bytes.</summary>
    public const int MaxEntryBytes = 1920;

    /// <summary>The maximum number of unexpired tickets per peer.</summary>
    public const int MaxTickets = 1024;

    /// <summary>The maximum number of trusted and blocked peers. The same limit applies separately to folder settings.</summary>
    public const int MaxSettings = 4096;

    /// <summary>The maximum length of a display name, in characters.</summary>
    public const int MaxDisplayNameLength = 64;

    /// <summary>The maximum total size of the addresses in a member's profile, in bytes.</summary>
    public const int MaxAddressBytes = 512;

    /// <summary>The maximum total size of the addresses in a ticket, in bytes. It fits two relay addresses and a few direct ones.</summary>
    public const int MaxTicketAddressBytes = 192;

    /// <summary>The number of earlier circle keys under which a peer looks for members that missed a key rotation.</summary>
    public const int MaxEarlierKeys = 3;

    /// <summary>The maximum total size of a circle's records, in bytes. Above it, the author with the most data loses the oldest records.</summary>
    public const long MaxRecordBytes = 512L * 1024 * 1024;

    /// <summary>The maximum number of records per circle.</summary>
    public const int MaxRecords = 200_000;

    /// <summary>The interval between syncs with a random member while all members are connected. Pushes carry new records, so this sync only repairs.</summary>
    public static readonly TimeSpan SyncInterval = TimeSpan.FromHours(1);

    /// <summary>The interval between syncs with a random member while some member is not connected. Another member may have received its records.</summary>
    public static readonly TimeSpan PartialSyncInterval = TimeSpan.FromMinutes(10);

    /// <summary>The maximum delay between dials of a member that is not connected. A member that starts dials the other members itself.</summary>
    public static readonly TimeSpan MaxRedialDelay = TimeSpan.FromMinutes(30);
}
