using System.ComponentModel.DataAnnotations;
using System.Text.Json.Serialization;

namespace Hyperspace.Client.Api;

/// <summary>
/// Searches all tools, skills and agents known to this peer. The ranking considers matching words, similarly spelled words, and how well each result worked
/// for similar tasks across the network. Strong matches from this peer, its circles and trusted peers rank ahead of strangers' results. If no result is
/// suitable, the search waits for the network's index, like tool.discover. By default, the query never leaves this peer. With --matrix peers, a search that
/// still has no suitable result sends the query to the circle. With --matrix api, it then also sends the query to a search API.
/// </summary>
/// <param name="Query">A natural-language description of the task.</param>
/// <param name="Types">The capability types to include: "tool", "skill" or "agent". If omitted, all types are included.</param>
/// <param name="Limit">The maximum number of results to return.</param>
/// <param name="LocalOnly">Whether to skip the fallback searches that --matrix enables.</param>
/// <param name="Folder">
/// The absolute path of the agent's working directory, which selects the circle to query. If the folder's default audience is private, fallback searches
/// are skipped.
/// </param>
/// <param name="SuitableOnly">Whether to return only the suitable results that this peer already knows, without waiting for the network.</param>
[Method("matrix.search", Allow.Agent | Allow.Search, ResultText.HasOrigin), Repeatable]
public sealed record MatrixSearch(
    [MaxLength(2048)] string Query,
    [MaxLength(3), MaxItemLength(16)] IReadOnlyList<string>? Types = null,
    [Range(1, 100)] int Limit = 10,
    bool LocalOnly = false,
    [MaxLength(4096)] string? Folder = null,
    bool SuitableOnly = false
) : IRequest<IReadOnlyList<Hit>>;

/// <summary>Registers the description of an agent of this peer, so that its audience can find it.</summary>
/// <param name="Type">The capability type. To register a tool, use tool.register. To add a skill, use skills.add.</param>
/// <param name="Name">The capability name: 1 to 128 ASCII letters, digits, underscores, dots or hyphens.</param>
/// <param name="Description">A description of the capability, written for agents.</param>
/// <param name="Tags">Lowercase tags for discovery.</param>
/// <param name="Audience">
/// The peers that can find the agent: "public", "private" or a circle's name. Defaults to your circle, or to private without one.
/// A replacement keeps its audience, but stays public only if you pass "public" again.
/// </param>
[Method("matrix.register", Allow.Owner, ResultText.Trusted), Repeatable]
public sealed record MatrixRegister(
    [AllowedValues("agent")] string Type,
    [MaxLength(128)] string Name,
    [MaxLength(8192)] string Description,
    [MaxLength(32), MaxItemLength(128)] IReadOnlyList<string>? Tags = null,
    [MaxLength(64)] string? Audience = null
) : IRequest<CapabilityOffer>;

/// <summary>Withdraws an agent that this peer registered with matrix.register.</summary>
/// <param name="Type">The capability type.</param>
/// <param name="Name">The capability name.</param>
[Method("matrix.unregister", Allow.Owner, ResultText.Trusted), Repeatable]
public sealed record MatrixUnregister([AllowedValues("agent")] string Type, [MaxLength(128)] string Name) : IRequest<CapabilityName>;

/// <summary>
/// Votes on a search result. The query goes only to the vote's audience. For a public capability, any peer can also fetch the number of up and down votes,
/// unless this peer runs with --share none. A vote on this peer's own tool, skill or agent affects only this peer's rankings.
/// </summary>
/// <param name="Vote">The vote: 1 if the result was useful, or -1 if it was not.</param>
/// <param name="Id">The capability ID, as returned by matrix.search. Pass either id or result.</param>
/// <param name="Query">The search query. Not required if result comes from matrix.search.</param>
/// <param name="Result">A complete search result. A result from matrix.search replaces id and query. A result from tool.discover replaces only id.</param>
/// <param name="Audience">
/// The peers that receive the query: "private", "public" or a circle's name. The default is the default circle. With "private", the vote counts are not
/// shared either.
/// </param>
/// <param name="Folder">The absolute path of the agent's working directory, which selects the default circle.</param>
[Method("matrix.feedback", Allow.Agent, ResultText.Trusted)]
public sealed record MatrixFeedback(
    [AllowedValues(1, -1)] int Vote,
    [MaxLength(256)] string? Id = null,
    [MaxLength(2048)] string? Query = null,
    JudgedResult? Result = null,
    [MaxLength(64)] string? Audience = null,
    [MaxLength(4096)] string? Folder = null
) : IRequest<Feedback>;

/// <summary>The search result that a vote applies to.</summary>
/// <param name="Id">The capability ID.</param>
/// <param name="Query">The search query that produced the result.</param>
[TakesBack(typeof(Hit), typeof(Tool))]
public sealed record JudgedResult([MaxLength(256)] string Id, [MaxLength(2048)] string? Query = null);

/// <summary>A capability that matches a search query.</summary>
/// <param name="Id">
/// The capability ID. Tools and A2A agents, which tool.invoke can run, have the form PEER/NAME. Other capabilities have the form PEER/TYPE/NAME.
/// </param>
/// <param name="Name">The name under which the provider registered the capability.</param>
/// <param name="Type">The capability type: "tool", "skill" or "agent".</param>
/// <param name="Score">The relevance to the query, from 0 to 1, on the same scale for every query.</param>
/// <param name="Why">An explanation of why the capability matched.</param>
/// <param name="Description">The description of the capability. A stranger's description is cleaned and shortened to one line.</param>
/// <param name="Tags">The tags of the capability.</param>
/// <param name="Provider">The ID of the peer that provides the capability.</param>
/// <param name="Query">The search query, which matrix.feedback requires.</param>
/// <param name="Trust">The provider's relation to this peer: "own", "circle", "trusted" or "stranger".</param>
/// <param name="Source">The search that found the capability: "local", "peers" or "api".</param>
public sealed record Hit(
    string Id,
    string Name,
    string Type,
    double Score,
    string Why,
    string Description,
    IReadOnlyList<string> Tags,
    string Provider,
    string Query,
    string Trust,
    string Source
);

/// <summary>An agent that was registered.</summary>
/// <param name="Id">The capability ID, in the form PEER/TYPE/NAME.</param>
/// <param name="Audience">The peers that can use the offer: "public", "private" or a circle's name.</param>
/// <param name="Access">A description of who can use the offer, and of how to publish it.</param>
public sealed record CapabilityOffer(string Id, string Audience, string Access);

/// <summary>Identifies an agent that was withdrawn.</summary>
/// <param name="Id">The capability ID, in the form PEER/TYPE/NAME.</param>
public sealed record CapabilityName(string Id);

/// <summary>The result of a vote.</summary>
/// <param name="Outcomes">The number of outcomes (votes and runs) that this peer has recorded for the capability, including this vote.</param>
/// <param name="Audience">
/// The peers that received the query: "private", "public" or a circle's name. A vote never leaves the audience of its capability, and a vote on an unknown
/// capability stays private.
/// </param>
/// <param name="CountsPublished">Whether the vote is included in the vote counts that all peers receive.</param>
/// <param name="Redacted">A message for the author that lists the redactions that this call made. Absent if there are none.</param>
public sealed record Feedback(
    ulong Outcomes,
    string Audience,
    bool CountsPublished,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] string? Redacted = null
);
