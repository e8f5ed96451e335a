using System.Collections.Immutable;
using System.Text;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;

namespace Hyperspace.Actors.Micropayments.Fetch;

/// <summary>The outcome of a payment authorization. The numeric values are persisted.</summary>
internal enum FetchOutcome
{
    /// <summary>The payment authorization was sent or was about to be sent. It is unknown whether it was paid.</summary>
    Unknown = 0,

    /// <summary>The server rejected the payment authorization. It stays valid, so the server could still collect the payment.</summary>
    Refused = 1,

    /// <summary>The authorization was paid.</summary>
    Paid = 2,

    /// <summary>The authorization expired unused or was never sent.</summary>
    Unused = 3,
}

/// <summary>A payment authorization for a fetch, together with its outcome.</summary>
/// <param name="Signed">The event that recorded the signed authorization.</param>
/// <param name="Outcome">The current outcome.</param>
/// <param name="Reference">The server's payment reference, or null if there is none.</param>
internal sealed record Authorization(FetchEvents.Authorized Signed, FetchOutcome Outcome, string? Reference)
{
    /// <summary>The amount that the session reserved for the authorization.</summary>
    public Amount Amount => new(Signed.Micro, Currency.Parse(Signed.Currency));

    /// <summary>Whether the payment is made through Stripe instead of on chain.</summary>
    public bool IsStripe => Signed.Wire == PaymentOffer.Stripe;

    /// <summary>
    /// Whether the authorization has a credential, which is the proof of payment that is sent to the server. If there is no credential, nothing can have been
    /// sent. A Stripe authorization gets its credential only when Stripe creates the payment token.
    /// </summary>
    public bool HasCredential => Signed.Credential.Length > 0;

    /// <summary>
    /// Whether the server can still use the authorization to collect the payment. While this is true, the amount stays reserved in the session's budget.
    /// </summary>
    public bool IsOpen => Outcome is FetchOutcome.Unknown or FetchOutcome.Refused;

    /// <summary>The time at which the authorization expires.</summary>
    public DateTimeOffset ExpiresAt => DateTimeOffset.FromUnixTimeSeconds((long)Signed.ValidBefore);

    /// <summary>The name of the system that can confirm whether the payment was made ("Stripe" or "the chain"), for use in messages.</summary>
    public string OutcomeSource => IsStripe ? "Stripe" : "the chain";

    /// <summary>Converts the authorization to the receipt that is returned to callers.</summary>
    public FetchReceipt ToReceipt() =>
        new(
            Signed.Wire,
            Signed.ChainId,
            IsStripe ? Encoding.UTF8.GetString(Signed.Payee) : Hex.Encode(Signed.Payee),
            Amount,
            Hex.Encode(Signed.Nonce),
            ExpiresAt,
            Reference
        );
}

/// <summary>The action to take for a fetch.</summary>
internal abstract record FetchDecision
{
    /// <summary>
    /// The decision to send a new request. If the server requires payment, a new payment authorization is signed and given the specified sequence number.
    /// </summary>
    public sealed record SendNew(int Number) : FetchDecision;

    /// <summary>The decision to resend an existing authorization without signing a new one.</summary>
    public sealed record Resend(Authorization Authorization) : FetchDecision;

    /// <summary>The decision to reject the fetch.</summary>
    public sealed record Refuse(Refusal Refusal) : FetchDecision;
}

/// <summary>
/// The state of this peer's paid HTTP requests. It holds the payment authorizations that were signed for each request. No new authorization is signed for a
/// request while the server can still collect an earlier one, whatever it answered. The amount stays reserved in the session's budget for as long.
/// This type does no I/O.
/// </summary>
internal sealed record FetchState
{
    /// <summary>How long a finished call is remembered after all its payment authorizations have expired.</summary>
    private static readonly TimeSpan Retention = TimeSpan.FromDays(1);

    // Old calls are pruned once per this many new calls.
    private const int PruneEvery = 256;

    /// <summary>The payment authorizations of each call, in the order in which they were signed. Calls are keyed by idempotency key.</summary>
    public ImmutableDictionary<string, ImmutableList<Authorization>> Calls { get; init; } =
        ImmutableDictionary<string, ImmutableList<Authorization>>.Empty.WithComparers(StringComparer.Ordinal);

    /// <summary>The nonces of all retained authorizations.</summary>
    public ImmutableHashSet<string> Nonces { get; init; } = ImmutableHashSet.Create<string>(StringComparer.Ordinal);

    /// <summary>The number of unresolved authorizations.</summary>
    public int OpenCount { get; init; }

    /// <summary>The unresolved authorizations.</summary>
    public IEnumerable<Authorization> Open => Calls.Values.SelectMany(c => c).Where(a => a.IsOpen);

    /// <summary>Decides whether a paid fetch should send a new request, resend an earlier payment authorization, or be rejected.</summary>
    public FetchDecision Decide(string key, string fingerprint, DateTimeOffset now)
    {
        var earlier = Calls.GetValueOrDefault(key, []);
        if (earlier.Count == 0)
        {
            return OpenCount >= FetchLimits.MaxOpenAuthorizations
                ? Refuse(
                    ErrorCodes.RateLimited,
                    $"Too many payments have an unknown outcome (maximum {FetchLimits.MaxOpenAuthorizations}). Wait for some of them to complete or expire."
                )
                : new FetchDecision.SendNew(1);
        }

        if (earlier[0].Signed.Fingerprint != fingerprint)
        {
            return Refuse(ErrorCodes.Conflict, $"Idempotency key '{key}' was already used for a different request. Use a new key.");
        }

        var last = earlier.Find(a => a.Outcome != FetchOutcome.Unused) ?? earlier[^1];
        return last.Outcome switch
        {
            FetchOutcome.Unknown when !last.HasCredential => Refuse(
                ErrorCodes.PaymentPending,
                $"This peer stopped while preparing a payment of {last.Amount}, which was never sent. The payment will be canceled within a minute. "
                    + $"Try again then."
            ),
            not FetchOutcome.Unused when now < last.ExpiresAt => new FetchDecision.Resend(last),
            FetchOutcome.Unknown or FetchOutcome.Refused => Refuse(
                ErrorCodes.PaymentPending,
                $"The payment authorization for {last.Amount} expired at {last.ExpiresAt:O}, and it is not yet known whether the server collected "
                    + $"the payment. Until {last.OutcomeSource} confirms the outcome, the amount stays reserved and no new payment is signed."
            ),
            FetchOutcome.Paid => Refuse(
                ErrorCodes.AlreadyServed,
                $"This call was already paid ({last.Amount}) and served. To pay and call again, use a new idempotency key."
            ),
            _ when earlier.Count >= FetchLimits.MaxAuthorizationsPerCall => Refuse(
                ErrorCodes.RateLimited,
                $"This call has already had {FetchLimits.MaxAuthorizationsPerCall} payments that were never collected, which is the maximum. "
                    + $"Use a new idempotency key."
            ),
            _ => new FetchDecision.SendNew(earlier.Count + 1),
        };
    }

    /// <summary>
    /// Returns whether an event is valid in the current state. The final outcome of a payment authorization is recorded only once. After the server rejects an
    /// authorization, the only valid changes are to mark it as paid or unused. A call can get a new authorization only if all its earlier ones were
    /// unused. The new authorization must also have a unique nonce, because some servers issue the same challenge to two calls. Without this check, one
    /// transfer would count as payment for both calls.
    /// </summary>
    public bool Accepts(FetchEvent evt)
    {
        var known = Find(evt.Key, evt.Number);
        var earlier = Calls.GetValueOrDefault(evt.Key, []);
        return evt switch
        {
            FetchEvents.Authorized e => evt.Number == earlier.Count + 1
                && earlier.All(a => a.Outcome is FetchOutcome.Unused)
                && !Nonces.Contains(GetNonceKey(e)),
            FetchEvents.Minted => known is { Outcome: FetchOutcome.Unknown, HasCredential: false },
            FetchEvents.Refused => known?.Outcome is FetchOutcome.Unknown,
            _ => known?.IsOpen ?? false,
        };
    }

    /// <summary>Returns the state after applying an event.</summary>
    public FetchState Apply(FetchEvent evt) =>
        evt switch
        {
            FetchEvents.Authorized e => Prune(e.AtMs).With(e),
            FetchEvents.Minted e => With(e),
            FetchEvents.Refused => With(evt, FetchOutcome.Refused, null),
            FetchEvents.Paid e => With(evt, FetchOutcome.Paid, e.Reference),
            FetchEvents.Unused => With(evt, FetchOutcome.Unused, null),
        };

    /// <summary>Returns the payment authorization that belongs to a budget reservation, or null if there is none.</summary>
    public Authorization? Find(string key, string reservationId) => Calls.GetValueOrDefault(key)?.Find(a => a.Signed.ReservationId == reservationId);

    /// <summary>Returns the payment authorization with the given number for a call, or null if there is none.</summary>
    public Authorization? Find(string key, int number) =>
        Calls.GetValueOrDefault(key) is { } call && number >= 1 && number <= call.Count ? call[number - 1] : null;

    private FetchState With(FetchEvents.Authorized signed) =>
        this with
        {
            OpenCount = OpenCount + 1,
            Nonces = Nonces.Add(GetNonceKey(signed)),
            Calls = Calls.SetItem(signed.Key, Calls.GetValueOrDefault(signed.Key, []).Add(new Authorization(signed, FetchOutcome.Unknown, null))),
        };

    private FetchState With(FetchEvents.Minted minted)
    {
        var call = Calls[minted.Key];
        var index = minted.Number - 1;
        var ready = call[index] with { Signed = call[index].Signed with { Credential = minted.Credential } };
        return this with { Calls = Calls.SetItem(minted.Key, call.SetItem(index, ready)) };
    }

    private FetchState With(FetchEvent evt, FetchOutcome outcome, string? reference)
    {
        var call = Calls[evt.Key];
        return this with
        {
            OpenCount = outcome is FetchOutcome.Paid or FetchOutcome.Unused ? OpenCount - 1 : OpenCount,
            Calls = Calls.SetItem(evt.Key, call.SetItem(evt.Number - 1, call[evt.Number - 1] with { Outcome = outcome, Reference = reference })),
        };
    }

    private FetchState Prune(long nowMs)
    {
        if (Calls.Count == 0 || Calls.Count % PruneEvery != 0)
        {
            return this;
        }

        var cutoff = DateTimeOffset.FromUnixTimeMilliseconds(nowMs) - Retention;
        var finished = Calls.Where(c => c.Value.All(a => !a.IsOpen)).OrderByDescending(c => c.Value[^1].Signed.ValidBefore).ToList();
        var evicted = finished.Where((c, i) => i >= FetchLimits.MaxRetainedCalls || c.Value[^1].ExpiresAt < cutoff).ToList();
        return this with
        {
            Calls = Calls.RemoveRange(evicted.Select(c => c.Key)),
            Nonces = Nonces.Except(evicted.SelectMany(c => c.Value).Select(a => GetNonceKey(a.Signed))),
        };
    }

    internal static string GetNonceKey(FetchEvents.Authorized signed) => $"{signed.ChainId}:{Convert.ToHexStringLower(signed.Nonce)}";

    private static FetchDecision.Refuse Refuse(string code, string message) => new(new Refusal(code, message));
}

/// <summary>A snapshot of the payment authorizations for paid HTTP requests.</summary>
internal sealed record FetchSnapshot(IReadOnlyList<Authorization> Authorizations)
{
    /// <summary>Creates a snapshot from a state.</summary>
    public static FetchSnapshot FromState(FetchState state) => new([.. state.Calls.Values.SelectMany(c => c)]);

    /// <summary>Restores the state from the snapshot.</summary>
    public FetchState ToState() =>
        new()
        {
            OpenCount = Authorizations.Count(a => a.IsOpen),
            Nonces = [.. Authorizations.Select(a => FetchState.GetNonceKey(a.Signed))],
            Calls = Authorizations
                .GroupBy(a => a.Signed.Key, StringComparer.Ordinal)
                .ToImmutableDictionary(g => g.Key, g => g.OrderBy(a => a.Signed.Number).ToImmutableList(), StringComparer.Ordinal),
        };
}
