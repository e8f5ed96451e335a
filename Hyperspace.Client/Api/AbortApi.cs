using System.ComponentModel.DataAnnotations;

namespace Hyperspace.Client.Api;

/// <summary>
/// Cancels the tasks and tool calls of interrupted requests together, so that none starts in a slot that another one frees. The SDKs send this request
/// after Ctrl-C or a cancellation. It completes even if its client exits. A worker that has started keeps its price.
/// </summary>
/// <param name="TaskKeys">The idempotency keys of recursive.run requests. A request that is still on its way has one second to arrive.</param>
/// <param name="TaskIds">The IDs of further tasks.</param>
/// <param name="ResumedIds">The task IDs of recursive.resume requests, whose new tasks are canceled.</param>
/// <param name="Calls">The tool calls, oldest first.</param>
[Method("recursive.abort", Allow.Agent, ResultText.Trusted), Repeatable]
public sealed record RecursiveAbort(
    [MaxLength(20_000), MaxItemLength(256)] IReadOnlyList<string>? TaskKeys = null,
    [MaxLength(20_000), MaxItemLength(64)] IReadOnlyList<string>? TaskIds = null,
    [MaxLength(20_000), MaxItemLength(64)] IReadOnlyList<string>? ResumedIds = null,
    [MaxLength(20_000)] IReadOnlyList<AbortedCall>? Calls = null
) : IRequest<AbortedWork>;

/// <summary>A tool.invoke request to cancel.</summary>
/// <param name="SessionId">The ID of the call's session.</param>
/// <param name="IdempotencyKey">The idempotency key of the call.</param>
public sealed record AbortedCall([MaxLength(128)] string SessionId, [MaxLength(256)] string IdempotencyKey);

/// <summary>Confirms that interrupted work is canceled.</summary>
/// <param name="Tasks">The number of the tasks that are canceled. The others had ended, or were not found.</param>
/// <param name="Calls">The number of tool calls that were running or waiting.</param>
public sealed record AbortedWork(int Tasks, int Calls);
