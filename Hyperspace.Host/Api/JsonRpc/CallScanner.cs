using System.Text.Json;

namespace Hyperspace.Host.Api.JsonRpc;

/// <summary>Reads single members of a JSON-RPC request before it is dispatched. The dispatcher describes the errors of an invalid request.</summary>
internal static class CallScanner
{
    public static string? FindMethod(ReadOnlySpan<byte> call) => FindString(call, "method"u8, depth: 1);

    /// <summary>Returns whether a request can wait for other requests of its client. Such requests must never use up the capacity for those.</summary>
    public static bool IsLongRunning(ReadOnlySpan<byte> call) =>
        FindMethod(call)?.Split('.')
            is ["tool", "invoke" or "stream" or "serve" or "drain"]
                or ["recursive", "run" or "get" or "answer" or "resume" or "serve"]
                or ["gossip", "subscribe"]
                or ["lessons", "poll"];

    /// <summary>Returns whether a request waits for something that continues after a restart of the peer.</summary>
    public static bool OnlyWaits(ReadOnlySpan<byte> call) =>
        FindMethod(call) switch
        {
            "recursive.run" or "recursive.get" or "tool.drain" or "lessons.poll" => true,

            // A client cannot always repeat these, so it needs their confirmation.
            "recursive.answer" or "recursive.resume" => Find(call, "wait"u8, depth: 2).TokenType != JsonTokenType.False,
            _ => false,
        };

    /// <summary>Returns the bytes that a request occupies with its parsed document. Many small values take several times their text.</summary>
    public static int GetParsedSize(ReadOnlySpan<byte> call)
    {
        const int BytesPerToken = 12;
        var size = call.Length;
        var reader = new Utf8JsonReader(call);
        try
        {
            while (reader.Read())
            {
                size += BytesPerToken;
            }
        }
        catch (JsonException)
        {
            // The dispatcher describes the error.
        }

        return size;
    }

    public static string? FindString(ReadOnlySpan<byte> call, ReadOnlySpan<byte> name, int depth)
    {
        try
        {
            return Find(call, name, depth) is { TokenType: JsonTokenType.String } value ? value.GetString() : null;
        }
        catch (InvalidOperationException)
        {
            // The dispatcher describes the error.
            return null;
        }
    }

    /// <summary>Returns a reader at a member's value, or a reader without a token.</summary>
    private static Utf8JsonReader Find(ReadOnlySpan<byte> call, ReadOnlySpan<byte> name, int depth)
    {
        var reader = new Utf8JsonReader(call);
        try
        {
            while (reader.Read())
            {
                if (reader.TokenType == JsonTokenType.PropertyName && reader.CurrentDepth == depth && reader.ValueTextEquals(name) && reader.Read())
                {
                    return reader;
                }
            }
        }
        catch (Exception e) when (e is JsonException or InvalidOperationException)
        {
            // The dispatcher describes the error.
        }

        return default;
    }
}
