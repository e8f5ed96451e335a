using System.Text.Json;
using Hyperspace.Actors.Micropayments.Fetch;
using Hyperspace.Actors.Micropayments.Mpp;

namespace Hyperspace.Tests.Micropayments.Fetch;

public sealed class PaymentVerdictTests
{
    [Theory]
    [InlineData("verification-failed", "The signature is invalid.", true)]
    [InlineData("verification-failed", "The facilitator reports settlement_pending.", false)]
    [InlineData("payment-outcome-unknown", "Do not pay again.", false)]
    public void Status_402_refuses_a_payment_unless_its_transfer_may_still_execute(string type, string detail, bool isRefused)
    {
        var problem = JsonSerializer.Serialize(new { type = PaymentProblem.TypePrefix + type, detail });

        var verdict = PaymentVerdict.FromResponse(new BufferedHttpResponse(402, new Dictionary<string, string>(), [], problem));

        Assert.Equal((false, isRefused), (verdict.IsPaid, verdict.IsRefused));
    }
}
