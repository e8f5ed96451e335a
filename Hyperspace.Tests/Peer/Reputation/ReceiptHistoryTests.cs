using Hyperspace.Actors.Network.Reputation;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Tests.Reputation;

public class ReceiptHistoryTests
{
    [Fact]
    public void Receipt_is_found_by_payee_and_request_until_it_is_evicted()
    {
        var held = Enumerable.Range(0, ReputationLimits.MaxReceipts + 1).Aggregate(ReceiptHistory.Empty, (all, request) => all.Add(Receipt("a", request)));

        Assert.False(held.ContainsRequest(Receipt("a", 0)));
        Assert.True(held.ContainsRequest(Receipt("a", 1)));
        Assert.True(held.ContainsRequest(Receipt("a", ReputationLimits.MaxReceipts)));
        Assert.False(held.ContainsRequest(Receipt("b", 1)));
        Assert.Equal(Enumerable.Range(1, ReputationLimits.MaxReceipts).Select(request => $"{request}"), held.OldestFirst.Select(r => r.Content.RequestId));
    }

    private static SignedReceipt Receipt(string payee, int request) => new(payee, default, new ServiceReceipt { RequestId = $"{request}" }, default);
}
