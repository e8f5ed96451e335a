using Google.Protobuf;
using Hyperspace.Actors.Micropayments.Ledger;
using Hyperspace.Actors.Tools.Definitions;
using Hyperspace.Actors.Tools.Invocation;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Tools.Sales;

/// <summary>A call to one of this peer's tools, independent of its protocol and payment method.</summary>
/// <param name="Name">The tool's name.</param>
/// <param name="Parameters">The parameters as a JSON object, or empty.</param>
/// <param name="Caller">The calling peer, or null for an HTTP client.</param>
/// <param name="Tool">The tool, or null if it was not found or the call is invalid.</param>
/// <param name="Refusal">The reason that a new call is rejected, or null. A retry still receives its result.</param>
internal sealed record ToolOrder(string Name, string Parameters, PeerId? Caller, RegisteredTool? Tool, Refusal? Refusal)
{
    public string Fingerprint { get; } = ToolResultCache.ComputeFingerprint(Name, Parameters);

    /// <summary>The name under which the ledger lists the earnings.</summary>
    public string LedgerName => IncomeTable.GetName(Name, Tool?.Provider.TokenId);

    public Amount Price => Tool?.Definition.Price ?? Amount.Zero(Currency.Usdc);

    /// <summary>The caller's tag from <see cref="Guard.ResultTags"/>, or empty.</summary>
    public ByteString ResultTag { get; init; } = ByteString.Empty;

    /// <summary>The value with which the calling peer separates its tenants' conversations, or empty.</summary>
    public string ConversationTag { get; init; } = "";

    /// <inheritdoc cref="WorkerCommands.Assign.Lessons"/>
    public TaskLessons? Lessons { get; init; }

    /// <summary>The limits of those to whom the calling peer passes the result, or null.</summary>
    public Contracts.Wire.ResultReaders? Readers { get; init; }

    /// <summary>The maximum total size of the result's files, in bytes, or null if the buyer cannot fetch files.</summary>
    public long? MaxFileBytes { get; init; }

    /// <inheritdoc cref="Libp2p.Rpc.RpcCall.RelayRoom"/>
    public long RelayRoom { get; init; } = long.MaxValue;

    /// <summary>Whether a free run continues after the caller disconnects. A paid run always does.</summary>
    public bool RunsToEnd { get; init; }

    /// <summary>Whether the caller repeats the order for as long as it waits for the result, as a task's step does.</summary>
    public bool Renews { get; init; }

    /// <summary>The time until which a calling peer waits for a server that returns status 429, or null for an HTTP client.</summary>
    public DateTimeOffset? WaitsUntil { get; init; }

    /// <summary>Whether the order cancels an earlier call with the same ID.</summary>
    public bool Cancels { get; init; }

    /// <summary>Whether a canceled run continues if it would be charged anyway.</summary>
    public bool KeepsChargedRun { get; init; }

    /// <summary>Whether a truncated result counts as a failure.</summary>
    public bool RequiresCompleteResult { get; init; }
}
