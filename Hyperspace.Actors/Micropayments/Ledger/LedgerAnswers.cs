using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;

namespace Hyperspace.Actors.Micropayments.Ledger;

/// <summary>Validates and executes ledger queries.</summary>
internal static class LedgerAnswers
{
    public static object Of(LedgerQueries queries, LedgerCommands.GetBalances m) =>
        Limit(m.Limit) ?? Name("prefix", m.Prefix) ?? Name("after", m.After) ?? (object)queries.Balances(m.Prefix ?? "", m.After ?? "", m.Limit);

    public static object Of(LedgerQueries queries, LedgerCommands.GetStatement m) =>
        Limit(m.Limit) ?? Name("account", m.Account) ?? Code(m.Currency) ?? (object)queries.Statement(m.Account, m.Currency, m.After, m.Limit);

    public static object Of(IncomeTable income, LedgerCommands.GetIncome m) => Limit(m.Limit) ?? (object)income.Sum(m.By, m.Since, m.Limit);

    public static object Of(SettlementTable settlements, LedgerCommands.GetSettlements m) =>
        m.Round is null ? settlements.Read(null)
        : RoundState.Parse(m.Round) is { } start ? settlements.Read(start)
        : new Refusal(ErrorCodes.InvalidParams, $"Invalid round '{m.Round}': expected the start of its period, such as 20261123T075000Z.");

    private static Refusal? Limit(int limit) =>
        limit is >= 1 and <= LedgerQueries.MaxRows
            ? null
            : new Refusal(ErrorCodes.InvalidParams, $"The limit must be an integer from 1 to {LedgerQueries.MaxRows}.");

    private static Refusal? Name(string what, string? name) =>
        name is null || name.Length <= Account.MaxLength - 16
            ? null
            : new Refusal(ErrorCodes.InvalidParams, $"The '{what}' value must be at most {Account.MaxLength - 16} characters long.");

    private static Refusal? Code(string? currency) =>
        currency is null || Currency.TryParse(currency, out _)
            ? null
            : new Refusal(ErrorCodes.InvalidParams, "Invalid currency: expected a code of 2 to 12 uppercase letters or digits, such as USDC.");
}
