using Google.Protobuf;
using Hyperspace.Actors.Network.Circles.Journal;
using Hyperspace.Actors.Network.Circles.Membership;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Contracts.Circles;

namespace Hyperspace.Actors.Network.Circles;

/// <summary>Maps <see cref="CircleEvents"/> to their journal format.</summary>
internal static class CirclesJournal
{
    /// <summary>The journal format.</summary>
    public static JournalFormat Format { get; } =
        new JournalFormat()
            .Map<CircleEvents.Joined, LogEntries>(
                "circle-joined:2",
                e => ToMessage(e.LocalName, e.Entries, e.At, e.Checkpoint, e.KeepsDefault),
                m => new(m.Circle, ToEntries(m), ToTime(m.At), m.Checkpoint) { KeepsDefault = m.KeepsDefault }
            )
            .Map<CircleEvents.LogExtended, LogEntries>(
                "circle-log-extended:2",
                e => ToMessage(e.CircleId, e.Entries, e.At),
                m => new(m.Circle, ToEntries(m), ToTime(m.At))
            )
            .Map<CircleEvents.JoinDeferred, DeferredJoin>(
                "circle-join-deferred:1",
                e => new DeferredJoin
                {
                    Ticket = e.Join.Ticket.ToByteString(),
                    Key = e.Join.Key,
                    Proof = e.Join.Proof,
                    ReplacesUnused = e.Join.ReplacesUnused,
                    Error = e.Join.Error,
                },
                m => new(new(Contracts.Wire.CircleTicket.Parser.ParseFrom(m.Ticket), m.Key, m.Proof, m.ReplacesUnused) { Error = m.Error })
            )
            .Map<CircleEvents.JoinEnded, Setting>("circle-join-ended:1", e => ToMessage(e.TicketId), m => new(m.Key))
            .Map<CircleEvents.Replaced, Setting>("circle-replaced:1", e => ToMessage(e.UnusedId, e.CircleId), m => new(m.Key, m.Value))
            .Map<CircleEvents.Left, Setting>("circle-left:1", e => ToMessage(e.CircleId), m => new(m.Key))
            .Map<CircleEvents.Forgotten, Setting>("circle-forgotten:1", e => ToMessage(e.CircleId), m => new(m.Key))
            .Map<CircleEvents.PassReceived, LogEntries>(
                "circle-pass:1",
                e => ToMessage(e.CircleId, [e.Pass], DateTimeOffset.UnixEpoch),
                m => new(m.Circle, ToEntries(m)[0])
            )
            .Map<CircleEvents.DefaultSet, FolderAudience>(
                "default-set:1",
                e => new FolderAudience
                {
                    Folder = e.Binding.Folder,
                    Audience = e.Binding.Audience.Value,
                    Repositories = { e.Binding.Repositories.Select(ToMessage) },
                },
                m => new(new(m.Folder, new Audience(m.Audience), [.. m.Repositories.Select(r => new RepositoryIdentity(r.Path, r.Remote, r.RootCommit))]))
            )
            .Map<CircleEvents.ResultSharingSet, Setting>(
                "result-sharing-set:1",
                e => ToMessage(e.CircleId, e.SharesResults ? "on" : "off"),
                m => new(m.Key, m.Value == "on")
            )
            .Map<CircleEvents.RelationSet, Setting>(
                "relation-set:1",
                e => ToMessage(e.PeerId, e.Relation.ToString()),
                m => new(m.Key, Enum.Parse<PeerRelation>(m.Value))
            );

    private static Setting ToMessage(string key, string value = "") => new() { Key = key, Value = value };

    private static Repository ToMessage(RepositoryIdentity repository) =>
        new()
        {
            Path = repository.Path,
            Remote = repository.Remote,
            RootCommit = repository.RootCommit,
        };

    private static LogEntries ToMessage(
        string circle,
        IReadOnlyList<SignedEnvelope> entries,
        DateTimeOffset at,
        int checkpoint = 0,
        bool keepsDefault = false
    ) =>
        new()
        {
            Circle = circle,
            At = at.ToUnixTimeMilliseconds(),
            Checkpoint = checkpoint,
            KeepsDefault = keepsDefault,
            Entries = { entries.Select(entry => ByteString.CopyFrom(entry.Bytes.Span)) },
        };

    private static List<SignedEnvelope> ToEntries(LogEntries message) =>
        [
            .. message.Entries.Select(bytes =>
                SignedEnvelope.OpenAnyAudience(bytes.Memory, null, out var reason) ?? throw new InvalidDataException($"Corrupt circle log entry: {reason}.")
            ),
        ];

    private static DateTimeOffset ToTime(long unixMs) => DateTimeOffset.FromUnixTimeMilliseconds(unixMs);
}
