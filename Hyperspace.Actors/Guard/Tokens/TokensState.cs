using System.Collections.Immutable;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Money;

namespace Hyperspace.Actors.Guard.Tokens;

/// <summary>The peer's limit on all payments of one UTC day, which is given in days since 0001-01-01.</summary>
internal sealed record DailyLimit(int Day, ulong MicroUnits);

/// <summary>The tokens that are not revoked, by ID. An event is a token after a change. This type is immutable and does no I/O.</summary>
internal sealed record TokensState
{
    private static readonly Refusal Revoked = new(
        ErrorCodes.OperationDenied,
        "The token was revoked. Create another token with 'hyperspace token create NAME'."
    );

    public static TokensState Empty { get; } = new();

    public ImmutableDictionary<string, ScopedToken> Tokens { get; private init; } = [];

    /// <summary>The latest revoked and expired tokens, oldest first. A replacement continues their daily share and their keys.</summary>
    public ImmutableList<ScopedToken> Ended { get; private init; } = [];

    private TenantSpending Usage { get; init; } = TenantSpending.Count(day: 0, []);

    private TokenIndex<string> Index { get; init; } = TokenIndex<string>.Empty;

    // The key is a token's position among all that ever ended.
    private TokenIndex<long> EndedIndex { get; init; } = TokenIndex<long>.Empty;

    private long FirstEndedPosition { get; init; }

    private ImmutableSortedSet<(DateTimeOffset At, string Id)> Expiries { get; init; } =
        ImmutableSortedSet.Create<(DateTimeOffset At, string Id)>(
            Comparer<(DateTimeOffset At, string Id)>.Create((a, b) => a.At != b.At ? a.At.CompareTo(b.At) : string.CompareOrdinal(a.Id, b.Id))
        );

    private decimal RemainingSum { get; init; }

    /// <summary>Returns the token that has a name, which may have expired, or null.</summary>
    public ScopedToken? FindByName(string name) => Index.FindByName(name).Select(id => Tokens[id]).MaxBy(token => token.CreatedAt);

    /// <summary>Returns the tokens that have any of the task types, which may have expired.</summary>
    public IEnumerable<ScopedToken> FindByTaskTypes(IEnumerable<string> taskTypes) => Index.FindByTaskTypes(taskTypes).Select(id => Tokens[id]);

    /// <summary>Returns the tokens in <see cref="Ended"/> that have any of the task types, oldest first.</summary>
    public IEnumerable<ScopedToken> FindEnded(IEnumerable<string> taskTypes) =>
        EndedIndex.FindByTaskTypes(taskTypes).Order().Select(position => Ended[(int)(position - FirstEndedPosition)]);

    /// <summary>Returns the sum of the valid tokens' remaining limits, in USDC.</summary>
    public decimal SumRemaining(DateTimeOffset now) => RemainingSum - ListExpired(now).Sum(GetRemaining);

    /// <summary>Returns the event for a command, or a refusal.</summary>
    public Reply<ScopedToken> Decide(ScopedTokenCommand command, DailyLimit? daily = null) =>
        command switch
        {
            ScopedTokenCommand.Create create => Create(create.Token),
            ScopedTokenCommand.Revoke revoke when FindByName(revoke.Name) is { } token => token with { IsRevoked = true },
            ScopedTokenCommand.Revoke revoke => NotFound(revoke.Name),
            ScopedTokenCommand.Update update => Update(update),
            ScopedTokenCommand.Reserve reserve when Tokens.TryGetValue(reserve.TokenId, out var token) => Reserve(
                token,
                reserve,
                daily ?? new(token.Day, ulong.MaxValue)
            ),
            ScopedTokenCommand.Commit commit when Tokens.TryGetValue(commit.TokenId, out var token) => Commit(token, commit),
            ScopedTokenCommand.Refund refund when Tokens.TryGetValue(refund.TokenId, out var token) => Refund(token, refund),
            _ => Revoked,
        };

    /// <summary>Returns whether an event changes anything that is persisted. The requests to a free model never do.</summary>
    public bool MustPersist(ScopedToken token)
    {
        var known = Tokens.GetValueOrDefault(token.Id);
        var isChanged =
            known is null || (known.UsedMicro, known.Limit, known.ExpiresAt, known.Audience) != (token.UsedMicro, token.Limit, token.ExpiresAt, token.Audience);
        return token.IsPersistent && (token.IsRevoked || isChanged);
    }

    /// <summary>Returns the state after an event. A new token removes the expired ones.</summary>
    public TokensState Apply(ScopedToken token)
    {
        if (token.IsRevoked)
        {
            return End(token);
        }

        var known = Tokens.GetValueOrDefault(token.Id);
        var expiries = known is null || known.ExpiresAt == token.ExpiresAt ? Expiries : Expiries.Remove(GetExpiry(known));
        var next = this with
        {
            Tokens = Tokens.SetItem(token.Id, token),
            Index = known is null ? Index.Add(token.Id, token) : Index,
            Expiries = expiries.Add(GetExpiry(token)),
            RemainingSum = RemainingSum - GetRemaining(known) + GetRemaining(token),
            Usage = Recount(token),
        };
        return known is null ? ListExpired(token.CreatedAt).Aggregate(next, (state, other) => state.End(other)) : next;
    }

    private static (DateTimeOffset At, string Id) GetExpiry(ScopedToken token) => (token.ExpiresAt ?? DateTimeOffset.MaxValue, token.Id);

    private static decimal GetRemaining(ScopedToken? token) => token?.Remaining.ToDecimal() ?? 0;

    private IEnumerable<ScopedToken> ListExpired(DateTimeOffset now) => Expiries.TakeWhile(expiry => expiry.At <= now).Select(expiry => Tokens[expiry.Id]);

    private TokensState End(ScopedToken token)
    {
        token = token with { IsRevoked = true, Reservations = [], Holds = [] };
        var known = Tokens.GetValueOrDefault(token.Id);
        var next = this with
        {
            Tokens = Tokens.Remove(token.Id),
            Index = Index.Remove(token.Id, token),
            Expiries = Expiries.Remove(GetExpiry(known ?? token)),
            RemainingSum = RemainingSum - GetRemaining(known),
            Usage = Recount(token),
        };
        return token.CanSpend ? next.AddEnded(token) : next;
    }

    private TokensState AddEnded(ScopedToken token)
    {
        var next = this with { Ended = Ended.Add(token), EndedIndex = EndedIndex.Add(FirstEndedPosition + Ended.Count, token) };
        return Ended.Count < TokenLimits.MaxTokens
            ? next
            : next with
            {
                Ended = next.Ended.RemoveAt(0),
                EndedIndex = next.EndedIndex.Remove(FirstEndedPosition, Ended[0]),
                FirstEndedPosition = FirstEndedPosition + 1,
            };
    }

    private Reply<ScopedToken> Create(ScopedToken token)
    {
        if (!IsValidName(token.Name))
        {
            return new Refusal(
                ErrorCodes.InvalidParams,
                $"Invalid token name: expected 1 to {TokenLimits.MaxNameLength} ASCII letters, digits, '.', '_' or '-', starting with a letter or digit."
            );
        }

        if (FindByName(token.Name)?.IsExpired(token.CreatedAt) == false)
        {
            return new Refusal(ErrorCodes.Conflict, $"A token named '{token.Name}' already exists. Choose another name, or revoke that token first.");
        }

        if (Tokens.Count - ListExpired(token.CreatedAt).Count() >= TokenLimits.MaxTokens)
        {
            return new Refusal(ErrorCodes.TooLarge, $"This peer has the maximum of {TokenLimits.MaxTokens} scoped tokens. Revoke a token first.");
        }

        return new TokenSuccession(this, token).AssignKeySpace();
    }

    private Reply<ScopedToken> Update(ScopedTokenCommand.Update update)
    {
        if (FindByName(update.Name) is not { IsPersistent: true } token || token.IsExpired(update.Now))
        {
            return NotFound(update.Name);
        }

        if (update.Limit is not null && !token.CanSpend)
        {
            return new Refusal(ErrorCodes.InvalidParams, $"The scope of the token '{token.Name}' cannot spend, so it has no limit. Omit the limit.");
        }

        if (update.Audience is not null && token.Scope is not (TokenScope.Review or TokenScope.Remote))
        {
            return new Refusal(ErrorCodes.InvalidParams, "Only a review link or a remote token can move to a circle. Omit --circle, or create another token.");
        }

        return token with
        {
            Audience = update.Audience ?? token.Audience,
            Limit = update.Limit ?? token.Limit,
            ExpiresAt = update.ExpiresAt ?? token.ExpiresAt,
        };
    }

    private static Refusal NotFound(string name) => new(ErrorCodes.NotFound, $"No token is named '{name}'. List the tokens with 'hyperspace token list'.");

    private static bool IsValidName(string name) =>
        name.Length is > 0 and <= TokenLimits.MaxNameLength && char.IsAsciiLetterOrDigit(name[0]) && name.All(IsNameCharacter);

    private static bool IsNameCharacter(char c) => char.IsAsciiLetterOrDigit(c) || c is '.' or '_' or '-';

    private TenantSpending GetUsage(int day) => day > Usage.Day ? TenantSpending.Count(day, Tokens.Values.Concat(Ended)) : Usage;

    private TenantSpending Recount(ScopedToken changed) => GetUsage(changed.Day).Replace(Tokens.GetValueOrDefault(changed.Id), changed);

    private Reply<ScopedToken> Reserve(ScopedToken token, ScopedTokenCommand.Reserve reserve, DailyLimit daily)
    {
        var reserved = token.Reservations.GetValueOrDefault(reserve.RequestId);
        var total = reserve.Total.MicroUnits;
        if (total == 0 || (total <= reserved && reserve.Estimate is null))
        {
            return token;
        }

        var lifetime = LimitUsage.Of(token);
        var today = GetUsage(daily.Day).GetShare(token, daily.MicroUnits, reserve.PeerSpentMicro);
        var hold = Math.Max(total, reserve.Estimate?.MicroUnits ?? 0) - total;
        if (total <= reserved)
        {
            return GrowHold(token, reserve.RequestId, hold, Math.Min(lifetime.FreeWithOverrun, today.FreeWithOverrun));
        }

        var isPayment = reserve.Estimate is null;
        var remaining = ToMicro(isPayment ? lifetime.Payable : lifetime.Unspent);
        var additional = total - reserved;
        if (additional > remaining)
        {
            var more = reserved > 0 ? " more" : "";
            return new Refusal(
                ErrorCodes.BudgetExceeded,
                $"The token '{token.Name}' has {Amount.MicroUsdc(remaining)} left of its limit of {token.Limit}, and the request must reserve "
                    + $"{Amount.MicroUsdc(additional)}{more}. That amount was not charged. "
                    + GetRemedy(token)
            );
        }

        var share = ToMicro(isPayment ? today.Payable : today.Unspent);
        if (additional > share)
        {
            return new Refusal(
                ErrorCodes.BudgetExceeded,
                $"The token '{token.Name}' has {Amount.MicroUsdc(share)} left of its share of the peer's daily limit, and the request must reserve "
                    + $"{Amount.MicroUsdc(additional)}. That amount was not charged. Retry after midnight UTC, or raise the setting 'daily-limit'."
            );
        }

        if (reserved == 0 && token.Reservations.Count >= TokenLimits.MaxReservations)
        {
            return new Refusal(
                ErrorCodes.RateLimited,
                $"The token '{token.Name}' has the maximum of {TokenLimits.MaxReservations} requests in flight. Nothing was paid. Retry later."
            );
        }
        // Only one of a token's requests can hold less than it may cost, which bounds the overrun.
        var free = ToMicro(Math.Min(lifetime.Free, today.Free));
        if (!isPayment && additional + (token.Holds.IsEmpty ? 0 : hold) > free)
        {
            return new Refusal(ErrorCodes.RateLimited, "Requests in flight hold the rest of the token's limit. Retry when one has ended.");
        }

        return token with
        {
            UsedMicro = token.UsedMicro + additional,
            Holds = isPayment ? token.Holds : token.Holds.SetItem(reserve.RequestId, Math.Min(hold, free - additional)),
            Day = daily.Day,
            EarlierMicro = token.UsedMicro - token.GetUsedMicroOn(daily.Day),
            Reservations = token.Reservations.SetItem(reserve.RequestId, total),
        };
    }

    // A token's only request is never stopped, so that an agent that works step by step receives every answer that it pays for.
    private static Reply<ScopedToken> GrowHold(ScopedToken token, string requestId, ulong hold, decimal free) =>
        token.Holds.Count <= 1 || hold <= token.Holds.GetValueOrDefault(requestId) + free
            ? token with
            {
                Holds = token.Holds.SetItem(requestId, hold),
            }
            : new Refusal(ErrorCodes.BudgetExceeded, $"The running requests of the token '{token.Name}' have used up its limit. {GetRemedy(token)}");

    private static ulong ToMicro(decimal micro) => (ulong)Math.Clamp(micro, 0, Amount.MaxMicroUnits);

    private static string GetRemedy(ScopedToken token) => $"The user can raise the limit with 'hyperspace token update {token.Name} --limit USDC'.";

    private static ScopedToken Refund(ScopedToken token, ScopedTokenCommand.Refund refund) =>
        token with
        {
            UsedMicro = token.UsedMicro - Math.Min(token.Spent.MicroUnits, refund.Amount.MicroUnits),
        };

    // Only a provider's bill can exceed its reservation. A restart has already counted the earlier reservation as spent.
    private static ScopedToken Commit(ScopedToken token, ScopedTokenCommand.Commit commit)
    {
        var reserved = token.Reservations.GetValueOrDefault(commit.RequestId);
        var cost = commit.IsBilled && reserved > 0 ? commit.Cost.MicroUnits : Math.Min(reserved, commit.Cost.MicroUnits);
        var used = Math.Min(token.UsedMicro - reserved + cost, Amount.MaxMicroUnits);
        return token with { UsedMicro = used, Reservations = token.Reservations.Remove(commit.RequestId), Holds = token.Holds.Remove(commit.RequestId) };
    }
}
