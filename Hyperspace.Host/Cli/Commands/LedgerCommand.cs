using System.CommandLine;
using System.Linq.Expressions;
using Hyperspace.Client.Api;
using Hyperspace.Host.Cli.Common;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>The <c>hyperspace ledger</c> and <c>hyperspace income</c> commands.</summary>
internal static class LedgerCommand
{
    public static Command Create() =>
        new("ledger", "Inspect and manage the double-entry ledger.")
        {
            new ApiCommand<LedgerBalances>("balances", "Show account balances. Debits are positive and credits are negative.")
                .With(r => r.Prefix, r => r.After, r => r.Limit)
                .Shows(page => PrintPage(page.Next, page.Balances)),
            new ApiCommand<LedgerStatement>("statement", "Show an account's entries with a running balance, oldest first.")
                .With(r => r.Currency, r => r.After, r => r.Limit)
                .Shows(page =>
                    PrintPage(page.Next, page.Lines, x => x.Time, x => x.Kind, x => x.Amount, x => x.Balance, x => x.Currency, x => x.Memo, x => x.EntryId)
                ),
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
        new ApiCommand<LedgerIncome>("income", "Show your earnings, and how much of them you have received.")
            .With(r => r.By, r => r.Limit)
            .Option(r => r.Since, help: "The first UTC date to include, such as 2026-12-31.", parse: text => Values.Date(text, DateTimeKind.Utc))
            .ShowsTable(x => x.Name, x => x.Paid, x => x.Claimable, x => x.Owed, x => x.Currency, x => x.Calls);

    private static Task ShowCreditAsync(CommandContext cli, IRequest<IReadOnlyList<Credit>> request) =>
        cli.TableAsync(request, x => x.Currency, x => x.Limit, x => x.Used, x => x.Left, x => x.Promised, x => x.Position);

    private static void PrintPage<T>(string? next, IReadOnlyList<T> rows, params Expression<Func<T, object?>>[] columns)
    {
        Print.Table(rows, columns);
        Console.Out.Write(next is null ? "" : $"Next page: --after {next}\n");
    }

    private static void PrintAudit(Audit audit)
    {
        audit.Differences.ToList().ForEach(Print.Lines);
        Print.Fields(audit with { Differences = null! });
    }

    private static void PrintSettlements(Settlements settlements)
    {
        settlements.Own.Concat(settlements.Heard).ToList().ForEach(PrintSettlement);
        Print.Table(settlements.Pairs);
    }

    private static void PrintSettlement(Settlement settlement)
    {
        Print.Lines($"{settlement.Round} of {PeerNames.Annotate(settlement.PeerId)}{(settlement.Published ? "" : ", not published yet")}");
        Print.Table(settlement.Lines);
    }
}
