using Hyperspace.Actors.Reputation;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Tests.Reputation;

public class HeldReceiptsTests
{
    [Fact]
    public void Receipt_is_found_by_payee_and_request_until_it_is_evicted()
    {
        var held = Enumerable.Range(0, ReputationLimits.Receipts + 1).Aggregate(HeldReceipts.None, (all, request) => all.With(Receipt("a", request)));

        Assert.False(held.HasOneFor(Receipt("a", 0)));
        Assert.True(held.HasOneFor(Receipt("a", 1)));
        Assert.True(held.HasOneFor(Receipt("a", ReputationLimits.Receipts)));
        Assert.False(held.HasOneFor(Receipt("b", 1)));
        Assert.Equal(Enumerable.Range(1, ReputationLimits.Receipts).Select(request => $"{request}"), held.OldestFirst.Select(r => r.Content.RequestId));
    }

    private static VerifiedReceipt Receipt(string payee, int request) => new(payee, default, new ServiceReceipt { RequestId = $"{request}" }, default);
}
