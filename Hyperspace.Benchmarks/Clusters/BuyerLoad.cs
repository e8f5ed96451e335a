using System.Collections.Concurrent;
using System.Diagnostics;
using System.Text.Json.Nodes;
using Hyperspace.Benchmarks.Loop;
using Hyperspace.Contracts;
using Hyperspace.Host.Api;
using Hyperspace.Host.Cli.Demo;
using Hyperspace.Host.Common;
using Hyperspace.Tests.Loop;

namespace Hyperspace.Benchmarks.Clusters;

/// <summary>
/// Buyers, each of which calls a paid tool again and again. A call that breaks off is repeated with its key until its fate is known.
/// </summary>
/// <param name="pair">The peers.</param>
/// <param name="silences">Told of answers.</param>
/// <param name="isReversed">False: the payers buy from the payee. True: agents at the payee buy from the payers, which offer the tool, too.</param>
internal sealed class BuyerLoad(PaidPair pair, Silences silences, bool isReversed = false)
{
    private const decimal Budget = 900;

    // A session has 10,000 steps at most, and each attempt that fails is one.
    private const int CallsOfSession = 1000;
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(50);
    private static readonly TimeSpan Patience = TimeSpan.FromMinutes(1);
    private readonly int[] _fates = new int[Enum.GetValues<Fate>().Length];
    private readonly ConcurrentQueue<(ChildPeer Other, string Id)> _sessions = new();
    private int _started;

    /// <summary>What became of a call.</summary>
    private enum Fate
    {
        /// <summary>It was paid, and gave what the tool says.</summary>
        Answered,

        /// <summary>The tool failed, and the price was given back.</summary>
        GivenBack,

        /// <summary>It was paid, and the process that served it died with the result.</summary>
        Lost,

        /// <summary>It was not paid, and the provider was gone before it said whether it ran.</summary>
        Unpaid,

        /// <summary>Nobody said in time.</summary>
        Unknown,
    }

    /// <summary>Paid calls that gave what the tool says.</summary>
    public int Answered => Of(Fate.Answered);

    /// <summary>Calls until the token, and then until each call's fate is known: one buyer for each of the pair's payers.</summary>
    public Task RunAsync(CancellationToken stop) => Task.WhenAll(pair.Payers.Select(other => RunAsync(other, stop)));

    /// <summary>Whether both sides know of the same payments, and each call was paid once.</summary>
    public async Task<IReadOnlyList<Figure>> BooksAsync()
    {
        await pair.UntilAsync("nothing is in flight or reserved", async () =>
            !(await ChannelsAsync("payer")).Any(channel => channel.InFlight) && await OfBudgetsAsync("reserved") == 0
        );

        // Neither has what was given back in it.
        var paid = (await ChannelsAsync("payer")).Sum(channel => channel.Accepted);
        var earned = (await ChannelsAsync("payee")).Sum(channel => channel.Spent);

        // A call whose result was lost was paid, unless its price came back later.
        var calls = paid / PaidPair.Price;
        var amiss = Math.Max(0, Math.Max(calls - Answered - Of(Fate.Lost), Answered - calls));
        var spent = await OfBudgetsAsync("spent");
        var audits = await Task.WhenAll(pair.Payers.Append(pair.Payee).Select(peer => peer.Api.CallAsync("ledger.audit")));
        Figure[] figures =
        [
            new Figure("payments more or fewer than one a call", (double)amiss, $"of {_started}", AtMost: 0),
            new Figure("runs of the tool beyond one a call", pair.Tool.ServedAgain, $"of {pair.Tool.Served}", AtMost: 0),
            new Figure("difference between the books of buyer and payee", (double)Math.Abs(paid - earned), "USDC", AtMost: 0),
            new Figure("difference between what the session and the channel spent", (double)Math.Abs(paid - spent), "USDC", AtMost: 0),
            new Figure("ledgers that do not balance", audits.Count(audit => !audit!["ok"]!.GetValue<bool>()), $"of {audits.Length}", AtMost: 0),
            new Figure("calls whose fate nobody said within a minute", Of(Fate.Unknown), $"of {_started}", AtMost: 0),
            new Figure("calls whose result was lost with the process that was paid", Of(Fate.Lost), $"of {_started}"),
            new Figure("calls that were given up unpaid", Of(Fate.Unpaid), $"of {_started}"),
            new Figure("calls that failed and were given back", Of(Fate.GivenBack), $"of {_started}"),
        ];
        return [.. figures.Select(figure => figure with { Name = $"{(isReversed ? "bought" : "sold")}: {figure.Name}" })];
    }

    private Task<(decimal Accepted, decimal Spent, bool InFlight)[]> ChannelsAsync(string side) =>
        Task.WhenAll((side == "payer" == isReversed ? [pair.Payee] : pair.Payers).Select(peer => PaidPair.ChannelAsync(peer, side)));

    /// <summary>Where the buyer is that trades with one of the payers, now.</summary>
    private ApiClient BuyerOf(ChildPeer other) => (isReversed ? pair.Payee : other).Api;

    private async Task<decimal> OfBudgetsAsync(string part) =>
        (await Task.WhenAll(_sessions.Select(session => BuyerOf(session.Other).CallAsync("state.get", new JsonObject { ["sessionId"] = session.Id })))).Sum(
            session => session!["budget"]![part]!.GetValue<decimal>()
        );

    private int Of(Fate fate) => Volatile.Read(ref _fates[(int)fate]);

    private async Task RunAsync(ChildPeer other, CancellationToken stop)
    {
        var (caller, session) = (silences.Add($"{(isReversed ? "bought from" : "sold to")} {other.Name}"), "");
        for (var calls = 0; !stop.IsCancellationRequested; calls++)
        {
            if (calls % CallsOfSession == 0)
            {
                session = await BeginAsync(other);
                _sessions.Enqueue((other, session));
            }

            var number = Interlocked.Increment(ref _started);
            var fate = await CallAsync(other, session, isReversed ? -number : number);
            Interlocked.Increment(ref _fates[(int)fate]);
            if (fate == Fate.Answered)
            {
                caller.Answered();
            }

            await Task.Delay(isReversed ? Pause * 3 : Pause, stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private async Task<string> BeginAsync(ChildPeer other)
    {
        for (var asking = Stopwatch.StartNew(); ; await Task.Delay(Pause))
        {
            try
            {
                return await pair.BeginAsync(Budget, isReversed ? pair.Payee : other);
            }
            catch (Exception e) when (e is CommandException or ObjectDisposedException && asking.Elapsed < Patience)
            {
                // The process that it asked is gone; the next call may find another one.
            }
        }
    }

    private async Task<Fate> CallAsync(ChildPeer other, string session, int number)
    {
        for (var asking = Stopwatch.StartNew(); asking.Elapsed < Patience; await Task.Delay(Pause))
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
                var result = (await BuyerOf(other).CallAsync("tool.invoke", call))!;
                if (result["ok"]!.GetValue<bool>())
                {
                    return Fate.Answered;
                }

                if (result["refunded"]!.GetValue<decimal>() > 0)
                {
                    return Fate.GivenBack;
                }
            }
            catch (CommandException e) when (e.Code == ErrorCodes.AlreadyServed)
            {
                return e.Message.Contains(" and cost ", StringComparison.Ordinal) ? Fate.Lost : Fate.Unpaid;
            }
            catch (Exception e) when (e is CommandException or ObjectDisposedException)
            {
                // Nobody could be asked; the same key is not paid twice.
            }
        }

        return Fate.Unknown;
    }
}
