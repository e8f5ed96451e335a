namespace Hyperspace.Contracts;

/// <summary>The method names of the peer-to-peer protocol <c>/hyperspace/rpc/1.0.0</c>.</summary>
public static class RpcMethods
{
    /// <summary>Returns the index peers that are closest to some keys. Unary: <c>IndexRequest</c> → <c>IndexReply</c>.</summary>
    public const string IndexFind = "index.find";

    /// <summary>Returns the records under some index keys. Unary: <c>IndexRequest</c> → <c>IndexReply</c>.</summary>
    public const string IndexGet = "index.get";

    /// <summary>Returns the postings under some term prefixes. Unary: <c>IndexRequest</c> → <c>IndexReply</c>.</summary>
    public const string IndexSearch = "index.search";

    /// <summary>Stores the caller's records on an index peer. Unary: <c>IndexRequest</c> → <c>IndexReply</c>.</summary>
    public const string IndexPut = "index.put";

    /// <summary>Copies a shard between index peers. Unary: <c>IndexSyncRequest</c> → <c>IndexSyncReply</c>.</summary>
    public const string IndexSync = "index.sync";

    /// <summary>Redeems a ticket. Unary: <c>CircleJoinRequest</c> → <c>CircleJoinReply</c>.</summary>
    public const string CircleJoin = "circle.join";

    /// <summary>Reconciles a circle's membership log. Unary: <c>CircleLogRequest</c> → <c>CircleLogReply</c>.</summary>
    public const string CircleLog = "circle.log";

    /// <summary>Stores circle records on a member. Unary: <c>RecordBatch</c> → <c>RecordBatchResult</c>, each inside a <c>CircleCiphertext</c>.</summary>
    public const string CirclePut = "circle.put";

    /// <summary>Compares two members' records. Unary: <c>SetRanges</c> → <c>SetRanges</c>, each inside a <c>CircleCiphertext</c>.</summary>
    public const string CircleReconcile = "circle.reconcile";

    /// <summary>Fetches circle records from a member. Unary: <c>RecordIds</c> → <c>RecordBatch</c>, each inside a <c>CircleCiphertext</c>.</summary>
    public const string CircleGet = "circle.get";

    /// <summary>Calls a tool. Server streaming: <c>ToolInvocation</c> → stream of <c>ToolInvocationFrame</c>.</summary>
    public const string ToolInvoke = "tool.invoke";

    /// <summary>A paid <c>tool.invoke</c> at the follower that a <c>MemberReferral</c> named. An empty response declines the call.</summary>
    public const string ToolPurchase = "tool.purchase";

    /// <summary>Calls a streaming tool. Server streaming: <c>ToolStreamRequest</c> → stream of <c>ToolStreamFrame</c>.</summary>
    public const string ToolStream = "tool.stream";

    /// <summary>Pays for more tokens of a stream. Unary: <c>ToolStreamPayment</c> → <c>VoucherPaymentReply</c>.</summary>
    public const string ToolStreamPay = "tool.stream.pay";

    /// <summary>Cancels a running call without returning its outcome. Unary: <c>ToolInvocation</c> → an empty message.</summary>
    public const string ToolStop = "tool.stop";

    /// <summary>Has a provider fetch the files of a call, before any payment. Server-streaming: <c>FileOffer</c> → <c>ToolRefused</c>.</summary>
    public const string FileOffer = "file.offer";

    /// <summary>Reads a file that was sent to the caller. Server-streaming: <c>FileRequest</c> → the file's bytes.</summary>
    public const string FileGet = "file.get";

    /// <summary>Waits, unpaid, for a slot of a tool, a worker or a model. Server streaming: <c>SlotRequest</c> → stream of <c>SlotStatus</c>.</summary>
    public const string ToolSlot = "tool.slot";

    /// <summary>Gets the lost result of a call that stays charged. Unary: <c>ChannelQuery</c> → <c>ChannelStanding</c>.</summary>
    public const string ToolResult = "tool.result";

    /// <summary>Runs a chat completion or computes embeddings. Server streaming: <c>ModelRequest</c> → stream of <c>ModelFrame</c>.</summary>
    public const string ModelRequest = "model.request";

    /// <summary>Opens a payment channel. Unary: <c>OpenChannel</c> → <c>ChannelReply</c>.</summary>
    public const string ChannelOpen = "channel.open";

    /// <summary>Returns the state of a channel as the payee sees it. Unary: <c>ChannelQuery</c> → <c>ChannelStanding</c>.</summary>
    public const string ChannelStatus = "channel.status";

    /// <summary>Returns the payee's channel terms. Unary: <c>ChannelTermsQuery</c> → <c>ChannelTermsReply</c>.</summary>
    public const string ChannelTerms = "channel.terms";

    /// <summary>Sends a voucher to the payee. Unary: <c>VoucherPayment</c> → <c>VoucherPaymentReply</c>.</summary>
    public const string ChannelVoucher = "channel.voucher";

    /// <summary>Increases a channel's deposit. Unary: <c>TopUpChannel</c> → <c>ChannelReply</c>.</summary>
    public const string ChannelTopUp = "channel.topUp";

    /// <summary>Closes a payment channel. Unary: <c>CloseChannel</c> → <c>ChannelReply</c>.</summary>
    public const string ChannelClose = "channel.close";

    /// <summary>Asks the other side of a channel to send an escrow transaction and pay its gas. Unary: <c>BatchCalls</c> → <c>EscrowRelayReply</c>.</summary>
    public const string EscrowRelay = "escrow.relay";

    /// <summary>Returns a peer's capabilities. Unary: <c>CapabilityRequest</c> → <c>Envelope</c> with a <c>CapabilityRecord</c>, or empty.</summary>
    public const string CapabilitiesGet = "capabilities.get";

    /// <summary>Notifies a follower of a changed capability record. Unary: <c>Envelope</c> with a <c>CapabilityDigest</c> → empty.</summary>
    public const string CapabilitiesChanged = "capabilities.changed";

    /// <summary>Returns the card of an announced A2A agent. Unary: <c>AgentCardRequest</c> → <c>AgentCardReply</c>.</summary>
    public const string CapabilitiesCard = "capabilities.card";

    /// <summary>Returns a tool that a record lists abridged. Unary: <c>AgentCardRequest</c> → <c>ToolDescriptor</c>, or empty.</summary>
    public const string CapabilitiesTool = "capabilities.tool";

    /// <summary>
    /// Delivers the caller's settlement statement to the callee, which is its counterparty. Unary: <c>Envelope</c> that contains a <c>Settlement</c> →
    /// empty.
    /// </summary>
    public const string SettlementPut = "settlement.put";

    /// <summary>Returns the caller's net debt and the addresses at which it can be paid. Unary: <c>DebtQuery</c> → <c>DebtQuote</c>.</summary>
    public const string DebtQuote = "debt.quote";

    /// <summary>Reports a transfer that paid a debt. Unary: <c>DebtNotice</c> → <c>DebtNoticeReply</c>.</summary>
    public const string DebtPaid = "debt.paid";

    /// <summary>Stores memory records on a replica. Unary: <c>MemoryPutRequest</c> → <c>MemoryPutReply</c>.</summary>
    public const string MemoryPut = "memory.put";

    /// <summary>Checks which memory records a replica is missing. Unary: <c>MemoryMissingRequest</c> → <c>MemoryMissingReply</c>.</summary>
    public const string MemoryMissing = "memory.missing";

    /// <summary>Returns the fingerprints of an author's records on a replica. Unary: <c>MemoryDigestRequest</c> → <c>MemoryDigestReply</c>.</summary>
    public const string MemoryDigest = "memory.digest";

    /// <summary>Returns one memory record. Unary: <c>MemoryGetRequest</c> → <c>MemoryGetReply</c>.</summary>
    public const string MemoryGet = "memory.get";

    /// <summary>Returns the caller's own memory records. Unary: <c>MemoryOwnRequest</c> → <c>MemoryOwnReply</c>.</summary>
    public const string MemoryOwn = "memory.own";

    /// <summary>Searches a replica's notes. Unary: <c>MemoryRecallRequest</c> → <c>MemoryRecallReply</c>.</summary>
    public const string MemoryRecall = "memory.recall";

    /// <summary>Searches a circle member's capability index. Unary: <c>MatrixSearchRequest</c> → <c>MatrixSearchReply</c>.</summary>
    public const string MatrixSearch = "matrix.search";

    /// <summary>Returns the manifest or a file of the callee's public skill. Unary: <c>SkillRequest</c> → <c>Envelope</c> or the file's bytes.</summary>
    public const string SkillsGet = "skills.get";

    /// <summary>Calls the caller's peer ID back, to detect a copy of its identity. Unary: <c>Envelope</c> → <c>Envelope</c>.</summary>
    public const string PeerEcho = "peer.echo";

    /// <summary>Bids on an offered task. Unary: <c>TaskBid</c> → empty.</summary>
    public const string TaskBid = "task.bid";

    /// <summary>Checks that a worker's peer is alive while it runs a step. Unary: empty → empty.</summary>
    public const string TaskHeartbeat = "task.heartbeat";

    /// <summary>Cancels a task. Unary: <c>TaskCancel</c> → empty.</summary>
    public const string TaskCancel = "task.cancel";
}
