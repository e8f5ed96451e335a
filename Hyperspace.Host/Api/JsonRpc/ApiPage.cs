using System.Text;
using System.Text.Json;
using Hyperspace.Client.Api;
using Hyperspace.Host.Api.JsonRpc.Contract;

namespace Hyperspace.Host.Api.JsonRpc;

/// <summary>The methods and records of the API as <c>docs/api.md</c>.</summary>
internal static class ApiPage
{
    public static string ToMarkdown(IReadOnlyCollection<ApiMethod> methods)
    {
        var text = new StringBuilder();
        text.Append(
            """
            # The local API

            JSON-RPC 2.0 at `POST http://127.0.0.1:7420/rpc` (single calls and batches) and on the WebSocket `/ws`. Parameters have names; one that a
            method does not have is refused, and the nearest named. `Authorization: Bearer TOKEN` with the token in `<data>/api-token`. Amounts are JSON
            numbers or decimal strings with at most 6 decimals. `rpc.discover` gives all this as an OpenRPC document with JSON Schemas, and
            `sdk/openrpc.json` is the same document. Both and this page are generated from the records in `Hyperspace.Client/Api`:
            `dotnet fsi build.fsx -- docs`.

            When an answer is lost, a call may be sent again if the document marks its method `x-repeatable`; if it names an `x-idempotency-key`, with
            that parameter, which must have been in the first call. Nothing is paid twice then. No other call is to be repeated unseen.

            A POST with `Accept: application/x-ndjson` is answered by lines of JSON: notifications as they come, the reply last. So streams are read without
            a WebSocket.

            Two addresses need no token. `GET /readyz` answers 503 until the peer has started, then 200. `GET /healthz` tells of each part whether it
            works, as `node.health` does: 200, or 503 while one is down or the peer starts. The cards of [A2A](a2a.md) need none either.


            """
        );
        foreach (var method in methods.OrderBy(m => m.Name, StringComparer.Ordinal))
        {
            text.Append($"## {method.Name}\n\n{method.Request.Summary}\n\n");
            AppendMembers(text, method.Request, isTaken: true);
            text.Append($"Result: {Linked(method.Result)}\n\n");
        }

        text.Append("## Records\n\n");
        var taken = ApiSchemas.RecordsIn(methods.SelectMany(m => m.Request.Members).Select(m => m.Type));
        foreach (var record in taken.Concat(ApiSchemas.RecordsIn(methods.Select(m => m.Result))).OrderBy(r => r.Name, StringComparer.Ordinal))
        {
            text.Append($"### {record.Name}\n\n{record.Summary}\n\n");
            AppendMembers(text, record, taken.Contains(record));
        }

        text.Append(
            "## Errors\n\nProtocol faults have JSON-RPC's own numbers. Everything else has a number and, in `data.code`, a name; "
                + "both are stable, and a name has one number,\nwhether the API or what is behind it found the fault: `INVALID_PARAMS` and `INTERNAL` "
                + "have JSON-RPC's own.\n\n| number | `data.code` |\n|---|---|\n"
        );
        foreach (var (number, code) in JsonRpcException.Table)
        {
            text.Append($"| {number} | `{code}` |\n");
        }

        return text.ToString();
    }

    private static void AppendMembers(StringBuilder text, ApiRecord record, bool isTaken)
    {
        if (record.Members.Count == 0)
        {
            return;
        }

        text.Append(isTaken ? "| parameter | type | | |\n|---|---|---|---|\n" : "| member | type | |\n|---|---|---|\n");
        foreach (var member in record.Members)
        {
            var type = member.Allowed is { } allowed
                ? string.Join("\\|", allowed.Select(a => JsonSerializer.Serialize(a)))
                : Linked(member.Type) + (member.IsObject ? " object" : "");
            text.Append(
                $"| `{member.Name}` | {type}{(!isTaken && member.IsNullable ? "?" : "")} | "
                    + $"{(isTaken ? (member.IsRequired ? "required | " : " | ") : "")}{Escape(member.Help)} |\n"
            );
        }

        text.Append('\n');
    }

    private static string Linked(Type type) =>
        type switch
        {
            _ when ApiRecord.Is(type) => $"[{type.Name}](#{type.Name.ToLowerInvariant()})",
            _ when type == typeof(string) => "string",
            _ when type == typeof(bool) => "boolean",
            _ when type == typeof(byte[]) => "base64",
            _ when type == typeof(decimal) || type == typeof(ExactNumber) => "amount",
            _ when type == typeof(double) => "number",
            _ when type == typeof(DateTimeOffset) => "time",
            _ when type == typeof(JsonElement) => "JSON",
            { IsGenericType: true } when type.GetGenericTypeDefinition() == typeof(IReadOnlyList<>) => Linked(type.GetGenericArguments()[0]) + "[]",
            { IsGenericType: true } when type.GetGenericTypeDefinition() == typeof(IReadOnlyDictionary<,>) =>
                $"{{name: {Linked(type.GetGenericArguments()[1])}}}",
            { IsGenericType: true } when type.GetGenericTypeDefinition() == typeof(Either<,>) => string.Join(" or ", type.GetGenericArguments().Select(Linked)),
            _ => "integer",
        };

    private static string Escape(string text) => text.Replace("|", "\\|", StringComparison.Ordinal);
}
