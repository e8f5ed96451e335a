using System.CommandLine;
using Hyperspace.Host.Cli;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Common;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.CommandLine;

/// <summary>Tests that Ctrl-C reports a cancellation, and the payment that the seller has booked.</summary>
public sealed class CanceledCommandTests() : RealTimeTest(usesTcp: true)
{
    [Theory]
    [InlineData(true, "0.001 USDC was refunded.")]
    [InlineData(false, "0.001 USDC was paid, and the provider has not refunded it.")]
    public async Task Canceled_invoke_states_whether_it_was_refunded(bool givesRefunds, string outcome)
    {
        var (buyer, seller, tool) = await Network.StartTradeAsync(payee: options => options with { RefundsFailedCalls = givesRefunds });
        string[] invoke = ["invoke", $"{seller.Id}/count"];

        await AssertCanceledAsync(buyer, tool, invoke, outcome);
        await AssertCanceledAsync(buyer, tool, [.. invoke, "--idempotency-key", "mine"], outcome);

        await Network.PollAsync(() => seller.GetBalanceAsync("peer:"), balance => balance == (givesRefunds ? 0 : 2 * Trading.Price));
    }

    [Fact]
    public async Task Canceled_free_call_or_fetch_states_that_nothing_was_paid()
    {
        var (buyer, seller, tool) = await Network.StartTradeAsync();
        var free = await seller.OfferAsync(tool.Url, "free", 0);
        string[] fetch = ["fetch", $"{tool.Url}", "--method", "POST", "--body", "{}", "--header", "Content-Type: application/json"];

        await AssertCanceledAsync(buyer, tool, ["invoke", free], "Nothing was paid.");
        await AssertCanceledAsync(seller, tool, ["invoke", free], "Nothing was paid.");
        await AssertCanceledAsync(buyer, tool, fetch, "Nothing was paid.");
    }

    [ThoroughFact]
    public async Task Cancellation_that_is_never_confirmed_warns_of_a_payment()
    {
        using var captured = new CapturedEnvironment(Path.GetTempPath(), null);
        using var interrupt = new CancellationTokenSource();
        var command = new RootCommand { CommonOptions.Json }.Runs(cli =>
        {
            cli.OutcomeIfCanceled = "Nothing was paid.";
            interrupt.Cancel();
            return new TaskCompletionSource().Task;
        });
        CommandEnvironment.Current = captured;

        var exitCode = await command.Parse([]).InvokeAsync(new() { ProcessTerminationTimeout = null }, interrupt.Token).WaitAsync(HangGuard.Timeout);

        Assert.Matches("CANCELED: .* may still pay", captured.GetResult(exitCode).Errors);
    }

    private static async Task AssertCanceledAsync(TestPeer peer, CountingTool tool, string[] command, string outcome)
    {
        using var gate = tool.Close();
        using var captured = new CapturedEnvironment(peer.DataDirectory, null);
        using var interrupt = new CancellationTokenSource();
        var running = Task.Run(() => CommandRunner.RunAsync([.. command, "--data", peer.DataDirectory], captured, interrupt.Token));
        await Task.WhenAny(gate.Reached, running);
        await interrupt.CancelAsync();

        var result = captured.GetResult(await running.WaitAsync(HangGuard.Timeout));
        Assert.Matches($"CANCELED: The (call|command) was canceled. {outcome}", result.Errors);
        Assert.DoesNotContain("timeout", result.Errors, StringComparison.OrdinalIgnoreCase);
        Assert.Equal(1, result.ExitCode);
    }
}
