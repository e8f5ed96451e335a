namespace Hyperspace.Actors.Network.Circles.Membership;

/// <summary>The limits of circles.</summary>
internal static class CircleLimits
{
    /// <summary>The maximum number of circles per peer.</summary>
    public const int MaxCircles = 32;

    /// <summary>The number of members at which a circle admits no further peers.</summary>
    public const int MaxMembers = 128;

    /// <summary>The number of one person's devices at which only an admin's ticket adds another.</summary>
    public const int MaxDevices = 16;

    /// <summary>The maximum number of tickets that one person can issue in a circle without being an admin.</summary>
    public const int MaxDeviceTickets = 256;

    /// <summary>The maximum number of guests that a peer serves concurrently, per circle.</summary>
    public const int MaxConnectedGuests = 256;

    /// <summary>The size of a member's recent log entries, in bytes, above which it admits no guests that may write. Guest readers add no entries.</summary>
    public const int MaxLogBytesForGuests = 2_500_000;

    /// <summary>The maximum size of one author's recent log entries, in bytes. An entry is recent until it is final or a recovery arrives.</summary>
    public const int MaxLogBytesPerAuthor = 8_000_000;

    /// <summary>The maximum size of all recent log entries, as a multiple of one author's quota.</summary>
    public const int MaxLogQuotas = 6;

    /// <summary>The maximum number of log entries of unknown kinds by one member that is not an admin.</summary>
    public const int MaxUnknownEntries = 64;

    /// <summary>The time after its arrival at which a log entry becomes final, so that no late removal of its author can void it.</summary>
    public static readonly TimeSpan CheckpointAge = TimeSpan.FromDays(30);

    /// <summary>The maximum number of mutually concurrent log entries by one author. Entries that another member's entries descend from are exempt.</summary>
    public const int MaxConcurrentEntries = 8;

    /// <summary>The maximum number of new log entries that are evaluated for a sender that is not yet known as a member.</summary>
    public const int MaxEntriesFromNonMember = 256;

    /// <summary>The maximum size of a log entry, in bytes.</summary>
    public const int MaxEntryBytes = 1920;

    /// <summary>The maximum total size of the members' IDs and addresses in a ticket, in bytes. It fits at least three members.</summary>
    public const int MaxTicketContactBytes = 720;

    /// <summary>The maximum number of log entries that a ticket carries for members that were offline when it was issued.</summary>
    public const int MaxTicketEntries = 32;

    /// <summary>The maximum compressed size of the log entries in a ticket, in bytes. The ticket then fits on a Windows command line.</summary>
    public const int MaxTicketEntryBytes = 4096;

    /// <summary>The maximum number of a circle's open tickets under which a member announces itself. The longest-lived tickets come first.</summary>
    public const int MaxAnnouncedTickets = 3;

    /// <summary>The maximum time for which a new ticket waits for the connected members to learn of it. It treats a slower member as offline.</summary>
    public static readonly TimeSpan MaxTicketWait = TimeSpan.FromSeconds(1);

    /// <summary>The maximum delay between attempts to complete a pending join.</summary>
    public static readonly TimeSpan MaxJoinDelay = TimeSpan.FromMinutes(2);

    /// <summary>The time without news from another person after which a circle's sync is reported as stale. It outlasts a weekend.</summary>
    public static readonly TimeSpan StaleSyncAge = TimeSpan.FromDays(3);

    /// <summary>The maximum number of trusted and blocked peers. The same limit applies separately to folder settings.</summary>
    public const int MaxSettings = 4096;

    /// <summary>The maximum length of a display name, in characters.</summary>
    public const int MaxDisplayNameLength = 64;

    /// <summary>The maximum total size of the addresses in a member's profile, in bytes.</summary>
    public const int MaxAddressBytes = 512;

    /// <summary>The maximum total size of one member's addresses in a ticket, in bytes. It fits two relay addresses and a few direct ones.</summary>
    public const int MaxTicketAddressBytes = 192;

    /// <summary>The number of previous circle keys that a peer uses to find members that missed a key rotation.</summary>
    public const int MaxEarlierKeys = 3;

    /// <summary>
    /// The interval between syncs with a random member while all members are connected. New records are pushed, so this sync only recovers missed records.
    /// </summary>
    public static readonly TimeSpan SyncInterval = TimeSpan.FromHours(1);

    /// <summary>
    /// The interval between syncs with a random member while any member is disconnected. The random member may have the disconnected member's records.
    /// </summary>
    public static readonly TimeSpan PartialSyncInterval = TimeSpan.FromMinutes(10);

    /// <summary>The maximum delay between attempts to dial a disconnected member. A member that comes online dials the others itself.</summary>
    public static readonly TimeSpan MaxRedialDelay = TimeSpan.FromMinutes(30);
}
