using System.CommandLine;
using System.Text.Json.Nodes;
using Hyperspace.Host.Cli.Common;

namespace Hyperspace.Host.Cli.Commands;

/// <summary><c>hyperspace ledger</c>: balances, statements, audits and settlements of a running peer.</summary>
internal static class LedgerCommand
{
    public static Command Create() =>
        new("ledger", "Look into the double-entry ledger.")
        {
            Balances(),
            Statement(),
            Audit(),
            Settlements(),
            CloseRound(),
            Credit(),
            Limited(),
            Recorded("received", "Record money that a peer has paid to this one another way than over channels."),
            Recorded("paid", "Record money that this peer has paid to another one another way than over channels."),
        };

    private static Command Balances()
    {
        var prefix = new Option<string?>("--prefix") { Description = "Only accounts that begin so, as peer: or session:." };
        var (after, limit) = (After("account"), Limit());
        return new Command("balances", "What each account holds: debits are positive, credits negative.") { prefix, after, limit }.Asks(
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
            result => Page(result, result!["balances"], ["account", "currency", "balance", "debits", "credits"])
        );
    }

    private static Command Statement()
    {
        var account = new Argument<string>("ACCOUNT") { Description = "As peer:12D3KooW…, channel:0x…, session:ses_… or income." };
        var currency = new Option<string?>("--currency") { Description = "Only this currency's lines." };
        var (after, limit) = (After("cursor"), Limit());
        return new Command("statement", "An account's lines, oldest first, each with the balance after it.") { account, currency, after, limit }.Asks(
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
            result => Page(result, result!["lines"], ["time", "kind", "amount", "balance", "currency", "memo", "entryId"])
        );
    }

    private static Command Audit()
    {
        var account = new Option<string?>("--account") { Description = "Compare only this account." };
        return new Command("audit", "Derive the ledger from the payments journal again and compare; fails when they differ.") { account }.Asks(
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
        var round = new Option<string?>("--round") { Description = "Only this round, as 20261123T075000Z." };
        return new Command("settlements", "Rounds of settlements: own ones, those heard, and how they fit.") { round }.Asks(
            (parsed, client, ct) => client.CallAsync("ledger.settlements", new JsonObject { ["round"] = parsed.GetValue(round) }, ct),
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
        new Command("close-round", "Close the round of the current period now, and publish it.").Asks(
            (_, client, ct) => client.CallAsync("ledger.closeRound", null, ct),
            result => PrintSettlement(result!)
        );

    private static Command Credit()
    {
        var peer = Peer();
        return new Command("credit", "What a peer may still come to owe this one.") { peer }.Asks(
            (parsed, client, ct) => client.CallAsync("ledger.credit", new JsonObject { ["peer"] = parsed.GetValue(peer) }, ct),
            PrintCredit
        );
    }

    private static Command Limited()
    {
        var (peer, currency) = (Peer(), Currency());
        var limit = new Argument<string?>("LIMIT")
        {
            Description = "The most that it may owe, as 25; without it the usual limit (start --max-credit).",
            Arity = ArgumentArity.ZeroOrOne,
        };
        limit.Validators.Add(r => ClientCommands.MustBeAmount(r, r.GetValueOrDefault<string?>()));
        return new Command("limit", "Set how much a peer may owe this one on trust.") { peer, limit, currency }.Asks(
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

    private static Command Recorded(string way, string description)
    {
        var (peer, currency) = (Peer(), Currency());
        var amount = new Argument<string>("AMOUNT") { Description = "As 12.50." };
        amount.Validators.Add(r => ClientCommands.MustBeAmount(r, r.GetValueOrDefault<string>()));
        var reference = new Option<string?>("--reference") { Description = "Names the payment: the same one is not counted twice." };
        var memo = new Option<string?>("--memo") { Description = "What for." };
        return new Command(way, description) { peer, amount, currency, reference, memo }.Asks(
            (parsed, client, ct) =>
                client.CallAsync(
                    "ledger." + way,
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

    private static Argument<string> Peer() => new("PEER") { Description = "The other peer's id." };

    private static Option<string?> Currency() => new("--currency") { Description = "USDC unless given." };

    private static void Page(JsonNode? result, JsonNode? rows, IReadOnlyList<string> columns)
    {
        Print.Table(rows, columns);
        if (result!["next"] is { } next)
        {
            Console.Out.WriteLine($"More: --after {next.GetValue<string>()}");
        }
    }

    private static void PrintSettlement(JsonNode settlement)
    {
        Console.Out.WriteLine($"{settlement["round"]} of {settlement["peerId"]}{(settlement["published"]!.GetValue<bool>() ? "" : ", not published yet")}");
        Print.Table(settlement["lines"], ["counterparty", "currency", "net", "position"]);
    }

    private static Option<string?> After(string what) => new("--after") { Description = $"Go on after this {what}." };

    private static Option<int> Limit() => new("--limit") { Description = "At most so many, 1 to 1000.", DefaultValueFactory = _ => 100 };
}
