using System.CommandLine;
using Hyperspace.Client.Api;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>The <c>hyperspace ledger</c> and <c>hyperspace income</c> commands.</summary>
internal static class LedgerCommand
{
    public static Command Create() =>
        new("ledger", "Inspect and manage the double-entry ledger.")
        {
            new ApiCommand<LedgerBalances>("balances", "Show account balances. Debits are positive and credits are negative.")
                .With(r => r.Prefix, r => r.After, r => r.Limit)
                .Shows(PrintBalances),
            new ApiCommand<LedgerStatement>("statement", "Show an account's entries with a running balance, oldest first.")
                .With(r => r.Currency, r => r.After, r => r.Limit)
                .Shows(PrintStatement),
            LedgerExportCommand.Create(),
            new ApiCommand<LedgerAudit>("audit", "Verify the ledger against the payments journal. Exits with code 1 if they differ.")
                .With(r => r.Account)
                .Shows(PrintAudit, audit => !audit.Ok),
            new ApiCommand<LedgerSettlements>("settlements", "Show the net debts that peers reported for each round, and whether the reports agree.")
                .With(r => r.Round, r => r.PeerId)
                .Shows(PrintSettlements),
            new ApiCommand<LedgerCloseRound>("close-round", "Close the current settlement round now, and publish its net debts. No money moves.").Shows(
                PrintSettlement
            ),
            new ApiCommand<LedgerCredit>("credit", "Show a peer's remaining credit.").Runs(ShowCreditAsync),
            new ApiCommand<LedgerLimit>("limit", "Set a peer's credit limit.")
                .Argument(r => r.Peer)
                .Argument(r => r.Limit)
                .With(r => r.Currency)
                .Runs(ShowCreditAsync),
            LedgerSettleCommand.Create(),
            new ApiCommand<LedgerReceived>("received", "Record a payment that another peer made to this peer without using a payment channel.")
                .With(r => r.Currency, r => r.Reference, r => r.Memo)
                .Runs(ShowCreditAsync),
            new ApiCommand<LedgerPaid>("paid", "Record a payment that this peer made to another peer without using a payment channel.")
                .With(r => r.Currency, r => r.Reference, r => r.Memo)
                .Runs(ShowCreditAsync),
        };

    public static Command Income() =>
        new ApiCommand<LedgerIncome>("income", "Show your earnings or your spending, net of refunds.")
            .With(r => r.Spending, r => r.By, r => r.Limit)
            .Option(r => r.Since, help: "The first UTC date to include, such as 2026-12-01.", parse: text => Values.Date(text, DateTimeKind.Utc))
            .Option(r => r.Until, help: "The last UTC date to include, such as 2026-12-31.", parse: text => Values.Date(text, DateTimeKind.Utc))
            .Runs(ShowIncomeAsync);

    private static Task ShowIncomeAsync(CommandContext cli, LedgerIncome request)
    {
        var verb = request.Spending ? "spent" : "earned";
        var table = new Table<Income>($"This peer has {verb} nothing {((request.Since ?? request.Until) is null ? "yet" : "in this period")}.")
            .Label(request.By.ToUpperInvariant(), income => PeerNames.Replace(income.Name ?? "(other)"))
            .Number("CALLS", income => income.Calls)
            .Number(verb.ToUpperInvariant(), income => Quantities.Money(income.Amount, income.Currency));
        return cli.TableAsync(
            request,
            request.Spending
                ? table
                : table.Number("PAID", income => income.Paid).Number("CLAIMABLE", income => income.Claimable).Number("OWED", income => income.Owed)
        );
    }

    private static Task ShowCreditAsync(CommandContext cli, IRequest<IReadOnlyList<Credit>> request) =>
        cli.TableAsync(
            request,
            new Table<Credit>("The peer has no credit.")
                .Label("CURRENCY", credit => credit.Currency)
                .Number("LIMIT", credit => credit.Limit)
                .Number("USED", credit => credit.Used)
                .Number("LEFT", credit => credit.Left)
                .Number("IN CHANNELS", credit => credit.Promised)
                .Number("OWES YOU", credit => credit.Position)
        );

    private static void PrintBalances(AccountBalances page)
    {
        new Table<AccountBalance>("No accounts match.")
            .Label("ACCOUNT", row => NameAccount(row.Account))
            .Number("BALANCE", row => Quantities.Money(row.Balance, row.Currency))
            .Number("DEBITS", row => row.Debits)
            .Number("CREDITS", row => row.Credits)
            .Print(page.Balances);
        PrintNext(page.Next);
    }

    private static string NameAccount(string account) =>
        account.StartsWith(NameResolver.PeerAccount, StringComparison.Ordinal)
            ? NameResolver.PeerAccount + PeerNames.Replace(account[NameResolver.PeerAccount.Length..])
            : account;

    private static void PrintStatement(AccountStatement page)
    {
        new Table<StatementLine>("The account has no entries.")
            .Label("WHEN", line => line.Time)
            .Label("KIND", line => line.Kind)
            .Number("AMOUNT", line => line.Amount)
            .Number("BALANCE", line => Quantities.Money(line.Balance, line.Currency))
            .Text("MEMO", line => PeerNames.Replace(line.Memo))
            .Optional("ENTRY", line => line.EntryId)
            .Print(page.Lines);
        PrintNext(page.Next);
    }

    private static void PrintNext(string? cursor)
    {
        if (cursor is not null)
        {
            Terminal.Out.Write($"Next page: --after {cursor}\n");
        }
    }

    private static void PrintAudit(Audit audit)
    {
        foreach (var difference in audit.Differences)
        {
            Print.Lines(difference);
        }

        foreach (var skipped in audit.Skipped)
        {
            Print.Lines($"This version cannot read the events of type '{skipped.Manifest}', and skipped {skipped.Count}. Upgrade Hyperspace to include them.");
        }

        Print.Fields(audit with { Differences = null!, Skipped = null! });
    }

    private static void PrintSettlements(Settlements settlements)
    {
        foreach (var settlement in settlements.Own.Concat(settlements.Heard))
        {
            PrintSettlement(settlement);
        }

        new Table<SettlementPair>("There are no reports to compare.")
            .Label("PEER", pair => PeerNames.Replace(pair.PeerId))
            .Label("OTHER", pair => PeerNames.Replace(pair.Counterparty))
            .Label("ROUND", pair => pair.Round)
            .Number("NET", pair => Quantities.Money(pair.Net, pair.Currency))
            .Number("OTHER'S NET", pair => pair.CounterNet)
            .Label("AGREE", DescribeAgreement)
            .Print(settlements.Pairs);
    }

    private static string DescribeAgreement(SettlementPair pair) =>
        pair switch
        {
            { Agree: true, PositionsAgree: true } => "yes",
            { Agree: true } => "this round only",
            { PositionsAgree: true } => "in total",
            { CounterNet: null } => "no report",
            _ => "no",
        };

    private static void PrintSettlement(Settlement settlement)
    {
        var status = settlement.Published ? "" : ", not published yet";
        Print.Lines($"Round {settlement.Round} of {PeerNames.Replace(settlement.PeerId)}{status}");
        new Table<SettlementLine>("No debts changed.")
            .Label("DEBTOR", line => PeerNames.Replace(line.Counterparty))
            .Number("THIS ROUND", line => line.Net)
            .Number("TOTAL", line => Quantities.Money(line.Position, line.Currency))
            .Print(settlement.Lines);
        Terminal.Out.WriteLine();
    }
}
