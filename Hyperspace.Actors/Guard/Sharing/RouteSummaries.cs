using Hyperspace.Contracts;

namespace Hyperspace.Actors.Guard.Sharing;

/// <summary>Summarizes messages that were counted without recording their content.</summary>
internal static class RouteSummaries
{
    private const string Unlisted = "too many to list individually";

    /// <summary>Returns the summary for all counted messages of a route.</summary>
    public static Summary Describe(Route route) =>
        route.Medium switch
        {
            Medium.Gossip => Summary.FromContent(SharedKinds.Message, $"Messages on {route.Name}, {Unlisted}"),
            Medium.Subscription when route.Name.StartsWith(MessageSummaries.ReservedTopics, StringComparison.Ordinal) => Summary.FromNames(
                SharedKinds.Subscription,
                route.Name
            ),
            Medium.Subscription => Summary.FromContent(SharedKinds.Subscription, route.Name),
            Medium.Circle or Medium.Index => new(SharedKinds.Record, $"Records of type {route.Name}, {Unlisted}"),
            Medium.TaskLesson when route.Name.Length > 0 => Summary.FromContent(SharedKinds.Lesson, route.Name),
            Medium.TaskLesson => new(SharedKinds.Lesson, $"Lessons that tasks carried, {Unlisted}"),
            Medium.Request => DescribeRequest(route.Name),
            Medium.Response when route.Name is RpcMethods.ToolInvoke or RpcMethods.ToolStream or RpcMethods.ToolResult => new(
                SharedKinds.Result,
                $"Tool results, {Unlisted}"
            ),
            Medium.Response when route.Name is RpcMethods.ModelRequest => new(SharedKinds.Result, "Model responses"),
            Medium.Response => new(SharedKinds.Sync, $"Response to {route.Name}"),
            Medium.HttpSale => new(SharedKinds.Result, "Prices and results of tools that are sold over HTTP"),
            _ => Summary.FromContent(SharedKinds.Fetch, $"{route.Name}, {Unlisted}"),
        };

    /// <summary>Returns whether even an idle peer sends such messages.</summary>
    public static bool IsRoutine(Route route) =>
        route.Medium is Medium.Request or Medium.Response && (route.Name == RpcMethods.IndexGet || Describe(route).Kind == SharedKinds.Sync);

    private static Summary DescribeRequest(string method) =>
        method switch
        {
            RpcMethods.ToolInvoke or RpcMethods.ToolStream => new(SharedKinds.Call, $"Tool calls, {Unlisted}"),
            RpcMethods.ModelRequest => new(SharedKinds.Call, "Prompts for a model"),
            RpcMethods.ToolSlot => new(SharedKinds.Call, "Requests for a free slot of a tool, a worker or a model"),
            RpcMethods.MemoryPut => new(SharedKinds.Note, $"Note replicas, {Unlisted}"),
            RpcMethods.MemoryRecall => new(SharedKinds.Search, "Note search by hashes of the search terms"),
            RpcMethods.ToolStreamPay or RpcMethods.ChannelVoucher => new(SharedKinds.Payment, "Vouchers"),
            RpcMethods.ChannelOpen or RpcMethods.ChannelTopUp => new(SharedKinds.Payment, "Channel deposits"),
            RpcMethods.SettlementPut => new(SharedKinds.Payment, "Settlement: the net amounts between this peer and the recipient"),
            RpcMethods.DebtQuote => new(SharedKinds.Payment, "Request for the address at which a debt can be paid"),
            RpcMethods.DebtPaid => new(SharedKinds.Payment, "The transaction that paid a debt to the recipient"),
            RpcMethods.ChannelClose => new(SharedKinds.Payment, "Request to close a channel"),
            RpcMethods.EscrowRelay => new(SharedKinds.Payment, "Signed escrow transactions for the recipient to send"),
            RpcMethods.TaskBid => new(SharedKinds.Task, $"Bids, {Unlisted}"),
            RpcMethods.MatrixSearch => new(SharedKinds.Search, "Queries for tools, skills and agents, as text"),
            RpcMethods.IndexSearch => new(SharedKinds.Search, "Index search by 12-bit prefixes of term hashes"),
            RpcMethods.IndexGet => new(SharedKinds.Search, "Index read by the hash of a peer, public tool or public task type"),
            RpcMethods.TaskHeartbeat => new(SharedKinds.Task, "Heartbeats to the worker of a running step"),
            RpcMethods.TaskCancel => new(SharedKinds.Task, "Task cancellation"),
            _ => new(SharedKinds.Sync, $"Request {method}"),
        };
}
