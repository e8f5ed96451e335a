using System.Text;
using System.Text.Unicode;
using Google.Protobuf;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Sharing;

/// <summary>Describes outbound messages by their content.</summary>
internal static class MessageSummaries
{
    /// <summary>The prefix of the gossip topics that carry signed records.</summary>
    public const string ReservedTopics = "hyperspace/";

    /// <summary>
    /// Returns whether the log lists the content of requests to an RPC method. Other requests are only counted, so the tickets and keys in <c>circle.*</c>
    /// requests never reach the log.
    /// </summary>
    public static bool HasContent(string method) =>
        method
            is RpcMethods.ToolInvoke
                or RpcMethods.ToolStream
                or RpcMethods.MemoryPut
                or RpcMethods.ChannelOpen
                or RpcMethods.ChannelVoucher
                or RpcMethods.TaskBid
                or RpcMethods.TaskProgress;

    /// <summary>Returns one summary for each item in a message.</summary>
    public static IReadOnlyList<Summary> Describe(OutboundMessage message, PeerId self, bool isRecipientTrusted)
    {
        var (medium, name, _) = message.Route;
        try
        {
            return medium switch
            {
                Medium.Request when name == RpcMethods.MemoryPut =>
                [
                    .. MemoryPutRequest.Parser.ParseFrom(message.Payload).Envelopes.SelectMany(record => RecordSummaries.Describe(record.Memory, self)),
                ],
                Medium.Request => [DescribeRequest(name, message.Payload, isRecipientTrusted), .. DescribeOpening(name, message.Payload)],
                Medium.Response => [DescribeResponse(name, message.Request, message.Payload)],
                Medium.HttpRequest => [Summary.FromContent(SharedKinds.Fetch, $"{name} {Decode(message.Payload)}")],
                Medium.HttpPayment => [Summary.FromContent(SharedKinds.Fetch, $"{name} with a payment {Decode(message.Payload)}")],
                Medium.Gossip when !name.StartsWith(ReservedTopics, StringComparison.Ordinal) => [DescribeOpaque(message)],
                _ => RecordSummaries.Describe(message.Payload, self),
            };
        }
        catch (Exception e) when (e is InvalidProtocolBufferException or FormatException)
        {
            return [DescribeOpaque(message)];
        }
    }

    private static Summary DescribeOpaque(OutboundMessage message) =>
        Summary.FromContent(SharedKinds.Message, $"{message.Route.Name}: {Decode(message.Payload)}");

    private static Summary DescribeRequest(string method, byte[] payload, bool isRecipientTrusted)
    {
        // Only calls to strangers are scanned for credentials, so the arguments of other calls are not logged.
        Summary DescribeCall(string tool, string arguments, string id) =>
            isRecipientTrusted
                ? Summary.FromNames(SharedKinds.Call, $"{tool}: {Encoding.UTF8.GetByteCount(arguments)} bytes of arguments", id)
                : Summary.FromContent(SharedKinds.Call, $"{tool}: {arguments}", id);

        switch (method)
        {
            case RpcMethods.ToolInvoke:
                var call = ToolInvocation.Parser.ParseFrom(payload);
                var price = call is { Voucher: not null, Agreed: { } agreed } ? $" for {RecordSummaries.FormatAmount(agreed.PriceMicro, agreed.Currency)}" : "";
                return DescribeCall(call.Tool + price, call.Params, call.RequestId);
            case RpcMethods.ToolStream:
                var stream = ToolStreamRequest.Parser.ParseFrom(payload);
                return DescribeCall(stream.Tool, stream.Params, stream.RequestId);
            case RpcMethods.ChannelOpen:
                return DescribeChannel(OpenChannel.Parser.ParseFrom(payload).Terms ?? new ChannelTerms());
            case RpcMethods.ChannelVoucher:
                var payment = VoucherPayment.Parser.ParseFrom(payload);
                return Summary.FromContent(SharedKinds.Payment, $"Voucher for {RecordSummaries.FormatAmount(payment.AmountMicro, payment.Memo)}");
            case RpcMethods.TaskBid:
                var bid = TaskBid.Parser.ParseFrom(payload);
                return Summary.FromNames(SharedKinds.Task, $"Bid of {RecordSummaries.FormatAmount(bid.PriceMicro, bid.Currency)} by {bid.Tool}");
            default:
                var progress = TaskProgress.Parser.ParseFrom(payload);
                return Summary.FromContent(SharedKinds.Task, $"Progress: {progress.Progress}", progress.TaskId);
        }
    }

    private static Summary[] DescribeOpening(string method, byte[] payload)
    {
        var opening = method switch
        {
            RpcMethods.ToolInvoke => ToolInvocation.Parser.ParseFrom(payload).Opening,
            RpcMethods.ToolStream => ToolStreamRequest.Parser.ParseFrom(payload).Opening,
            _ => null,
        };
        return opening?.Terms is { } terms ? [DescribeChannel(terms)] : [];
    }

    private static Summary DescribeChannel(ChannelTerms terms) =>
        new(SharedKinds.Payment, $"Channel with a deposit of {RecordSummaries.FormatAmount(terms.DepositMicro, terms.Currency)}");

    private static Summary DescribeResponse(string method, byte[] request, byte[] frame)
    {
        if (method == RpcMethods.ToolStream)
        {
            var stream = ToolStreamRequest.Parser.ParseFrom(request);
            return Summary.FromNames(SharedKinds.Result, $"{stream.Tool}: a stream of tokens", stream.RequestId);
        }

        var call = ToolInvocation.Parser.ParseFrom(request);
        var outcome = ToolInvocationFrame.Parser.ParseFrom(frame).Outcome ?? new ToolOutcome();
        return Summary.FromNames(SharedKinds.Result, $"{call.Tool}: {(outcome.Ok ? "a result" : "an error")} of {frame.Length} bytes", call.RequestId);
    }

    private static string Decode(byte[] bytes) => Utf8.IsValid(bytes) ? Encoding.UTF8.GetString(bytes) : $"{bytes.Length} bytes of binary data";
}
