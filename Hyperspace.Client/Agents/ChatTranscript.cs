using System.Text.Json;
using Hyperspace.Client.Api;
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

    /// <summary>Returns the messages of both sides, with a mark for each image or file.</summary>
    public static List<AgentTurn> ReadTurns(IEnumerable<ChatMessage> messages) =>
        [
            .. from message in messages
            where IsFromUser(message) || message.Role == ChatRole.Assistant
            select new AgentTurn(IsFromUser(message) ? "user" : "assistant", string.Join('\n', message.Contents.Select(Describe).OfType<string>())),
        ];

    /// <summary>Returns a copy of a user's message with its matching lessons, or the message itself if it has none.</summary>
    public static ChatMessage WithMatches(ChatMessage message, Dictionary<string, string> matches)
    {
        if (matches.Count == 0 || !IsFromUser(message) || !matches.TryGetValue(ReadTurns([message])[0].Text, out var lessons))
        {
            return message;
        }

        var copy = message.Clone();
        copy.Contents = [.. message.Contents, new TextContent($"\n\n{lessons}")];
        return copy;
    }

    public static string ReadSystemPrompt(IEnumerable<ChatMessage> messages, string? instructions)
    {
        var texts = messages.Where(message => message.Role.Value is "system" or "developer").Select(message => message.Text);
        return string.Join("\n\n", texts.Prepend(instructions).Where(text => !string.IsNullOrEmpty(text)));
    }

    /// <summary>Keeps the start and the end of a long text. It cuts no word, because the peer would not recognize a part of a secret.</summary>
    public static string Shorten(string text, int maxLength)
    {
        if (text.Length <= maxLength)
        {
            return text;
        }

        var half = maxLength / 2;
        var head = text[..(half - text[..half].Reverse().TakeWhile(IsInWord).Count())];

        // A private key has several words, and is recognized by its first line.
        var tail = string.Concat(text[^half..].SkipWhile(IsInWord)).Split("-----END ")[^1];
        return $"{head}\n[truncated: {text.Length - head.Length - tail.Length} more characters]\n{tail}";

        static bool IsInWord(char character) => character is '!' or (>= '#' and <= '~') || char.IsSurrogate(character);
    }

    /// <summary>Returns the calls since the user's last message. A call without a result is pending, and a result without a call has no name.</summary>
    public static List<ObservedCall> ReadCalls(IEnumerable<ChatMessage> messages)
    {
        List<ObservedCall> calls = [];
        foreach (var content in messages.Reverse().TakeWhile(message => !IsFromUser(message)).Reverse().SelectMany(message => message.Contents))
        {
            if (content is FunctionCallContent request)
            {
                calls.Add(new(request.CallId, request.Name, ToText(request.Arguments ?? new Dictionary<string, object?>())) { Request = request });
            }
            else if (content is FunctionResultContent result)
            {
                var call = calls.FindLast(call => call.Id == result.CallId && call.Status == CallStatus.Pending) ?? new(result.CallId, "", "");
                calls.Remove(call);
                calls.Add(WithResult(call, result));
            }
            else if (content is ToolApprovalRequestContent { ToolCall: McpServerToolCallContent awaited } approval)
            {
                calls.Add(new(approval.RequestId, awaited.Name, ToText(awaited.Arguments)));
            }
            else if (content is ToolApprovalResponseContent { ToolCall: McpServerToolCallContent decided } decision)
            {
                var status = decision.Approved ? CallStatus.Approved : CallStatus.Denied;
                calls.Add(new(decision.RequestId, decided.Name, ToText(decided.Arguments), decision.Reason, status));
            }
            else if (content is McpServerToolCallContent hosted)
            {
                calls.Add(new(hosted.CallId, hosted.Name, ToText(hosted.Arguments), Status: CallStatus.Ok));
            }
            else if (content is McpServerToolResultContent served && calls.FindLastIndex(call => call.Id == served.CallId) is >= 0 and var index)
            {
                calls[index] = WithOutput(calls[index], served.Outputs?.OfType<ErrorContent>().FirstOrDefault() ?? (object?)served.Outputs);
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

    private static string? Describe(AIContent content) =>
        content switch
        {
            TextContent text => text.Text,
            DataContent data => GetMark(data.MediaType),
            UriContent link => GetMark(link.MediaType),
            HostedFileContent file => GetMark(file.MediaType),
            _ => null,
        };

    private static string GetMark(string? mediaType) => mediaType?.Split('/')[0] is ("image" or "audio" or "video") and var kind ? $"[{kind}]" : "[file]";

    private static bool IsFromUser(ChatMessage message) =>
        message.Role == ChatRole.User && !message.Contents.Any(content => content is ToolApprovalResponseContent);

    private static ObservedCall WithResult(ObservedCall call, FunctionResultContent result)
    {
        // By default, the result of a failed call is a fixed text without the cause.
        if (result.Exception is { } error)
        {
            return call with { Output = error.Message, Status = CallStatus.Failed };
        }

        // Neither an unknown function nor a denial has a flag.
        var completed = WithOutput(call, result.Result);
        var output = completed.Output!;
        if (output.StartsWith("Error: Requested function", StringComparison.Ordinal))
        {
            return completed with { Status = CallStatus.Failed };
        }

        var isDenied = output.StartsWith("Tool call invocation", StringComparison.Ordinal) && output.Contains("rejected", StringComparison.Ordinal);
        return isDenied ? completed with { Status = CallStatus.Denied } : completed;
    }
}
