using System.Globalization;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Hyperspace.Libp2p;
using Dto = Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Methods;

/// <summary>Implements the <c>ledger.*</c> API methods for the double-entry ledger. Debits are positive and credits are negative.</summary>
internal sealed class LedgerMethods(PeerActors actors, PeerIdentity identity) : IApiMethods
{
    // A decimal can hold this many digits plus six decimal places.
    private const int MaxDigits = 22;

    // An audit rereads the whole journal.
    private static readonly TimeSpan AuditTimeout = TimeSpan.FromMinutes(10);

    public IEnumerable<ApiMethod> All() =>
        [
            ApiMethod.Create((Dto.LedgerBalances request, CancellationToken ct) => GetBalancesAsync(request, ct)),
            ApiMethod.Create((Dto.LedgerStatement request, CancellationToken ct) => GetStatementAsync(request, ct)),
            ApiMethod.Create((Dto.LedgerLines request, CancellationToken ct) => GetLinesAsync(request, ct)),
            ApiMethod.Create((Dto.LedgerAudit request, CancellationToken ct) => AuditAsync(request, ct)),
            ApiMethod.Create((Dto.LedgerIncome request, CancellationToken ct) => GetIncomeAsync(request, ct)),
            ApiMethod.Create((Dto.LedgerToday _, CancellationToken ct) => GetTodayAsync(ct)),
            ApiMethod.Create((Dto.LedgerSettlements request, CancellationToken ct) => GetSettlementsAsync(request, ct)),
            ApiMethod.Create((Dto.LedgerCloseRound _, CancellationToken ct) => CloseRoundAsync(ct)),
            ApiMethod.Create((Dto.LedgerCredit request, CancellationToken ct) => CreditAsync(ToCommand(request), ct)),
            ApiMethod.Create((Dto.LedgerLimit request, CancellationToken ct) => CreditAsync(ToCommand(request), ct)),
            ApiMethod.Create((Dto.LedgerReceived request, CancellationToken ct) => CreditAsync(ToCommand(request), ct)),
            ApiMethod.Create((Dto.LedgerPaid request, CancellationToken ct) => CreditAsync(ToCommand(request), ct)),
        ];

    private async Task<Dto.AccountBalances> GetBalancesAsync(Dto.LedgerBalances request, CancellationToken ct)
    {
        var query = new LedgerCommands.GetBalances(request.Prefix, request.After, request.Limit);
        var page = await actors.AskAsync<ActorKeys.Ledger, LedgerBalances>(query, cancellationToken: ct);
        var balances = ApiResults.MapAll(page.Balances, b => new Dto.AccountBalance(
            b.Account,
            b.Balance.Currency,
            ToApi(b.Balance),
            ToApi(b.Debits),
            ToApi(b.Credits)
        ));
        return new Dto.AccountBalances(balances, page.Next);
    }

    private async Task<Dto.AccountStatement> GetStatementAsync(Dto.LedgerStatement request, CancellationToken ct)
    {
        var query = new LedgerCommands.GetStatement(request.Account, request.Currency, ParseCursor(request.After), request.Limit, request.Latest);
        var statement = await actors.AskAsync<ActorKeys.Ledger, LedgerStatement>(query, cancellationToken: ct);
        return new Dto.AccountStatement(statement.Account, ApiResults.MapAll(statement.Lines, ToApi), FormatCursor(statement.Next));
    }

    private async Task<Dto.LedgerLinePage> GetLinesAsync(Dto.LedgerLines request, CancellationToken ct)
    {
        var query = new LedgerCommands.GetLines(ParseCursor(request.After), request.Limit);
        var page = await actors.AskAsync<ActorKeys.Ledger, LedgerLines>(query, cancellationToken: ct);
        return new Dto.LedgerLinePage(ApiResults.MapAll(page.Lines, ToApi), FormatCursor(page.Next), page.Compacted);
    }

    private async Task<Dto.Audit> AuditAsync(Dto.LedgerAudit request, CancellationToken ct)
    {
        var audit = await actors.AskAsync<ActorKeys.Ledger, LedgerAudit>(new LedgerCommands.Audit(request.Account), AuditTimeout, ct);
        var skipped = ApiResults.MapAll(audit.Skipped, s => new Dto.SkippedEvents(s.Manifest, s.Count));
        return new Dto.Audit(audit.Ok, audit.Events, audit.Entries, audit.Channels, audit.Busy, skipped, audit.Differences);
    }

    private async Task<IReadOnlyList<Dto.Income>> GetIncomeAsync(Dto.LedgerIncome request, CancellationToken ct)
    {
        var by = Enum.Parse<IncomeBy>(request.By, ignoreCase: true);
        var query = new LedgerCommands.GetIncome(by, request.Since, request.Limit, RequestScope.Caller.ProviderId, request.Until, request.Spending);
        var income = await actors.AskAsync<ActorKeys.Ledger, LedgerIncome>(query, cancellationToken: ct);
        return ApiResults.MapAll(income.Sums, s => new Dto.Income(
            s.Name,
            s.Amount.Currency,
            ToApi(s.Amount),
            s.Calls,
            s.Paid is { } paid ? ToApi(paid) : null,
            s.Owed is { } owed ? ToApi(owed) : null,
            s.Claimable is { } claimable ? ToApi(claimable) : null
        ));
    }

    private async Task<Dto.DailyUsage> GetTodayAsync(CancellationToken ct) =>
        ToApi(await actors.AskAsync<ActorKeys.Quotas, QuotaUsage>(new QuotaCommands.Get(), cancellationToken: ct));

    private async Task<Dto.Settlements> GetSettlementsAsync(Dto.LedgerSettlements request, CancellationToken ct)
    {
        var settlements = await actors.AskAsync<ActorKeys.Ledger, LedgerSettlements>(
            new LedgerCommands.GetSettlements(request.Round, request.PeerId is { } peer ? PeerIdParameter.Normalize(peer, "peerId") : null),
            cancellationToken: ct
        );
        return new Dto.Settlements(
            ApiResults.MapAll(settlements.Local, ToApi),
            ApiResults.MapAll(settlements.Received, ToApi),
            ApiResults.MapAll(settlements.Pairs, ToApi)
        );
    }

    private async Task<Dto.Settlement> CloseRoundAsync(CancellationToken ct) =>
        ToApi(await actors.AskAsync<ActorKeys.Ledger, SettlementView>(new LedgerCommands.CloseRound(), cancellationToken: ct));

    private CreditCommands.Get ToCommand(Dto.LedgerCredit request) => new(ParseCounterparty(request.Peer));

    private CreditCommands.SetLimit ToCommand(Dto.LedgerLimit request) =>
        new(ParseCounterparty(request.Peer), Currency.Parse(request.Currency), request.Limit?.ToAmount(request.Currency));

    private CreditCommands.RecordPayment ToCommand(Dto.LedgerReceived request) =>
        new(ParseCounterparty(request.Peer), request.Amount.ToAmount(request.Currency), IsReceived: true, request.Reference, request.Memo);

    private CreditCommands.RecordPayment ToCommand(Dto.LedgerPaid request) =>
        new(ParseCounterparty(request.Peer), request.Amount.ToAmount(request.Currency), IsReceived: false, request.Reference, request.Memo);

    private async Task<IReadOnlyList<Dto.Credit>> CreditAsync(object command, CancellationToken cancellationToken) =>
        ApiResults.MapAll((await actors.AskAsync<ActorKeys.Channels, PeerCredits>(command, cancellationToken: cancellationToken)).Credits, ToApi);

    /// <summary>Parses a counterparty's peer id. Rejects this peer's own id, because a peer cannot owe itself.</summary>
    private string ParseCounterparty(string text)
    {
        var peer = PeerIdParameter.Normalize(text, "peer");
        if (peer != identity.PeerId.ToString())
        {
            return peer;
        }

        throw JsonRpcException.BadParams("The 'peer' parameter is this peer's own id. Pass the id of the counterparty instead.");
    }

    private static string? FormatCursor(long next) => next == 0 ? null : next.ToString(CultureInfo.InvariantCulture);

    private static long ParseCursor(string? after)
    {
        if (after is null)
        {
            return 0;
        }

        if (!long.TryParse(after, NumberStyles.None, CultureInfo.InvariantCulture, out var cursor))
        {
            throw JsonRpcException.BadParams("'after' must be the 'next' cursor from a previous response.");
        }

        return cursor;
    }

    /// <summary>
    /// Converts a ledger amount to an exact decimal number for the API. An amount that is in wei or is too large for a decimal is returned as a string instead.
    /// The string contains the amount as an integer count of wei or micro-units.
    /// </summary>
    private static Dto.ExactNumber ToApi(LedgerAmount amount) =>
        amount.Currency == "WEI" || amount.Units.Length > MaxDigits
            ? new Dto.ExactNumber(amount.Units, IsText: true)
            : new Dto.ExactNumber(decimal.Parse(amount.Units, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture) / Amount.Scale);

    private static Dto.DailyUsage ToApi(QuotaUsage usage) =>
        new(
            (decimal)usage.Spending.Used / Amount.Scale,
            (decimal)usage.Spending.Limit / Amount.Scale,
            (decimal)usage.StrangerCredit.Used / Amount.Scale,
            (decimal)usage.StrangerCredit.Limit / Amount.Scale,
            (long)usage.StrangerCalls.Used,
            (long)usage.StrangerCalls.Limit,
            usage.ResetsAt
        );

    private static Dto.StatementLine ToApi(LedgerLine line) =>
        new(
            line.Cursor.ToString(CultureInfo.InvariantCulture),
            line.EntryId,
            line.Time,
            line.Kind,
            line.Memo,
            ToApi(line.Amount),
            ToApi(line.Balance),
            line.Amount.Currency,
            line.Account,
            line.Transaction?.ChainId,
            line.Transaction?.Hash
        );

    private static Dto.Settlement ToApi(SettlementView settlement) =>
        new(
            settlement.PeerId,
            settlement.Round,
            settlement.Published,
            ApiResults.MapAll(settlement.Lines, line => new Dto.SettlementLine(line.Counterparty, line.Net.Currency, ToApi(line.Net), ToApi(line.Position)))
        );

    private static Dto.SettlementPair ToApi(SettlementPair pair) =>
        new(
            pair.Round,
            pair.Peer,
            pair.Counterparty,
            pair.Net.Currency,
            ToApi(pair.Net),
            pair.CounterNet is { } counter ? ToApi(counter) : null,
            pair.Agree,
            pair.PositionsAgree
        );

    private static Dto.Credit ToApi(CreditView credit) =>
        new(
            credit.Counterparty,
            credit.Limit.Currency,
            ToApi(credit.Limit),
            ToApi(credit.Used),
            ToApi(credit.Remaining),
            ToApi(credit.Promised),
            ToApi(credit.Position)
        );
}
