using Hyperspace.Contracts.Micropayments;

namespace Hyperspace.Contracts.Activity;

/// <summary>Lists the calls that this peer served. Replies with <see cref="CallHistory"/> or a <see cref="Refusal"/>.</summary>
/// <param name="Tool">The tool's name, or null for all tools.</param>
/// <param name="Caller">The caller's ID, or null for all callers.</param>
/// <param name="Limit">The maximum number of calls.</param>
/// <param name="Offset">The number of calls to skip.</param>
public sealed record ListServedCalls(string? Tool, PayerId? Caller, int Limit, int Offset);

/// <summary>The calls that this peer served.</summary>
/// <param name="Calls">The calls, newest first.</param>
public sealed record CallHistory(IReadOnlyList<CallServed> Calls);

/// <summary>Counts the calls that this peer served. Replies with <see cref="ServedCounts"/> or a <see cref="Refusal"/>.</summary>
public sealed record CountServedCalls;

/// <summary>The numbers of calls that one tool or worker has served for other peers and HTTP buyers.</summary>
public sealed record ServedCount(string Tool, long Completed, long Failed);

/// <summary>The counts of the tools that served a call within the history's retention period.</summary>
public sealed record ServedCounts(IReadOnlyList<ServedCount> Tools);
