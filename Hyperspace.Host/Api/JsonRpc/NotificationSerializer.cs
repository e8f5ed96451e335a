using System.Collections.Concurrent;
using System.Reflection;
using System.Text.Json;
using System.Text.Json.Serialization;
using Hyperspace.Client;
using Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.JsonRpc;

/// <summary>Serializes API notifications as JSON-RPC messages.</summary>
internal static class NotificationSerializer
{
    private static readonly ConcurrentDictionary<Type, string> Methods = new();

    /// <summary>Returns a notification as a UTF-8 JSON-RPC message.</summary>
    /// <param name="notification">An API record that has a <see cref="NotificationAttribute"/>.</param>
    public static byte[] Serialize(object notification) =>
        JsonSerializer.SerializeToUtf8Bytes(
            new Notification(
                "2.0",
                Methods.GetOrAdd(notification.GetType(), static type => type.GetCustomAttribute<NotificationAttribute>()!.Name),
                notification
            ),
            ApiJson.Options
        );

    private sealed record Notification([property: JsonPropertyName("jsonrpc")] string Version, string Method, object Params);
}
