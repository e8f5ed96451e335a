using Hyperspace.Benchmarks.Loop;

namespace Hyperspace.Benchmarks.Payments;

/// <summary>Compares the cost of payments with viem, ethers and mppx, in one run on one machine.</summary>
internal static class PaymentsScenario
{
    // The concurrency levels at which mppx and Hyperspace, respectively, reach their best throughput.
    private const int ClientConcurrency = 8;
    private const int ChannelConcurrency = 64;

    /// <summary>The names of the parts that can be run individually.</summary>
    public static IReadOnlyList<string> PartNames { get; } = ["verify", "shop", "channel", "stream", "funded"];

    /// <summary>Runs the named parts, or all parts if none are named.</summary>
    public static async Task<FigureReport> RunAsync(IReadOnlyList<string> only, TimeSpan duration, Action<string> progress, CancellationToken cancellationToken)
    {
        if (await NodeScripts.EnsureInstalledAsync() is { } missing)
        {
            throw new InvalidOperationException($"The payments benchmark requires mppx, viem and ethers: {missing}");
        }

        bool IsSelected(string part) => only.Count == 0 || only.Contains(part);
        var figures = new List<Figure>();
        if (IsSelected("verify"))
        {
            progress("voucher verification");
            figures.AddRange(await VerificationFigures.MeasureAsync(duration, cancellationToken));
        }

        double? mppx = null;
        double? mppxTokens = null;
        if (IsSelected("shop"))
        {
            progress("paid requests over HTTP");
            await using var shop = await ShopFigures.StartAsync(cancellationToken);
            foreach (var concurrency in (int[])[1, ClientConcurrency])
            {
                var (ours, theirs) = await shop.CompareWithMppxAsync(concurrency, duration, cancellationToken);
                figures.Add(
                    new Figure(
                        $"paid requests, one mppx client, {concurrency} concurrent, deferred settlement",
                        ours["perSecond"]!.GetValue<double>(),
                        "/s",
                        theirs["perSecond"]!.GetValue<double>(),
                        "mppx server, same client",
                        RatioAtLeast: 3
                    )
                );
                figures.Add(
                    new Figure(
                        $"paid requests, {concurrency} concurrent, p50",
                        ours["p50Ms"]!.GetValue<double>(),
                        "ms",
                        theirs["p50Ms"]!.GetValue<double>(),
                        "mppx server, same client"
                    )
                );
                figures.Add(
                    new Figure(
                        $"paid requests, {concurrency} concurrent, server CPU time per request",
                        ours["processorMs"]!.GetValue<double>(),
                        "ms",
                        theirs["processorMs"]!.GetValue<double>(),
                        "mppx server",
                        RatioAtMost: 0.3
                    )
                );
                mppx = Math.Max(mppx ?? 0, theirs["perSecond"]!.GetValue<double>());
            }

            mppxTokens = await shop.MeasureMppxTokensAsync(1_000, cancellationToken);
            var (unpaid, paid) = await shop.MeasureLatencyAsync(duration, cancellationToken);
            figures.Add(new Figure("unpaid call over HTTP with a 402 response, p50", unpaid, "ms"));
            figures.Add(new Figure("latency added by payment (x402, pre-signed) and tool execution, p50", paid - unpaid, "ms", AtMost: 1));
        }

        if (IsSelected("channel") || IsSelected("stream"))
        {
            await using var channel = await ChannelFigures.StartAsync(cancellationToken);
            if (IsSelected("channel"))
            {
                progress("paid calls over a channel");
                var (perSecond, _) = await channel.MeasureCallsAsync(ChannelConcurrency, 0.000001m, duration, cancellationToken);
                var (_, paid) = await channel.MeasureCallsAsync(1, 0.000002m, duration, cancellationToken);
                var (_, free) = await channel.MeasureCallsAsync(1, 0m, duration, cancellationToken);
                var bare = await channel.MeasureBareCallsAsync(ChannelConcurrency, 0.000003m, duration, cancellationToken);
                figures.Add(
                    new Figure(
                        $"paid calls over one channel between peers, {ChannelConcurrency} concurrent",
                        bare,
                        "/s",
                        mppx,
                        "mppx client and server",
                        RatioAtLeast: mppx is null ? null : 10
                    )
                );
                figures.Add(new Figure("paid calls over one channel, with sessions, budgets and traces", perSecond, "/s", mppx, "mppx client and server"));
                figures.Add(new Figure("free call between peers, p50", free, "ms"));
                figures.Add(new Figure("latency added by a voucher, p50", paid - free, "ms"));
            }

            if (IsSelected("stream"))
            {
                progress("tokens");
                figures.Add(
                    new Figure(
                        "tokens on one stream between peers, one voucher per token",
                        await channel.MeasureTokensAsync(duration, cancellationToken),
                        "/s",
                        mppxTokens,
                        "mppx session client with a Hyperspace peer",
                        RatioAtLeast: mppxTokens is null ? null : 10
                    )
                );
            }
        }

        if (IsSelected("funded"))
        {
            progress("paid calls on a funded channel");
            figures.AddRange(await FundedFigures.MeasureAsync(cancellationToken));
        }

        return new FigureReport(figures);
    }
}
