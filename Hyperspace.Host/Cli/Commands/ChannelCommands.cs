using System.CommandLine;
using System.Text.Json.Nodes;
using Hyperspace.Host.Cli.Common;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>The <c>hyperspace channel</c> command, which manages the running peer's payment channels.</summary>
internal static class ChannelCommands
{
    private static readonly string[] Columns =
    [
        "side",
        "phase",
        "channelId",
        "peerId",
        "deposit",
        "accepted",
        "spent",
        "currency",
        "onChain",
        "onCredit",
        "settled",
        "refunded",
    ];

    public static Command Channel()
    {
        var payee = new Argument<string>("PAYEE") { Description = "The payee's peer ID." };
        var budget = CreateAmountArgument("BUDGET", "The deposit, such as 5 or 0.25.");
        var currency = new Option<string>("--currency") { Description = "The channel's currency.", DefaultValueFactory = _ => "USDC" };
        var chain = new Option<int?>("--chain")
        {
            Description = "The EIP-155 ID of the blockchain on which the deposit is held in escrow. Without this option, the channel runs on credit.",
        };
        var id = new Argument<string>("CHANNEL") { Description = "The channel ID, as shown by 'hyperspace channel list'." };
        var amount = CreateAmountArgument("AMOUNT", "The amount, such as 0.003.");
        var memo = new Option<string?>("--memo") { Description = "A description of the payment (default: none)." };
        var requestId = new Option<string?>("--request-id")
        {
            Description = "An ID that makes the payment safe to retry. A payment that is repeated with the same ID is charged only once (default: a new ID).",
        };
        return new Command("channel", "Manage payment channels.")
        {
            new Command("open", "Open a channel to a payee.") { payee, budget, currency, chain }.WithApiCall(
                (parsed, client, ct) =>
                    client.CallAsync(
                        "micropayments.channel.open",
                        WithOptional(
                            new JsonObject
                            {
                                ["payee"] = parsed.GetValue(payee),
                                ["budget"] = parsed.GetValue(budget),
                                ["currency"] = parsed.GetValue(currency),
                            },
                            "chain",
                            parsed.GetValue(chain)
                        ),
                        ct
                    ),
                Print.Fields
            ),
            new Command("pay", "Send a payment over a channel. Exits with code 1 if the outcome of the payment is unknown.")
            {
                id,
                amount,
                memo,
                requestId,
            }.WithApiCall(
                (parsed, client, ct) =>
                    client.CallAsync(
                        "micropayments.channel.pay",
                        new JsonObject
                        {
                            ["channelId"] = parsed.GetValue(id),
                            ["amount"] = parsed.GetValue(amount),
                            ["memo"] = parsed.GetValue(memo),
                            ["requestId"] = parsed.GetValue(requestId),
                        },
                        ct
                    ),
                result =>
                {
                    Print.Fields(result);
                    if (!IsAccepted(result))
                    {
                        Console.Error.WriteLine(
                            $"The payee has not confirmed the payment. "
                                + $"To get the outcome, repeat the command with --request-id {result!["requestId"]}. You will not be charged twice."
                        );
                    }
                },
                result => IsAccepted(result) ? 0 : 1
            ),
            new Command("topup", "Add funds to a channel's deposit.") { id, amount }.WithApiCall(
                (parsed, client, ct) =>
                    client.CallAsync(
                        "micropayments.channel.topUp",
                        new JsonObject { ["channelId"] = parsed.GetValue(id), ["amount"] = parsed.GetValue(amount) },
                        ct
                    ),
                Print.Fields
            ),
            new Command("close", "Close a channel. An escrow pays the amount spent and refunds the rest. On credit, the debt remains.") { id }.WithApiCall(
                (parsed, client, ct) => client.CallAsync("micropayments.channel.close", new JsonObject { ["channelId"] = parsed.GetValue(id) }, ct),
                PrintChannel
            ),
            new Command("list", "List incoming and outgoing channels.").WithApiCall(
                (_, client, ct) => client.CallAsync("micropayments.channel.list", null, ct),
                result => Print.Table(new JsonArray([.. result!.AsArray().Select(ForDisplay)]), Columns)
            ),
            new Command("get", "Show a channel's details.") { id }.WithApiCall(
                (parsed, client, ct) => client.CallAsync("micropayments.channel.get", new JsonObject { ["channelId"] = parsed.GetValue(id) }, ct),
                PrintChannel
            ),
        };
    }

    private static void PrintChannel(JsonNode? channel)
    {
        Print.Fields(ForDisplay(channel));
        if ((decimal?)channel!["onCredit"] > 0)
        {
            Console.Out.WriteLine(
                "This channel ran on credit, so closing it moved no money. To see the debts, run 'hyperspace ledger balances --prefix peer:'."
            );
        }
    }

    /// <summary>Omits the API's <c>settled</c> and <c>refunded</c> fields from a credit channel, which moves no money.</summary>
    private static JsonObject ForDisplay(JsonNode? channel)
    {
        var fields = channel!.DeepClone().AsObject();
        if (!(bool)fields["onChain"]!)
        {
            fields.Remove("settled");
            fields.Remove("refunded");
        }

        return fields;
    }

    private static bool IsAccepted(JsonNode? payment) => payment!["outcome"]!.GetValue<string>() == "accepted";

    private static Argument<string> CreateAmountArgument(string name, string description)
    {
        var argument = new Argument<string>(name) { Description = description };
        argument.Validators.Add(r => ClientCommands.ValidateAmount(r, r.GetValueOrDefault<string>()));
        return argument;
    }

    private static JsonObject WithOptional(JsonObject json, string name, JsonNode? value)
    {
        if (value is not null)
        {
            json[name] = value;
        }

        return json;
    }
}
