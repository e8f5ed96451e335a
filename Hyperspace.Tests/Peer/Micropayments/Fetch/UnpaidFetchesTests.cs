using Hyperspace.Actors.Micropayments.Fetch;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.State;

namespace Hyperspace.Tests.Micropayments.Fetch;

/// <summary>Tests the tracking of unpaid requests that a session can later settle.</summary>
public class UnpaidFetchesTests
{
    private static readonly Refusal PriceTooHigh = new(ErrorCodes.PaymentRequired, "");
    private readonly UnpaidFetches _unpaid = new();

    [Fact]
    public void Last_unpaid_request_of_a_session_is_retained_until_it_is_paid()
    {
        _unpaid.Record(Fetch("s", "a"), true, PriceTooHigh);
        _unpaid.Record(Fetch("s", "b"), true, new Refusal(ErrorCodes.BudgetExceeded, ""));
        _unpaid.Record(Fetch("t", "c"), true, PriceTooHigh);
        Assert.Equal(("b", "c"), (Found("s"), Found("t")));

        // Neither the outcome of another request nor a lost response affects this request.
        _unpaid.Record(Fetch("s", "d"), false, Response(FetchPayment.None));
        _unpaid.Record(Fetch("s", "b"), false, new Refusal(ErrorCodes.PaymentPending, ""));
        Assert.Equal("b", Found("s"));

        _unpaid.Record(Fetch("s", "b"), true, Response(FetchPayment.Paid));
        Assert.Equal((null, "c"), (Found("s"), Found("t")));
    }

    [Fact]
    public void Request_that_required_no_payment_is_not_tracked()
    {
        _unpaid.Record(Fetch("s", "a"), false, new Refusal(ErrorCodes.PeerUnreachable, ""));
        Assert.Equal(ErrorCodes.NotFound, Assert.IsType<Refusal>(_unpaid.Find(new SessionId("s"), "k")).Code);
    }

    [Fact]
    public void Oldest_session_is_evicted_at_capacity()
    {
        for (var i = 0; i <= FetchLimits.MaxUnpaidSessions; i++)
        {
            _unpaid.Record(Fetch($"s{i}", "a"), true, PriceTooHigh);
        }

        Assert.Equal((null, "a"), (Found("s0"), Found("s1")));
    }

    [Fact]
    public void Repeated_lookup_with_the_same_key_returns_the_same_request_after_it_is_paid()
    {
        _unpaid.Record(Fetch("s", "a"), true, PriceTooHigh);
        var first = _unpaid.Find(new SessionId("s"), "k");
        _unpaid.Record(Fetch("s", "a"), true, Response(FetchPayment.Paid));
        Assert.Same(first, _unpaid.Find(new SessionId("s"), "k"));
        Assert.Null(Found("s"));
    }

    private string? Found(string session) => (_unpaid.Find(new SessionId(session), Guid.NewGuid().ToString()) as FetchCommands.Fetch)?.IdempotencyKey;

    private static FetchResponse Response(FetchPayment payment) => new(200, new Dictionary<string, string>(), "", null, payment, null, "", TimeSpan.Zero);

    private static FetchCommands.Fetch Fetch(string session, string key) =>
        new(new SessionId(session), "https://a", "GET", new Dictionary<string, string>(), null, Amount.MicroUsdc(1), key, TimeSpan.FromSeconds(1));
}
