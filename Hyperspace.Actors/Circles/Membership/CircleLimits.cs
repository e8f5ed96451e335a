namespace Hyperspace.Actors.Circles.Membership;

/// <summary>The limits of circles.</summary>
internal static class CircleLimits
{
    /// <summary>The maximum number of circles per peer.</summary>
    public const int MaxCircles = 32;

    /// <summary>The number of members at which an admin stops admitting peers.</summary>
    public const int MaxMembers = 128;

    /// <summary>The maximum number of guests that a peer serves concurrently, per circle.</summary>
    public const int MaxConnectedGuests = 256;

    /// <summary>The size of an admin's recent log entries, in bytes, above which it admits no guests that may write. Guest readers add no entries.</summary>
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

    /// <summary>The maximum number of members whose addresses a ticket contains.</summary>
    public const int MaxTicketContacts = 3;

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
