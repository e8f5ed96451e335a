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

    public static string? FindString(ReadOnlySpan<byte> call, ReadOnlySpan<byte> name, int depth)
    {
        var reader = new Utf8JsonReader(call);
        try
        {
            while (reader.Read())
            {
                if (reader.TokenType == JsonTokenType.PropertyName && reader.CurrentDepth == depth && reader.ValueTextEquals(name) && reader.Read())
                {
                    return reader.GetString();
                }
            }
        }
        catch (Exception e) when (e is JsonException or InvalidOperationException)
        {
            // The dispatcher describes the error.
        }

        return null;
    }
}
