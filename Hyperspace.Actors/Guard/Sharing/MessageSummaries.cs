using System.Text;
using System.Text.Unicode;
using Google.Protobuf;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Guard.Sharing;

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
                or RpcMethods.TaskBid;

    /// <summary>Returns one summary for each item in a message.</summary>
    public static IReadOnlyList<Summary> Describe(OutboundMessage message, PeerId self, bool isRecipientTrusted)
    {
        var (medium, name, _) = message.Route;
        try
        {
            return medium switch
            {
                Medium.Request when name == RpcMethods.MemoryPut => DescribeNotes(message.Payload, self),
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

    private static List<Summary> DescribeNotes(ReadOnlyMemory<byte> payload, PeerId self)
    {
        var request = MemoryPutRequest.Parser.ParseFrom(payload.Span);
        return [.. request.Envelopes.SelectMany(record => RecordSummaries.Describe(record.Memory, self))];
    }

    private static Summary DescribeOpaque(OutboundMessage message) =>
        Summary.FromContent(SharedKinds.Message, $"{message.Route.Name}: {Decode(message.Payload)}");

    private static Summary DescribeRequest(string method, ReadOnlyMemory<byte> payload, bool isRecipientTrusted)
    {
        // Only calls to strangers are scanned for credentials, so the arguments of other calls are not logged. Nor is an end user's text.
        Summary DescribeCall(string tool, ReadOnlyMemory<byte> arguments, string id, bool servesEndUser = false) =>
            isRecipientTrusted || servesEndUser
                ? Summary.FromNames(SharedKinds.Call, $"{tool}: {arguments.Length} bytes of arguments", id)
                : Summary.FromContent(SharedKinds.Call, $"{tool}: {Decode(arguments)}", id);

        switch (method)
        {
            case RpcMethods.ToolInvoke:
                var (call, parameters) = Split<ToolInvocation>(payload, ToolInvocation.ParamsFieldNumber);
                var price = call is { Voucher: not null, Agreed: { } agreed } ? $" for {RecordSummaries.FormatAmount(agreed.PriceMicro, agreed.Currency)}" : "";
                return DescribeCall(call.Tool + price, parameters, call.RequestId, servesEndUser: !call.ResultTag.IsEmpty);
            case RpcMethods.ToolStream:
                var (stream, streamParameters) = Split<ToolStreamRequest>(payload, ToolStreamRequest.ParamsFieldNumber);
                return DescribeCall(stream.Tool, streamParameters, stream.RequestId);
            case RpcMethods.ChannelOpen:
                return DescribeChannel(OpenChannel.Parser.ParseFrom(payload.Span).Terms ?? new ChannelTerms());
            case RpcMethods.ChannelVoucher:
                var payment = VoucherPayment.Parser.ParseFrom(payload.Span);
                return Summary.FromContent(SharedKinds.Payment, $"Voucher for {RecordSummaries.FormatAmount(payment.AmountMicro, payment.Memo)}");
            default:
                var bid = TaskBid.Parser.ParseFrom(payload.Span);
                return Summary.FromNames(SharedKinds.Task, $"Bid of {RecordSummaries.FormatAmount(bid.PriceMicro, bid.Currency)} by {bid.Tool}");
        }
    }

    private static Summary[] DescribeOpening(string method, ReadOnlyMemory<byte> payload)
    {
        var opening = method switch
        {
            RpcMethods.ToolInvoke => Split<ToolInvocation>(payload, ToolInvocation.ParamsFieldNumber).Message.Opening,
            RpcMethods.ToolStream => ToolStreamRequest.Parser.ParseFrom(payload.Span).Opening,
            _ => null,
        };
        return opening?.Terms is { } terms ? [DescribeChannel(terms)] : [];
    }

    private static Summary DescribeChannel(ChannelTerms terms) =>
        new(SharedKinds.Payment, $"Channel with a deposit of {RecordSummaries.FormatAmount(terms.DepositMicro, terms.Currency)}");

    private static Summary DescribeResponse(string method, ReadOnlyMemory<byte> request, ReadOnlyMemory<byte> frame)
    {
        if (method == RpcMethods.ToolStream)
        {
            var stream = ToolStreamRequest.Parser.ParseFrom(request.Span);
            return Summary.FromNames(SharedKinds.Result, $"{stream.Tool}: a stream of tokens", stream.RequestId);
        }

        var call = Split<ToolInvocation>(request, ToolInvocation.ParamsFieldNumber).Message;
        var result = Split<ToolInvocationFrame>(frame, ToolInvocationFrame.OutcomeFieldNumber).Field;
        var outcome = Split<ToolOutcome>(result, ToolOutcome.ContentFieldNumber).Message;
        var kind = outcome.Ok ? "a result" : "an error";
        return Summary.FromNames(SharedKinds.Result, $"{call.Tool}: {kind} of {frame.Length} bytes", call.RequestId);
    }

    // Parameters and results can have megabytes, and most summaries need only their size.
    private static (T Message, ReadOnlyMemory<byte> Field) Split<T>(ReadOnlyMemory<byte> bytes, int fieldNumber)
        where T : IMessage, new()
    {
        ReadOnlyMemory<byte> field = default;
        var message = ProtobufSlices.Parse<T>(bytes, fieldNumber, (_, slice) => field = slice);
        return (message, field);
    }

    private static string Decode(ReadOnlyMemory<byte> bytes) =>
        Utf8.IsValid(bytes.Span) ? Encoding.UTF8.GetString(bytes.Span) : $"{bytes.Length} bytes of binary data";
}
