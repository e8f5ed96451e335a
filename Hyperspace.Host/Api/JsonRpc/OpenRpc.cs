using System.Reflection;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Client.Api;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Api.JsonRpc;

/// <summary>Generates the local API's OpenRPC document (open-rpc.org), with schemas derived from the API's records.</summary>
internal static class OpenRpc
{
    private static readonly JsonSerializerOptions Indented = new(JsonText.Plain) { WriteIndented = true, NewLine = "\n" };

    /// <summary>Returns the OpenRPC document formatted as the contents of <c>sdk/openrpc.json</c>.</summary>
    public static string ToText(IReadOnlyCollection<ApiMethod> methods) =>
        Describe([.. methods.OrderBy(m => m.Name, StringComparer.Ordinal)]).ToJsonString(Indented) + "\n";

    /// <summary>
    /// Builds the OpenRPC document, with four extensions. <c>x-repeatable</c> marks a method that is safe to retry after a lost response.
    /// <c>x-idempotency-key</c> names the parameter that makes a retry safe. <c>x-notifications</c> lists the WebSocket notifications. <c>x-errors</c> maps
    /// each <c>data.code</c> to its error number.
    /// </summary>
    public static JsonObject Describe(IReadOnlyCollection<ApiMethod> methods)
    {
        var notifications = typeof(NotificationAttribute)
            .Assembly.GetTypes()
            .Where(t => t.IsDefined(typeof(NotificationAttribute)))
            .OrderBy(t => t.Name, StringComparer.Ordinal)
            .ToList();
        var requestRecords = ApiSchemas.CollectRecords(methods.SelectMany(m => m.Request.Members).Select(m => m.Type));

        // A record that appears in both requests and results uses its request schema.
        var resultRecords = ApiSchemas
            .CollectRecords(methods.Select(m => m.Result).Concat(notifications))
            .Where(r => requestRecords.All(t => t.Name != r.Name));
        return new JsonObject
        {
            ["openrpc"] = "1.3.2",
            ["info"] = new JsonObject { ["title"] = "Hyperspace local API", ["version"] = "0.1.0" },
            ["methods"] = new JsonArray([.. methods.Select(Describe)]),
            ["x-notifications"] = new JsonArray([
                .. notifications.Select(t =>
                    (JsonNode)new JsonObject { ["name"] = t.GetCustomAttribute<NotificationAttribute>()!.Name, ["params"] = ApiSchemas.CreateSchema(t) }
                ),
            ]),
            ["x-errors"] = new JsonObject(JsonRpcException.Table.Select(error => KeyValuePair.Create(error.Code, (JsonNode?)error.Number))),
            ["components"] = new JsonObject
            {
                ["schemas"] = new JsonObject(
                    requestRecords
                        .Select(r => (Record: r, IsTaken: true))
                        .Concat(resultRecords.Select(r => (Record: r, IsTaken: false)))
                        .Select(r => KeyValuePair.Create(r.Record.Name, (JsonNode?)ApiSchemas.CreateSchema(r.Record, r.IsTaken)))
                ),
            },
        };
    }

    private static JsonNode Describe(ApiMethod method)
    {
        var described = new JsonObject
        {
            ["name"] = method.Name,
            ["summary"] = method.Request.Summary,
            ["paramStructure"] = "by-name",
            ["params"] = new JsonArray([
                .. method.Request.Members.Select(p =>
                    (JsonNode)
                        new JsonObject
                        {
                            ["name"] = p.Name,
                            ["description"] = p.Description,
                            ["required"] = p.IsRequired,
                            ["schema"] = ApiSchemas.CreateSchema(p, isRequest: true),
                        }
                ),
            ]),
            ["result"] = new JsonObject { ["name"] = "result", ["schema"] = ApiSchemas.CreateSchema(method.Result) },
        };
        if (method.IsRepeatable)
        {
            described["x-repeatable"] = true;
        }
        else if (method.Request.Members.SingleOrDefault(m => m.IsIdempotencyKey) is { } key)
        {
            described["x-idempotency-key"] = key.Name;
        }

        return described;
    }
}
