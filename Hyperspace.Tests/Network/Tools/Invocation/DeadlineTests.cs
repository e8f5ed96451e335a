using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Tools.Invocation;

/// <summary>Tests a tool that runs past its caller's deadline.</summary>
[ThoroughClass]
public class DeadlineTests : VirtualTimeTest
{
    [Fact]
    public async Task Call_to_a_tool_that_never_answers_is_refunded_on_both_peers()
    {
        var (payer, payee, tool) = await Network.StartTradeAsync(areStrangers: true);
        var session = await payer.BeginAsync(payee);
        using var gate = tool.Close();
        var call = session.InvokeAsync();
        await gate.Reached;

        // The next call is paid while the tool is still running, because the channel does not wait for slow tools.
        var next = session.InvokeAsync();
        await Network.PollAsync(payee.SumChannelsAsync, sums => sums.Accepted == 0.002m);
        Assert.Equal(("TIMEOUT", "TIMEOUT"), (await call.ErrorCodeAsync(), await next.ErrorCodeAsync()));

        // The tool never answers, so only the cancellation can cause the refunds.
        await session.UntilSpentAsync(0);
        var paid = await payer.SumChannelsAsync();
        Assert.Equal((0m, false, 0.002m), (paid.Accepted, paid.InFlight, (await payee.SumChannelsAsync()).Refunds));
    }
}
