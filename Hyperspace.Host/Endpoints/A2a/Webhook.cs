using System.Net;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Common;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Endpoints.A2a;

/// <summary>A webhook that receives push notifications for a task. The token and the credentials are secrets.</summary>
/// <param name="TaskId">The id of the task.</param>
/// <param name="Id">The webhook's id, unique within the task.</param>
/// <param name="Url">The URL that notifications are posted to.</param>
/// <param name="Token">The token sent with each notification, or null if there is none.</param>
/// <param name="Scheme">The authentication scheme, such as Bearer, or null if there are no credentials.</param>
/// <param name="Credentials">The credentials that the receiver requires in the Authorization header.</param>
/// <param name="IsOlder">Whether notifications use the A2A 0.3 format.</param>
internal sealed record Webhook(string TaskId, string Id, string Url, string? Token, string? Scheme, string? Credentials, bool IsOlder = false)
{
    private const int Longest = 4096;

    /// <summary>Parses and validates a client's webhook configuration.</summary>
    /// <exception cref="A2aException">The URL is not allowed, or a field is invalid.</exception>
    public static Webhook Read(string taskId, JsonElement given)
    {
        var config = given.Member("pushNotificationConfig") ?? given;
        var (url, authentication) = (config.Text("url"), config.Member("authentication"));
        // In A2A 0.3, a webhook's id defaults to the task id.
        var isOlder = config.IsTrue(OlderWebhooks.Mark);
        var hook = new Webhook(
            taskId,
            config.Text("id") is { Length: > 0 } id ? id
                : isOlder ? taskId
                : Guid.NewGuid().ToString(),
            url ?? "",
            config.Text("token"),
            authentication?.Text("scheme"),
            authentication?.Text("credentials"),
            isOlder
        );
        if (!Uri.TryCreate(url, UriKind.Absolute, out var uri) || uri.Scheme is not ("http" or "https") || IsOutOfReach(uri))
        {
            throw new A2aException(A2aError.InvalidParams, "Invalid webhook 'url': expected an http:// or https:// URL with a public or loopback address.");
        }

        return new[] { hook.Id, hook.Url, hook.Token, hook.Scheme, hook.Credentials }.All(text =>
            text is null || (text.Length <= Longest && !text.Any(char.IsControl))
        )
            ? hook
            : throw new A2aException(A2aError.InvalidParams, $"Each webhook field must be a single line of at most {Longest} characters.");
    }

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
    private static bool IsOutOfReach(Uri url) =>
        !PublicAddresses.IsLoopback(url.Host) && IPAddress.TryParse(url.Host.Trim('[', ']'), out var address) && !PublicAddresses.IsPublic(address);
}
