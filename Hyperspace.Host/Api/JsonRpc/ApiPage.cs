using System.Text;
using System.Text.Json;
using Hyperspace.Client.Api;
using Hyperspace.Host.Api.JsonRpc.Contract;

namespace Hyperspace.Host.Api.JsonRpc;

/// <summary>Generates the API reference, <c>docs/reference/api.md</c>, from the API's methods and records.</summary>
internal static class ApiPage
{
    public static string ToMarkdown(IReadOnlyCollection<ApiMethod> methods)
    {
        var text = new StringBuilder();
        text.Append(
            """
            # The local API

            The peer serves JSON-RPC 2.0 at `POST http://127.0.0.1:7420/rpc` (single calls and batches) and on the WebSocket `/ws`.

            - **Authentication.** Send `Authorization: Bearer TOKEN`. See [Local access](../guides/access.md) for tokens and their scopes.
            - **Parameters.** Pass parameters by name. An unknown parameter is rejected, and the error suggests the closest match.
            - **Amounts.** An amount is a JSON number or a decimal string with at most 6 decimal places. A number may have floating-point error.
            - **Streaming over HTTP.** Send a POST with `Accept: application/x-ndjson` to read a stream without a WebSocket. The response has one JSON
              message per line: notifications as they occur, then the result.

            `rpc.discover` returns this reference as an OpenRPC document with JSON Schemas. `sdk/openrpc.json` contains the same document. The document and
            this page are generated from the records in `Hyperspace.Client/Api` by `dotnet fsi build.fsx -- docs`.

            If a response is lost, you can retry the call in two cases without paying twice:

            - The OpenRPC document marks the method as `x-repeatable`.
            - The method has an `x-idempotency-key` parameter, you set it in the first call, and you send the same value again.

            Do not retry any other call without first checking its outcome.

            These endpoints do not require the token:

            - `GET /readyz` returns 503 until the peer has started, and while PostgreSQL is not writable. `/readyz?started` checks only the start.
            - `GET /healthz` reports the health of each component, like `node.health`. It returns 200, or 503 while a component is down or the peer is starting.
            - The [A2A](../guides/a2a.md) agent cards.


            """
        );
        foreach (var method in methods.OrderBy(m => m.Name, StringComparer.Ordinal))
        {
            text.Append($"## {method.Name}\n\n{method.Request.Summary}\n\n");
            AppendMembers(text, method.Request, isRequest: true);
            text.Append($"Result: {FormatType(method.Result)}\n\n");
        }

        AppendRecords(text, methods);
        AppendErrors(text);
        return text.ToString();
    }

    private static void AppendRecords(StringBuilder text, IReadOnlyCollection<ApiMethod> methods)
    {
        text.Append("## Records\n\n");
        var requestRecords = ApiSchemas.CollectRecords(methods.SelectMany(m => m.Request.Members).Select(m => m.Type));
        var resultRecords = ApiSchemas.CollectRecords(methods.Select(m => m.Result));
        var records = requestRecords.Concat(resultRecords).DistinctBy(r => r.Name).OrderBy(r => r.Name, StringComparer.Ordinal);
        foreach (var record in records)
        {
            text.Append($"### {record.Name}\n\n{record.Summary}\n\n");
            AppendMembers(text, record, requestRecords.Contains(record));
        }
    }

    private static void AppendErrors(StringBuilder text)
    {
        text.Append(
            "## Errors\n\nProtocol errors use the standard JSON-RPC error numbers. All other errors have a number and a name in `data.code`. Both "
                + "are stable.\nA name always has the same number, whether the API layer or a component behind it detected the error. "
                + "`INVALID_PARAMS` and `INTERNAL` use the standard JSON-RPC numbers.\n\n| number | `data.code` |\n|---|---|\n"
        );
        foreach (var (number, code) in JsonRpcException.Table)
        {
            text.Append($"| {number} | `{code}` |\n");
        }
    }

    private static void AppendMembers(StringBuilder text, ApiRecord record, bool isRequest)
    {
        if (record.Members.Count == 0)
        {
            return;
        }

        text.Append(isRequest ? "| parameter | type | | |\n|---|---|---|---|\n" : "| member | type | |\n|---|---|---|\n");
        foreach (var member in record.Members)
        {
            text.Append(FormatRow(member, isRequest));
        }

        text.Append('\n');
    }

    private static string FormatRow(ApiMember member, bool isRequest)
    {
        var suffix = member.IsObject ? " object" : "";
        var type = member.AllowedValues is { } allowed
            ? string.Join("\\|", allowed.Select(a => JsonSerializer.Serialize(a)))
            : FormatType(member.Type) + suffix;
        if (isRequest)
        {
            var required = member.IsRequired ? "required" : "";
            return $"| `{member.Name}` | {type} | {required} | {Escape(member.Help)} |\n";
        }

        var nullableMark = member.IsNullable ? "?" : "";
        return $"| `{member.Name}` | {type}{nullableMark} | {Escape(member.Help)} |\n";
    }

    private static string FormatType(Type type) =>
        type switch
        {
            _ when type == typeof(BudgetTerms) => "amount or [BudgetTerms](#budgetterms)",
            _ when ApiRecord.IsRecordType(type) => $"[{type.Name}](#{type.Name.ToLowerInvariant()})",
            _ when type == typeof(string) => "string",
            _ when type == typeof(bool) => "boolean",
            _ when type == typeof(byte[]) => "base64",
            _ when type == typeof(decimal) || type == typeof(ExactNumber) => "amount",
            _ when type == typeof(double) => "number",
            _ when type == typeof(DateTimeOffset) => "time",
            _ when type == typeof(JsonElement) => "JSON",
            { IsGenericType: true } when type.GetGenericTypeDefinition() == typeof(IReadOnlyList<>) => FormatType(type.GetGenericArguments()[0]) + "[]",
            { IsGenericType: true } when type.GetGenericTypeDefinition() == typeof(IReadOnlyDictionary<,>) =>
                $"{{name: {FormatType(type.GetGenericArguments()[1])}}}",
            { IsGenericType: true } when type.GetGenericTypeDefinition() == typeof(Either<,>) => string.Join(
                " or ",
                type.GetGenericArguments().Select(FormatType)
            ),
            _ => "integer",
        };

    private static string Escape(string text) => text.Replace("|", "\\|", StringComparison.Ordinal);
}
