using Google.Protobuf;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Contracts.State;

namespace Hyperspace.Actors.Micropayments.Fetch;

/// <summary>Serializes paid fetches for the payments journal (<c>fetch_journal.proto</c>).</summary>
internal static class FetchJournal
{
    /// <summary>The journal format for fetch events and snapshots.</summary>
    public static JournalFormat Format { get; } =
        new JournalFormat()
            .Map<FetchEvents.Authorized, Journal.Authorized>("fetch-authorized:1")
            .Map<FetchEvents.Minted, Journal.Minted>("fetch-minted:1")
            .Map<FetchEvents.Refused, Journal.Refused>("fetch-refused:1")
            .Map<FetchEvents.Paid, Journal.Paid>("fetch-paid:1")
            .Map<FetchEvents.Unused, Journal.Unused>("fetch-unused:1")
            .Map<FetchSnapshot, Journal.Snapshot>("fetch-snapshot:1");
}
