using System.CommandLine;
using System.Text.Json.Nodes;
using Hyperspace.Contracts.Money;
using Hyperspace.Host.Cli.Common;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>The <c>hyperspace fetch URL</c> command, which fetches a URL through the running peer and pays if the server requires payment.</summary>
internal static class FetchCommand
{
    public static Command Create()
    {
        var url = new Argument<string>("URL") { Description = "The URL to fetch. Must use https, except for servers on this machine." };
        var method = new Option<string>("--method") { Description = "The HTTP method.", DefaultValueFactory = _ => "GET" };
        var header = new Option<string[]>("--header")
        {
            Description = "A request header, such as 'Accept: text/plain'. Can be repeated.",
            DefaultValueFactory = _ => [],
        };
        header.Validators.Add(r =>
        {
            if (r.GetValueOrDefault<string[]>().FirstOrDefault(h => h.IndexOf(':', StringComparison.Ordinal) < 1) is { } invalid)
            {
                r.AddError($"--header: invalid header '{invalid}'. Use the format 'NAME: VALUE'.");
            }
        });
        var body = new Option<string?>("--body") { Description = "The request body (default: none)." };
        var maxPrice = new Option<string>("--max-price") { Description = "The maximum amount to pay, in USDC.", DefaultValueFactory = _ => "0.1" };
        maxPrice.Validators.Add(r =>
        {
            if (!Amount.TryParse(r.GetValueOrDefault<string>(), Currency.Usdc, out _, out var error))
            {
                r.AddError(error);
            }
        });
        var session = new Option<string?>("--session")
        {
            Description = "The session that pays for the request (default: a temporary session with --max-price as its budget).",
        };
        var key = new Option<string?>("--idempotency-key")
        {
            Description =
                "A key that identifies the request (default: none). If the outcome is unknown, retry with the same key. "
                + "The retry resends the original payment instead of making a new one.",
        };
        var timeout = new Option<int>("--timeout-ms") { Description = "The response timeout, in milliseconds.", DefaultValueFactory = _ => 30_000 };
        var folder = ResultFiles.CreateOutOption();
        var command = new Command("fetch", "Fetch a URL and pay if the server requires payment. Supports the Machine Payments Protocol (MPP) and x402.")
        {
            url,
            method,
            header,
            body,
            maxPrice,
            session,
            key,
            timeout,
            folder,
        };
        return command.WithApiCall(
            (parsed, client, ct) =>
                client.CallInSessionAsync(
                    parsed.GetValue(session),
                    parsed.GetValue(maxPrice)!,
                    async id =>
                        await client.CallAsync(
                            "micropayments.fetch",
                            new JsonObject
                            {
                                ["url"] = parsed.GetValue(url),
                                ["method"] = parsed.GetValue(method),
                                ["headers"] = new JsonObject(
                                    parsed.GetValue(header)!.Select(h => h.Split(':', 2)).Select(h => KeyValuePair.Create(h[0].Trim(), (JsonNode?)h[1].Trim()))
                                ),
                                ["body"] = parsed.GetValue(body),
                                ["maxPrice"] = parsed.GetValue(maxPrice),
                                ["sessionId"] = id,
                                ["idempotencyKey"] = parsed.GetValue(key),
                                ["timeoutMs"] = parsed.GetValue(timeout),
                            },
                            ct
                        ),
                    ct
                ),
            (parsed, result) => PrintResponse(result!, parsed.GetValue(folder)),
            result => result!["status"]!.GetValue<int>() is >= 200 and < 400 ? 0 : 1
        );
    }

    private static void PrintResponse(JsonNode result, DirectoryInfo? folder)
    {
        var body = result["body"]!.GetValue<string>();
        if (result["isBase64"]!.GetValue<bool>())
        {
            ResultFiles.Save(body, result["headers"]!["content-type"]?.GetValue<string>(), folder);
        }
        else
        {
            Print.Lines(body);
        }

        if (result["isCut"]!.GetValue<bool>())
        {
            Console.Error.WriteLine("The response was truncated.");
        }

        var paid = result["receipt"] is { } receipt
            ? $"; {result["payment"]}: {receipt["amount"]} {receipt["currency"]} to {receipt["payee"]} by {receipt["wire"]}"
            : "";
        Console.Error.WriteLine($"{result["status"]} in {result["durationMs"]} ms{paid}");
    }
}
