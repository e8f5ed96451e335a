using System.Net;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Endpoints.A2a;

/// <summary>A webhook that receives push notifications for a task. Its token and credentials must be kept secret.</summary>
/// <param name="TaskId">The id of the task.</param>
/// <param name="Id">The webhook's id, unique within the task.</param>
/// <param name="Url">The URL that notifications are posted to.</param>
/// <param name="Token">The token sent with each notification, or null if there is none.</param>
/// <param name="Scheme">The authentication scheme, such as Bearer, or null if there are no credentials.</param>
/// <param name="Credentials">The credentials that the receiver requires in the Authorization header.</param>
/// <param name="IsOlder">Whether notifications use the A2A 0.3 format.</param>
internal sealed record Webhook(string TaskId, string Id, string Url, string? Token, string? Scheme, string? Credentials, bool IsOlder = false)
{
    private const int MaxFieldLength = 4096;

    /// <summary>Parses and validates a client's webhook configuration.</summary>
    /// <exception cref="A2aException">The URL is not allowed, or a field is invalid.</exception>
    public static Webhook Parse(string taskId, JsonElement given)
    {
        var config = given.FindMember("pushNotificationConfig") ?? given;
        var url = config.FindString("url");
        var authentication = config.FindMember("authentication");
        // In A2A 0.3, a webhook's id defaults to the task id.
        var isV03 = config.IsTrue(A2aV03WebhookAdapter.V03Marker);
        var defaultId = isV03 ? taskId : Guid.NewGuid().ToString();
        var hook = new Webhook(
            taskId,
            config.FindString("id") is { Length: > 0 } id ? id : defaultId,
            url ?? "",
            config.FindString("token"),
            authentication?.FindString("scheme"),
            authentication?.FindString("credentials"),
            isV03
        );
        if (!Uri.TryCreate(url, UriKind.Absolute, out var uri) || uri.Scheme is not ("http" or "https") || IsBlockedAddress(uri))
        {
            throw new A2aException(A2aError.InvalidParams, "Invalid webhook 'url': expected an http:// or https:// URL with a public or loopback address.");
        }

        string?[] fields = [hook.Id, hook.Url, hook.Token, hook.Scheme, hook.Credentials];
        if (fields.OfType<string>().Any(text => text.Length > MaxFieldLength || text.Any(char.IsControl)))
        {
            throw new A2aException(A2aError.InvalidParams, $"Each webhook field must be a single line of at most {MaxFieldLength} characters.");
        }

        return hook;
    }

    /// <summary>Identifies the webhook without its token, its credentials or its URL, which may also contain a secret.</summary>
    public override string ToString() => $"Webhook {Id} of task {TaskId}";

    /// <summary>Converts the webhook to its A2A JSON representation.</summary>
    public JsonObject ToJson()
    {
        var json = new JsonObject
        {
            ["taskId"] = TaskId,
            ["id"] = Id,
            ["url"] = Url,
        };
        if (Token is not null)
        {
            json["token"] = Token;
        }

        if (Scheme is not null)
        {
            json["authentication"] = new JsonObject { ["scheme"] = Scheme, ["credentials"] = Credentials };
        }

        return json;
    }

    // Host names are resolved and checked when a notification is posted.
    private static bool IsBlockedAddress(Uri url) =>
        !PublicAddresses.IsLoopback(url.Host) && IPAddress.TryParse(url.Host.Trim('[', ']'), out var address) && !PublicAddresses.IsPublic(address);
}
