using System.Text.Json;
using Microsoft.Extensions.AI;

namespace Hyperspace.Client.Agents;

/// <summary>Reads an agent's run from the messages of its conversation.</summary>
internal static class ChatTranscript
{
    private static readonly JsonSerializerOptions JsonOptions = new(AIJsonUtilities.DefaultOptions) { WriteIndented = false };

    /// <summary>Returns the number of characters in the text, calls and results of some messages.</summary>
    public static long GetLength(IEnumerable<ChatMessage> messages) =>
        messages
            .SelectMany(message => message.Contents)
            .Sum(content =>
                content switch
                {
                    TextContent text => text.Text.Length,
                    TextReasoningContent reasoning => reasoning.Text.Length,
                    FunctionCallContent call => ToText(call.Arguments).Length,
                    FunctionResultContent result => ToText(result.Result).Length,
                    _ => 0L,
                }
            );

    public static List<string> ReadUserMessages(IEnumerable<ChatMessage> messages) => [.. messages.Where(IsFromUser).Select(message => message.Text)];

    /// <summary>Returns the calls since the user's last message. A call without a result is pending, and a result without a call has no name.</summary>
    public static List<ObservedCall> ReadCalls(IEnumerable<ChatMessage> messages)
    {
        List<ObservedCall> calls = [];
        foreach (var content in messages.Reverse().TakeWhile(message => !IsFromUser(message)).Reverse().SelectMany(message => message.Contents))
        {
            if (content is FunctionCallContent request)
            {
                calls.Add(new(request.CallId, request.Name, ToText(request.Arguments ?? new Dictionary<string, object?>())));
            }
            else if (content is FunctionResultContent result)
            {
                var call = calls.FindLast(call => call.Id == result.CallId && call.Status == CallStatus.Pending) ?? new(result.CallId, "", "");
                calls.Remove(call);
                calls.Add(WithResult(call, result));
            }
        }

        return calls;
    }

    public static string ToText(object? value)
    {
        try
        {
            var isText = value is string or JsonElement { ValueKind: JsonValueKind.String };
            return isText ? $"{value}" : JsonSerializer.Serialize(value, JsonOptions);
        }
        catch (Exception e) when (e is JsonException or NotSupportedException or ArgumentException or InvalidOperationException)
        {
            return $"[not JSON: {value}]";
        }
    }

    /// <summary>Returns a call with the value that its function returned, without files.</summary>
    public static ObservedCall WithOutput(ObservedCall call, object? result) =>
        result switch
        {
            ErrorContent error => call with { Output = error.Message, Status = CallStatus.Failed },
            IEnumerable<AIContent> parts => call with { Output = string.Join('\n', parts.OfType<TextContent>()), Status = CallStatus.Ok },
            _ => call with { Output = ToText(result), Status = CallStatus.Ok },
        };

    private static bool IsFromUser(ChatMessage message) =>
        message.Role == ChatRole.User && !message.Contents.Any(content => content is ToolApprovalResponseContent);

    private static ObservedCall WithResult(ObservedCall call, FunctionResultContent result)
    {
        // By default, the result of a failed call is a fixed text without the cause.
        if (result.Exception is { } error)
        {
            return call with { Output = error.Message, Status = CallStatus.Failed };
        }

        // A denial has no flag.
        var completed = WithOutput(call, result.Result);
        var output = completed.Output!;
        var isDenied = output.StartsWith("Tool call invocation", StringComparison.Ordinal) && output.Contains("rejected", StringComparison.Ordinal);
        return isDenied ? completed with { Status = CallStatus.Denied } : completed;
    }
}
