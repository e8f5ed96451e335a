using System.Globalization;
using Hyperspace.Actors.Engine;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Hyperspace.Libp2p;
using Dto = Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Methods;

/// <summary>Implements the <c>ledger.*</c> API methods for the double-entry ledger. Debits are positive and credits are negative.</summary>
internal static class LedgerMethods
{
    // A decimal can hold this many digits plus six decimal places.
    private const int MaxDigits = 22;

    // An audit rereads the whole journal.
    private static readonly TimeSpan AuditTimeout = TimeSpan.FromMinutes(10);

    public static IEnumerable<ApiMethod> All(PeerActors actors, PeerId self) =>
        [
            ApiMethod.Of(
                async (Dto.LedgerBalances request, CancellationToken ct) =>
                {
                    var balances = await actors.AskAsync<ActorKeys.Ledger, LedgerBalances>(
                        new LedgerCommands.GetBalances(request.Prefix, request.After, request.Limit),
                        cancellationToken: ct
                    );
                    return new Dto.AccountBalances(
                        ApiResults.Each(balances.Balances, b => new Dto.AccountBalance(
                            b.Account,
                            b.Balance.Currency,
                            Of(b.Balance),
                            Of(b.Debits),
                            Of(b.Credits)
                        )),
                        balances.Next
                    );
                }
            ),
            ApiMethod.Of(
                async (Dto.LedgerStatement request, CancellationToken ct) =>
                {
                    var question = new LedgerCommands.GetStatement(request.Account, request.Currency, CursorOf(request.After), request.Limit);
                    var statement = await actors.AskAsync<ActorKeys.Ledger, LedgerStatement>(question, cancellationToken: ct);
                    return new Dto.AccountStatement(
                        statement.Account,
                        ApiResults.Each(statement.Lines, Of),
                        statement.Next == 0 ? null : statement.Next.ToString(CultureInfo.InvariantCulture)
                    );
                }
            ),
            ApiMethod.Of(
                async (Dto.LedgerAudit request, CancellationToken ct) =>
                {
                    var audit = await actors.AskAsync<ActorKeys.Ledger, LedgerAudit>(new LedgerCommands.Audit(request.Account), AuditTimeout, ct);
                    var skipped = ApiResults.Each(audit.Skipped, s => new Dto.SkippedEvents(s.Manifest, s.Count));
                    return new Dto.Audit(audit.Ok, audit.Events, audit.Entries, audit.Channels, audit.Busy, skipped, audit.Differences);
                }
            ),
            ApiMethod.Of(
                async (Dto.LedgerIncome request, CancellationToken ct) =>
                {
                    var by = Enum.Parse<IncomeBy>(request.By, ignoreCase: true);
                    var question = new LedgerCommands.GetIncome(by, request.Since, request.Limit);
                    var income = await actors.AskAsync<ActorKeys.Ledger, LedgerIncome>(question, cancellationToken: ct);
                    return ApiResults.Each(income.Sums, s => new Dto.Income(s.Name, s.Amount.Currency, Of(s.Amount), s.Calls));
                }
            ),
            ApiMethod.Of(
                async (Dto.LedgerSettlements request, CancellationToken ct) =>
                {
                    var settlements = await actors.AskAsync<ActorKeys.Ledger, LedgerSettlements>(
                        new LedgerCommands.GetSettlements(request.Round),
                        cancellationToken: ct
                    );
                    return new Dto.Settlements(
                        ApiResults.Each(settlements.Local, Of),
                        ApiResults.Each(settlements.Received, Of),
                        ApiResults.Each(settlements.Pairs, Of)
                    );
                }
            ),
            ApiMethod.Of(
                async (Dto.LedgerCloseRound _, CancellationToken ct) =>
                    Of(await actors.AskAsync<ActorKeys.Ledger, SettlementView>(new LedgerCommands.CloseRound(), cancellationToken: ct))
            ),
            ApiMethod.Of((Dto.LedgerCredit request, CancellationToken ct) => CreditAsync(actors, new CreditCommands.Get(Other(request.Peer, self)), ct)),
            ApiMethod.Of(
                (Dto.LedgerLimit request, CancellationToken ct) =>
                    CreditAsync(
                        actors,
                        new CreditCommands.SetLimit(Other(request.Peer, self), Currency.Parse(request.Currency), request.Limit?.ToAmount(request.Currency)),
                        ct
                    )
            ),
            ApiMethod.Of(
                (Dto.LedgerReceived request, CancellationToken ct) =>
                    CreditAsync(
                        actors,
                        new CreditCommands.RecordPayment(
                            Other(request.Peer, self),
                            request.Amount.ToAmount(request.Currency),
                            IsReceived: true,
                            request.Reference,
                            request.Memo
                        ),
                        ct
                    )
            ),
            ApiMethod.Of(
                (Dto.LedgerPaid request, CancellationToken ct) =>
                    CreditAsync(
                        actors,
                        new CreditCommands.RecordPayment(
                            Other(request.Peer, self),
                            request.Amount.ToAmount(request.Currency),
                            IsReceived: false,
                            request.Reference,
                            request.Memo
                        ),
                        ct
                    )
            ),
        ];

    private static async Task<IReadOnlyList<Dto.Credit>> CreditAsync(PeerActors actors, object command, CancellationToken cancellationToken) =>
        ApiResults.Each((await actors.AskAsync<ActorKeys.Channels, PeerCredits>(command, cancellationToken: cancellationToken)).Credits, Of);

    /// <summary>Parses a counterparty's peer id. Rejects this peer's own id, because a peer cannot owe itself.</summary>
    private static string Other(string named, PeerId self) =>
        Peers.Named(named, "peer") is var peer && peer != self.ToString()
            ? peer
            : throw JsonRpcException.BadParams("'peer' is this peer's own id. Pass the counterparty's peer id.");

    private static long CursorOf(string? after) =>
        after is null ? 0
        : long.TryParse(after, NumberStyles.None, CultureInfo.InvariantCulture, out var cursor) ? cursor
        : throw JsonRpcException.BadParams("'after' must be the 'next' cursor from a previous response.");

    /// <summary>
    /// Converts a ledger amount to an exact decimal. Amounts in wei, and amounts too large for a decimal, become a string with the integer number of wei or
    /// micro-units.
    /// </summary>
    private static Dto.ExactNumber Of(LedgerAmount amount) =>
        amount.Currency == "WEI" || amount.Units.Length > MaxDigits
            ? new Dto.ExactNumber(amount.Units, IsText: true)
            : new Dto.ExactNumber(decimal.Parse(amount.Units, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture) / Amount.Scale);

    private static Dto.StatementLine Of(LedgerLine line) =>
        new(
            line.Cursor.ToString(CultureInfo.InvariantCulture),
            line.EntryId,
            line.Time,
            line.Kind,
            line.Memo,
            Of(line.Amount),
            Of(line.Balance),
            line.Amount.Currency
        );

    private static Dto.Settlement Of(SettlementView settlement) =>
        new(
            settlement.PeerId,
            settlement.Round,
            settlement.Published,
            ApiResults.Each(settlement.Lines, line => new Dto.SettlementLine(line.Counterparty, line.Net.Currency, Of(line.Net), Of(line.Position)))
        );

    private static Dto.SettlementPair Of(SettlementPair pair) =>
        new(
            pair.Round,
            pair.Peer,
            pair.Counterparty,
            pair.Net.Currency,
            Of(pair.Net),
            pair.CounterNet is { } counter ? Of(counter) : null,
            pair.Agree,
            pair.PositionsAgree
        );

    private static Dto.Credit Of(CreditView credit) =>
        new(credit.Counterparty, credit.Limit.Currency, Of(credit.Limit), Of(credit.Used), Of(credit.Remaining), Of(credit.Promised), Of(credit.Position));
}
