using FsCheck.Xunit;
using Google.Protobuf;
using Hyperspace.Actors.Guard.Tokens;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Money;

namespace Hyperspace.Tests.Tokens;

public class TokensStateTests
{
    private const ulong Limit = 600;
    private static readonly ScopedToken Key = CreateKey("app", 0);
    private static readonly Lazy<TokensState> Full = new(() =>
        Enumerable.Range(0, TokenLimits.MaxTokens).Aggregate(TokensState.Empty, (state, i) => state.Apply(CreateKey($"key-{i}", i)))
    );

    [Property(MaxTest = 300)]
    public void Payments_never_exceed_the_limit_under_any_interleaving_and_crash((byte Action, byte Request, byte Micro)[] steps)
    {
        var state = TokensState.Empty.Apply(Key);
        var journal = state;

        // The amounts that requests in flight may pay, and the amount that finished requests have paid.
        var (granted, paid, hasCrashed) = (new Dictionary<string, ulong>(), 0UL, false);
        foreach (var (action, request, micro) in steps)
        {
            var id = $"r{request % 4}";
            if (action % 8 == 7)
            {
                // The requests survive, as they do when only the actor restarts.
                (state, hasCrashed) = (RoundTrip(journal), true);
            }
            else if (action % 8 > 4)
            {
                granted.Remove(id, out var allowed);
                paid += Math.Min(allowed, micro);
                Assert.True(Run(new ScopedTokenCommand.Commit(Key.Id, id, Amount.MicroUsdc(Math.Min(allowed, micro)))));
            }
            else
            {
                var total = granted.GetValueOrDefault(id) + micro;
                var fits = paid + Sum() + micro <= Limit;
                var isGranted = Run(new ScopedTokenCommand.Reserve(Key.Id, id, Amount.MicroUsdc(total)));
                Assert.True(hasCrashed || isGranted == fits);
                granted[id] = isGranted ? total : total - micro;
            }

            var key = state.Tokens[Key.Id];
            Assert.InRange((key.Spent + key.Reserved).MicroUnits, paid + Sum(), Limit);
            Assert.True(hasCrashed || (key.Spent.MicroUnits, key.Reserved.MicroUnits) == (paid, Sum()));
        }

        ulong Sum() => granted.Values.Aggregate(0UL, (a, b) => a + b);

        bool Run(ScopedTokenCommand command)
        {
            if (state.Decide(command).Value is not { } changed)
            {
                return false;
            }

            journal = state.MustPersist(changed) ? journal.Apply(RoundTrip(changed)) : journal;
            state = state.Apply(changed);
            return true;
        }
    }

    [Fact]
    public void Request_of_a_revoked_key_is_refused_even_if_it_is_free_and_the_name_is_reused()
    {
        var state = TokensState.Empty.Apply(Key);
        state = state.Apply(state.Decide(new ScopedTokenCommand.Revoke("app")).Value!);
        state = state.Apply(state.Decide(new ScopedTokenCommand.Create(CreateKey("app", 1))).Value!);
        Assert.Equal(ErrorCodes.OperationDenied, state.Decide(new ScopedTokenCommand.Reserve(Key.Id, "r", Amount.MicroUsdc(0))).Refusal?.Code);
    }

    [Fact]
    public void Daily_share_renews_on_the_next_day()
    {
        var reserve = new ScopedTokenCommand.Reserve(Key.Id, "r", Amount.MicroUsdc(100));
        var state = TokensState.Empty.Apply(RoundTrip(TokensState.Empty.Apply(Key).Decide(reserve, new(Day: 1, 200)).Value!));

        Assert.Equal(ErrorCodes.BudgetExceeded, state.Decide(reserve, new(Day: 1, 200)).Refusal?.Code);
        Assert.Null(state.Decide(reserve, new(Day: 2, 200)).Refusal);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Replacing_a_revoked_or_expired_token_does_not_renew_the_daily_share(bool isRevoked)
    {
        var next = CreateKey("app", 1);
        var spent = Key with { UsedMicro = 100, Day = 1, ExpiresAt = next.CreatedAt };
        var state = RoundTrip(TokensState.Empty.Apply(spent).Apply(spent with { IsRevoked = isRevoked }).Apply(next));
        var reserve = new ScopedTokenCommand.Reserve(next.Id, "r", Amount.MicroUsdc(1));

        Assert.Equal([next.Id], state.Tokens.Keys);
        Assert.Equal(ErrorCodes.BudgetExceeded, state.Decide(reserve, new(Day: 1, 200)).Refusal?.Code);
        Assert.Null(state.Decide(reserve, new(Day: 2, 200)).Refusal);
    }

    [Property(MaxTest = 300)]
    public void Valid_tokens_share_their_keys_exactly_if_they_have_the_same_task_types((byte Name, byte TaskTypes)[] steps)
    {
        var state = TokensState.Empty;
        foreach (var (number, (name, mask)) in steps.Index())
        {
            string[] taskTypes = [.. Enumerable.Range(0, 3).Where(bit => (((mask % 7) + 1) & (1 << bit)) != 0).Select(bit => $"type{bit}")];
            var token = CreateKey($"app{name % 4}", (byte)number) with { Grant = new(taskTypes, []) };
            var change = state.Decide(new ScopedTokenCommand.Create(token)).Value ?? state.Decide(new ScopedTokenCommand.Revoke(token.Name)).Value;
            state = change is null ? state : RoundTrip(state.Apply(change));

            var pairs = state.Tokens.Values.Select(valid => (Tenant: valid.GetTenant(), Space: valid.GetKeySpace())).Distinct().ToList();
            Assert.Distinct(pairs.Select(pair => pair.Tenant));
            Assert.Distinct(pairs.Select(pair => pair.Space));
        }
    }

    // A step is a name with its task types, or a name alone to revoke it.
    [Theory]
    [InlineData("a:x a a:x,typo a a:x,y", "kept")]
    [InlineData("a:x a a:x,y a a:x", "kept")]
    [InlineData("a:x b:x a a:x,y", "refused")]
    [InlineData("a:x b:x a a:x,y b a:x,y", "kept")]
    [InlineData("a:x b:x,y", "warned")]
    [InlineData("a:x b:x,y a b a:x,y", "kept")]
    [InlineData("a:x b:x,y a a:x,y", "warned")]
    [InlineData("a:x,y a a:x", "warned")]
    [InlineData("a:x,y b:x c:x,y", "kept")]
    public void Replacement_never_loses_the_first_tokens_keys_silently(string steps, string expected)
    {
        var state = TokensState.Empty;
        List<ScopedToken?> changes = [];
        foreach (var step in steps.Split(' ').Select(step => step.Split(':')))
        {
            var token = CreateKey(step[0], (byte)changes.Count) with { Grant = new(step[^1].Split(','), []) };
            changes.Add(state.Decide(step is [var name] ? new ScopedTokenCommand.Revoke(name) : new ScopedTokenCommand.Create(token)).Value);
            state = changes[^1] is { } change ? RoundTrip(state.Apply(change)) : state;
        }

        var outcome = changes[^1] switch
        {
            null => "refused",
            var last when new TokenSuccession(state, last).FindWarning() is not null => "warned",
            var last => last.GetKeySpace() == changes[0]!.GetKeySpace() ? "kept" : "lost",
        };
        Assert.Equal(expected, outcome);
    }

    [Theory]
    [InlineData(TokenScope.Search)]
    [InlineData(TokenScope.Review)]
    public void Scope_that_cannot_spend_reserves_nothing(TokenScope scope)
    {
        var state = TokensState.Empty.Apply(Key with { Scope = scope });
        Assert.Equal(ErrorCodes.BudgetExceeded, state.Decide(new ScopedTokenCommand.Reserve(Key.Id, "r", Amount.MicroUsdc(1))).Refusal?.Code);
    }

    [Fact]
    public void Expired_token_frees_its_name_and_slot()
    {
        var (state, next) = (TokensState.Empty.Apply(Key with { ExpiresAt = Key.CreatedAt }), CreateKey("app", 1));
        Assert.Equal([next.Id], state.Apply(state.Decide(new ScopedTokenCommand.Create(next)).Value!).Tokens.Keys);
    }

    [Theory]
    [InlineData("", ErrorCodes.InvalidParams)]
    [InlineData("-x", ErrorCodes.InvalidParams)]
    [InlineData("a b", ErrorCodes.InvalidParams)]
    [InlineData("key-7", ErrorCodes.Conflict)]
    [InlineData("another", ErrorCodes.TooLarge)]
    public void Invalid_duplicate_or_surplus_key_is_refused(string name, string code)
    {
        Assert.Equal(code, Full.Value.Decide(new ScopedTokenCommand.Create(CreateKey(name, -1))).Refusal?.Code);
    }

    [Fact]
    public void Oldest_ended_token_leaves_the_index_at_the_limit()
    {
        var ended = Enumerable.Range(0, TokenLimits.MaxTokens + 1).Select(i => CreateKey($"key-{i}", i) with { IsRevoked = true }).ToList();
        var state = ended.Aggregate(TokensState.Empty, (before, token) => before.Apply(token));

        var found = state.FindEnded(((ScopedToken[])[ended[^1], ended[1], ended[0]]).SelectMany(token => token.GetGrant()!.TaskTypes));

        Assert.Equal([ended[1].Id, ended[^1].Id], found.Select(token => token.Id));
    }

    [Property(MaxTest = 100)]
    public void Indexes_agree_with_a_scan_after_any_changes((byte Action, byte Name, byte Lifetime)[] steps)
    {
        var state = TokensState.Empty;
        foreach (var (number, (action, key, lifetime)) in steps.Index())
        {
            var (name, now) = ($"app{key % 4}", Key.CreatedAt.AddSeconds(number));
            var expiry = now.AddSeconds(1 + (lifetime % 8));
            ScopedTokenCommand command = (action % 4) switch
            {
                0 => new ScopedTokenCommand.Revoke(name),
                1 => new ScopedTokenCommand.Update(name, now, Amount.MicroUsdc(lifetime), expiry, null),
                _ => new ScopedTokenCommand.Create(CreateKey(name, number) with { CreatedAt = now, ExpiresAt = expiry }),
            };
            state = state.Decide(command).Value is { } change ? state.Apply(change) : state;

            Assert.Equal(state.Tokens.Values.SingleOrDefault(token => token.Name == name), state.FindByName(name));
            Assert.Equal(state.Tokens.Values.Where(token => !token.IsExpired(now)).Sum(token => token.Remaining.ToDecimal()), state.SumRemaining(now));
            Assert.Equal(state.Ended.Where(token => token.Name == name), state.FindEnded([ScopedToken.GetDefaultTaskType(name)]));
        }
    }

    [Fact]
    public void Reservations_are_bounded_but_a_request_in_flight_can_continue()
    {
        var state = TokensState.Empty.Apply(Key with { Limit = Amount.MicroUsdc(Amount.Scale) });
        for (var i = 0; i < TokenLimits.MaxReservations; i++)
        {
            state = state.Apply(state.Decide(new ScopedTokenCommand.Reserve(Key.Id, $"r{i}", Amount.MicroUsdc(1))).Value!);
        }

        Assert.Equal(ErrorCodes.RateLimited, state.Decide(new ScopedTokenCommand.Reserve(Key.Id, "new", Amount.MicroUsdc(1))).Refusal?.Code);
        Assert.Null(state.Decide(new ScopedTokenCommand.Reserve(Key.Id, "r0", Amount.MicroUsdc(2))).Refusal);
    }

    [Fact]
    public void Journal_bytes_are_stable()
    {
        var key = Key with { SecretHash = ByteString.CopyFrom(9), UsedMicro = 5, IsRevoked = true };
        Assert.Equal("0a0361707012010918d804200528013001", Convert.ToHexStringLower(TokensJournal.Format.ToBytes(key)));
    }

    private static ScopedToken CreateKey(string name, int seed) =>
        new(name, Amount.MicroUsdc(Limit), DateTimeOffset.FromUnixTimeMilliseconds(1))
        {
            SecretHash = ByteString.CopyFrom([.. BitConverter.GetBytes(seed), .. new byte[28]]),
        };

    private static T RoundTrip<T>(T record)
        where T : class => (T)TokensJournal.Format.FromBytes(TokensJournal.Format.GetManifest(record), TokensJournal.Format.ToBytes(record));
}
