using System.CommandLine;
using System.Text.Json.Nodes;
using Hyperspace.Host.Cli.Common;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>The <c>hyperspace ledger</c> command, which shows a running peer's balances, statements, audits and settlements.</summary>
internal static class LedgerCommand
{
    public static Command Create() =>
        new("ledger", "Inspect and manage the double-entry ledger.")
        {
            Balances(),
            Statement(),
            LedgerExportCommand.Create(),
            Audit(),
            Settlements(),
            CloseRound(),
            Credit(),
            CreditLimit(),
            LedgerSettleCommand.Create(),
            CreateRecordPaymentCommand("received", "Record a payment that another peer made to this peer without using a payment channel."),
            CreateRecordPaymentCommand("paid", "Record a payment that this peer made to another peer without using a payment channel."),
        };

    private static Command Balances()
    {
        var prefix = new Option<string?>("--prefix")
        {
            Description = "Only show accounts with this prefix, such as 'peer:' or 'session:' (default: all accounts).",
        };
        var (after, limit) = (CreateAfterOption("account"), CreateLimitOption());
        return new Command("balances", "Show account balances. Debits are positive and credits are negative.") { prefix, after, limit }.WithApiCall(
            (parsed, client, ct) =>
                client.CallAsync(
                    "ledger.balances",
                    new JsonObject
                    {
                        ["prefix"] = parsed.GetValue(prefix),
                        ["after"] = parsed.GetValue(after),
                        ["limit"] = parsed.GetValue(limit),
                    },
                    ct
                ),
            result => PrintPage(result, result!["balances"], ["account", "currency", "balance", "debits", "credits"])
        );
    }

    private static Command Statement()
    {
        var account = new Argument<string>("ACCOUNT") { Description = "The account, such as peer:12D3KooW…, channel:0x…, session:ses_… or income." };
        var currency = new Option<string?>("--currency") { Description = "Only show entries in this currency (default: all currencies)." };
        var (after, limit) = (CreateAfterOption("cursor"), CreateLimitOption());
        return new Command("statement", "Show an account's entries with a running balance, oldest first.") { account, currency, after, limit }.WithApiCall(
            (parsed, client, ct) =>
                client.CallAsync(
                    "ledger.statement",
                    new JsonObject
                    {
                        ["account"] = parsed.GetValue(account),
                        ["currency"] = parsed.GetValue(currency),
                        ["after"] = parsed.GetValue(after),
                        ["limit"] = parsed.GetValue(limit),
                    },
                    ct
                ),
            result => PrintPage(result, result!["lines"], ["time", "kind", "amount", "balance", "currency", "memo", "entryId"])
        );
    }

    private static Command Audit()
    {
        var account = new Option<string?>("--account") { Description = "Only audit this account (default: all accounts)." };
        return new Command("audit", "Verify the ledger against the payments journal. Exits with code 1 if they differ.") { account }.WithApiCall(
            (parsed, client, ct) => client.CallAsync("ledger.audit", new JsonObject { ["account"] = parsed.GetValue(account) }, ct),
            result =>
            {
                foreach (var difference in result!["differences"]!.AsArray())
                {
                    Console.Out.WriteLine(difference!.GetValue<string>());
                }

                result.AsObject().Remove("differences");
                Print.Fields(result);
            },
            result => result!["ok"]!.GetValue<bool>() ? 0 : 1
        );
    }

    private static Command Settlements()
    {
        var round = new Option<string?>("--round") { Description = "Only show this settlement round, such as 20261123T075000Z (default: the newest rounds)." };
        var peer = new Option<string?>("--peer") { Description = "Fetch the settlements of the peer with this ID from the network." };
        return new Command(
            "settlements",
            "Show the net debts that this peer and other peers reported for each settlement round, and whether the reports agree."
        )
        {
            round,
            peer,
        }.WithApiCall(
            (parsed, client, ct) =>
                client.CallAsync("ledger.settlements", new JsonObject { ["round"] = parsed.GetValue(round), ["peerId"] = parsed.GetValue(peer) }, ct),
            result =>
            {
                foreach (var settlement in result!["own"]!.AsArray().Concat(result["heard"]!.AsArray()))
                {
                    PrintSettlement(settlement!);
                }

                Print.Table(result["pairs"], ["round", "peerId", "counterparty", "currency", "net", "counterNet", "agree", "positionsAgree"]);
            }
        );
    }

    private static Command CloseRound() =>
        new Command("close-round", "Close the current settlement round now, and publish the round's net debts to other peers. No money moves.").WithApiCall(
            (_, client, ct) => client.CallAsync("ledger.closeRound", null, ct),
            result => PrintSettlement(result!)
        );

    private static Command Credit()
    {
        var peer = CreatePeerArgument();
        return new Command("credit", "Show a peer's remaining credit.") { peer }.WithApiCall(
            (parsed, client, ct) => client.CallAsync("ledger.credit", new JsonObject { ["peer"] = parsed.GetValue(peer) }, ct),
            PrintCredit
        );
    }

    private static Command CreditLimit()
    {
        var (peer, currency) = (CreatePeerArgument(), CreateCurrencyOption());
        var limit = new Argument<string?>("LIMIT")
        {
            Description = "The maximum amount that the other peer may owe this peer, such as 25 (default: the value of 'start --max-credit').",
            Arity = ArgumentArity.ZeroOrOne,
        };
        limit.Validators.Add(r => ClientCommands.ValidateAmount(r, r.GetValueOrDefault<string?>()));
        return new Command("limit", "Set a peer's credit limit.") { peer, limit, currency }.WithApiCall(
            (parsed, client, ct) =>
                client.CallAsync(
                    "ledger.limit",
                    new JsonObject
                    {
                        ["peer"] = parsed.GetValue(peer),
                        ["limit"] = parsed.GetValue(limit),
                        ["currency"] = parsed.GetValue(currency),
                    },
                    ct
                ),
            PrintCredit
        );
    }

    private static Command CreateRecordPaymentCommand(string direction, string description)
    {
        var (peer, currency) = (CreatePeerArgument(), CreateCurrencyOption());
        var amount = new Argument<string>("AMOUNT") { Description = "The amount, such as 12.50." };
        amount.Validators.Add(r => ClientCommands.ValidateAmount(r, r.GetValueOrDefault<string>()));
        var reference = new Option<string?>("--reference")
        {
            Description = "A unique reference for the payment. A payment that is recorded again with the same reference is counted only once (default: none).",
        };
        var memo = new Option<string?>("--memo") { Description = "A description of the payment (default: none)." };
        return new Command(direction, description) { peer, amount, currency, reference, memo }.WithApiCall(
            (parsed, client, ct) =>
                client.CallAsync(
                    "ledger." + direction,
                    new JsonObject
                    {
                        ["peer"] = parsed.GetValue(peer),
                        ["amount"] = parsed.GetValue(amount),
                        ["currency"] = parsed.GetValue(currency),
                        ["reference"] = parsed.GetValue(reference),
                        ["memo"] = parsed.GetValue(memo),
                    },
                    ct
                ),
            PrintCredit
        );
    }

    private static void PrintCredit(JsonNode? credits) => Print.Table(credits, ["currency", "limit", "used", "left", "promised", "position"]);

    private static Argument<string> CreatePeerArgument() => new("PEER") { Description = "The other peer's ID." };

    private static Option<string?> CreateCurrencyOption() => new("--currency") { Description = "The currency (default: USDC)." };

    private static void PrintPage(JsonNode? result, JsonNode? rows, IReadOnlyList<string> columns)
    {
        Print.Table(rows, columns);
        if (result!["next"] is { } next)
        {
            Console.Out.WriteLine($"Next page: --after {next.GetValue<string>()}");
        }
    }

    private static void PrintSettlement(JsonNode settlement)
    {
        var author = PeerNames.Annotate($"{settlement["peerId"]}");
        Console.Out.WriteLine($"{settlement["round"]} of {author}{(settlement["published"]!.GetValue<bool>() ? "" : ", not published yet")}");
        Print.Table(settlement["lines"], ["counterparty", "currency", "net", "position"]);
    }

    private static Option<string?> CreateAfterOption(string cursorName) =>
        new("--after") { Description = $"Show the results after this {cursorName} (default: the first page)." };

    private static Option<int> CreateLimitOption() =>
        new("--limit") { Description = "The maximum number of results (1 to 1000).", DefaultValueFactory = _ => 100 };
}
