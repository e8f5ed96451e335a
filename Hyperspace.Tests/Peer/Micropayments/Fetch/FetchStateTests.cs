using FsCheck.Xunit;
using Hyperspace.Actors.Micropayments.Fetch;
using Hyperspace.Contracts;
using Hyperspace.Contracts.State;

namespace Hyperspace.Tests.Micropayments.Fetch;

public class FetchStateTests
{
    private static readonly DateTimeOffset Start = DateTimeOffset.FromUnixTimeSeconds(1_800_000_000);

    /// <summary>
    /// Runs random histories of calls, responses, chain checks, clock advances and restarts. At most one authorization per call can be paid, no nonce is
    /// signed twice, final outcomes never change, and the counts match the list.
    /// </summary>
    [Property(MaxTest = 500)]
    public void No_second_authorization_is_signed_while_one_can_be_collected(byte[] moves)
    {
        var (state, now) = (new FetchState(), Start);
        var outcomes = new Dictionary<string, FetchOutcome>(StringComparer.Ordinal);
        foreach (var move in moves)
        {
            var key = "k" + ((move >> 5) & 3);
            var last = state.Calls.GetValueOrDefault(key, []) is [.., var some] ? some : null;
            FetchEvent? evt = (move & 7) switch
            {
                0 or 1 => state.Decide(key, "f", now) switch
                {
                    FetchDecision.SendNew ask => Signed(key, ask.Number, (byte)(move >> 3), now),
                    FetchDecision.Resend { Authorization: var again } when again != last || again.Outcome is FetchOutcome.Unused =>
                        throw new InvalidOperationException("Only the latest collectable authorization may be resent."),
                    _ => null,
                },
                2 when last is not null => new FetchEvents.Refused(key, last.Signed.Number),
                3 when last is not null => new FetchEvents.Paid(key, last.Signed.Number, "0x1"),
                4 when last is not null => new FetchEvents.Unused(key, last.Signed.Number),
                _ => null,
            };
            if ((move & 7) == 5)
            {
                state = FetchSnapshot.FromState(state).ToState();
            }
            else if ((move & 7) == 6)
            {
                now += TimeSpan.FromMinutes(2);
            }

            if (evt is not null && state.Accepts(evt))
            {
                state = state.Apply(evt);
                var id = $"{evt.Key}/{evt.Number}";
                var outcome = state.Find(evt.Key, evt.Number)!.Outcome;
                Assert.False(outcomes.TryGetValue(id, out var before) && before is FetchOutcome.Paid or FetchOutcome.Unused);
                outcomes[id] = outcome;
            }

            var all = state.Calls.Values.SelectMany(c => c).ToList();
            Assert.All(state.Calls.Values, call => Assert.All(call.SkipLast(1), a => Assert.Equal(FetchOutcome.Unused, a.Outcome)));
            Assert.Equal(all.Count, all.Select(a => Convert.ToHexString(a.Signed.Nonce)).Distinct().Count());
            Assert.Equal(all.Count(a => a.IsOpen), state.OpenCount);
        }
    }

    [Fact]
    public void Key_reused_for_a_different_request_is_a_conflict()
    {
        var state = new FetchState().Apply(Signed("k", 1, 1, Start));
        Assert.Equal(ErrorCodes.Conflict, Assert.IsType<FetchDecision.Refuse>(state.Decide("k", "other", Start)).Refusal.Code);
        Assert.IsType<FetchDecision.Resend>(state.Decide("k", "f", Start));
    }

    [Fact]
    public void Stripe_payment_is_not_sent_without_a_token_and_is_minted_only_once()
    {
        var state = new FetchState().Apply(Signed("k", 1, 1, Start) with { Wire = "stripe", Credential = "" });
        Assert.Equal(ErrorCodes.PaymentPending, Assert.IsType<FetchDecision.Refuse>(state.Decide("k", "f", Start)).Refusal.Code);
        var minted = new FetchEvents.Minted("k", 1, "Payment x");
        Assert.False(state.Apply(new FetchEvents.Unused("k", 1)).Accepts(minted));
        Assert.True(state.Accepts(minted));
        state = FetchSnapshot.FromState(state.Apply(minted)).ToState();
        Assert.False(state.Accepts(minted));
        Assert.Equal("Payment x", Assert.IsType<FetchDecision.Resend>(state.Decide("k", "f", Start)).Authorization.Signed.Credential);
    }

    [Fact]
    public void Resolved_calls_are_evicted_after_a_day_and_open_calls_are_retained()
    {
        var state = new FetchState();
        for (var i = 0; i < 256; i++)
        {
            state = state.Apply(Signed($"k{i}", 1, i, Start));
            state = i == 7 ? state : state.Apply(new FetchEvents.Paid($"k{i}", 1, null));
        }

        var later = state.Apply(Signed("new", 1, 999, Start.AddDays(2)));
        Assert.Equal(["k7", "new"], later.Calls.Keys.Order());
        Assert.Equal(2, later.Nonces.Count);
        Assert.Equal(2, later.OpenCount);
    }

    internal static FetchEvents.Authorized Signed(string key, int number, int nonce, DateTimeOffset at) =>
        new(
            key,
            number,
            "f",
            new SessionId("s"),
            $"r-{key}-{number}",
            "http://h/p",
            "mpp",
            5,
            [1],
            [2],
            [3],
            1000,
            "USDC",
            BitConverter.GetBytes(nonce),
            (ulong)at.AddMinutes(5).ToUnixTimeSeconds(),
            "Authorization",
            "Payment x",
            at.ToUnixTimeMilliseconds()
        );
}
