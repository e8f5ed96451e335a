using System.Text.Json;
using Hyperspace.Client.Api;
using Microsoft.Extensions.AI;

namespace Hyperspace.Client.Agents;

/// <summary>Reads an agent's run from the messages of its conversation.</summary>
internal sealed class ChatTranscript(IReadOnlyList<ChatMessage> messages)
{
    private const int MaxCalls = 1000;
    private const int MaxTextLength = 15_000;
    private const int MaxRunLength = 500_000;
    private static readonly JsonSerializerOptions JsonOptions = new(AIJsonUtilities.DefaultOptions) { WriteIndented = false };

    private readonly List<AIContent> _current =
    [
        .. messages.Reverse().TakeWhile(message => !IsFromUser(message)).Reverse().SelectMany(message => message.Contents),
    ];

    /// <summary>All messages of the user.</summary>
    public string UserText { get; } = string.Join('\n', messages.Where(IsFromUser).Select(message => message.Text));

    /// <summary>The ID of the last tool call if no result follows it, or else null.</summary>
    public string? PendingCallId => (_current.FindLast(content => content is FunctionCallContent or FunctionResultContent) as FunctionCallContent)?.CallId;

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

    public bool HasResult(string? callId) => _current.Exists(content => content is FunctionResultContent result && result.CallId == callId);

    public ChatTranscript Append(IEnumerable<ChatMessage> more) => new([.. messages, .. more]);

    /// <summary>Returns the run since the user's last message, shortened to fit into a request.</summary>
    public EndedRun ToRun(string? answer, Func<string, string> getToolId, Action<string> warn)
    {
        var calls = ReadCalls().ToList();
        if (calls.Count > MaxCalls)
        {
            warn($"Only the last {MaxCalls} calls of a run are recorded.");
            calls = calls[^MaxCalls..];
        }

        var maxLength = Math.Min(MaxTextLength, MaxRunLength / Math.Max(1, 2 * calls.Count));
        calls = calls.ConvertAll(call => new AgentCall(
            getToolId(call.Name),
            Shorten(call.Input, warn, maxLength),
            Shorten(call.Output, warn, maxLength),
            call.Ok
        ));
        return new(calls, Shorten(answer, warn));
    }

    /// <summary>Truncates a long text, with a warning.</summary>
    public static string? Shorten(string? text, Action<string> warn, int maxLength = MaxTextLength)
    {
        if (text is null || text.Length <= maxLength)
        {
            return text;
        }

        warn("A long text was shortened in the recorded run. The model received all of it.");
        var length = maxLength > 0 && char.IsHighSurrogate(text[maxLength - 1]) ? maxLength - 1 : maxLength;
        return $"{text[..length]}\n[truncated: {text.Length - length} more characters]";
    }

    private static bool IsFromUser(ChatMessage message) => message.Role == ChatRole.User;

    private static string ToText(object? value)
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

    private IEnumerable<AgentCall> ReadCalls()
    {
        var requested = new Dictionary<string, FunctionCallContent>();
        foreach (var content in _current)
        {
            if (content is FunctionCallContent request)
            {
                requested[request.CallId] = request;
            }
            else if (content is FunctionResultContent result && requested.TryGetValue(result.CallId, out var call))
            {
                // By default, the result of a failed call is a fixed text without the cause.
                var input = ToText(call.Arguments);
                var output = result.Exception?.Message ?? ToText(result.Result);
                yield return new AgentCall(call.Name, input, output, Ok: result.Exception is null);
            }
        }
    }
}
