namespace Hyperspace.Actors.Runtime.Engine;

/// <summary>
/// The keys under which actors are stored in the <c>ActorRegistry</c>. Features look up each other's actors by key and communicate with messages defined in
/// Hyperspace.Contracts. Features therefore do not depend on each other's actor classes.
/// </summary>
public static class ActorKeys
{
    /// <summary>The key of the shard region that hosts the sessions (<c>SessionCommands</c>).</summary>
    public sealed class Sessions;

    /// <summary>The key of the shard region that hosts the channels on which this peer is the payer (<c>PayerChannelCommands</c>).</summary>
    public sealed class PayerChannels;

    /// <summary>The key of the shard region that hosts the channels on which this peer is the payee (<c>PayeeChannelCommands</c>).</summary>
    public sealed class PayeeChannels;

    /// <summary>The actor that reports the totals of all channels (<c>GetChannelTotals</c>).</summary>
    public sealed class Channels;

    /// <summary>The actor that tracks the daily spending limit and the daily quotas for strangers (<c>QuotaCommands</c>).</summary>
    public sealed class Quotas;

    /// <summary>The actor that holds the scoped tokens and enforces their spending limits (<c>ScopedTokenCommand</c>).</summary>
    public sealed class Tokens;

    /// <summary>The actor that handles transactions on the configured chains (<c>ChainCommands</c>).</summary>
    public sealed class Chain;

    /// <summary>
    /// The actor that watches on-chain payment channels and claims the money owed to this peer before the deadline passes. It accepts no commands.
    /// </summary>
    public sealed class ChannelWatch;

    /// <summary>The actor that sends tokens from this peer's wallet (<c>TokenTransferCommands</c>).</summary>
    public sealed class TokenTransfers;

    /// <summary>The actor that manages the models that this peer sells (<c>ModelCommands</c>).</summary>
    public sealed class Models;

    /// <summary>The double-entry ledger (<c>LedgerCommands</c>).</summary>
    public sealed class Ledger;

    /// <summary>The actor that handles the payment credentials that clients send in response to HTTP 402 (<c>ChargeCommands</c>).</summary>
    public sealed class Charges;

    /// <summary>The actor that tracks the payers whose HTTP 402 payments are not yet settled (<c>ChargedPayerCommands</c>).</summary>
    public sealed class ChargedPayers;

    /// <summary>The actor that performs HTTP fetches, which may require payment (<c>FetchCommands</c>).</summary>
    public sealed class Fetches;

    /// <summary>The actor that registers, discovers and invokes tools (<c>ToolCommands</c>).</summary>
    public sealed class Tools;

    /// <summary>The actor that stores the calls that this peer served (<c>ListServedCalls</c>).</summary>
    public sealed class CallHistory;

    /// <summary>The actor that manages the recorded runs and the playbook of each task type (<c>TrajectoryCommands</c>).</summary>
    public sealed class Learning;

    /// <summary>The actor that searches all known tools, skills and agents, and ranks them by their past results (<c>MatrixCommands</c>).</summary>
    public sealed class Matrix;

    /// <summary>The actor that stores and searches local notes and notes in the network (<c>MemoryCommands</c>).</summary>
    public sealed class Memory;

    /// <summary>The actor that stores this peer's share of the notes in the distributed memory (<c>MemoryCommands.Grant</c>).</summary>
    public sealed class MemoryHolder;

    /// <summary>
    /// The actor that runs and lists tasks (<c>TaskCommands</c>), and applies each <c>Judgement</c>. Its replies precede the sync of the journal, so endpoints
    /// use <c>PeerTasks</c> instead.
    /// </summary>
    internal sealed class Tasks;

    /// <summary>The actor that manages the local agents that serve tasks (<c>WorkerCommands</c>).</summary>
    public sealed class Workers;

    /// <summary>The actor that manages circles and trust settings (<c>CircleCommands</c>).</summary>
    public sealed class Circles;

    /// <summary>The reputation of peers (<c>ReputationCommands</c>).</summary>
    public sealed class Reputation;

    /// <summary>The actor that handles gossip topics (<c>GossipCommands</c>).</summary>
    public sealed class Gossip;
}
