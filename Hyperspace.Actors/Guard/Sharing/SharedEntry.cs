namespace Hyperspace.Actors.Guard.Sharing;

/// <summary>The recipient of outbound data.</summary>
/// <param name="Type"><c>public</c>, <c>circle</c>, <c>peer</c> or <c>url</c>.</param>
/// <param name="Name">The circle's name, the peer ID or the server's origin. For the public, the name is <c>public</c>.</param>
public readonly record struct Recipient(string Type, string Name)
{
    /// <summary>Every peer.</summary>
    public static Recipient Public { get; } = new("public", "public");

    internal static Recipient ForCircle(string name) => new("circle", name);

    internal static Recipient ForPeer(string peerId) => new("peer", peerId);

    internal static Recipient ForUrl(string origin) => new("url", origin);
}

/// <summary>Data that has left this peer. Messages with the same kind, recipient, ID and summary share one entry.</summary>
/// <param name="Kind">One of the <see cref="SharedKinds"/>.</param>
/// <param name="To">The recipient.</param>
/// <param name="Id">The ID of the record or request, or an empty string.</param>
/// <param name="Summary">A description on one line.</param>
/// <param name="FirstAt">The time of the first message.</param>
/// <param name="At">The time of the latest message.</param>
/// <param name="Count">The number of messages.</param>
public sealed record SharedEntry(string Kind, Recipient To, string Id, string Summary, DateTimeOffset FirstAt, DateTimeOffset At, long Count);

/// <summary>Selects entries of the <see cref="SharedLog"/>. A null property matches every entry.</summary>
/// <param name="Kind">The kind.</param>
/// <param name="Recipients">Recipient types or names, one of which must match.</param>
/// <param name="Text">Text that the summary or the ID contains. ASCII case is ignored.</param>
/// <param name="Since">The lower bound for the time of an entry's latest message.</param>
/// <param name="IncludesSync">Whether to include <see cref="SharedKinds.Sync"/> when no kind is specified.</param>
/// <param name="Limit">The maximum number of entries.</param>
/// <param name="Offset">The number of entries to skip.</param>
public sealed record SharedFilter(
    string? Kind = null,
    IReadOnlyList<string>? Recipients = null,
    string? Text = null,
    DateTimeOffset? Since = null,
    bool IncludesSync = false,
    int Limit = 50,
    int Offset = 0
);

/// <summary>The kinds of <see cref="SharedEntry"/>. The API reference describes them.</summary>
internal static class SharedKinds
{
    public const string Run = "run";
    public const string Outline = "outline";
    public const string Lesson = "lesson";
    public const string Note = "note";
    public const string Retraction = "retraction";
    public const string Tool = "tool";
    public const string Call = "call";
    public const string Result = "result";
    public const string Task = "task";
    public const string Search = "search";
    public const string Vote = "vote";
    public const string Rating = "rating";
    public const string Payment = "payment";
    public const string Fetch = "fetch";
    public const string Message = "message";
    public const string Subscription = "subscription";
    public const string Record = "record";
    public const string Sync = "sync";
}
