using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;

namespace Hyperspace.Actors.Micropayments.Ledger;

/// <summary>Validates and executes ledger queries.</summary>
internal static class LedgerQueryHandlers
{
    public static object Handle(LedgerQueries queries, LedgerCommands.GetBalances m) =>
        ValidateLimit(m.Limit)
        ?? ValidateName("prefix", m.Prefix)
        ?? ValidateName("after", m.After)
        ?? (object)queries.GetBalances(m.Prefix ?? "", m.After ?? "", m.Limit);

    public static object Handle(LedgerQueries queries, LedgerCommands.GetStatement m) =>
        ValidateLimit(m.Limit)
        ?? ValidateName("account", m.Account)
        ?? ValidateCurrency(m.Currency)
        ?? (object)queries.GetStatement(m.Account, m.Currency, m.After, m.Limit, m.Latest);

    public static object Handle(LedgerQueries queries, LedgerCommands.GetLines m) =>
        ValidateLimit(m.Limit)
        ?? (object?)queries.GetLines(m.After, m.Limit)
        ?? new Refusal(ErrorCodes.Conflict, "The ledger was compacted after the previous page was read, so lines may be missing. Start again.");

    public static object Handle(IncomeTable income, SpendingTable spending, LedgerCommands.GetIncome m) =>
        ValidateLimit(m.Limit) ?? Validate(m) ?? (object)(m.IsSpending ? spending.Sum(m) : income.Sum(m.By, m.Since, m.Limit, m.TokenId, m.Until));

    public static object Handle(SettlementTable settlements, LedgerCommands.GetSettlements m, params IEnumerable<ReceivedSettlement> fromCircles)
    {
        if (m.Round is null)
        {
            return settlements.Read(null, m.PeerId, fromCircles);
        }

        if (RoundState.Parse(m.Round) is { } start)
        {
            return settlements.Read(start, m.PeerId, fromCircles);
        }

        return new Refusal(ErrorCodes.InvalidParams, $"Invalid round '{m.Round}': expected the round's start time in UTC, such as 20261123T075000Z.");
    }

    private static Refusal? Validate(LedgerCommands.GetIncome m) =>
        m switch
        {
            { IsSpending: true, By: IncomeBy.Buyer } => new(ErrorCodes.InvalidParams, "Spending has no buyer. Group it by tool, seller, session or day."),
            { IsSpending: false, By: IncomeBy.Seller or IncomeBy.Session } => new(
                ErrorCodes.InvalidParams,
                "Income has no seller or session. Group it by tool, buyer or day, or pass 'spending'."
            ),
            { Since: { } since, Until: { } until } when until.UtcDateTime.Date < since.UtcDateTime.Date => new(
                ErrorCodes.InvalidParams,
                "The period ends before it starts. Swap 'since' and 'until'."
            ),
            _ => null,
        };

    private static Refusal? ValidateLimit(int limit) =>
        limit is >= 1 and <= LedgerQueries.MaxRows
            ? null
            : new Refusal(ErrorCodes.InvalidParams, $"The limit must be an integer from 1 to {LedgerQueries.MaxRows}.");

    private static Refusal? ValidateName(string parameterName, string? name) =>
        name is null || name.Length <= Account.MaxLength - 16
            ? null
            : new Refusal(ErrorCodes.InvalidParams, $"The '{parameterName}' value must be at most {Account.MaxLength - 16} characters long.");

    private static Refusal? ValidateCurrency(string? currency) =>
        currency is null || Currency.TryParse(currency, out _)
            ? null
            : new Refusal(ErrorCodes.InvalidParams, "Invalid currency: expected a code of 2 to 12 uppercase letters or digits, such as USDC.");
}
