using System.Net;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Common;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Endpoints.A2a;

/// <summary>Where somebody wants to be told of a task. Token and credentials are secrets.</summary>
/// <param name="TaskId">The task.</param>
/// <param name="Id">Names the webhook among those of the task.</param>
/// <param name="Url">Where the news are posted.</param>
/// <param name="Token">Goes with them; null: none.</param>
/// <param name="Scheme">Of the credentials, as Bearer; null: there are none.</param>
/// <param name="Credentials">What the receiver wants to see.</param>
/// <param name="IsOlder">Whether it is told in the words of A2A 0.3.</param>
internal sealed record Webhook(string TaskId, string Id, string Url, string? Token, string? Scheme, string? Credentials, bool IsOlder = false)
{
    private const int Longest = 4096;

    /// <summary>The webhook that a client asks for.</summary>
    /// <exception cref="A2aException">Nothing may be posted there.</exception>
    public static Webhook Read(string taskId, JsonElement given)
    {
        var config = given.Member("pushNotificationConfig") ?? given;
        var (url, authentication) = (config.Text("url"), config.Member("authentication"));
        // In 0.3 a webhook without an id has its task's.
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
            throw new A2aException(A2aError.InvalidParams, "A webhook's 'url' begins with http:// or https://, and is on the internet or on this machine.");
        }

        return new[] { hook.Id, hook.Url, hook.Token, hook.Scheme, hook.Credentials }.All(text =>
            text is null || (text.Length <= Longest && !text.Any(char.IsControl))
        )
            ? hook
            : throw new A2aException(A2aError.InvalidParams, $"The texts of a webhook have at most {Longest} characters, in one line.");
    }

    /// <summary>The webhook as A2A shows it.</summary>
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

    // Names are looked up when something is posted, and refused then.
    private static bool IsOutOfReach(Uri url) =>
        !PublicAddresses.IsLoopback(url.Host) && IPAddress.TryParse(url.Host.Trim('[', ']'), out var address) && !PublicAddresses.IsPublic(address);
}
