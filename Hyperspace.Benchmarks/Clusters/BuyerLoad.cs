using System.Collections.Concurrent;
using System.Diagnostics;
using System.Text.Json.Nodes;
using Hyperspace.Benchmarks.Loop;
using Hyperspace.Contracts;
using Hyperspace.Host.Api;
using Hyperspace.Host.Common;
using Hyperspace.Tests;
using Hyperspace.Tests.Loop;

namespace Hyperspace.Benchmarks.Clusters;

/// <summary>
/// A workload of buyers that each call a paid tool in a loop. An interrupted call is retried with the same idempotency key until its outcome is known.
/// </summary>
/// <param name="pair">The payee and its payers.</param>
/// <param name="downtime">The tracker that records each successful response.</param>
/// <param name="isReversed">If false, the payers buy from the payee. If true, agents on the payee buy from the payers, which also offer the tool.</param>
internal sealed class BuyerLoad(PaidPair pair, DowntimeTracker downtime, bool isReversed = false)
{
    private const decimal Budget = 900;

    // A session has at most 10,000 steps, and each failed attempt counts as a step.
    private const int CallsPerSession = 1000;
    private static readonly TimeSpan CallInterval = TimeSpan.FromMilliseconds(50);
    private static readonly TimeSpan RetryTimeout = TimeSpan.FromMinutes(1);
    private readonly int[] _outcomeCounts = new int[Enum.GetValues<CallOutcome>().Length];
    private readonly ConcurrentQueue<(ChildPeer Other, string Id)> _sessions = new();
    private int _started;

    /// <summary>The final outcome of a call.</summary>
    private enum CallOutcome
    {
        /// <summary>The call was paid and returned the tool's result.</summary>
        Succeeded,

        /// <summary>The tool failed, and the price was refunded.</summary>
        Refunded,

        /// <summary>The call was paid, but the process that served it died before returning the result.</summary>
        ResultLost,

        /// <summary>The call was not paid, and the provider went down before reporting whether the tool ran.</summary>
        Unpaid,

        /// <summary>The outcome was not reported before the timeout.</summary>
        Unknown,
    }

    /// <summary>The number of paid calls that returned the tool's result.</summary>
    public int Succeeded => GetCount(CallOutcome.Succeeded);

    /// <summary>Runs one buyer for each payer until the token is canceled and the outcome of every call is known.</summary>
    public Task RunAsync(CancellationToken stop) => Task.WhenAll(pair.Payers.Select(other => RunAsync(other, stop)));

    /// <summary>Checks that both sides recorded the same payments and that each call was paid once.</summary>
    public async Task<IReadOnlyList<Figure>> AuditAsync()
    {
        await pair.UntilAsync("no payment is in flight or reserved", async () =>
            !(await GetChannelsAsync("payer")).Any(channel => channel.InFlight) && await SumBudgetsAsync("reserved") == 0
        );

        // Both totals exclude refunds.
        var paid = (await GetChannelsAsync("payer")).Sum(channel => channel.Accepted);
        var earned = (await GetChannelsAsync("payee")).Sum(channel => channel.Spent);

        // A call whose result was lost counts as paid, unless it was refunded later.
        var calls = paid / PaidPair.Price;
        var mismatch = Math.Max(0, Math.Max(calls - Succeeded - GetCount(CallOutcome.ResultLost), Succeeded - calls));
        var spent = await SumBudgetsAsync("spent");
        var audits = await Task.WhenAll(pair.Payers.Append(pair.Payee).Select(peer => peer.Api.CallAsync("ledger.audit")));
        Figure[] figures =
        [
            new Figure("duplicate or missing payments", (double)mismatch, $"of {_started}", AtMost: 0),
            new Figure("duplicate tool executions", pair.Tool.DuplicatesServed, $"of {pair.Tool.Served}", AtMost: 0),
            new Figure("difference between buyer and payee totals", (double)Math.Abs(paid - earned), "USDC", AtMost: 0),
            new Figure("difference between session and channel spending", (double)Math.Abs(paid - spent), "USDC", AtMost: 0),
            new Figure("unbalanced ledgers", audits.Count(audit => !audit!["ok"]!.GetValue<bool>()), $"of {audits.Length}", AtMost: 0),
            new Figure("calls with an unknown outcome after one minute", GetCount(CallOutcome.Unknown), $"of {_started}", AtMost: 0),
            new Figure("paid calls whose result was lost with the process", GetCount(CallOutcome.ResultLost), $"of {_started}"),
            new Figure("calls that ended with neither a result nor a refund", (double)(calls - Succeeded), $"of {_started}"),
            new Figure("calls abandoned without payment", GetCount(CallOutcome.Unpaid), $"of {_started}"),
            new Figure("failed and refunded calls", GetCount(CallOutcome.Refunded), $"of {_started}"),
        ];
        return [.. figures.Select(figure => figure with { Name = $"{(isReversed ? "bought" : "sold")}: {figure.Name}" })];
    }

    private Task<(decimal Accepted, decimal Spent, bool InFlight)[]> GetChannelsAsync(string side) =>
        Task.WhenAll((side == "payer" == isReversed ? [pair.Payee] : pair.Payers).Select(peer => PaidPair.ChannelAsync(peer, side)));

    /// <summary>Returns the current API client of the buyer in the trade with the given payer.</summary>
    private ApiClient GetBuyerApi(ChildPeer other) => (isReversed ? pair.Payee : other).Api;

    private async Task<decimal> SumBudgetsAsync(string part) =>
        (await Task.WhenAll(_sessions.Select(session => GetBuyerApi(session.Other).CallAsync("state.get", new JsonObject { ["sessionId"] = session.Id })))).Sum(
            session => session!["budget"]![part]!.GetValue<decimal>()
        );

    private int GetCount(CallOutcome outcome) => Volatile.Read(ref _outcomeCounts[(int)outcome]);

    private async Task RunAsync(ChildPeer other, CancellationToken stop)
    {
        var (caller, session) = (downtime.Add($"{(isReversed ? "bought from" : "sold to")} {other.Name}"), "");
        for (var calls = 0; !stop.IsCancellationRequested; calls++)
        {
            if (calls % CallsPerSession == 0)
            {
                session = await BeginAsync(other);
                _sessions.Enqueue((other, session));
            }

            var number = Interlocked.Increment(ref _started);
            var outcome = await CallAsync(other, session, isReversed ? -number : number);
            Interlocked.Increment(ref _outcomeCounts[(int)outcome]);
            if (outcome == CallOutcome.Succeeded)
            {
                caller.RecordResponse();
            }

            await Task.Delay(isReversed ? CallInterval * 3 : CallInterval, stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private async Task<string> BeginAsync(ChildPeer other)
    {
        for (var elapsed = Stopwatch.StartNew(); ; await Task.Delay(CallInterval))
        {
            try
            {
                return await pair.BeginAsync(Budget, isReversed ? pair.Payee : other);
            }
            catch (Exception e) when (e is CommandException or ObjectDisposedException && elapsed.Elapsed < RetryTimeout)
            {
                // The process is down. The next call may reach another process.
            }
        }
    }

    private async Task<CallOutcome> CallAsync(ChildPeer other, string session, int number)
    {
        for (var elapsed = Stopwatch.StartNew(); elapsed.Elapsed < RetryTimeout; await Task.Delay(CallInterval))
        {
            try
            {
                var call = new JsonObject
                {
                    ["toolId"] = $"{(isReversed ? other : pair.Payee).PeerId}/count",
                    ["params"] = new JsonObject { ["number"] = number },
                    ["sessionId"] = session,
                    ["maxPrice"] = PaidPair.Price,
                    ["timeoutMs"] = 60_000,
                    ["idempotencyKey"] = $"{number}",
                };
                var result = (await GetBuyerApi(other).CallAsync("tool.invoke", call))!;
                if (result["ok"]!.GetValue<bool>())
                {
                    return CallOutcome.Succeeded;
                }

                if (result["refunded"]!.GetValue<decimal>() > 0)
                {
                    return CallOutcome.Refunded;
                }
            }
            catch (CommandException e) when (e.Code == ErrorCodes.AlreadyServed)
            {
                return e.Message.Contains(" and cost ", StringComparison.Ordinal) ? CallOutcome.ResultLost : CallOutcome.Unpaid;
            }
            catch (Exception e) when (e is CommandException or ObjectDisposedException)
            {
                // No process was reachable. Retrying is safe because an idempotency key is never paid twice.
            }
        }

        return CallOutcome.Unknown;
    }
}
