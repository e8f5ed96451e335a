using System.ComponentModel.DataAnnotations;

namespace Hyperspace.Client.Api;

/// <summary>Lists the data that has left this peer, newest first, with its recipients. Repeated messages share one entry.</summary>
/// <param name="Kind">Returns only entries of this kind.</param>
/// <param name="To">
/// Returns only entries for this recipient: "public", a circle's name, a peer ID, a display name or a URL. "circle", "peer" and "url" match all recipients of
/// that type.
/// </param>
/// <param name="Query">Returns only entries whose summary or ID contains this text.</param>
/// <param name="Since">Returns only entries that were sent at or after this time.</param>
/// <param name="All">Whether to include routine protocol traffic, which has the kind "sync".</param>
/// <param name="Limit">The maximum number of entries.</param>
/// <param name="Offset">The number of entries to skip.</param>
[Method("shared.list", Allow.Dashboard, ResultText.Trusted), Repeatable]
public sealed record SharedList(
    [AllowedValues(
        "run",
        "outline",
        "lesson",
        "note",
        "retraction",
        "tool",
        "call",
        "result",
        "task",
        "search",
        "vote",
        "rating",
        "payment",
        "fetch",
        "message",
        "subscription",
        "record",
        "sync"
    )]
        string? Kind = null,
    [MaxLength(2048)] string? To = null,
    [MaxLength(256)] string? Query = null,
    DateTimeOffset? Since = null,
    bool All = false,
    [Range(1, 1000)] int Limit = 50,
    [Range(0, 1_000_000)] int Offset = 0
) : IRequest<IReadOnlyList<SharedItem>>;

/// <summary>Data that has left this peer.</summary>
/// <param name="At">The time of the latest message.</param>
/// <param name="Kind">The kind of data, as listed for the "kind" parameter of shared.list. "record" is a signed record of any other type.</param>
/// <param name="RecipientType">The type of the recipient.</param>
/// <param name="Recipient">"public", the circle's name, the peer ID or the server's origin.</param>
/// <param name="Id">The ID of the record or request, or null if the entry has none.</param>
/// <param name="Summary">The start of the content, or a description. Recognized secrets are masked in the summary, even if they were sent.</param>
/// <param name="Count">The number of messages.</param>
/// <param name="FirstAt">The time of the first message.</param>
public sealed record SharedItem(
    DateTimeOffset At,
    string Kind,
    [AllowedValues("public", "circle", "peer", "url")] string RecipientType,
    string Recipient,
    string? Id,
    string Summary,
    long Count,
    DateTimeOffset FirstAt
);
